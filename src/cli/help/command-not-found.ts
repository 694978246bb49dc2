/**
 * Handles an unknown command, with status 127. On a terminal, oclif's plugin offers to run the suggested command.
 * Elsewhere the hint names that command, and nothing waits for input. A flag in place of a command, or an argument to a
 * command that takes none, is a usage error instead (status 2).
 */

import type { Hook } from '@oclif/core/hooks';
import type { Config } from '@oclif/core/interfaces';
import { harmless, harmlessJson } from '../../base/text/harmless-text.js';
import { shellWord } from '../../base/text/shell-word.js';
import { EXIT_UNKNOWN_COMMAND, EXIT_USAGE } from '../command/exit-status.js';
import { redactText } from '../command/redaction.js';
import { isJsonRequested, JSON_SCHEMA } from '../format/envelope.js';
import { strayArgumentHint, suggestCommand, wordsOfId } from './suggestion.js';

const hook: Hook.CommandNotFound = async function (options) {
  const { argv = [], config } = options;
  // oclif joins all leading words into the id, so the id may contain a URL with a password.
  const id = redactText(options.id).replace(/^(-[^=]*)=.*/s, '$1');
  const isJson = isJsonRequested([id, ...argv]);
  if (id.startsWith('-')) {
    const known = argv.find((word) => config.findCommand(word) ?? config.findTopic(word));
    const hint =
      known === undefined
        ? `Run "${config.bin} help" to list the commands`
        : `Put flags after the command: ${config.bin} ${known} ... ${id}`;
    printError(`Cannot run "${id}": it is a flag, not a command`, hint, { flag: id }, isJson);
    this.exit(EXIT_USAGE);
  }
  const words = wordsOfId(id);
  const stray = strayArgument(config, words);
  if (stray !== undefined) {
    const { argument, flags } = stray;
    const hint = strayArgumentHint(argument, flags);
    printError(`Unexpected argument: ${argument}`, hint, { argument }, isJson);
    this.exit(EXIT_USAGE);
  }
  const meant = suggestionFor(config, words);
  const mayAsk = process.stdin.isTTY && process.stdout.isTTY && !isJson;
  if (meant !== undefined && mayAsk && harmless(id) === options.id) {
    const { default: ask } = await import('@oclif/plugin-not-found');
    const only = offering(config, meant, argv);
    await ask.call(Object.assign(Object.create(this) as typeof this, { config: only }), {
      ...options,
      config: only,
    });
    return;
  }
  reportUnknownCommand(config, id, isJson);
  this.exit(EXIT_UNKNOWN_COMMAND);
};

/**
 * Returns a view of the configuration in which the plugin finds only the suggestion, because it would choose by edit
 * distance alone.
 */
function offering(config: Config, meant: readonly string[], argv: readonly string[]): Config {
  const isCommand = (i: number): boolean => config.findCommand(meant.slice(0, i + 1).join(':')) !== undefined;
  const length = meant.findLastIndex((_, i) => isCommand(i)) + 1;
  const run = (): Promise<unknown> =>
    config.runCommand(meant.slice(0, length).join(':'), [...meant.slice(length), ...argv]);
  return Object.create(config, {
    commandIDs: { value: [meant.join(':')] },
    commands: { value: [] },
    runCommand: { value: run },
  }) as Config;
}

/**
 * Returns the first extra word, and the names of the command's flags, if `words` start with a command that has no
 * subcommands.
 */
function strayArgument(config: Config, words: readonly string[]): { argument: string; flags: string[] } | undefined {
  for (let length = words.length - 1; length > 0; length--) {
    const prefix = words.slice(0, length).join(':');
    const found = config.findCommand(prefix);
    if (found === undefined) continue;
    const isTopic = config.commands.some((command) => command.id.startsWith(`${prefix}:`));
    return isTopic ? undefined : { argument: words[length] ?? '', flags: Object.keys(found.flags) };
  }
  return undefined;
}

function suggestionFor(config: Config, words: readonly string[]): string[] | undefined {
  const visible = config.commands.filter((command) => !command.hidden);
  return suggestCommand(visible, words);
}

/** Reports that the command does not exist, and suggests the one that the user may have meant. */
export function reportUnknownCommand(config: Config, typed: string, isJson: boolean): void {
  const words = wordsOfId(redactText(typed));
  const meant = suggestionFor(config, words);
  const topic = config.findTopic(words[0] ?? '');
  const help = topic === undefined ? 'help' : `help ${topic.name}`;
  const hint =
    meant === undefined
      ? `Run "${config.bin} ${help}" to list the commands`
      : `Did you mean "${config.bin} ${meant.map((word) => shellWord(word)).join(' ')}"?`;
  const command = words.join(' ');
  printError(`Unknown command "${command}"`, hint, { command }, isJson);
}

function printError(message: string, hint: string, details: object, isJson: boolean): void {
  if (isJson) {
    const error = { code: 'NOKV_INVALID', message, hint, details };
    const envelope = { ok: false, schema: JSON_SCHEMA, error };
    process.stdout.write(`${harmlessJson(JSON.stringify(envelope, null, 2))}\n`);
  } else {
    process.stderr.write(harmless(`Error: ${message} [NOKV_INVALID]\n  hint: ${hint}\n`));
  }
}

// oclif loads hooks, like commands, as default exports.
// eslint-disable-next-line no-restricted-syntax
export default hook;
