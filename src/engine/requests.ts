/**
 * The parts of a request that depend on the engine: the options of reads, which may name a snapshot, and the conversion
 * of batches and ranges to entry kinds and encoded keys. The other types and checks of requests are in
 * src/base/arguments.
 */

import {
  isConditional,
  conditionOf,
  checkVersion,
  expiryOf,
  keepsExpiry,
  isAtomic,
  valueBytes,
} from '../base/arguments/checks.js';
import { familyOf } from '../base/arguments/families.js';
import { checkNames, operationNames } from '../base/arguments/option-names.js';
import type { FamilyName, WriteConditions, TxnAtomicOptions, BatchInput, Key } from '../base/arguments/types.js';
import { compareArrays, EMPTY_BYTES } from '../base/bytes/bytes.js';
import { rangeError, typeError } from '../base/errors.js';
import { prefixEnd } from '../base/key-range.js';
import { END_IS_NO_KEY, isPrefixEnd, type PrefixEnd, prefixIn } from '../base/prefix-end.js';
import { isBytes } from '../base/realms.js';
import { FAMILY_DEFAULT } from '../base/rows/family-bytes.js';
import { NO_EXPIRY } from '../base/rows/no-expiry.js';
import { type AtomicOperator, atomicPut, KEEP_EXPIRY } from '../base/rows/row-update.js';
import { NUMBER_FORMAT, type NumberFormat } from '../base/rows/stored-number.js';
import type { BatchOperation } from './batch.js';
import { KIND_DELETE, KIND_PUT, KIND_RANGE_DELETE } from './entry.js';
import { encodeKey, encodeKeyPrefix, keySuccessor, prefixSuccessor } from './key.js';
import type { Snapshot } from './read-state/snapshot.js';

/** The options of `getEntry`, `getMany`, `has` and the asynchronous reads. */
export interface ReadOptions {
  /** Reads from this snapshot. Default: the current state. */
  readonly snapshot?: Snapshot | undefined;
  /** Ignores the rows whose custom version is higher than this one. Default: no limit. */
  readonly version?: number | undefined;
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName | undefined;
}

/** The options of `get`. */
export interface GetOptions extends ReadOptions {
  /**
   * Returns bytes in reused memory, which is faster. You may modify them or pass them to a write. The next `get` with
   * this option overwrites them, so copy what you keep, also across an `await`. The encodings `utf8` and `json` do not
   * need it, and it has no effect on a cluster. Default: false.
   */
  readonly reuse?: boolean | undefined;
}

export interface ScanOptions extends ReadOptions {
  /** Only keys that are greater than or equal to this one. */
  readonly gte?: Key | undefined;
  /** Only keys that are greater than this one. */
  readonly gt?: Key | undefined;
  /** Only keys that are less than or equal to this one. */
  readonly lte?: Key | undefined;
  /** Only keys that are less than this one. */
  readonly lt?: Key | undefined;
  /** Only keys that start with this prefix. With the encoding `ordered`, an array matches whole leading elements. */
  readonly prefix?: Key | undefined;
  /** Scans in descending key order. Default: false. */
  readonly reverse?: boolean | undefined;
  /** The maximum number of rows. Default: no limit. */
  readonly limit?: number | undefined;
  /** Skips the values. Each row then has an empty value, or undefined if values have an encoding. Default: false. */
  readonly keysOnly?: boolean | undefined;
  /**
   * Returns the bytes of values in reused memory, which is faster. Later rows overwrite them, so copy what you keep.
   * Keys, decoded values and the rows of `take` stay valid. It has no effect on a cluster. Default: false.
   */
  readonly reuse?: boolean | undefined;
}

/** Which rows of one column family, in which order, and how many. */
export type RowRange = Omit<ScanOptions, 'snapshot' | 'version'>;

/** The lower bound of each family byte. Ranges share these arrays, so they must not be modified. */
const FAMILY_BOUNDS = Array.from({ length: 256 }, (_, family) => Uint8Array.of(family));

/**
 * Validates an atomic operation, apart from its key and the names of its options, and converts it. @throws TypeError,
 * RangeError
 */
export function atomicOperation(
  type: AtomicOperator,
  key: Key,
  operand: number,
  options: TxnAtomicOptions,
  nowMs: number,
): BatchOperation {
  const format = (options as { [NUMBER_FORMAT]?: NumberFormat })[NUMBER_FORMAT] ?? 'text';
  const { value, update } = atomicPut(type, operand, format);
  const [family, expiresAt] = [familyOf(options), expiryOf(options, nowMs)];
  return {
    kind: KIND_PUT,
    family,
    key,
    value,
    expiresAt,
    ttlMs: options.ttlMs,
    version: 0,
    update,
  };
}

/**
 * Validates and converts the operations of a batch. `nowMs` serves to validate the TTLs.
 * @throws TypeError, RangeError for the first bad operation
 */
