/**
 * The trees of values that a gateway and a leader exchange, and the commands that may appear in them. A leader ignores
 * further fields at the end of a tuple, so a later release can add some. docs/internals/formats/rpc.md describes their
 * encoding.
 */

import { type CommandSpec, isEval, isScript } from '../command.js';
import type { Reply } from '../protocol/reply.js';
import type { Protocol } from '../protocol/resp-writer.js';
import type { TopicKind } from '../push/channels.js';
import type { ValueType } from '../rows/head.js';

export const TRACKS_NOTHING = 0;
export const TRACKS_WRITES = 1;
export const TRACKS_ALL = 2;

export type ProgramValue = readonly [
  kind: number,
  db: number,
  protocol: Protocol,
  /** What client-side caching needs to know of the run. */
  tracking: number,
  /** The arguments of each command. EVAL travels as EVALSHA. */
  commands: readonly (readonly Buffer[])[],
  details: Reply,
  /** The rights of a restricted caller, for its scripts. Every leader that runs programs knows this field. */
  rights: Buffer | null,
];

export type TopicValue = readonly [kind: TopicKind, name: Buffer, subscribers: number];

export type ContextValue = readonly [
  eventClasses: number,
  streamNodeEntries: number,
  /** True if the gateway has blocked clients, and if one of those must be answered when its key is deleted. */
  hasWaiters: boolean,
  hasWaitersNeedingKey: boolean,
  /** The gateway's subscriptions, from which PUBLISH takes its reply. Null if they were not sent. */
  topics: readonly TopicValue[] | null,
];

export const EFFECT_EVENT = 0;
export const EFFECT_MESSAGE = 1;
export const EFFECT_COLLECTION = 2;
export const EFFECT_STRING = 3;

/** One call of a KeyspaceListener. */
export type EffectValue =
  | readonly [kind: typeof EFFECT_EVENT, event: string, row: Uint8Array]
  | readonly [kind: typeof EFFECT_MESSAGE, channel: Uint8Array, text: Uint8Array, isShard: boolean]
  | readonly [kind: typeof EFFECT_COLLECTION, row: Uint8Array, type: ValueType, isNew: boolean]
  | readonly [kind: typeof EFFECT_STRING, row: Uint8Array];

/** The fields of a RecordingView. */
export type AccessesValue = readonly [
  writes: readonly (readonly [name: string, wasRead: boolean])[],
  reads: readonly (readonly [name: string, seen: string | null, ttlMs: number | null])[],
];

/** Most runs have only a value. */
export type OutcomeValue =
  | readonly [value: Reply]
  | readonly [
      value: Reply,
      /** True if the closure has thrown its value, which is then a RedisError. */
      isThrown: boolean,
      hasWritten: boolean,
      effects: readonly EffectValue[],
      accesses: AccessesValue | null,
    ];

/** What the scripts of one call have added to the statistics of commands and errors. */
export type StatisticsValue = readonly [
  commands: readonly (readonly [name: Buffer, calls: number, failed: number, rejected: number])[],
  errors: readonly (readonly [code: string, count: number])[],
];

/** These commands report on the gateway, or need more memory than a leader should lend. */
const LOCAL_COMMANDS: ReadonlySet<string> = new Set(['object', 'memory', 'lcs']);

/**
 * True if a gateway's worker thread may run this data command. Those that report on the gateway or change its scripts
 * stay with it.
 */
export function mayRunInWorker(command: CommandSpec): boolean {
  if (command.name === 'object' || command.name === 'memory') return false;
  return command.group !== 'scripting' || isScript(command);
}

/**
 * True if a leader may run this data command. Commands over all keys and those that change a gateway's scripts stay
 * with it.
 */
export function mayRunAtLeader(command: CommandSpec & { readonly kind: string }): boolean {
  if (command.kind !== 'keys' || LOCAL_COMMANDS.has(command.name)) return false;
  return command.group !== 'scripting' || isEval(command);
}
