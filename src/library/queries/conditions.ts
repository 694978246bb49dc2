/**
 * The conditions of `where` other than equality. Only code can make one: a symbol marks it, and neither JSON nor
 * `structuredClone` carries symbols. A copy is therefore an empty object, which `where` refuses. The symbol comes from
 * the global registry, so every copy of the library recognizes it.
 */

export const CONDITION = Symbol.for('nokv.condition');

/** The bounds of `range`. Give at most one for each end. A bound that is undefined leaves its end open. */
export interface FieldBounds<T> {
  /** Only values that are greater than this one. */
  readonly gt?: T | undefined;
  /** Only values that are greater than or equal to this one. */
  readonly gte?: T | undefined;
  /** Only values that are less than this one. */
  readonly lt?: T | undefined;
  /** Only values that are less than or equal to this one. */
  readonly lte?: T | undefined;
}

/** The result of `range` for bounds of the type `T`. It is opaque, and valid only in `where`. */
export interface FieldRange<T> {
  /** The name that `Object.prototype.toString` shows. */
  readonly [Symbol.toStringTag]: 'FieldRange';
  /** Carries the type of the bounds for the compiler. It is never set. */
  readonly boundType?: T | undefined;
}

/** The type of `isNull`. It is opaque, and valid only in `where`. */
export interface IsNull {
  /** The name that `Object.prototype.toString` shows. */
  readonly [Symbol.toStringTag]: 'IsNull';
}

// A spread or `Object.assign` copies this mark too, which is harmless because only code can do that.
function conditionOf(name: string, bounds: object | null): unknown {
  return Object.freeze({ [Symbol.toStringTag]: name, [CONDITION]: bounds });
}

/**
 * Returns the condition that a field lies within the bounds. It matches only values of the type of its bounds, so it
 * never matches null. A `where` may have one range. See docs/guides/lists.md.
 * @example
 * ```ts
 * import { range } from 'nokv';
 *
 * const orders = await db.define('orders');
 * await orders.put('o1', { cents: 450 });
 * await orders.put('o2', { cents: 90 });
 * console.log(await orders.count({ where: { cents: range({ gte: 100 }) } })); // 1
 * ```
 */
export function range<T extends boolean | number | string | bigint | Date | Uint8Array | undefined = never>(
  bounds: FieldBounds<T>,
): FieldRange<NonNullable<T>> {
  return conditionOf('FieldRange', { ...bounds }) as FieldRange<NonNullable<T>>;
}

/** The condition of `where` that a field is null, undefined or missing. */
export const isNull = conditionOf('IsNull', null) as IsNull;
