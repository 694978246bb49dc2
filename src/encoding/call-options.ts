/** Turns the options of a call with encodings into those of the call of bytes. For databases and clients of clusters. */
import { collectionPrefix } from './collection-prefix.js';
import { BYTES } from './encoding.js';
import { type Bounds, type EncodingOptions, RowFormat } from './row-format.js';

/** Options of a call, checked where its bytes go. */
export type CallOptions = EncodingOptions & object;

/** All rows of a database as they are. */
export const BYTE_ROWS = new RowFormat(new Uint8Array(0), BYTES, BYTES);

const BOUNDS: readonly string[] = ['prefix', 'gte', 'gt', 'lte', 'lt'];

/** Does a call, or an operation of a batch, name encodings? What is no object does not: it is for others to refuse. */
export function isEncoded(options: unknown): boolean {
  if (typeof options !== 'object' || options === null) return false;
  return 'keyEncoding' in options || 'valueEncoding' in options;
}

/** The options that the call of bytes knows; what is no object is for that one to refuse. */
export function plainOptions(options: CallOptions | undefined): object | undefined {
  if (!isEncoded(options)) return options;
  const { keyEncoding: _key, valueEncoding: _value, ...rest } = options as EncodingOptions;
  return rest;
}

/** With the value that the key must have. */
export function writeOptions(
  format: RowFormat,
  key: unknown,
  options: CallOptions | undefined,
): object | undefined {
  const plain = plainOptions(options);
  const { ifValue } = (plain ?? {}) as { readonly ifValue?: unknown };
  return ifValue === undefined ? plain : { ...plain, ifValue: format.valueOf(ifValue, key) };
}

export function hasBounds(range: object | undefined): boolean {
  return Object.entries(range ?? {}).some(
    ([name, bound]) => BOUNDS.includes(name) && bound !== undefined,
  );
}

/** The same range, of stored keys. @throws TypeError, RangeError */
export function storedRange(format: RowFormat, range: object): object {
  if (isEncoded(range)) return rangeOptions(format.with(range), range);
  return format.isPlain ? range : rangeOptions(format, range);
}

/** With bounds of stored keys. */
export function rangeOptions(format: RowFormat, options: CallOptions | undefined): object {
  if (options === undefined) return format.boundsOf({});
  if (typeof options !== 'object' || (options as unknown) === null) return options;
  const plain = Object.entries(plainOptions(options) as object);
  const others = plain.filter(([name]) => !BOUNDS.includes(name));
  return { ...Object.fromEntries(others), ...format.boundsOf(options as Bounds<unknown>) };
}

/** An operation of a batch, as far as encodings look at it. */
interface Operation extends EncodingOptions {
  readonly in?: unknown;
  readonly key?: unknown;
  readonly value?: unknown;
  readonly start?: unknown;
  readonly end?: unknown;
  readonly ifValue?: unknown;
}

/** The operations of a batch as bytes. `formatIn` gives the format of what an operation names with `in`, or throws. */
export function storedOperations(
  operations: readonly unknown[],
  own: RowFormat,
  formatIn: (place: unknown) => RowFormat,
): readonly unknown[] {
  if (!Array.isArray(operations)) return operations;
  // `map` would pass over holes.
  return Array.from(operations, (operation: unknown) => {
    if (typeof operation !== 'object' || operation === null) return operation;
    const { in: place, keyEncoding, valueEncoding, ...stored } = operation as Operation;
    const format = (place === undefined ? own : formatIn(place)).with({
      keyEncoding,
      valueEncoding,
    });
    const { key, value, start, end, ifValue } = operation as Operation;
    if ('key' in operation) stored.key = format.keyOf(key);
    if ('value' in operation) stored.value = format.valueOf(value, key);
    if ('start' in operation) stored.start = format.keyOf(start);
    if ('end' in operation) stored.end = format.keyOf(end);
    if (ifValue !== undefined) stored.ifValue = format.valueOf(ifValue, key);
    return stored;
  });
}

/** The format of a collection in `parent`. @throws TypeError, RangeError for a bad name or encoding */
export function collectionFormat(
  parent: RowFormat,
  name: string,
  options: EncodingOptions,
): RowFormat {
  return parent.with(options, collectionPrefix(parent.prefix, name));
}

export const ENCODING_NAMES: ReadonlySet<string> = new Set(['keyEncoding', 'valueEncoding']);

/** `own`, unless a call asks for encodings. @throws TypeError */
export function callFormat(own: RowFormat, options: object | undefined): RowFormat {
  return isEncoded(options) ? own.with(options as EncodingOptions) : own;
}
