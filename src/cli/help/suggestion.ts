/**
 * Guesses what a user has meant by an unknown command or a stray argument. A command is matched word by word, so that a
 * suggestion keeps the subject that the user has named: "store list" leads to "stores", although "role list" has a
 * smaller edit distance.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { closestName } from '../../base/text/closest-name.js';
import { shellWord } from '../../base/text/shell-word.js';

/** A visible command, as oclif's manifest describes it. */
export interface KnownCommand {
  readonly id: string;
  readonly args: object;
  readonly flags: object;
}

/** The words that ask a command such as `stores` for what it does by itself. */
const LISTING = ['list', 'ls', 'show', 'status', 'info', 'ps'];
/** Words that other tools use for the same action. */
const SYNONYMS: readonly (readonly string[])[] = [
  LISTING,
  ['del', 'delete', 'rm', 'remove', 'drop'],
  ['add', 'create', 'new'],
  ['put', 'set'],
];
/** Every workdir has this file. The help does not load the engine for its name. */
const CURRENT_NAME = 'CURRENT';
const ADDRESS = /^([\w.-]+|\[[\da-f:]+\]):\d+(,.*)?$/i;
const PATH = /[\\/]|^[.~]/;

/**
 * Splits the id that oclif has made of the leading words. It leaves the colons of addresses, URLs and drive letters
 * alone.
 */
export function wordsOfId(id: string): string[] {
  return id.split(/(?<!(?:\.[\w-]+|localhost|\])(?=:\d)|:[a-z](?=:[\\/])|\[[\da-f:]*):(?!\/\/)/i);
}

/** Returns the words of the command line that the user has most likely meant, or undefined if no command is near. */
export function suggestCommand(commands: readonly KnownCommand[], typed: readonly string[]): string[] | undefined {
  const [first = '', second, ...rest] = typed;
  if (typed.indexOf('help') > 0) return ['help', ...typed.filter((word) => word !== 'help')];
  const fullIds = commands.filter(({ id }) => id.endsWith(`:${first}`)).map(({ id }) => id);
  // The verb may come first, as in "list stores". It must not end up as an argument, or "backups remove" would become
  // "del backups".
  const swapped = second === undefined ? undefined : resolve(commands, [second, first], false);
  const isVerb = swapped !== undefined && commands.some(({ id }) => id === swapped.join(':'));
  if (isVerb) return [...swapped, ...rest];
  const readings = [
    typed,
    // These are for "backup-create", and for "restore" without its topic.
    [...first.split(/[-_](.*)/s, 2), ...typed.slice(1)],
    ...(fullIds.length === 1 ? [[...(fullIds[0] ?? '').split(':'), ...typed.slice(1)]] : []),
  ];
  for (const allowsTypos of [false, true]) {
    for (const words of readings) {
      const found = resolve(commands, words, allowsTypos);
      if (found !== undefined) return found;
    }
  }
  return undefined;
}

function resolve(
  commands: readonly KnownCommand[],
  words: readonly string[],
  allowsTypos: boolean,
): string[] | undefined {
  const path: string[] = [];
  for (const word of words) {
    const name = nameFor(word, namesBelow(commands, path), allowsTypos);
    if (name === undefined) break;
    path.push(name);
  }
  const rest = words.slice(path.length);
  const command = commands.find(({ id }) => id === path.join(':'));
  if (command === undefined) {
    // The user knows a topic that is spelled correctly, and gets the list of its commands instead.
    const isMisspelled = path.length > 0 && path[0] !== words[0];
    return allowsTypos && isMisspelled ? ['help', ...path] : undefined;
  }
  const [extra] = rest;
  if (extra === undefined || Object.keys(command.args).length > 0) return [...path, ...rest];
  if (rest.length > 1) return undefined;
  if (LISTING.includes(extra)) return path;
  const flag = flagFor(extra, Object.keys(command.flags));
  return flag === undefined ? undefined : [...path, `--${flag}`, extra];
}

function namesBelow(commands: readonly KnownCommand[], path: readonly string[]): string[] {
  const prefix = path.map((name) => `${name}:`).join('');
  const below = commands.filter(({ id }) => id.startsWith(prefix));
  return [...new Set(below.map(({ id }) => id.slice(prefix.length).split(':', 1).join()))];
}

function nameFor(typed: string, names: readonly string[], allowsTypos: boolean): string | undefined {
  const word = typed.toLowerCase();
  const forms = [word, `${word}s`, word.replace(/s$/, ''), word.replace(/es$/, '')];
  const synonyms = SYNONYMS.find((group) => group.includes(word)) ?? [];
  const same = [...forms, ...synonyms].find((form) => names.includes(form));
  if (same !== undefined || !allowsTypos || synonyms.length > 0) return same;
  const begun = word.length < 3 ? [] : names.filter((name) => name.startsWith(word));
  if (begun.length === 1) return begun[0];
  return closestName(
    word,
    names.filter((name) => hasHalfOf(word, name)),
  );
}

/**
 * True if `typed` contains at least half of the letters of `name`. Edit distance alone would suggest "top" for "foo".
 */
function hasHalfOf(typed: string, name: string): boolean {
  const letters = new Set(typed);
  return 2 * name.split('').filter((letter) => letters.has(letter)).length >= name.length;
}

/**
 * Returns the one of `flags` whose value an argument appears to be, or undefined if it looks like no address and no
 * path.
 */
function flagFor(argument: string, flags: readonly string[]): string | undefined {
  const first = (...names: string[]): string | undefined => names.find((name) => flags.includes(name));
  const target = flags.includes('s3-endpoint') ? first('backup-to', 'from', 'to') : undefined;
  if (/^https?:\/\//.test(argument)) return first('expvar');
  if (argument.startsWith('s3://')) return target;
  if (ADDRESS.test(argument)) return first('cluster', 'addr');
  if (argument.endsWith('.json')) return first('config');
  if (existsSync(join(argument, CURRENT_NAME))) return first('workdir');
  if (!PATH.test(argument) && !existsSync(argument)) return undefined;
  return (target === 'backup-to' ? undefined : target) ?? first('workdir', 'home');
}

/** Returns the hint for an argument that a command with these flags does not take. */
export function strayArgumentHint(argument: string, flags: readonly string[]): string {
  const flag = flagFor(argument, flags);
  if (flag === undefined) return 'See --help';
  return `Did you mean --${flag} ${shellWord(argument)}? See --help`;
}
