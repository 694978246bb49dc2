/** Random declarations, rows and queries for `where`, and a naive model that shares no code with the library. */

import type { Prng } from '../../../src/base/prng.js';
import { isNull, range } from '../../../src/library/queries/conditions.js';
import { pick } from './list-model.js';

export type Row = Readonly<Record<string, unknown>> & { readonly id: string };
type Bounds = Readonly<Partial<Record<'gt' | 'gte' | 'lt' | 'lte', unknown>>>;
/** A value of null stands for `isNull`. */
type Condition = { readonly value: unknown } | { readonly bounds: Bounds };

interface Index {
  readonly fields: readonly string[];
  readonly unique?: boolean;
  readonly sparse?: boolean;
  readonly ignoreCase?: readonly string[];
  readonly each?: string;
}

export interface Declaration {
  readonly keyEncoding: 'ordered' | 'utf8';
  readonly valueEncoding: 'object' | 'msgpack' | 'json';
  readonly key?: string | readonly string[];
  readonly indexes: Readonly<Record<string, Index>>;
}

export interface Query {
  readonly where: ReadonlyMap<string, Condition>;
  readonly orderBy: readonly string[];
  readonly reverse: boolean;
  readonly hasFilter: boolean;
}

/** `k` always has a value, and `loose` may hold what no index can. */
const INDEXED = ['k', 'id', 'a', 'b', 'n.x'];
const TEXTS = ['', 'a', 'A', 'ab', 'a\0', '\uff5e', '\u{1f600}'];
const JSON_VALUES = [...TEXTS, false, true, -1.5, 0, -0, 5, 2 ** 60, new Date(0), new Date(1)];
const VALUES = [...JSON_VALUES, Infinity, -Infinity, 0n, 5n, 2n ** 60n + 1n, new Uint8Array(), Uint8Array.of(97, 0)];

const some = <T>(random: Prng, items: readonly T[], count: number): T[] => [
  ...new Set(Array.from({ length: count }, () => pick(random, items))),
];

export function randomDeclaration(random: Prng): Declaration {
  const key = pick(random, [undefined, 'id', 'k', ['id'], ['k', 'id'], ['k', 'id'], ['id', 'k']]);
  const indexes = Array.from({ length: random.below(5) }, (_, i): [string, Index] => {
    const fields = some(random, INDEXED, 1 + random.below(3));
    const kind = pick(random, [
      {},
      {},
      {},
      { sparse: true },
      { ignoreCase: some(random, fields, 1) },
      { each: fields[0]! },
    ]);
    // The ids are unique unless `k` alone is the key.
    return [`byN${i}`, { fields, unique: key === 'id' && fields.includes('id'), ...kind }];
  });
  return {
    keyEncoding: key === 'id' && random.chance(1, 2) ? 'utf8' : 'ordered',
    valueEncoding: pick(random, ['object', 'object', 'msgpack', 'json'] as const),
    ...(key !== undefined && { key }),
    indexes: Object.fromEntries(indexes),
  };
}

/** The rows and the queries of one collection. They use few values, so that many conditions match. */
export class Model {
  readonly rows = new Map<string, Row>();
  readonly #random: Prng;
  readonly #declaration: Declaration;
  readonly #all: readonly unknown[];
  readonly #values: readonly unknown[];

  constructor(random: Prng, declaration: Declaration) {
    this.#random = random;
    this.#declaration = declaration;
    this.#all = declaration.valueEncoding === 'json' ? JSON_VALUES : VALUES;
    const twins = random.chance(1, 2) ? ['a', 'A'] : this.#all.filter((value) => value === 5 || value === 5n);
    this.#values = [...some(random, this.#all, 4), ...twins];
  }

