/**
 * Translates a query with `where` and `orderBy` into a read of a range of keys or of an index, with a filter for the
 * remaining conditions. That read does all the rest, so cursors, snapshots and live lists work as they do without
 * `where`.
 */

import { checkNames } from '../../../base/arguments/option-names.js';
import type { Awaitable } from '../../../base/awaitable.js';
import { typeError } from '../../../base/errors.js';
import { type AnyFilter, checkFilter } from '../../queries/find.js';
import type { CollectionKeys } from '../collection-keys.js';
import type { ByteRange } from '../host.js';
import { IndexReader } from '../read/index-reader.js';
import type { Scope } from '../txn/scope.js';
import type { IndexValue } from '../types.js';
import { type Condition, conditionsOf, orderOf, refusal, shownField } from './parse.js';
import { type AccessPath, accessPathsOf, fieldsToDeclare, planOf } from './planner.js';
import { residualFilter } from './residual.js';
import { entryRangeOf, keyBoundsOf } from './spans.js';

/** Runs the same call in key order. Its options have bounds of keys in place of `where` and `orderBy`. */
type InKeyOrder<T> = (options: object) => T;

interface Read {
  readonly options: object;
  /** Undefined if the query reads a range of keys, which is then part of the options. */
  readonly index: IndexReader | undefined;
  readonly range: ByteRange;
}

const namesOf = (text: string): ReadonlySet<string> => new Set(`where orderBy filter ${text}`.trim().split(' '));
const FIND = 'reverse limit cursor maxRead signal';
const NAMES = { find: namesOf(`${FIND} snapshot`), count: namesOf('snapshot') };
const NAMES_IN_TRANSACTION = { find: namesOf(FIND), count: namesOf('') };
const LIVE_NAMES = namesOf('reverse limit signal');

// eslint-disable-next-line no-restricted-syntax -- Each value is derived from its key alone.
const PATHS = new WeakMap<CollectionKeys, readonly AccessPath<IndexReader>[]>();

/** `scope` is given in a transaction. */
export function findByFields(
  keys: CollectionKeys,
  query: object,
  scope: Scope | undefined,
  inKeyOrder: InKeyOrder<unknown>,
): unknown {
  const { index, range, options } = readOf(keys, query, (scope ? NAMES_IN_TRANSACTION : NAMES).find, true);
  return index === undefined ? inKeyOrder(options) : index.findWithin(range, options, scope);
}

/** `settings` is the second argument of `count`. A count ignores the order, so it may read a better index. */
export function countByFields(
  keys: CollectionKeys,
  query: object,
  settings: object,
  scope: Scope | undefined,
  inKeyOrder: InKeyOrder<Awaitable<number>>,
): Awaitable<number> {
  const { index, range, options } = readOf(keys, query, (scope ? NAMES_IN_TRANSACTION : NAMES).count, false);
  return index === undefined ? inKeyOrder(options) : index.countWithin(range, options, settings, scope);
}

export function liveByFields(keys: CollectionKeys, query: object, inKeyOrder: InKeyOrder<unknown>): unknown {
  const { index, range, options } = readOf(keys, query, LIVE_NAMES, true);
  return index === undefined ? inKeyOrder(options) : index.liveWithin(range, options);
}

/** @throws TypeError, RangeError; NokvError NOKV_INVALID */
function readOf(keys: CollectionKeys, query: object, names: ReadonlySet<string>, isOrdered: boolean): Read {
  if ('prefix' in query || 'gte' in query || 'gt' in query || 'lte' in query || 'lt' in query) {
    throw typeError('Cannot use options: where and orderBy take no bounds of keys; put a range into where instead');
  }
  checkNames(query, names);
  const { where, orderBy, ...options } = query as { where?: unknown; orderBy?: unknown; filter?: AnyFilter };
  checkFilter(options.filter);
  const conditions = 'where' in query ? conditionsOf(keys, where) : [];
  const order = orderOf(keys, orderBy);
  const plan = planOf(pathsOf(keys), conditions, isOrdered ? order : []);
  if (plan === undefined) throw missingOrder(keys, conditions, order);

  const { path, fixed, ranged } = plan;
  const interval = ranged?.kind === 'range' ? ranged.interval : undefined;
  const isServed = (condition: Condition): boolean =>
    condition === ranged ? interval !== undefined : fixed.includes(condition) && !path.folded.includes(condition.field);
  const remaining = conditions.filter((condition) => !isServed(condition));
  if (((query as { maxRead?: unknown }).maxRead ?? Infinity) !== Infinity) {
    mustConfineCursor(keys, conditions, remaining, order);
  }
  const filter = residualFilter(keys.encodings, remaining, options.filter);
  if (filter !== undefined) options.filter = filter;
  const values = fixed.map((condition) => (condition as { readonly value: IndexValue }).value);
  const { index } = path;
  if (index === undefined) {
    return { index, range: {}, options: Object.assign(options, keyBoundsOf(keys.form, values, interval)) };
  }
  try {
    return { index, range: entryRangeOf(path, values, interval), options };
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw refusal(keys, 'where', ['the values of where are too long for a key', 'Limit their length']);
  }
}

function pathsOf(keys: CollectionKeys): readonly AccessPath<IndexReader>[] {
  let paths = PATHS.get(keys);
  if (paths === undefined) {
    const readers = keys.declared.map((shape) => new IndexReader(keys, shape));
    PATHS.set(keys, (paths = accessPathsOf(keys.form, readers)));
  }
  return paths;
}

/**
 * With `maxRead`, a cursor names the last examined row even if that row does not match. The first field of a tuple key
 * usually names the tenant, so a query that fixes this field must not examine the rows of its other values.
 * @throws NokvError NOKV_INVALID
 */
function mustConfineCursor(
  keys: CollectionKeys,
  conditions: readonly Condition[],
  remaining: readonly Condition[],
  order: readonly string[],
): void {
  const [first, second] = [keys.form.key ?? []].flat();
  if (first === undefined || second === undefined) return;
  if (!remaining.some(({ kind, field }) => kind === 'equal' && field === first)) return;
  const ranged = conditions.filter(({ kind }) => kind === 'range').map(({ field }) => field);
  const fields = new Set([first, ...fieldsToDeclare(conditions, order), ...ranged]);
  throw refusal(keys, 'maxRead', [
    `with maxRead, the cursor could name a row with another "${shownField(first)}". ${declaration([...fields])}`,
    'Add it to the option indexes of define, before the other indexes. Or leave out maxRead',
  ]);
}

function missingOrder(keys: CollectionKeys, conditions: readonly Condition[], order: readonly string[]): Error {
  return refusal(keys, 'orderBy', [
    `no index gives the order by ${order.map(shownField).join(', ')}. ${declaration(fieldsToDeclare(conditions, order))}`,
    'Add it to the option indexes of define. It may leave out the fields of where that not every query has',
  ]);
}

/** Returns the sentence of an error that names an index to declare. */
function declaration(given: readonly string[]): string {
  const fields = given.map(shownField);
  const words = fields.flatMap((field) => field.match(/[\p{L}\p{N}]+/gu) ?? []);
  const name = `by${words.map((word) => word.replace(/^./u, (first) => first.toUpperCase())).join('')}`;
  return `Declare ${name}: ['${fields.join("', '")}']`;
}
