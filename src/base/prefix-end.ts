/**
 * The bound that `endOf` returns. It holds a prefix as the application gave it. A `RowFormat` encodes that prefix, and
 * the byte-level range functions turn it into a key. A symbol from the global registry marks the bound, so every copy
 * of the library recognizes it.
 */

import { typeError } from './errors.js';

const PREFIX = Symbol.for('nokv.endOf');

/** The reason with which every call refuses such a bound in place of a key. */
export const END_IS_NO_KEY = 'the result of endOf is no key; pass it as lt, lte, gt or gte';

/** The result of `endOf`. It is opaque, and valid only as a bound of a range. */
export interface PrefixEnd {
  /** The name that `Object.prototype.toString` shows. */
  readonly [Symbol.toStringTag]: 'PrefixEnd';
}

type TupleIndex = `${'' | 1}${0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9}`;

/**
 * The result of `endOf` for the leading elements `P` of a tuple. The compiler accepts it for every tuple type of up to
 * 20 elements that begins with `P`.
 */
export type TupleEnd<P extends readonly unknown[]> = [...P, ...never[]] &
  Record<Exclude<TupleIndex, keyof P> | 'length', never> &
  PrefixEnd;

class Bound implements PrefixEnd {
  readonly [PREFIX]: unknown;

  constructor(prefix: unknown) {
    this[PREFIX] = prefix;
  }

  get [Symbol.toStringTag](): 'PrefixEnd' {
    return 'PrefixEnd';
  }

  /** The compiler lets a bound pass for a string, so a program could build a key from it. @throws TypeError */
  [Symbol.toPrimitive](): never {
    throw typeError(`Cannot convert a bound: ${END_IS_NO_KEY}`);
  }

  /** @throws TypeError */
  toJSON(): never {
    return this[Symbol.toPrimitive]();
  }

  [Symbol.for('nodejs.util.inspect.custom')](
    _depth: number,
    options: object,
    inspect: (value: unknown, options: object) => string,
  ): string {
    return `endOf(${inspect(this[PREFIX], options)})`;
  }
}

// The result has the type of a key, because a wider type for bounds would break the programs that read `gte` or `lt`
// from their options.
/**
 * Returns a bound that sorts after all keys with this prefix, and before all other greater keys. As `lte` or `lt`, it
 * includes the keys with the prefix. As `gt` or `gte`, it skips them. The prefix has the same meaning as the option
 * `prefix`, so the key encoding must not be `json` or `msgpack`. See docs/guides/scans.md.
 * @example
 * ```ts
 * import { endOf } from 'nokv';
 *
 * const sales = db.collection('sales', { keyEncoding: 'ordered' });
 * await sales.put(['2026-01-31', 7], 'tea');
 * await sales.put(['2026-02-01', 8], 'rice');
 * console.log(await sales.count({ lte: ['2026-01-31'] })); // 0
 * console.log(await sales.count({ lte: endOf(['2026-01-31']) })); // 1
 * ```
 * @throws NOKV_INVALID if the prefix is undefined, and from a call that gets the result as a key.
 */
export function endOf<const P extends readonly unknown[]>(prefix: P): TupleEnd<P>;
export function endOf<P>(prefix: P): P & PrefixEnd;
export function endOf(prefix: unknown): unknown {
  if (prefix === undefined) throw typeError('Cannot use endOf: the prefix is undefined');
  return new Bound(prefix);
}

export function isPrefixEnd(value: unknown): value is PrefixEnd {
  return typeof value === 'object' && value !== null && PREFIX in value;
}

/** Returns the argument with which `endOf` was called. */
export function prefixIn(bound: PrefixEnd): unknown {
  return Reflect.get(bound, PREFIX);
}
