/** The rules of the bounds of an index, stated for one entry at a time. This model shares no code with the product. */

export type Value = null | boolean | number | bigint | Date | string | Uint8Array;
export type Tuple = readonly Value[];
type BoundName = 'gte' | 'gt' | 'lte' | 'lt';
export type Bounds<T = Tuple> = Partial<Record<'prefix' | BoundName, T>>;

const RANKS: Record<string, number> = { boolean: 1, number: 2, bigint: 2, string: 4 };
const rankOf = (value: Value): number =>
  value === null ? 0 : (RANKS[typeof value] ?? (value instanceof Date ? 3 : 5));

/** Compares by type and then by value, so a number equals its bigint. */
function compareValues(a: Value, b: Value): number {
  if (rankOf(a) !== rankOf(b) || a === null || b === null) return rankOf(a) - rankOf(b);
  if (rankOf(a) >= 4) return Buffer.compare(Buffer.from(a as string), Buffer.from(b as string));
  return Number(a > b) - Number(a < b);
}

/** The order of an index, in which a number precedes its bigint. */
const compareExactly = (a: Value, b: Value): number =>
  compareValues(a, b) || Number(typeof a === 'bigint') - Number(typeof b === 'bigint');

export const compareTuples = (a: Tuple, b: Tuple): number =>
  b.map((value, i) => compareExactly(a[i]!, value)).find((order) => order !== 0) ?? 0;

const beginsWith = (tuple: Tuple, start: Tuple): boolean =>
  tuple.length >= start.length && compareTuples(tuple, start) === 0;

const boundsIn = ({ prefix: _, ...bounds }: Bounds) => Object.entries(bounds) as [BoundName, Tuple][];

export function isSelected(entry: Tuple, range: Bounds): boolean {
  const matches = ([name, bound]: [BoundName, Tuple]): boolean => {
    for (const [i, value] of bound.entries()) {
      if (value !== null && rankOf(entry[i]!) !== rankOf(value)) return false;
      const order = compareValues(entry[i]!, value);
      if (order !== 0) return order > 0 === name.startsWith('g');
    }
    return name.endsWith('e');
  };
  return beginsWith(entry, range.prefix ?? []) && boundsIn(range).every(matches);
}

/** False if a read refuses the range, whatever the index holds. */
export function isConfined(range: Bounds): boolean {
  const bounds = boundsIn(range);
  return bounds.every(([name, bound]) =>
    range.prefix ? beginsWith(bound, range.prefix) : bound.length < 2 || bounds.some(([other]) => other[0] !== name[0]),
  );
}

/**
 * True if a bound has a value for a field in which the entries with its leading values have only other types, or if a
 * value before its last is a number that those entries hold as a bigint, or the reverse.
 */
export function hasForeignType(entries: readonly Tuple[], range: Bounds): boolean {
  const isForeign = (value: Value, i: number, bound: Tuple): boolean => {
    if (value === null || i < (range.prefix?.length ?? 0)) return false;
    const held = entries.filter((entry) => beginsWith(entry, bound.slice(0, i)) && entry[i] !== null);
    const isTwin = (entry: Tuple): boolean => typeof entry[i] !== typeof value && compareValues(entry[i]!, value) === 0;
    if (i < bound.length - 1 && held.some(isTwin)) return true;
    return held.length > 0 && held.every((entry) => rankOf(entry[i]!) !== rankOf(value));
  };
  return boundsIn(range).some(([, bound]) => bound.some(isForeign));
}

/** Adds the prefix that a random range needs to be accepted, or removes the one that its bounds do not begin with. */
export function confined<T extends Tuple>(range: Bounds<T>): Bounds<T> {
  return isConfined(range) ? range : { ...range, prefix: [] as Tuple as T };
}
