/**
 * Handles an unknown command, with status 127. On a terminal, oclif's plugin offers to run the closest command. Elsewhere the
 * hint names that command, and nothing waits for input. A flag in place of a command, or an argument to a command that takes
 * none, is a usage error instead (status 2).
 */
import type { Hook } from '@oclif/core/hooks';
import type { Config } from '@oclif/core/interfaces';
import { closestName } from '../../base/text/closest-name.js';
import { harmless, harmlessJson } from '../../base/text/harmless-text.js';
import { isJsonRequested, JSON_SCHEMA } from '../format/envelope.js';
import { EXIT_UNKNOWN_COMMAND, EXIT_USAGE } from '../command/exit-status.js';
import { redactText } from '../command/redaction.js';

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
  const extra = unexpectedArgument(config, id);
  if (extra !== undefined) {
    printError(`Unexpected argument: ${extra}`, 'See --help', { argument: extra }, isJson);
    this.exit(EXIT_USAGE);
  }
  if (process.stdin.isTTY && process.stdout.isTTY && !isJson && harmless(id) === options.id) {
    const { default: ask } = await import('@oclif/plugin-not-found');
    await ask.call(this, options);
    return;
  }
  reportUnknownCommand(config, id, isJson);
  this.exit(EXIT_UNKNOWN_COMMAND);
};

/** Returns the first extra word if `id` starts with a command that has no subcommands. */
function unexpectedArgument(config: Config, id: string): string | undefined {
  const words = id.split(':');
  for (let length = words.length - 1; length > 0; length--) {
    const prefix = words.slice(0, length).join(':');
    if (config.findCommand(prefix) === undefined) continue;
    const isTopic = config.commands.some((command) => command.id.startsWith(`${prefix}:`));
    return isTopic ? undefined : words[length];
  }
  return undefined;
}

/** Reports that the command does not exist, and suggests the closest one. */
export function reportUnknownCommand(config: Config, typed: string, isJson: boolean): void {
  const id = redactText(typed);
  const visible = config.commands.filter((command) => !command.hidden);
  const known = closestName(
    id,
    visible.map((command) => command.id).filter((name) => hasHalfOf(id, name)),
  );
  const topic = config.findTopic(id.split(':', 1).join());
  const help = topic === undefined ? 'help' : `help ${topic.name}`;
  const hint =
    known === undefined
      ? `Run "${config.bin} ${help}" to list the commands`
      : `Did you mean "${config.bin} ${spaced(known)}"?`;
  printError(`Unknown command "${spaced(id)}"`, hint, { command: spaced(id) }, isJson);
}

/** True if `typed` contains at least half of the letters of `name`. Edit distance alone would suggest "top" for "foo". */
function hasHalfOf(typed: string, name: string): boolean {
  const letters = new Set(typed.toLowerCase());
  return 2 * name.split('').filter((letter) => letters.has(letter)).length >= name.length;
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

function spaced(id: string): string {
  return id.replaceAll(':', ' ');
}

// oclif loads hooks, like commands, as default exports.
// eslint-disable-next-line no-restricted-syntax
export default hook;
