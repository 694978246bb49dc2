/**
 * The model of `find` and `live`: random rows and queries, and the result of a query over a map of rows. It shares no
 * code with the product. The values are few, so that ties are common, and they include text that UTF-8 and UTF-16 sort
 * differently.
 */

import type { Prng } from '../../../src/base/prng.js';
import { confined } from '../indexes/bounds-model.js';

type Scalar = string | number | Date | null;
type Tuple = readonly Scalar[];

export interface Ticket {
  readonly team?: string | null;
  readonly rank?: number | null;
  /** The encoding `json` returns a date as text. */
  readonly due?: Date | string | null;
  readonly code?: string;
  readonly tags: readonly string[];
  /** The filters test this number, which no index covers. */
  readonly score: number;
}
export type Rows = ReadonlyMap<string, Ticket>;
export interface Row {
  readonly key: string;
  readonly value: Ticket;
}
/** A row at one position of a list. An index with `each` can have a row at several. */
export interface Entry extends Row {
  readonly position: Tuple;
}

type Field = Exclude<keyof Ticket, 'score'>;
export interface IndexShape {
  readonly fields: readonly Field[];
  readonly ignoreCase?: readonly Field[];
  readonly each?: Field;
  readonly sparse?: boolean;
  readonly unique?: boolean;
}
export const INDEXES: readonly IndexShape[] = [
  { fields: ['team', 'rank'] },
  { fields: ['tags', 'due'], each: 'tags' },
  { fields: ['team'], ignoreCase: ['team'] },
  { fields: ['due'], sparse: true },
  { fields: ['code'], unique: true },
];

type Bound = 'prefix' | 'gte' | 'gt' | 'lte' | 'lt';
export interface Query {
  /** Absent for a list in key order, whose bounds are text. */
  readonly index: IndexShape | undefined;
  readonly bounds: Partial<Record<Bound, string | Tuple>>;
  readonly filter: keyof typeof FILTERS;
  readonly reverse: boolean;
  readonly limit: number;
}

export const FILTERS = {
  none: undefined,
  most: ({ score }: Ticket) => score > 1,
  half: ({ score }: Ticket) => score % 2 === 0,
  rare: ({ score }: Ticket) => score === 7,
  byKey: ({ score }: Ticket, key: string) => key.length % 2 === score % 2,
  nothing: () => false,
};

const LETTERS = ['a', 'b', 'c', 'd', 'e', 'f'];
export const KEYS = LETTERS.flatMap((first) =>
  ['', '0', '1', '10', 'é', '\uff5e', '😀', '😀0'].map((rest) => first + rest),
);
const VALUES: Record<Field, Tuple> = {
  team: [null, '', 'red', 'Red', 'reds', '\uff5e', '😀'],
  rank: [null, -1, 0.5, 2, 10],
  due: [null, ...[0, 1, 1e12, 2e12].map((ms) => new Date(ms))],
  tags: ['bug', 'ui', '\uff5e', '😀'],
  code: [null, ...KEYS],
};

export const pick = <T>(random: Prng, choices: readonly T[]): T => choices[random.below(choices.length)] as T;
export const some = <T>(random: Prng, min: number, max: number, make: () => T): T[] =>
  Array.from({ length: min + random.below(max - min + 1) }, make);

/** Each key has a `code` of its own, so the unique index refuses no write. */
export function randomTicket(random: Prng, key: string): Ticket {
  const fields = (['team', 'rank', 'due'] as const)
    .filter(() => random.chance(7, 8))
    .map((field) => [field, pick(random, VALUES[field])] as const);
  return {
    tags: some(random, 0, 3, () => pick(random, VALUES.tags) as string),
    score: random.below(10),
    ...(random.chance(3, 4) && { code: KEYS.at(-KEYS.indexOf(key))! }),
    ...Object.fromEntries(fields),
  };
}