  #stored(value: unknown): unknown {
    return this.#declaration.valueEncoding === 'json' && value instanceof Date ? value.toISOString() : value;
  }

  #randomId(): string {
    return `r${this.#random.below(40)}`;
  }

  keyOf(row: Row): unknown {
    const { key = 'id' } = this.#declaration;
    return typeof key === 'string' ? row[key] : key.map((field) => row[field]);
  }

  nameOf(row: Row): string {
    return [this.keyOf(row)]
      .flat()
      .map((part) => `${typeof part} ${rankOf(part)} ${part instanceof Date ? +part : String(part)}`)
      .join();
  }

  randomRow(): Row {
    const random = this.#random;
    const value = (): unknown => this.#stored(pick(random, this.#values));
    const optional = (name: string, others: readonly unknown[] = []): object =>
      random.chance(1, 6) ? {} : { [name]: random.chance(1, 4) ? pick(random, [null, ...others]) : value() };
    const odd = [['a'], {}, ...(this.#all === VALUES ? [NaN, undefined, new Map([['x', 5]])] : [])];
    const nested = random.chance(1, 5) ? optional('n') : { n: optional('x') };
    return {
      ...optional('a'),
      ...optional('loose', odd),
      ...nested,
      id: this.#randomId(),
      k: value(),
      ...optional('b'),
    };
  }

  randomQuery(): Query {
    const random = this.#random;
    const { fields } = pick(random, this.#paths);
    const valueFor = (field: string): unknown =>
      field === 'id' && random.chance(4, 5)
        ? this.#randomId()
        : pick(random, random.chance(5, 6) ? this.#values : this.#all);
    const fixed = random.below(fields.length + 1);
    const where = new Map<string, Condition>();
    for (const field of [
      ...fields.slice(0, fixed),
      ...some(random, [...INDEXED, 'loose', 'loose.x'], random.below(5) >> 2),
    ]) {
      where.set(field, { value: random.chance(1, 6) ? null : valueFor(field) });
    }
    if (random.chance(1, 2)) {
      const field = (random.chance(2, 3) ? fields[fixed] : undefined) ?? pick(random, [...INDEXED, 'loose']);
      const first = valueFor(field);
      const second = pick(random, [first, ...this.#all.filter((value) => rankOf(value) === rankOf(first))]);
      const [lower, upper] = [pick(random, ['gt', 'gte']), pick(random, ['lt', 'lte'])];
      const bounds = pick(random, [
        { [lower]: first },
        { [upper]: first, [lower]: undefined },
        { [lower]: first, [upper]: second },
      ]);
      where.set(field, { bounds });
    }
    const orderBy = pick(random, [[], [], fields.slice(fixed, fixed + 1), fields, some(random, INDEXED, 2)]);
    return { where, orderBy, reverse: random.chance(1, 2), hasFilter: random.chance(1, 5) };
  }

  #holds(row: Row, field: string, condition: Condition): boolean {
    const own = fieldOf(row, field);
    if ('value' in condition) return rankOf(own) >= 0 && compare(own, this.#stored(condition.value)) === 0;
    return Object.entries(condition.bounds).every(([name, given]) => {
      const bound = this.#stored(given);
      if (bound === undefined) return true;
      if (rankOf(own) !== rankOf(bound)) return false;
      const order = compare(own, bound, false);
      return { gt: order > 0, gte: order >= 0, lt: order < 0, lte: order <= 0 }[name];
    });
  }

  get #paths(): Index[] {
    const { key = [], indexes } = this.#declaration;
    return [{ fields: [key].flat() }, ...Object.values(indexes).filter(({ each }) => each === undefined)];
  }

  /** Returns the matches in no particular order. */
  matchesOf({ where, hasFilter }: Query): Row[] {
    return [...this.rows.values()].filter(
      (row) => where.entries().every(([field, one]) => this.#holds(row, field, one)) && (!hasFilter || isKept(row)),
    );
  }

  /** True if a condition meets only values that it cannot match, in the rows that meet the other conditions. */
  isMismatched({ where }: Query): boolean {
    return where.entries().some(([field, condition]) => {
      if (isNullCondition(condition)) return false;
      const values = [...this.rows.values()]
        .filter((row) => where.entries().every(([name, one]) => name === field || this.#holds(row, name, one)))
        .map((row) => fieldOf(row, field))
        .filter((value) => value !== null && !Number.isNaN(value));
      if (values.length === 0) return false;
      if ('value' in condition) return values.every((value) => Array.isArray(value));
      const bound = this.#stored(Object.values(condition.bounds).find((one) => one !== undefined));
      return values.every((value) => rankOf(value) !== rankOf(bound));
    });
  }

  /** Applies the planner's rule. Returns the number of rows that the query examines, or undefined if it is refused. */
  examinedBy(query: Query): number | undefined {
    return this.#planOf(query)?.examined;
  }

  /** False if the query fixes the first field of a tuple key, but examines the rows of its other values too. */
  allowsMaxRead(query: Query): boolean {
    const [first = '', second] = this.#paths[0]!.fields;
    const condition = query.where.get(first);
    if (second === undefined || condition === undefined || !('value' in condition)) return true;
    return isNullCondition(condition) || this.#planOf(query)?.exact.includes(first) === true;
  }

  #planOf({ where, orderBy }: Query): { examined: number; exact: readonly string[] } | undefined {
    const isFixed = (field: string): boolean => 'value' in (where.get(field) ?? {});
    const keyFields = this.#paths[0]!.fields;
    const wanted = orderBy.filter((field) => !isFixed(field));
    const plans = this.#paths.flatMap(({ fields, sparse, ignoreCase = [] }) => {
      const mayBeNull = (field: string): boolean => !where.has(field) || isNullCondition(where.get(field)!);
      if (sparse === true && fields.some(mayBeNull)) return [];
      const free = [...new Set([...fields, ...keyFields])].filter((field) => !isFixed(field));
      const compared = keyFields.length > 0 ? wanted.slice(0, free.length) : wanted;
      if (compared.some((field, i) => field !== free[i] || ignoreCase.includes(field))) return [];
      const fixed = [...fields, ''].findIndex((field) => !isFixed(field));
      const isRanged = where.has(fields[fixed] ?? '') && !ignoreCase.includes(fields[fixed]!);
      const isRead = (row: Row): boolean =>
        (sparse !== true || fields.every((field) => fieldOf(row, field) !== null)) &&
        fields.slice(0, fixed + Number(isRanged)).every((field) => {
          const condition = where.get(field)!;
          if (!ignoreCase.includes(field)) return this.#holds(row, field, condition);
          const wantedValue = this.#stored((condition as { value: unknown }).value);
          return compare(lowered(fieldOf(row, field)), lowered(wantedValue)) === 0;
        });
      const exact = fields.slice(0, fixed).filter((field) => !ignoreCase.includes(field));
      return [{ score: fixed + Number(isRanged) / 2, exact, examined: [...this.rows.values()].filter(isRead).length }];
    });
    return plans.toSorted((a, b) => b.score - a.score)[0];
  }
}

const isNullCondition = (condition: Condition): boolean => 'value' in condition && condition.value === null;
const lowered = (value: unknown): unknown => (typeof value === 'string' ? value.toLowerCase() : value);
const isKept = ({ id }: Row): boolean => Number(id.slice(1)) % 3 > 0;

export function optionsOf({ where, orderBy, hasFilter }: Query): object {
  const conditions = where
    .entries()
    .map(([field, one]) => [field, 'value' in one ? (one.value ?? isNull) : range(one.bounds as object)]);
  return {
    where: Object.fromEntries(conditions) as object,
    ...(orderBy.length > 0 && { orderBy: orderBy.length === 1 ? orderBy[0] : orderBy }),
    ...(hasFilter && { filter: isKept }),
  };
}

/** Compares two rows by the order of a query. */
export function compareRows({ orderBy, reverse }: Query, a: Row, b: Row): number {
  const order = orderBy.map((field) => compare(fieldOf(a, field), fieldOf(b, field))).find((one) => one !== 0) ?? 0;
  return reverse ? -order : order;
}

/** A path into a list or a map gives no value, and no null either. */
function fieldOf(row: Row, field: string): unknown {
  const [name, inner] = field.split('.') as [string, string?];
  const value = row[name] ?? null;
  if (inner === undefined || Array.isArray(value) || value instanceof Map) return value;
  return (value as Record<string, unknown> | null)?.[inner] ?? null;
}

/** Returns -1 for a value that no index can hold. */
function rankOf(value: unknown): number {
  return [
    value === null,
    typeof value === 'boolean',
    typeof value === 'bigint' || (typeof value === 'number' && !Number.isNaN(value)),
    value instanceof Date,
    typeof value === 'string',
    value instanceof Uint8Array,
  ].indexOf(true);
}

function compare(a: unknown, b: unknown, partsTwins = true): number {
  if (rankOf(a) !== rankOf(b)) return rankOf(a) - rankOf(b);
  if (typeof a === 'string' || a instanceof Uint8Array) return Buffer.compare(Buffer.from(a), Buffer.from(b as string));
  const [x, y] = [a, b] as [number, number];
  if (x < y || x > y) return x < y ? -1 : 1;
  return partsTwins ? Number(typeof a === 'bigint') - Number(typeof b === 'bigint') : 0;
}
