/** Finds the keys of a call and the access that it needs to each. This runs for every command of a restricted user. */

import { isWord } from '../arguments/data-arguments.js';
import type { CommandSpec } from '../command.js';
import { flagsOfMovableKeys, type KeySpec, keySpecsOf, keysWithFlags } from '../key-access.js';
import { READ, READ_WRITE, WRITE } from './rules.js';

export interface KeyRights {
  readonly specs: SpecCache;
  /** `need` is 0 for a command such as EXISTS, which any access to the key allows. */
  hasKey(bytes: Uint8Array, start: number, length: number, need: number): boolean;
}

interface NeedSpec extends KeySpec {
  readonly need: number;
}

interface Needs {
  readonly fixed: readonly NeedSpec[];
  /** The need of the other keys that `findKeys` returns. */
  readonly movable: number;
}

/** The needs of the commands that have been checked so far. Null for a command whose flags depend on its arguments. */
export type SpecCache = Map<CommandSpec, Needs | null>;

/** Returns the first key of a call that `rights` do not allow. */
export function deniedKeyOf(rights: KeyRights, command: CommandSpec, args: readonly Buffer[]): Buffer | undefined {
  if (command.name === 'set') {
    const key = args[1] as Buffer;
    let need = WRITE;
    for (let i = 3; i < args.length; i++) if (isWord(args[i] as Buffer, 'get')) need = READ_WRITE;
    return rights.hasKey(key, 0, key.length, need) ? undefined : key;
  }
  const needs = needsOf(rights.specs, command);
  if (needs === null) {
    return keysWithFlags(command, args).find(([key, flags]) => !rights.hasKey(key, 0, key.length, needOf(flags)))?.[0];
  }
  let fixedCount = 0;
  for (const { first, last, step, need } of needs.fixed) {
    const end = Math.min(last < 0 ? args.length + last : last, args.length - 1);
    for (let i = first; i <= end; i += step, fixedCount++) {
      const key = args[i] as Buffer;
      if (!rights.hasKey(key, 0, key.length, need)) return key;
    }
  }
  if (command.findKeys === undefined) return undefined;
  const keys = command.findKeys(args);
  for (let i = fixedCount; i < keys.length; i++) {
    const key = keys[i] as Buffer;
    if (!rights.hasKey(key, 0, key.length, needs.movable)) return key;
  }
  return undefined;
}

function needsOf(cache: SpecCache, command: CommandSpec): Needs | null {
  let needs = cache.get(command);
  if (needs !== undefined) return needs;
  // The key positions of shard channels serve only for routing.
  const specs = command.group === 'pubsub' ? [] : keySpecsOf(command);
  // Redis lets a reader call XREADGROUP, although it changes the group. A role with read access must change nothing.
  const extra = command.name === 'xreadgroup' ? WRITE : 0;
  needs = specs.some(({ flags }) => flags.includes('variable_flags'))
    ? null
    : {
        fixed: specs.map((spec) => ({ ...spec, need: needOf(spec.flags) | extra })),
        movable: needOf(flagsOfMovableKeys(command, specs.length > 0)) | extra,
      };
  cache.set(command, needs);
  return needs;
}

function needOf(flags: readonly string[]): number {
  const isWrite = flags.includes('update') || flags.includes('insert') || flags.includes('delete');
  return (flags.includes('access') ? READ : 0) | (isWrite ? WRITE : 0);
}