export function checkOperations(operations: readonly BatchInput[], nowMs: number): BatchOperation[] {
  if (!Array.isArray(operations)) {
    throw typeError('Cannot write batch: the operations must be an array');
  }
  // Array.from turns holes into undefined. `map` would skip them.
  return Array.from(operations as BatchInput[]).map((given) => {
    const operation = checkOperation(given, nowMs);
    if (!isConditional(given)) return operation;
    return { condition: conditionOf(given as WriteConditions), ...operation };
  });
}

function checkOperation(operation: BatchInput, nowMs: number): BatchOperation {
  checkNames(operation, operationNames(operation));
  if (isAtomic(operation)) return atomicOperation(operation.type, operation.key, operation.value, operation, nowMs);
  const family = familyOf(operation);
  const version = checkVersion(operation.version) ?? 0;
  switch (operation.type) {
    case 'put': {
      const put = {
        kind: KIND_PUT,
        family,
        key: operation.key,
        value: valueBytes(operation.value),
        expiresAt: expiryOf(operation, nowMs),
        ttlMs: operation.ttlMs,
        version,
      };
      return keepsExpiry(operation) ? { update: KEEP_EXPIRY, ...put } : put;
    }
    case 'del':
      return {
        kind: KIND_DELETE,
        family,
        key: operation.key,
        value: EMPTY_BYTES,
        expiresAt: NO_EXPIRY,
        version,
      };
    case 'deleteRange':
      return {
        kind: KIND_RANGE_DELETE,
        family,
        key: operation.start,
        value: rangeToDelete(family, operation.start, operation.end).upper,
        expiresAt: NO_EXPIRY,
        version,
      };
  }
}

/** The encoded bounds of [start, end). @throws RangeError unless start < end */
export function rangeToDelete(family: number, start: Key, end: Key): { lower: Uint8Array; upper: Uint8Array } {
  const upper = encodeKey(family, end);
  const lower = encodeKey(family, start);
  if (Buffer.compare(lower, upper) >= 0) {
    throw rangeError('Cannot delete range: start must sort before end');
  }
  return { lower, upper };
}

/** Converts the bounds of a scan to a half-open range of encoded keys. */
export function rangeOf(family: number, options: ScanOptions): { lower: Uint8Array; upper: Uint8Array } {
  let lower = FAMILY_BOUNDS[family] as Uint8Array;
  let upper = FAMILY_BOUNDS[family + 1] as Uint8Array;
  const raise = (bound: Uint8Array): void => {
    if (compareArrays(bound, lower) > 0) lower = bound;
  };
  const cut = (bound: Uint8Array): void => {
    if (compareArrays(bound, upper) < 0) upper = bound;
  };
  if (options.prefix !== undefined) {
    checkKind(options.prefix);
    const prefix = encodeKeyPrefix(family, options.prefix);
    raise(prefix);
    cut(prefixSuccessor(prefix));
  }
  if (options.gte !== undefined) raise(edgeOf(family, options.gte, false));
  if (options.gt !== undefined) raise(edgeOf(family, options.gt, true));
  if (options.lt !== undefined) cut(edgeOf(family, options.lt, false));
  if (options.lte !== undefined) cut(edgeOf(family, options.lte, true));
  // No key follows the lower bound. Callers take the family from `lower`, so the empty range must lie within this
  // family.
  if (lower === FAMILY_BOUNDS[family + 1]) return rangeOf(family, { lt: EMPTY_BYTES });
  return { lower, upper };
}

/**
 * Returns the encoded position before a bound, or after it. The two are the same for a bound from `endOf`, which is no
 * key.
 */
function edgeOf(family: number, bound: Key, isAfter: boolean): Uint8Array {
  if (isPrefixEnd(bound)) {
    const key = keyBehind(bound);
    return key === undefined ? (FAMILY_BOUNDS[family + 1] as Uint8Array) : encodeKey(family, key);
  }
  const encoded = boundOf(family, bound);
  return isAfter ? keySuccessor(encoded) : encoded;
}

/** Returns the first key after a bound from `endOf`, or undefined if there is none. @throws TypeError, RangeError */
export function keyBehind(bound: PrefixEnd): Uint8Array | undefined {
  const prefix = prefixIn(bound) as Key;
  boundOf(FAMILY_DEFAULT, prefix);
  return prefixEnd(typeof prefix === 'string' ? Buffer.from(prefix) : prefix);
}

/** Validates and encodes a range bound, which follows the same rules as a key. @throws TypeError, RangeError */
export function boundOf(family: number, key: Key): Uint8Array {
  checkKind(key);
  return encodeKey(family, key);
}

function checkKind(key: Key): void {
  if (typeof key === 'string' || isBytes(key)) return;
  if (isPrefixEnd(key)) throw typeError(`Cannot use key: ${END_IS_NO_KEY}`);
  throw typeError('Cannot use bound: it is neither a string nor a Uint8Array');
}
