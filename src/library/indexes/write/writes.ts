/** Validates and encodes a write when it is called, so that the caller may reuse its key and value at once. */

import { conditionOf, expiryOf, keepsExpiry, valueBytes } from '../../../base/arguments/checks.js';
import { familyOf } from '../../../base/arguments/families.js';
import { checkNames } from '../../../base/arguments/option-names.js';
import type { BatchInput, PutOptions } from '../../../base/arguments/types.js';
import { rangeError, typeError } from '../../../base/errors.js';
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import { rangeToDelete } from '../../../engine/requests.js';
import { writeOptions } from '../../encoding/call-options.js';
import type { CollectionKeys } from '../collection-keys.js';
import type { Expiry } from '../host.js';
import { checkKey, checkPut, checkRange } from '../key-arguments.js';
import { encodedRow } from '../schema/encoded-row.js';
import { invalidRow, validate } from '../schema/validate.js';

export interface Write {
  /** The stored key of the row. */
  readonly key: Buffer;
  /** The stored key as a string. See `idOf`. */
  readonly id: string;
  /** If set, this write deletes the stored keys in [key, end). See range-deletes.ts. */
  readonly end?: Buffer;
  /** The encoded value, or undefined for a delete. */
  readonly value: Uint8Array | undefined;
  readonly expiry: Expiry | undefined;
  readonly keepsExpiry: boolean;
  readonly condition: ReturnType<typeof conditionOf>;
  /** True if the condition is that of an `insert`. It only changes the error, and is not sent to another process. */
  readonly isInsert?: boolean;
}

/** A batch for several defined collections, or for defined and plain ones. It owns its keys and values. */
export interface MixedBatch {
  /** The writes of each defined collection. There is at least one. */
  readonly defined: readonly { readonly keys: CollectionKeys; readonly writes: readonly Write[] }[];
  /** The other operations, with stored keys and values. */
  readonly plain: readonly BatchInput[];
  /** The running checks of the plain collections against their recorded encodings. A cluster client waits for them. */
  readonly checked?: Promise<unknown> | undefined;
}

const namesOf = (text: string): ReadonlySet<string> => new Set(text.split(' '));
const [EXPIRY, CONDITIONS] = ['ttlMs expiresAt keepExpiry', 'ifAbsent ifValue ifVersion'];

export const WRITE_NAMES = {
  put: namesOf(`durability ${EXPIRY} ${CONDITIONS}`),
  del: namesOf(`durability ${CONDITIONS}`),
  insert: namesOf('durability ttlMs expiresAt'),
  batchPut: namesOf(`type key value ${EXPIRY} ${CONDITIONS}`),
  batchDel: namesOf(`type key ${CONDITIONS}`),
  batchRange: namesOf('type start end'),
  transactionPut: namesOf(EXPIRY),
  transactionInsert: namesOf('ttlMs expiresAt'),
  transactionDel: new Set<string>(),
};

/** Stands for the value of a delete. A put may store `undefined` under `object` and `msgpack`. */
export const DELETED = Symbol('deleted');

/** A value that `modify` or `insert` has passed through the schema and encoded. The write owns the bytes. */
export class EncodedValue {
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }
}

/** Encodes the schema's output for a value, or the value itself if the handle has no schema. */
function encoded(keys: CollectionKeys, key: unknown, value: unknown): Buffer {
  if (value instanceof EncodedValue) return value.bytes;
  const result = keys.schema && validate(keys.schema, value);
  if (result?.issues) throw invalidRow(keys, key, result.issues);
  return encodedRow(keys, key, result === undefined ? value : result.value);
}

/**
 * `names` lists the options that the call accepts. @throws TypeError, RangeError; NokvError NOKV_INVALID from the
 * schema
 */
export function writeOf(
  keys: CollectionKeys,
  key: unknown,
  value: unknown,
  options: PutOptions | undefined,
  names: ReadonlySet<string>,
): Write {
  const { format, host } = keys;
  if (value === DELETED) checkKey(keys, key);
  else checkPut(keys, key, value);
  const stored = format.pooledKeyOf(key);
  if (stored.length > KEY_BYTES_MAX) {
    throw rangeError(`Cannot use key: with its collection, it exceeds ${KEY_BYTES_MAX} bytes`);
  }
  const bytes = value === DELETED ? undefined : valueBytes(encoded(keys, key, value));
  if (options === undefined) return plainWrite(stored, bytes);
  checkNames(options, names);
  const expiresAt = expiryOf(options, host.env.clock.nowMs());
  const { ttlMs } = options;
  const condition = conditionOf(writeOptions(format, key, options) as PutOptions);
  return {
    key: stored,
    id: stored.toString('latin1'),
    value: bytes,
    expiry: ttlMs === undefined ? fixedExpiry(expiresAt) : { ttlMs },
    keepsExpiry: keepsExpiry(options),
    condition: condition?.value === undefined ? condition : { value: Buffer.from(condition.value) },
  };
}

/** Returns a write without options. */
export function plainWrite(key: Buffer, value: Uint8Array | undefined): Write {
  const id = key.toString('latin1');
  return { key, id, value, expiry: undefined, keepsExpiry: false, condition: undefined };
}

export const rangeWrite = (start: Buffer, end: Buffer): Write => ({
  end,
  ...plainWrite(start, undefined),
});

/** Returns the write of `deleteRange`. @throws TypeError; RangeError unless start < end */
export function rangeWriteOf(keys: CollectionKeys, start: unknown, end: unknown): Write {
  checkRange(keys, { gte: start, lt: end });
  const { format } = keys;
  const [from, to] = [format.pooledKeyOf(start), format.pooledKeyOf(end)];
  rangeToDelete(familyOf({}), from, to);
  return rangeWrite(from, to);
}

export const fixedExpiry = (expiresAt: number): Expiry | undefined => (expiresAt === 0 ? undefined : { expiresAt });

type Operation = PutOptions & Partial<Record<'type' | 'key' | 'value' | 'start' | 'end' | 'in', unknown>>;

/** @throws TypeError, RangeError */
export function batchOf(keys: CollectionKeys, operations: readonly unknown[]): Write[] {
  if (!Array.isArray(operations)) throw typeError('Cannot write batch: the operations must be an array');
  return Array.from(operations, (given: unknown) => {
    const operation = (given ?? {}) as Operation;
    const { type, key, value } = operation;
    if (operation.in !== undefined) throw typeError('Cannot write batch: use db.batch to write to several collections');
    if (type === 'put') return writeOf(keys, key, value, operation, WRITE_NAMES.batchPut);
    if (type === 'del') return writeOf(keys, key, DELETED, operation, WRITE_NAMES.batchDel);
    if (type !== 'deleteRange') {
      throw typeError('Cannot write batch: a defined collection takes only put and del operations, and deleteRange');
    }
    checkNames(operation, WRITE_NAMES.batchRange);
    return rangeWriteOf(keys, operation.start, operation.end);
  });
}
