/**
 * Reads only those rows of a defined collection that its key or a ready index selects for a filter. The planner is that
 * of `where`. The result must equal that of a whole scan, so a search scans unless all of this holds:
 *
 * - The selected rows include every match (served-conditions.ts).
 * - They can be put into key order. The rows of an index are sorted in memory, so their number and size are limited.
 * - The scan would not refuse a condition for its type (field-types.ts). A sample of rows must prove that.
 */

import { hasCode } from '../../base/errors.js';
import { byStart, containsKey, intersectRanges, isEmptyRange, type UserRange } from '../../base/key-range.js';
import { MIB } from '../../base/limits.js';
import { boundsOf, keyRangeOf } from '../../engine/key-range.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { RowRange } from '../../engine/requests.js';
import { BYTE_ROWS } from '../../library/encoding/call-options.js';
import { CollectionLayout } from '../../library/indexes/collection-keys.js';
import { decodeDefinition, type StoredIndex } from '../../library/indexes/format/definition.js';
import { definitionKeyOf } from '../../library/indexes/format/layout.js';
import type { IndexValue } from '../../library/indexes/types.js';
import { accessPathsOf, type Plan, planOf } from '../../library/indexes/where/planner.js';
import { entryRangeOf, keyBoundsOf } from '../../library/indexes/where/spans.js';
import type { Interval } from '../../library/indexes/where/values.js';
import type { RowCodec, RowSource } from '../decoded-rows/app-view.js';
import { formatPath, prefixOfPath } from '../decoded-rows/collections.js';
import type { RowPages, RowSnapshot } from '../row-store/row-store.js';
import type { RowFilter } from './row-filter.js';
import { type ServedCondition, servedConditions } from './served-conditions.js';

/** The size of the sample from the start of the range. A range with fewer rows is scanned. */
export const SAMPLE_ROWS = 100;
/** The limits on the entries that an index may select, and on the size of their rows. */
export const CANDIDATES_MAX = 10_000;
const CANDIDATE_BYTES_MAX = 32 * MIB;
/** Each fixed field multiplies the ranges by the number of types that its value may have. */
const PREFIXES_MAX = 64;
const PAGE_ROWS = 100;
/** After these errors, a scan may still succeed, or it reports them behind the rows that precede them. */
const LEFT_TO_SCAN = ['NOKV_DENIED', 'NOKV_ENCODING', 'NOKV_CORRUPTION'] as const;

type Reads = Omit<RowSnapshot, 'close'>;

/**
 * Returns the rows of a stored range that may match, in the order of its scan, or undefined if the caller must scan the
 * range. The range must have no limit.
 */
export async function narrowedRows(
  source: RowSource,
  codec: RowCodec,
  filter: RowFilter,
  range: RowRange,
): Promise<RowPages | undefined> {
  const narrow = async (reads: Reads): Promise<RowPages | undefined> => {
    const selection = await selectionOf(reads, filter);
    if (selection === undefined) return undefined;
    const sample = await sampleOf(reads.scan({ ...range, limit: SAMPLE_ROWS }));
    if (sample.length < SAMPLE_ROWS) return undefined;
    const isSettledBy = (rows: readonly StoredRow[]): boolean =>
      filter.settleTypes?.([...sample, ...rows], (row) => codec.decodedRow(row).value) === true;
    const { layout, spans, isIndex } = selection;
    if (!isIndex) {
      const first = await sampleOf(scanSpans(reads, spans, { ...range, limit: SAMPLE_ROWS }));
      return isSettledBy(first) ? scanSpans(source, spans, range) : undefined;
    }
    const keys = await candidateKeys(reads, layout, spans, range);
    // Without a snapshot, another process may have dropped the index while its entries were being read.
    const now = await reads.get(layout.definitionKey);
    if (keys === undefined || now === undefined || Buffer.compare(now.value, selection.definition) !== 0) {
      return undefined;
    }
    const pages = await readRows(reads, keys);
    return pages && isSettledBy(pages.flat()) ? pages : undefined;
  };
  try {
    return await (source.atSnapshot?.(narrow) ?? narrow(source));
  } catch (error) {
    if (LEFT_TO_SCAN.some((code) => hasCode(error, code))) return undefined;
    throw error;
  }
}

interface Selection {
  readonly layout: CollectionLayout;
  readonly definition: Uint8Array;
  /** Disjoint and ascending ranges of stored keys: those of rows, or with `isIndex` those of entries. */
  readonly spans: readonly UserRange[];
  readonly isIndex: boolean;
}

async function selectionOf(
  reads: Reads,
  { collection = [], conditions = [] }: RowFilter,
): Promise<Selection | undefined> {
  const stored = await reads.get(definitionKeyOf(prefixOfPath(collection)));
  if (stored === undefined) return undefined;
  const definition = decodeDefinition(stored.value, formatPath(collection));
  // During an upgrade, some rows may not have the key that the definition names yet.
  if (definition.isAdopting || 'upgrading' in definition) return undefined;
  const served = servedConditions(conditions, definition.valueEncoding === 'json');
  const ready = definition.indexes.filter(({ state }) => state === 'ready');
  const plan = planOf(accessPathsOf(definition, ready), served, []);
  if (plan === undefined || (plan.fixed.length === 0 && plan.ranged === undefined)) return undefined;
  const layout = new CollectionLayout(prefixOfPath(collection.slice(0, -1)), collection.at(-1) ?? '', definition);
  const spans = spansOf(layout, plan, served);
  return spans && { layout, definition: stored.value, spans, isIndex: plan.path.index !== undefined };
}

