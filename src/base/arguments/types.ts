/**
 * The types of the keys, values, write options and batch operations that an embedded database and a cluster client both
 * take.
 */

import type { AtomicOperator } from '../rows/row-update.js';

/** What an acknowledged write survives. `os`: a crash of the process (kill -9). `disk`: also a power loss. */
export type Durability = 'os' | 'disk';
/** The name of a column family. The three families are separate key spaces, and most programs need only `default`. */
export type FamilyName = 'default' | 'lock' | 'write';

/**
 * The row must have this version if there is one. Otherwise it must have this value, or be absent if that is undefined
 * too.
 */
export interface RowCondition {
  readonly value: Uint8Array | undefined;
  readonly version?: number | undefined;
}

/** The options that every write takes. */
export interface WriteOptions {
  /**
   * A cluster ignores this option, because it syncs every write. In an embedded database, `os` survives a crash of the
   * process, and `disk` also a power loss. Default: the `durability` of `open`, which is `disk` unless set.
   */
  readonly durability?: Durability | undefined;
}

/**
 * Preconditions of a write. If one fails, nothing is written and the write rejects with a ConflictError whose reason is
 * `condition`. In a batch, all conditions must hold, and all are evaluated against the state before the batch.
 */
export interface WriteConditions {
  /** If true, writes only if the key does not exist. */
  readonly ifAbsent?: boolean | undefined;
  /**
   * Writes only if the key has this value. An explicit `undefined` requires an absent key, so the result of `get` can
   * be passed as it is.
   */
  readonly ifValue?: Value | undefined;
  /**
   * Writes only if the row has this version, as `getEntry` returns it. An explicit `undefined` requires an absent key.
   * A write takes at most one condition.
   */
  readonly ifVersion?: number | undefined;
}

/** A value with the metadata of its row. */
export interface RowEntry<V = Uint8Array> {
  /** The value of the row. */
  readonly value: V;
  /** Changes with every write of the key. It is 0 for a write of the reading transaction itself. */
  readonly version: number;
  /** The expiry time in milliseconds since the Unix epoch, or 0 if the row does not expire. */
  readonly expiresAt: number;
}

/**
 * The options of `add`, `min` and `max`. The expiry applies only if the operation creates the key.
 * @interface
 */
export type AtomicOptions = Pick<PutOptions, 'durability' | 'ttlMs' | 'expiresAt' | 'columnFamily'>;
/**
 * The options of `add`, `min` and `max` in a transaction. The expiry applies only if the operation creates the key.
 * @interface
 */
export type TxnAtomicOptions = Omit<AtomicOptions, 'durability'>;

/** An atomic operation in a batch. `value` is its operand. */
export type AtomicInput<K = Key> = {
  readonly type: AtomicOperator;
  readonly key: K;
  readonly value: number;
} & TxnAtomicOptions;

/** The options of `put`. */
export interface PutOptions extends WriteOptions, WriteConditions {
  /** The key expires after this many milliseconds, a positive integer. Default: it does not expire. */
  readonly ttlMs?: number | undefined;
  /**
   * The key expires at this time, in milliseconds since 1970. As in `getEntry`, 0 means that it does not expire. Give
   * either this or `ttlMs`. A time in seconds is refused.
   */
  readonly expiresAt?: number | undefined;
  /** If true, an existing key keeps its expiry. `ttlMs` or `expiresAt` then applies only if the key is absent. */
  readonly keepExpiry?: boolean | undefined;
  /**
   * A custom version for this write, from 1 to 2^53 - 1 (docs/guides/transactions.md). Default: the sequence number of
   * the write.
   */
  readonly version?: number | undefined;
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName | undefined;
}

export interface DeleteOptions extends WriteOptions, WriteConditions {
  /** A custom version for this delete, from 1 to 2^53 - 1. Default: the sequence number of the write. */
  readonly version?: number | undefined;
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName | undefined;
}

/**
 * The options of `deleteRange`.
 * @interface
 */
export type DeleteRangeOptions = Omit<DeleteOptions, keyof WriteConditions>;

export type BatchInput =
  | ({
      readonly type: 'put';
      readonly key: Key;
      readonly value: Value;
      readonly ttlMs?: number | undefined;
      readonly expiresAt?: number | undefined;
      readonly keepExpiry?: boolean | undefined;
      readonly version?: number | undefined;
      readonly columnFamily?: FamilyName | undefined;
    } & WriteConditions)
  | ({
      readonly type: 'del';
      readonly key: Key;
      readonly version?: number | undefined;
      readonly columnFamily?: FamilyName | undefined;
    } & WriteConditions)
  | {
      readonly type: 'deleteRange';
      readonly start: Key;
      readonly end: Key;
      readonly version?: number | undefined;
      readonly columnFamily?: FamilyName | undefined;
    }
  | AtomicInput;

/** A key of at most 65,535 bytes. A string stands for its UTF-8 bytes. The empty key is valid, and sorts first. */
export type Key = Uint8Array | string;
/** A value. A string stands for its UTF-8 bytes. */
export type Value = Uint8Array | string;

/** The options `O` with all their defaults. Unlike `Required`, it also removes an explicit `undefined`. */
export type Resolved<O> = { [Name in keyof O]-?: Exclude<O[Name], undefined> };
