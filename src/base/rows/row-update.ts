/**
 * Updates: puts whose result depends on the newest row of their key, like the merge operators of RocksDB. They
 * implement `add`, `min`, `max` and the option `keepExpiry`. The embedded write queue and the leader of a region
 * resolve an update into a plain put at the instant at which they order it, so no log and no table holds one. This file
 * is pure. See docs/internals/transactions.md.
 *
 * An update travels as a field of a put. If the key is absent, that put is stored as it is. Otherwise the row keeps its
 * expiry time, and `updatedValue` gives its new value.
 */

import { NokvError, rangeError, typeError } from '../errors.js';
import { asciiOrHex, readableKey } from '../text/escaped-text.js';
import { splitCollectionKey } from './collection-key.js';
import { decodeNumber, encodeNumber, type NumberFormat } from './stored-number.js';

export type AtomicOperator = 'add' | 'min' | 'max';

/**
 * Adds `delta` to a number, and then clamps it to [floor, ceiling]. Any sequence of atomic operations has this form.
 */
export interface NumberUpdate {
  readonly format: NumberFormat;
  readonly delta: number;
  readonly floor: number;
  readonly ceiling: number;
}

/** Stores the value of the put, and keeps only the expiry time. */
export const KEEP_EXPIRY = 'keep-expiry';

export type RowUpdate = NumberUpdate | typeof KEEP_EXPIRY;

/** The part of a put that an update concerns. */
export interface UpdatingPut {
  readonly value: Uint8Array;
  /** Undefined for a plain put. */
  readonly update?: RowUpdate | undefined;
}

/** The `details.reason` of the errors of `updatedValue`. */
const NOT_A_NUMBER = 'not a number';
const OUT_OF_RANGE = 'number out of range';
const SHOWN_KEY_BYTES = 200;

type Key = Uint8Array | string;

export const isAtomicOperator = (type: unknown): type is AtomicOperator =>
  type === 'add' || type === 'min' || type === 'max';

export const isNumberUpdate = (update: RowUpdate | undefined): update is NumberUpdate => typeof update === 'object';

/**
 * Beyond this range, a number cannot represent every integer, so a counter would silently lose increments. False for
 * NaN.
 */
const isExact = (value: number): boolean => Math.abs(value) <= Number.MAX_SAFE_INTEGER;

/** Returns the put of an atomic operation. @throws TypeError, RangeError for a bad operand */
export function atomicPut(
  operator: AtomicOperator,
  operand: unknown,
  format: NumberFormat,
): { readonly value: Uint8Array; readonly update: NumberUpdate } {
  if (typeof operand !== 'number') throw typeError(`Cannot use ${operator}: its operand must be a number`);
  if (!isExact(operand)) throw rangeError(`Cannot use ${operator}: ${operand} is not within ±(2^53 - 1)`);
  const update = {
    format,
    delta: operator === 'add' ? operand : 0,
    floor: operator === 'max' ? operand : -Infinity,
    ceiling: operator === 'min' ? operand : Infinity,
  };
  return { value: encodeNumber(operand, format), update };
}

/**
 * Returns the value that a put gives an existing row whose value is `stored`. `key` appears in errors.
 * @throws NokvError NOKV_ENCODING if the row holds no number; NOKV_INVALID if the stored or the new number is out of
 * range
 */
export function updatedValue({ value, update }: UpdatingPut, stored: Uint8Array, key: Key): Uint8Array {
  if (!isNumberUpdate(update)) return value;
  const before = decodeNumber(stored, update.format);
  if (before === undefined) throw notANumber(key);
  const after = applied(update, before);
  if (!isExact(before) || !isExact(after)) throw outOfRange(key);
  return encodeNumber(after, update.format);
}

function applied({ delta, floor, ceiling }: NumberUpdate, value: number): number {
  return Math.min(ceiling, Math.max(floor, value + delta));
}

/**
 * Returns the value and the update of one put that has the effect of the put `first` followed by the update `next`.
 * That put has the expiry of `first`. A transaction uses this to buffer one write per key. @throws the errors of
 * `updatedValue`
 */
export function combinedPut(first: UpdatingPut, next: UpdatingPut, key: Key): UpdatingPut {
  const value = updatedValue(next, first.value, key);
  const [a, b] = [first.update, next.update];
  if (a === undefined) return { value, update: undefined };
  if (!isNumberUpdate(a) || !isNumberUpdate(b)) return { value, update: KEEP_EXPIRY };
  if (a.format !== b.format) throw notANumber(key);
  const delta = a.delta + b.delta;
  const [floor, ceiling] = [applied(b, a.floor), applied(b, a.ceiling)];
  if ([delta, floor, ceiling].some((one) => Number.isFinite(one) && !isExact(one))) throw outOfRange(key);
  return { value, update: { format: a.format, delta, floor, ceiling } };
}

/** True for an error that the stored value of a row has caused in `updatedValue`. */
export function isUpdateRefusal(error: unknown): boolean {
  const reason = error instanceof NokvError ? error.details['reason'] : undefined;
  return reason === NOT_A_NUMBER || reason === OUT_OF_RANGE;
}

function notANumber(key: Key): NokvError {
  return new NokvError('NOKV_ENCODING', `Cannot update ${shown(key)}: its value is not a number`, {
    details: { reason: NOT_A_NUMBER, key: asciiOrHex(Buffer.from(key)) },
    hint: 'Check the key and the value encoding, or overwrite the key with a number',
  });
}

function outOfRange(key: Key): NokvError {
  const message = `Cannot update ${shown(key)}: its number must stay within ±(2^53 - 1)`;
  const details = { reason: OUT_OF_RANGE, key: asciiOrHex(Buffer.from(key)) };
  return new NokvError('NOKV_INVALID', message, { details });
}

function shown(key: Key): string {
  const bytes = typeof key === 'string' ? Buffer.from(key) : key;
  const split = splitCollectionKey(bytes);
  const own = `key ${readableKey((split?.key ?? bytes).subarray(0, SHOWN_KEY_BYTES))}`;
  return split === undefined ? own : `${own} of the collection ${split.names.join('/')}`;
}
