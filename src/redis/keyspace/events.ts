/** What commands tell the server about keys: keyspace events, and keys that blocked clients may wait for. */

import type { ValueType } from '../rows/head.js';

/** Classes of events, as in the setting notify-keyspace-events. Bits. */
export const EVENT_GENERIC = 1;
export const EVENT_STRING = 2;
export const EVENT_LIST = 4;
export const EVENT_SET = 8;
export const EVENT_HASH = 16;
export const EVENT_ZSET = 32;
export const EVENT_STREAM = 64;
export const EVENT_EXPIRED = 128;
export const EVENT_KEY_MISS = 256;
export const EVENT_NEW = 512;
export const EVENT_EVICTED = 1024;

export interface NamedCommand {
  readonly name: string;
  readonly flags: readonly string[];
}

/**
 * Receives notifications while a command closure runs. The closure may still fail or run again, so a listener only
 * collects them, and acts once the closure is committed. Keys are passed as row keys (row-keys.ts).
 */
export interface KeyspaceListener {
  /** The classes for which `onEvent` is called. */
  readonly eventClasses: number;
  onEvent(event: string, row: Uint8Array): void;
  /**
   * A collection was written, or moved here; or a stream is gone. `isNew`: the key did not hold this collection before.
   */
  onCollectionChanged(row: Uint8Array, type: ValueType, isNew: boolean): void;
  /** A string was written, maybe over a collection. */
  onStringSet(row: Uint8Array): void;
  /** All keys of a database are gone. */
  onCleared(db: number): void;
  /** Copies a message. Returns how many subscribers of this gateway get it. @throws RedisError when it is too large */
  publish(channel: Uint8Array, payload: Uint8Array, isShard: boolean): number;
  /** For MONITOR: a command of a transaction or a script. `source`: the address of the client, or "lua". */
  onCommand(command: NamedCommand, db: number, source: string, args: readonly Buffer[]): void;
}