export function randomQuery(random: Prng, index: IndexShape | undefined): Query {
  const boundOf = (name: Bound): string | Tuple => {
    if (index === undefined) return pick(random, name === 'prefix' && random.chance(3, 4) ? LETTERS : KEYS);
    return index.fields.map((field) => pick(random, VALUES[field])).slice(0, random.chance(3, 4) ? 1 : 2);
  };
  const names = ([['prefix'], ['gte', 'gt'], ['lte', 'lt']] as const)
    .filter(() => random.chance(1, 4))
    .map((choices) => pick<Bound>(random, choices));
  const bounds = Object.fromEntries(names.map((name) => [name, boundOf(name)]));
  return {
    index,
    bounds: index === undefined ? bounds : confined<Tuple>(bounds),
    filter: pick(random, Object.keys(FILTERS) as Query['filter'][]),
    reverse: random.chance(1, 2),
    limit: pick(random, [1, 2, 3, 5, 8, 30]),
  };
}

/** All values of one field have one type, or are null. A date may also be its text. */
function compareValues(a: Scalar, b: Scalar): number {
  if (a === null || b === null) return Number(a !== null) - Number(b !== null);
  if (typeof a === 'number') return a - (b as number);
  const bytesOf = (value: Scalar) => Buffer.from(value instanceof Date ? value.toISOString() : String(value));
  return Buffer.compare(bytesOf(a), bytesOf(b));
}

/** Compares as many fields as `b` has. */
export const compare = (a: Tuple, b: Tuple): number =>
  b.map((value, i) => compareValues(a[i] ?? null, value)).find((order) => order !== 0) ?? 0;

const folded = ({ fields, ignoreCase }: IndexShape, tuple: Tuple): Tuple =>
  tuple.map((value, i) =>
    typeof value === 'string' && ignoreCase?.includes(fields[i]!) ? value.toLowerCase() : value,
  );

function positionsOf(index: IndexShape | undefined, key: string, ticket: Ticket): Tuple[] {
  if (index === undefined) return [[key]];
  return [...new Set(index.each ? ticket.tags : [null])]
    .map((tag) => index.fields.map((field) => (field === 'tags' ? tag : (ticket[field] ?? null))))
    .filter((tuple) => !index.sparse || !tuple.includes(null))
    .map((tuple) => [...folded(index, tuple), key]);
}

function isInRange({ index, bounds }: Query, { key, position }: Entry, takesLaterNulls = false): boolean {
  return Object.entries(bounds).every(([name, bound]) => {
    if (typeof bound === 'string' && name === 'prefix') return key.startsWith(bound);
    const values = typeof bound === 'string' ? [bound] : folded(index!, bound);
    // A null decides the comparison only if the bound names it.
    const deciding = values.findIndex((value, i) => compareValues(position[i] ?? null, value) !== 0);
    if (position[deciding] === null && !(takesLaterNulls && deciding > 0)) return false;
    const order = compare(position, values);
    return { prefix: order === 0, gte: order >= 0, gt: order > 0, lte: order <= 0, lt: order < 0 }[name];
  });
}

/** Returns the entries in the range of a query, in its order, without regard to its filter and limit. */
export function entriesOf(rows: Rows, query: Query): Entry[] {
  return [...rows]
    .flatMap(([key, value]) => positionsOf(query.index, key, value).map((position) => ({ key, value, position })))
    .filter((entry) => isInRange(query, entry))
    .sort((a, b) => compare(a.position, b.position) * (query.reverse ? -1 : 1));
}

/** True if an entry sorts between the bounds of a query, but a null in a later field keeps it out of the range. */
export function hasGap(rows: Rows, query: Query): boolean {
  return [...rows]
    .flatMap(([key, value]) => positionsOf(query.index, key, value).map((position) => ({ key, value, position })))
    .some((entry) => isInRange(query, entry, true) && !isInRange(query, entry));
}

export const isMatch = (query: Query, { key, value }: Row): boolean => FILTERS[query.filter]?.(value, key) ?? true;
export const matchesOf = (rows: Rows, query: Query): Entry[] =>
  entriesOf(rows, query).filter((entry) => isMatch(query, entry));
export const plain = (rows: readonly Row[]): Row[] => rows.map(({ key, value }) => ({ key, value }));
export const firstPageOf = (rows: Rows, query: Query): Row[] => plain(matchesOf(rows, query).slice(0, query.limit));

/** Returns the options of `find` and `live` for a query. */
export function optionsOf({ bounds, filter, reverse, limit }: Query): object {
  return { ...bounds, reverse, limit, ...(filter !== 'none' && { filter: FILTERS[filter] }) };
}
