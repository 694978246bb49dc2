/**
 * Refuses a query that has found no row because a condition cannot match the type of its field. This is the rule of
 * `IndexBounds.checkTypes`: a range is refused if its field holds only other types, apart from nulls. So is an equality
 * whose field holds only arrays.
 *
 * Only the rows that meet all other conditions count. The verdict therefore depends neither on the chosen index nor on
 * the rows of other tenants, which an index handle's own check would include.
 *
 * The check looks for the other types first. If the key or the index serves the range, their spans are normally empty,
 * so a serializable transaction gets no new conflicts. Any other condition causes a read only if the filter of the
 * query has met such a value.
 */

import type { FieldTest } from '../../encoding/object/stored-fields.js';
import type { AnyFilter } from '../../queries/find.js';
import type { FoundPage } from '../../queries/types.js';
import type { CollectionKeys } from '../collection-keys.js';
import { fieldAt, INSIDE_ARRAY, isIndexable } from '../format/row-fields.js';
import { typeMismatch } from '../read/index-bounds.js';
import { badField, type Condition } from './parse.js';
import { filterOf, testOf } from './residual.js';
import { type Span, spansBeside } from './spans.js';
import { type Interval, typeOf } from './values.js';

/** What a query has read. */
export interface EmptyRead {
  /** The range that the key or the index serves, if any. */
  readonly served: (Condition & { readonly interval: Interval }) | undefined;
  /** True if the query reads `utf8` keys, which are all strings. */
  readonly hasTextKeys: boolean;
  /** The conditions that the filter tests. */
  readonly remaining: readonly Condition[];
  /** Those of the remaining conditions that have met a value of a type that they cannot match. */
  readonly suspects: Iterable<Condition>;
}

/**
 * Finds the first row that passes a filter, among those with the fixed values of the query and a next field within the
 * span. It resolves to undefined if the read fails.
 */
export type Probe = (span: Span | undefined, filter: AnyFilter) => Promise<FoundPage<unknown, unknown> | undefined>;

const BOUND_HINT = 'Convert the bound to the type of the field, for example with new Date(text) or Number(text)';
const ARRAY_HINT = 'Declare an index with each on this field, and read that index by its name. Or use filter';

/** @throws (rejects) NokvError NOKV_INVALID */
export async function mustFitTypes(keys: CollectionKeys, read: EmptyRead, probe: Probe): Promise<void> {
  const { served, hasTextKeys, remaining, suspects } = read;
  for (const condition of served === undefined ? [...suspects] : [served, ...suspects]) {
    const path = condition.field.split('.');
    const others = remaining.filter((one) => one !== condition).map((one) => testOf(one));
    const find = (span: Span | undefined, accepts: (field: unknown) => boolean): ReturnType<Probe> => {
      // The test of the stored bytes cannot tell an array from an object, so only the decoded field decides.
      const present: FieldTest = {
        path,
        accepts: (field) => field !== null && (!isIndexable(field) || accepts(field)),
      };
      return probe(
        span,
        filterOf(keys.encodings, [...others, present], (row) => accepts(fieldAt(row, path))),
      );
    };
    const interval = condition.kind === 'range' ? condition.interval : undefined;
    const fits = (field: unknown): boolean =>
      interval === undefined ? isValue(field) && !isArray(field) : typeOf(field) === interval.type;

    const own = condition === served ? { type: served.interval.type } : served?.interval;
    const beside = condition === served ? otherSpansOf(served.interval, hasTextKeys) : [own];
    const pages = await Promise.all(beside.map((span) => find(span, (field) => isValue(field) && !fits(field))));
    const [other] = pages.flatMap((page) => page?.rows ?? []);
    if (other === undefined) continue;
    const fitting = await find(own, fits);
    // A cursor without a row means that `maxRead` has ended the search, which proves nothing.
    if (fitting === undefined || fitting.rows.length > 0 || fitting.cursor !== undefined) continue;

    if (interval === undefined) {
      const reason =
        'is an equality, but that field holds only arrays. Only an index with the option each finds an element';
      throw badField(keys, condition.field, [reason, ARRAY_HINT]);
    }
    const field = fieldAt(other.value, path);
    const reason = typeMismatch(nameOfType((interval.lower ?? interval.upper)?.value), nameOfType(field));
    throw badField(keys, condition.field, [`has a bound that ${reason}`, isArray(field) ? ARRAY_HINT : BOUND_HINT]);
  }
}

function otherSpansOf({ type }: Interval, hasTextKeys: boolean): Span[] {
  if (!hasTextKeys) return spansBeside(type);
  return type === 'string' ? [] : [{ type: 'string' }];
}

/** Null, NaN and an invalid date say nothing about the type of a field. */
const isValue = (field: unknown): boolean => typeOf(field) !== undefined || !isIndexable(field);

const isArray = (field: unknown): boolean => Array.isArray(field) || field === INSIDE_ARRAY;

function nameOfType(value: unknown): string {
  const type = typeOf(value);
  if (type === undefined) return isArray(value) ? 'an array' : 'an object';
  return type === 'bytes' ? type : `a ${type}`;
}
