/** Argument parsing for session commands. */

import { NOT_AN_INTEGER, unknownSubcommand, wrongArity } from '../protocol/error-text.js';
import { type RedisError, type Reply, SimpleString } from '../protocol/reply.js';

/** An argument as an upper-case word. */
export function word(arg: Buffer | undefined): string {
  return (arg ?? Buffer.alloc(0)).toString('latin1', 0, 64).toUpperCase();
}

/** A decimal integer below 2^53. @throws RedisError */
export function integer(arg: Buffer | undefined, error: RedisError = NOT_AN_INTEGER): number {
  const text = (arg ?? Buffer.alloc(0)).toString('latin1', 0, 32);
  const value = Number(text);
  if (!/^(0|-?[1-9]\d*)$/.test(text) || !Number.isSafeInteger(value)) throw error;
  return value;
}

/** Defines the subcommand HELP. Each line has the form `usage -- explanation`. */
export function helpSubcommand(command: string, lines: readonly string[]): [arity: number, run: () => Reply] {
  const text = [
    `${command} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`,
    ...lines.flatMap((line) => {
      const [usage = '', what = ''] = line.split(' -- ');
      return [usage, `    ${what}`];
    }),
    'HELP',
    '    Print this help.',
  ];
  return [2, () => text.map((line) => new SimpleString(line))];
}

/**
 * Subcommands by upper-case name, each with its arity (counting both names; negative means at least) and its handler.
 */
export type Subcommands<T> = Readonly<Record<string, readonly [arity: number, run: T]>>;

type SubcommandFault = 'unknown' | 'arity';

function findSubcommand<T>(table: Subcommands<T>, args: readonly Buffer[]): Subcommands<T>[string] | SubcommandFault {
  const name = word(args[1]);
  const found = Object.hasOwn(table, name) ? table[name] : undefined;
  if (found === undefined) return 'unknown';
  const [arity] = found;
  return (arity < 0 ? args.length < -arity : args.length !== arity) ? 'arity' : found;
}

/** Returns what is wrong with a subcommand call, or undefined if the call is valid or has no subcommand. */
export function subcommandFault(
  table: Subcommands<unknown> | undefined,
  args: readonly Buffer[],
): SubcommandFault | undefined {
  if (table === undefined || args.length < 2) return undefined;
  const found = findSubcommand(table, args);
  return typeof found === 'string' ? found : undefined;
}

export function subcommandError(command: string, fault: SubcommandFault, args: readonly Buffer[]): RedisError {
  return fault === 'unknown'
    ? unknownSubcommand(command, args[1])
    : wrongArity(`${command}|${word(args[1]).toLowerCase()}`);
}

/** @throws RedisError as Redis says it */
export function subcommand<T>(command: string, table: Subcommands<T>, args: readonly Buffer[]): T {
  const found = findSubcommand(table, args);
  if (typeof found === 'string') throw subcommandError(command, found, args);
  return found[1];
}
