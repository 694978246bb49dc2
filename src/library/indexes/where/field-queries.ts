/**
 * Translates a query with `where` and `orderBy` into a read of a range of keys or of an index, with a filter for the
 * remaining conditions. That read does all the rest, so cursors, snapshots and live lists work as they do without
 * `where`.
 */

import { checkNames } from '../../../base/arguments/option-names.js';
import type { Awaitable } from '../../../base/awaitable.js';
import { typeError } from '../../../base/errors.js';
import { type AnyFilter, checkFilter } from '../../queries/find.js';
import type { LivePages } from '../../queries/live-list.js';
import type { FoundPage } from '../../queries/types.js';
import type { CollectionKeys } from '../collection-keys.js';
import { isSameShape } from '../format/definition.js';
import type { ByteRange } from '../host.js';
import { IndexReader } from '../read/index-reader.js';
import type { Scope } from '../txn/scope.js';
import type { IndexValue } from '../types.js';
import { type EmptyRead, mustFitTypes } from './mismatches.js';
import { type Condition, conditionsOf, orderOf, refusal, shownField } from './parse.js';
import { type AccessPath, accessPathsOf, fieldsToDeclare, planOf } from './planner.js';
import { residualFilter } from './residual.js';
import { entryRangeOf, keyBoundsOf, type Span } from './spans.js';

type Found = FoundPage<unknown, unknown>;

/** Runs a call in key order. Its options have bounds of keys in place of `where` and `orderBy`. */
type InKeyOrder<T> = (options: object) => T;

/** The collection, or the view of a transaction on it. */
export interface QueriedPlace {
  readonly keys: CollectionKeys;
  /** Undefined outside a transaction. */
  readonly scope: Scope | undefined;
  readonly find: InKeyOrder<unknown>;
}

interface Read extends EmptyRead {
  /** The options of the call without `where` and `orderBy`, and with the filter for the remaining conditions. */
  readonly options: Options;
  readonly path: AccessPath<IndexReader>;
  /** The values of the leading fields of the path. */
  readonly values: readonly IndexValue[];
}

interface Options {
  filter?: AnyFilter;
  readonly cursor?: string | null | undefined;
  readonly maxRead?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly snapshot?: unknown;
}

const namesOf = (text: string): ReadonlySet<string> => new Set(`where orderBy filter ${text}`.trim().split(' '));
const FIND = 'reverse limit cursor maxRead signal';
const NAMES = { find: namesOf(`${FIND} snapshot`), count: namesOf('snapshot') };
const NAMES_IN_TRANSACTION = { find: namesOf(FIND), count: namesOf('') };
const LIVE_NAMES = namesOf('reverse limit signal');

// eslint-disable-next-line no-restricted-syntax -- Each value is derived from its key alone.
const PATHS = new WeakMap<CollectionKeys, readonly AccessPath<IndexReader>[]>();

export function findByFields(place: QueriedPlace, query: object): Promise<Found> {
  const read = readOf(place.keys, query, (place.scope ? NAMES_IN_TRANSACTION : NAMES).find, true);
  const { options } = read;
  const finding = findIn(place, read, read.served?.interval, options);
  // A later page may be empty although an earlier one had rows.
  if (!mayMismatch(read) || (options.cursor ?? '') !== '') return finding;
  return finding.then((page) =>
    page.rows.length > 0 || page.cursor !== undefined ? page : checkEmpty(place, read, options).then(() => page),
  );
}

/** `settings` is the second argument of `count`. A count ignores the order, so it may read a better index. */
export async function countByFields(
  place: QueriedPlace,
  query: object,
  settings: Pick<Options, 'signal'>,
  inKeyOrder: InKeyOrder<Awaitable<number>>,
): Promise<number> {
  const { keys, scope } = place;
  const read = readOf(keys, query, (scope ? NAMES_IN_TRANSACTION : NAMES).count, false);
  const count = await readWithin(keys, read, read.served?.interval, read.options, inKeyOrder, (index, range) =>
    index.countWithin(range, read.options, settings, scope),
  );
  if (count === 0) await checkEmpty(place, read, { ...read.options, signal: settings.signal });
  return count;
}

export function liveByFields(place: QueriedPlace, query: object, inKeyOrder: InKeyOrder<unknown>): unknown {
  const read = readOf(place.keys, query, LIVE_NAMES, true);
  const list = readWithin(place.keys, read, read.served?.interval, read.options, inKeyOrder, (index, range) =>
    index.liveWithin(range, read.options),
  ) as LivePages;
  list.checkEmpty = (signal) => checkEmpty(place, read, { signal });
  return list;
}

function findIn(place: QueriedPlace, read: Read, span: Span | undefined, options: object): Promise<Found> {
  return readWithin(place.keys, read, span, options, place.find, (index, range) =>
    index.findWithin(range, options, place.scope),
  ) as Promise<Found>;
}