function spansOf(
  layout: CollectionLayout,
  { path, fixed, ranged }: Plan<StoredIndex, ServedCondition>,
  served: readonly ServedCondition[],
): UserRange[] | undefined {
  let prefixes: IndexValue[][] = [[]];
  for (const condition of fixed) {
    const values = condition.kind === 'range' ? [] : condition.values;
    prefixes = prefixes.flatMap((prefix) => values.map((value) => [...prefix, value]));
    if (prefixes.length > PREFIXES_MAX) return undefined;
  }
  const entries = path.index && BYTE_ROWS.with({}, layout.entriesPrefix(path.index.id));
  const spanOf = (prefix: IndexValue[], interval?: Interval): UserRange =>
    keyRangeOf(
      entries === undefined
        ? layout.format.boundsOf(keyBoundsOf(layout.form, prefix, interval))
        : entries.boundsOf(entryRangeOf(path, prefix, interval)),
    );
  const all = prefixes.flatMap((prefix) => {
    let spans = [spanOf(prefix)];
    // Every range on the field applies, such as both ends of a period.
    for (const condition of served) {
      if (condition.kind !== 'range' || condition.field !== ranged?.field) continue;
      const own = condition.intervals.map((interval) => spanOf(prefix, interval));
      spans = united(spans.flatMap((span) => own.map((other) => intersectRanges(span, other))));
    }
    return spans;
  });
  return united(all);
}

/** Returns ascending, disjoint ranges with the same keys. All ranges must have an end. */
function united(ranges: readonly UserRange[]): UserRange[] {
  const result: UserRange[] = [];
  for (const range of ranges.filter((one) => !isEmptyRange(one)).sort(byStart)) {
    const end = result.at(-1)?.end;
    const rest = intersectRanges(range, { start: end, end: undefined });
    if (!isEmptyRange(rest)) result.push(rest);
  }
  return result;
}

async function* scanSpans(
  reads: Reads,
  spans: readonly UserRange[],
  range: RowRange,
): AsyncGenerator<readonly StoredRow[], void, void> {
  const { reverse = false, limit } = range;
  for (const span of reverse ? spans.toReversed() : spans) {
    const part = intersectRanges(span, keyRangeOf(range));
    if (!isEmptyRange(part)) yield* reads.scan({ ...boundsOf(part), reverse, ...(limit !== undefined && { limit }) });
  }
}

/** Returns the first rows, and stops before large ones fill the memory. */
async function sampleOf(pages: RowPages): Promise<StoredRow[]> {
  const rows: StoredRow[] = [];
  for await (const page of pages) {
    if (rows.push(...page) >= SAMPLE_ROWS || bytesOf(rows) > CANDIDATE_BYTES_MAX) break;
  }
  return rows;
}

/** Returns the stored keys that the entries name within the range, in its order, or undefined if there are too many. */
async function candidateKeys(
  reads: Reads,
  layout: CollectionLayout,
  spans: readonly UserRange[],
  range: RowRange,
): Promise<Uint8Array[] | undefined> {
  const keys: Uint8Array[] = [];
  for await (const page of scanSpans(reads, spans, { limit: CANDIDATES_MAX + 1 })) {
    if (keys.push(...page.map(({ value }) => layout.rowKey(value))) > CANDIDATES_MAX) return undefined;
  }
  const bounds = keyRangeOf(range);
  const sorted = keys.filter((key) => containsKey(bounds, key)).sort((a, b) => Buffer.compare(a, b));
  // An entry that has outlived its row may name the same key as the entry of a later row.
  const distinct = sorted.filter((key, at) => at === 0 || Buffer.compare(key, sorted[at - 1] as Uint8Array) !== 0);
  return range.reverse === true ? distinct.reverse() : distinct;
}

/** Returns non-empty pages, or undefined if the rows are too large. */
async function readRows(reads: Reads, keys: readonly Uint8Array[]): Promise<StoredRow[][] | undefined> {
  const pages: StoredRow[][] = [];
  for (let at = 0, bytes = 0; at < keys.length; at += PAGE_ROWS) {
    const some = keys.slice(at, at + PAGE_ROWS);
    const found = await (reads.getMany?.(some) ?? Promise.all(some.map((key) => reads.get(key))));
    const page = found.filter((row) => row !== undefined);
    if ((bytes += bytesOf(page)) > CANDIDATE_BYTES_MAX) return undefined;
    if (page.length > 0) pages.push(page);
  }
  return pages;
}

const bytesOf = (rows: readonly StoredRow[]): number => rows.reduce((sum, { value }) => sum + value.length, 0);
