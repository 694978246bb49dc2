/**
 * Computes Tab completions from oclif's manifest. The scripts of all shells call it, and users keep those scripts
 * across upgrades, so the output format must not change:
 *
 *   words | files | directories    the first line; the shell completes paths itself
 *   WORD <tab> DESCRIPTION         one line per candidate; after `--flag=`, only the value
 */

import type { Config } from '@oclif/core/interfaces';

type Catalog = Pick<Config, 'commands' | 'topics'>;
type Command = Catalog['commands'][number];
type Flag = Command['flags'][string];
type Candidate = readonly [word: string, description: string];
type Answer = 'files' | 'directories' | readonly Candidate[];

/** The kind of path to complete, by the `helpValue` of a flag. */
const PATH_KINDS: Readonly<Record<string, Answer>> = {
  DIR: 'directories',
  NEWDIR: 'directories',
  FILE: 'files',
  PATH: 'files',
};
const HELP: Candidate = ['--help', 'show help'];
const VERSION: Candidate = ['--version', 'show the version'];

/** `words` are the words after "nokv", up to the cursor. The last one is still being typed and may be empty. */
export function completionLines(catalog: Catalog, words: readonly string[]): string[] {
  const before = words.slice(0, -1);
  let typed = words.at(-1) ?? '';
  const [, flag, value = ''] = /^(--[^=]+)=(.*)$/s.exec(typed) ?? [];
  if (flag !== undefined) {
    before.push(flag);
    typed = value;
  }
  const answer = answerFor(catalog, before, typed);
  if (typeof answer === 'string') return [answer];
  const matching = answer.filter(([word]) => word.startsWith(typed));
  return ['words', ...matching.map(([word, text]) => `${word}\t${firstClause(text)}`)];
}

function answerFor(catalog: Catalog, before: readonly string[], typed: string): Answer {
  if (before[0] === 'help') return subcommands(catalog, before.slice(1));
  const path: string[] = [];
  for (const word of before) {
    if (!subcommands(catalog, path).some(([name]) => name === word)) break;
    path.push(word);
  }
  const rest = before.slice(path.length);
  const below = rest.length === 0 ? subcommands(catalog, path) : [];
  if (below.length > 0 && !typed.startsWith('-')) return below;
  const command = catalog.commands.find(({ id }) => id === path.join(':'));
  if (command !== undefined) return withinCommand(command, rest, typed);
  if (rest.length > 0) return [];
  return path.length === 0 ? [HELP, VERSION] : [HELP];
}

/** The commands and topics one word below `path`. */
function subcommands({ commands, topics }: Catalog, path: readonly string[]): Candidate[] {
  const prefix = path.map((word) => `${word}:`).join('');
  const found = new Map<string, string>();
  for (const { id, hidden, summary, description } of commands) {
    if (hidden || !id.startsWith(prefix)) continue;
    const [word = '', deeper] = id.slice(prefix.length).split(':');
    const topic = topics.find(({ name }) => name === prefix + word);
    if (deeper === undefined) found.set(word, summary ?? description ?? '');
    else if (!found.has(word)) found.set(word, topic?.description ?? '');
  }
  return [...found];
}

function withinCommand(command: Command, words: readonly string[], typed: string): Answer {
  const flags = Object.values(command.flags);
  const used = new Set<Flag>();
  let argumentCount = 0;
  let takesFlags = true;
  for (let i = 0; i < words.length; i++) {
    const [word, value] = (words[i] ?? '').split('=');
    const flag = flags.find(
      ({ name, char, aliases = [] }) =>
        [name, ...aliases].some((one) => word === `--${one}`) || (char && word === `-${char}`),
    );
    if (takesFlags && word === '--') {
      takesFlags = false;
    } else if (!takesFlags || flag === undefined) {
      argumentCount++;
    } else {
      if (flag.type === 'boolean' || flag.multiple !== true) used.add(flag);
      if (flag.type === 'boolean' || value !== undefined) continue;
      if (++i === words.length) return PATH_KINDS[String(flag.helpValue)] ?? choices(flag.options);
    }
  }
  const args = Object.values(command.args);
  const argument = args[argumentCount] ?? args.find(({ multiple }) => multiple === true);
  if (argument !== undefined && !(takesFlags && typed.startsWith('-'))) {
    return argument.name === 'file' ? 'files' : choices(argument.options);
  }
  if (!takesFlags) return [];
  const left = flags.filter((flag) => flag.hidden !== true && !used.has(flag));
  return [...left.flatMap(spellings), HELP];
}

function spellings(flag: Flag): Candidate[] {
  const plain: Candidate = [`--${flag.name}`, flag.description ?? ''];
  const hasOpposite = flag.type === 'boolean' && flag.allowNo;
  return hasOpposite ? [plain, [`--no-${flag.name}`, `the opposite of --${flag.name}`]] : [plain];
}

function choices(options: readonly string[] = []): Candidate[] {
  return options.map((option) => [option, '']);
}

/** Shortens a description to fit one line of a completion menu. */
function firstClause(text: string): string {
  return text.replaceAll('<%= config.bin %>', 'nokv').replace(/(; | \(default|\n|\.$).*/s, '');
}
