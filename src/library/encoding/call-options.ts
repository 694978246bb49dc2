/**
 * Converts the options of a call with encodings into options of the byte-level API. The database and the cluster client
 * share it.
 */

import { isAtomicOperator } from '../../base/rows/row-update.js';
import { NUMBER_FORMAT } from '../../base/rows/stored-number.js';
import { collectionPrefix } from './collection-prefix.js';
import type { UsedFormats } from './conflict-key.js';
import { BYTES } from './encoding.js';
import { type Bounds, type EncodingOptions, RowFormat } from './row-format.js';

/** The options of a call. The byte-level API validates them. */
export type CallOptions = EncodingOptions & object;

/** The identity format: no prefix, with keys and values as bytes. It sees all stored keys. */
export const BYTE_ROWS = new RowFormat(new Uint8Array(0), BYTES, BYTES);
/** The format of a database without encodings. */
export const ROOT_ROWS = BYTE_ROWS.with({ keyEncoding: 'bytes' });

const BOUNDS: readonly string[] = ['prefix', 'gte', 'gt', 'lte', 'lt'];

/**
 * Returns true if the options or the batch operation specify an encoding. A non-object is left for the byte-level API
 * to reject.
 */
export function isEncoded(options: unknown): boolean {
  if (typeof options !== 'object' || options === null) return false;
  return 'keyEncoding' in options || 'valueEncoding' in options;
}

/** Returns true if the range of a count has the option `filter`, even an undefined one. */
export function hasFilter(range: unknown): range is object {
  return typeof range === 'object' && range !== null && 'filter' in range;
}

/** Returns true if an operation of a batch names an encoding or a collection. */
export function isPlaced(operation: unknown): boolean {
  if (typeof operation !== 'object' || operation === null) return false;
  return 'in' in operation || isEncoded(operation);
}

/** Returns the options without the encodings. A non-object is passed on for the byte-level API to reject. */
export function plainOptions(options: CallOptions | undefined): object | undefined {
  if (!isEncoded(options)) return options;
  const { keyEncoding: _key, valueEncoding: _value, ...rest } = options as EncodingOptions;
  return rest;
}

/** Returns the byte-level options of a write, with `ifValue` encoded. */
export function writeOptions(format: RowFormat, key: unknown, options: CallOptions | undefined): object | undefined {
  const plain = plainOptions(options);
  const { ifValue } = (plain ?? {}) as { readonly ifValue?: unknown };
  return ifValue === undefined ? plain : { ...plain, ifValue: format.valueOf(ifValue, key) };
}

/**
 * Returns the byte-level options of `add`, `min` or `max`. @throws TypeError if the value encoding does not support
 * them
 */
export function atomicOptions(format: RowFormat, options: CallOptions = {}): object {
  if (typeof options !== 'object' || (options as unknown) === null) return options;
  return { [NUMBER_FORMAT]: format.numbers, ...plainOptions(options) };
}

/** True if an operation of a batch is an `add`, `min` or `max`. */
export function isCounter(operation: unknown): boolean {
  return isAtomicOperator((operation as Operation | null | undefined)?.type);
}

/** True if an operation of a batch is an `add`, `min` or `max` on byte values. @throws TypeError for a bad encoding */
export function isByteCounter(operation: unknown, format: RowFormat, batchOptions: object | undefined): boolean {
  return isCounter(operation) && callFormat(callFormat(format, batchOptions), operation as object).hasByteCounters;
}

export function hasBounds(range: object | undefined): boolean {
  return Object.entries(range ?? {}).some(([name, bound]) => BOUNDS.includes(name) && bound !== undefined);
}

/** Returns the range with its bounds encoded as stored keys. @throws TypeError, RangeError */
export function storedRange(format: RowFormat, range: object): object {
  if (isEncoded(range)) return rangeOptions(format.with(range), range);
  return format.isPlain ? range : rangeOptions(format, range);
}

/** Returns the byte-level options of a range call, with the bounds encoded as stored keys. */
export function rangeOptions(format: RowFormat, options: CallOptions | undefined): object {
  if (options === undefined) return format.boundsOf({});
  if (typeof options !== 'object' || (options as unknown) === null) return options;
  const plain = plainOptions(options) as Bounds<unknown>;
  const { prefix: _prefix, gte: _gte, gt: _gt, lte: _lte, lt: _lt, ...others } = plain;
  return Object.assign(others, format.boundsOf(options as Bounds<unknown>));
}

/** The fields of a batch operation that encodings affect. */
interface Operation extends EncodingOptions {
  readonly type?: unknown;
  readonly in?: unknown;
  readonly key?: unknown;
  readonly value?: unknown;
  readonly start?: unknown;
  readonly end?: unknown;
  readonly ifValue?: unknown;
}

/**
 * Encodes the operations of a batch, and adds their formats to `used`. `formatIn` returns the format of the collection
 * in an operation's `in` field, or throws. `onRoot` is called with each encoded operation of the root.
 */
export function storedOperations(
  operations: readonly unknown[],
  own: RowFormat,
  formatIn: (place: unknown) => RowFormat,
  used?: UsedFormats,
  onRoot?: (stored: object) => void,
): readonly unknown[] {
  if (!Array.isArray(operations)) return operations;
  // `map` would pass over holes.
  return Array.from(operations, (operation: unknown) => {
    if (typeof operation !== 'object' || operation === null) return operation;
    let format = own;
    let stored: { -readonly [name in keyof Operation]: Operation[name] };
    if (isPlaced(operation)) {
      const { in: place, keyEncoding, valueEncoding, ...rest } = operation as Operation;
      format = (place === undefined ? own : formatIn(place)).with({ keyEncoding, valueEncoding });
      stored = rest;
    } else {
      // Copying all properties takes a fraction of the time of copying all but some.
      stored = { ...operation };
    }
    used?.add(format);
    const { key, value, start, end, ifValue } = operation as Operation;
    if ('key' in operation) stored.key = format.keyOf(key);
    if (isAtomicOperator(stored.type)) stored = atomicOptions(format, stored);
    else if ('value' in operation) stored.value = format.valueOf(value, key);
    if ('start' in operation) stored.start = format.keyOf(start);
    if ('end' in operation) stored.end = format.keyOf(end);
    if (ifValue !== undefined) stored.ifValue = format.valueOf(ifValue, key);
    if (format.isRoot) onRoot?.(stored);
    return stored;
  });
}

/** The format of a collection in `parent`. @throws TypeError, RangeError for a bad name or encoding */
export function collectionFormat(parent: RowFormat, name: string, options: EncodingOptions): RowFormat {
  return parent.with(options, collectionPrefix(parent.prefix, name));
}

export const ENCODING_NAMES: ReadonlySet<string> = new Set(['keyEncoding', 'valueEncoding']);

/** `own`, unless a call asks for encodings. @throws TypeError */
export function callFormat(own: RowFormat, options: object | undefined): RowFormat {
  return isEncoded(options) ? own.with(options as EncodingOptions) : own;
}