/** Reads the rows that have the fixed values of a query, and a next field within the span. */
function readWithin<T>(
  keys: CollectionKeys,
  { path, values }: Read,
  span: Span | undefined,
  options: object,
  inKeyOrder: InKeyOrder<T>,
  onIndex: (index: IndexReader, range: ByteRange) => T,
): T {
  if (path.index === undefined) return inKeyOrder({ ...options, ...keyBoundsOf(keys.form, values, span) });
  let range: ByteRange;
  try {
    range = entryRangeOf(path, values, span);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw refusal(keys, 'where', ['the values of where are too long for a key', 'Limit their length']);
  }
  return onIndex(path.index, range);
}

const mayMismatch = ({ served, remaining }: Read): boolean => served !== undefined || remaining.length > 0;

/** @throws (rejects) as `mustFitTypes`; the reason of the signal */
function checkEmpty(place: QueriedPlace, read: Read, { maxRead, signal, snapshot }: Options): Promise<void> {
  const options = { limit: 1, maxRead, signal, ...(snapshot !== undefined && { snapshot }) };
  return mustFitTypes(place.keys, read, async (span, filter) => {
    try {
      return await findIn(place, read, span, { ...options, filter });
    } catch {
      // The query has succeeded, so its result stands. This read may lie outside the user's grant, or the caller may
      // have ended the transaction or closed the snapshot since.
      signal?.throwIfAborted();
      return undefined;
    }
  });
}

/** @throws TypeError, RangeError; NokvError NOKV_INVALID */
function readOf(keys: CollectionKeys, query: object, names: ReadonlySet<string>, isOrdered: boolean): Read {
  if ('prefix' in query || 'gte' in query || 'gt' in query || 'lte' in query || 'lt' in query) {
    throw typeError('Cannot use options: where and orderBy take no bounds of keys; put a range into where instead');
  }
  checkNames(query, names);
  const { where, orderBy, ...options } = query as Options & { where?: unknown; orderBy?: unknown };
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
  if ((options.maxRead ?? Infinity) !== Infinity) {
    mustConfineCursor(keys, conditions, remaining, order);
  }
  let suspects: Iterable<Condition> = [];
  if (remaining.length > 0) {
    const found = new Set<Condition>();
    options.filter = residualFilter(keys.encodings, remaining, options.filter, found);
    suspects = found;
  }
  const values = fixed.map((condition) => (condition as { readonly value: IndexValue }).value);
  const served = interval && (ranged as Read['served']);
  const hasTextKeys = path.index === undefined && keys.encodings.keyEncoding === 'utf8';
  return { options, path, values, served, hasTextKeys, remaining, suspects };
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
    `with maxRead, the cursor could name a row with another "${shownField(first)}". ${declaration(keys, [...fields])}`,
    'Add it to the option indexes of define, before the other indexes. Or leave out maxRead',
  ]);
}

/** How other libraries spell a direction in a list of fields, and within a field. */
const DIRECTION = /^(?:asc|desc)(?:ending)?$/i;
const WITH_DIRECTION = /^[+-]|[ :](?:asc|desc)(?:ending)?$/i;

function missingOrder(keys: CollectionKeys, conditions: readonly Condition[], order: readonly string[]): Error {
  // A row may have a field with such a name, so it counts as a direction only if no index gives the order.
  const directed = order.find((field, at) => WITH_DIRECTION.test(field) || (at > 0 && DIRECTION.test(field)));
  if (directed !== undefined) {
    return refusal(keys, 'orderBy', [
      `orderBy takes no direction, such as "${shownField(directed)}". Name only the fields, and pass reverse: true for descending order`,
      'The option reverse applies to all fields of orderBy. If the rows have a field of that name, declare an index with it',
    ]);
  }
  return refusal(keys, 'orderBy', [
    `no index gives the order by ${order.map(shownField).join(', ')}. ${declaration(keys, fieldsToDeclare(conditions, order))}`,
    'Add it to the option indexes of define. It may leave out the fields of where that not every query has',
  ]);
}

/** Returns the sentence of an error that names an index to declare. The name is not that of a different index. */
function declaration(keys: CollectionKeys, given: readonly string[]): string {
  const fields = given.map(shownField);
  const words = fields.flatMap((field) => field.match(/[\p{L}\p{N}]+/gu) ?? []);
  const stem = `by${words.map((word) => word.replace(/^./u, (first) => first.toUpperCase())).join('')}`;
  const others = [...keys.declared, ...keys.lastMaintained].filter(
    (index) => !isSameShape(index, { name: index.name, fields: given, unique: index.unique }),
  );
  const taken = new Set(others.map((index) => index.name));
  let name = stem;
  for (let number = 2; taken.has(name); number++) name = `${stem}${number}`;
  return `Declare ${name}: ['${fields.join("', '")}']`;
}
