/** Shorthands for defining commands. */
import { COUNT_ALL, COUNT_NONE, COUNT_VALUES, type Counting } from '../backend.js';
import type { CommandFlag, CommandGroup, KeyCommand, KeyspaceCommand } from '../command.js';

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
export const EVERY_OTHER: Keys = [1, -1, 2];
export const NO_KEYS: Keys = [0, 0, 0];

/** Write commands whose lookups count as keyspace hits and misses. SET and BITFIELD may count too, and decide that per call. */
const TELLING = ['getset', 'getdel', 'getex', 'copy', 'bitop'];

function countingOf(name: string, flags: readonly CommandFlag[]): Counting {
  if (flags.includes('readonly')) return COUNT_ALL;
  return TELLING.includes(name) ? COUNT_VALUES : COUNT_NONE;
}

/** Defines a data command on named keys. The group comes first, so that a file can bind it once for all its commands. */
export function keyCommand(
  group: CommandGroup,
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  keys: Keys,
  since: string,
  summary: string,
  run: KeyCommand['run'],
): KeyCommand {
  const counting = countingOf(name, flags);
  return { kind: 'keys', name, arity, flags, keys, group, summary, since, counting, run };
}

export function keyspaceCommand(
  group: CommandGroup,
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  since: string,
  summary: string,
  run: KeyspaceCommand['run'],
): KeyspaceCommand {
  return { kind: 'keyspace', name, arity, flags, keys: NO_KEYS, group, summary, since, run };
}
