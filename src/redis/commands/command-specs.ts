/** Shorthands for defining commands. The group, version and summary of a command come from command-docs.ts. */

import { COUNT_ALL, COUNT_NONE, COUNT_VALUES, type Counting } from '../backend.js';
import type { CommandFlag, KeyCommand, KeyspaceCommand } from '../command.js';
import { docsOf } from './command-docs.js';

export const READ: readonly CommandFlag[] = ['readonly'];
export const READ_FAST: readonly CommandFlag[] = ['readonly', 'fast'];
/** The flags of writes that do not grow the data. */
export const WRITE: readonly CommandFlag[] = ['write'];
export const WRITE_FAST: readonly CommandFlag[] = ['write', 'fast'];
export const GROW: readonly CommandFlag[] = ['write', 'denyoom'];
export const GROW_FAST: readonly CommandFlag[] = ['write', 'denyoom', 'fast'];

type Keys = readonly [first: number, last: number, step: number];
export const ONE_KEY: Keys = [1, 1, 1];
export const TWO_KEYS: Keys = [1, 2, 1];
export const ALL_ARGUMENTS: Keys = [1, -1, 1];
export const ALL_BUT_LAST: Keys = [1, -2, 1];
export const AFTER_SUBCOMMAND: Keys = [2, 2, 1];
export const EVERY_OTHER: Keys = [1, -1, 2];
export const NO_KEYS: Keys = [0, 0, 0];

/**
 * Write commands whose lookups count as keyspace hits and misses. SET and BITFIELD may count too, and decide that per
 * call.
 */
const TELLING = ['getset', 'getdel', 'getex', 'copy', 'bitop'];

function countingOf(name: string, flags: readonly CommandFlag[]): Counting {
  if (flags.includes('readonly')) return COUNT_ALL;
  return TELLING.includes(name) ? COUNT_VALUES : COUNT_NONE;
}

/** Defines a data command on named keys. */
export function keyCommand(
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  keys: Keys,
  run: KeyCommand['run'],
): KeyCommand {
  const counting = countingOf(name, flags);
  return { kind: 'keys', name, arity, flags, keys, ...docsOf(name), counting, run };
}

export function keyspaceCommand(
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  run: KeyspaceCommand['run'],
): KeyspaceCommand {
  return { kind: 'keyspace', name, arity, flags, keys: NO_KEYS, ...docsOf(name), run };
}
