/** Which arguments of a command are keys, by its entry in COMMAND. */

import { ALL_KEYS } from './backend.js';
import type { CommandSpec, DataCommand } from './command.js';
import { rowKeyOf } from './rows/row-keys.js';

/** Returns the row keys that a command accesses, in the form that `Backend.update` takes. */
export function keysOf(
  command: DataCommand,
  args: readonly Buffer[],
  db: number,
): readonly Uint8Array[] | typeof ALL_KEYS {
  if (command.kind === 'keyspace') return ALL_KEYS;
  return keyArguments(command, args).map((key) => rowKeyOf(db, key));
}

/** `findKeys` of a command whose argument `at` says how many keys follow it. */
export function numKeysAt(at: number): (args: readonly Buffer[]) => Buffer[] {
  return (args) => {
    const count = Number(args[at]?.toString('latin1', 0, 20));
    const isValid = Number.isInteger(count) && count > 0 && at + count < args.length;
    return isValid ? args.slice(at + 1, at + 1 + count) : [];
  };
}

export function keyArguments({ keys, findKeys }: CommandSpec, args: readonly Buffer[]): Buffer[] {
  if (findKeys !== undefined) return findKeys(args);
  const [first, last, step] = keys;
  const found: Buffer[] = [];
  if (first === 0) return found;
  const end = last < 0 ? args.length + last : last;
  for (let i = first; i <= end && i < args.length; i += step) found.push(args[i] as Buffer);
  return found;
}
