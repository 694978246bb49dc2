/**
 * The checks that precede an application's write with range deletes. They are parts of that call, and share its
 * deadline. See docs/internals/transactions.md.
 */

import { NokvError } from '../../../base/errors.js';
import type { RowRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import {
  CLEAR_BYTES_MAX,
  CLEAR_REFUSED,
  CLEAR_ROWS_MAX,
  type GetCall,
  type ReadSnapshot,
  type ScanCall,
  type WriteCall,
} from '../../../cluster/rpc/messages/kv.js';
import type { RowKey } from '../../../cluster/rpc/messages/txn.js';
import { keyAfter } from '../../../engine/key-range.js';
import type { CallContext } from '../routing/call-context.js';
import { Frontier } from '../routing/frontier.js';
import type { RegionCalls } from '../routing/region-calls.js';
import { snapshotAt } from '../routing/results.js';

export interface RangeWrite extends WriteCall {
  /**
   * Set if the `clears` are range deletes of an application, and not a Redis flush, which has steps of its own. It
   * becomes `prepared` once the client knows that the rows fit one write, and that the write has a primary key. The
   * field is not sent.
   */
  readonly ranges?: 'new' | 'prepared' | undefined;
}

export interface RangeWriteHost {
  readonly regions: RegionCalls;
  readonly context: CallContext;
  read(call: GetCall | ScanCall, frontier?: Frontier): Promise<Result>;
}

/**
 * One write may delete this many times the limit of a region. Each row becomes a lock in the memory of its stores, so a
 * write across hundreds of regions could otherwise exhaust their heaps.
 */
const REGION_LIMITS_MAX = 4;
const PAGE_ROWS = 10_000;

/** Returns the fields of a write that deletes these ranges. */
export const withRanges = (clears: readonly RowRange[]): Pick<RangeWrite, 'clears' | 'ranges'> => {
  return { clears, ranges: clears.length === 0 ? undefined : 'new' };
};

/**
 * Prepares a write across several regions for its two-phase commit, by reading its ranges as far as necessary.
 *
 * - If the limits of the regions add up to more than the limit of a write, it counts the rows.
 * - A write without operations has no primary key, so it gets a delete of the first row. The start of a range would not
 *   do, because a watcher would receive that delete, and the bound need not be a valid key in the application's
 *   encoding. If all ranges are empty, nothing is left to delete, and the write only validates its read set.
 *
 * @throws (rejects) NokvError NOKV_INVALID if the ranges have too many rows
 */
export async function prepareRanges(host: RangeWriteHost, call: RangeWrite, regions: number): Promise<RangeWrite> {
  const { clears = [], operations } = call;
  const isCounted = regions > REGION_LIMITS_MAX;
  const prepared = { ...call, ranges: 'prepared' } as const;
  if (!isCounted && operations.length > 0) return prepared;
  const { context } = host;
  const findFirst = async (): Promise<RowKey | undefined> =>
    firstRow(host, clears, snapshotAt(await host.regions.timestamps.next(0, context.deadlineMs)), isCounted);
  const first = await host.regions.retry(context, findFirst, true);
  if (operations.length > 0) return prepared;
  if (first === undefined) return { ...call, ...withRanges([]) };
  return { ...prepared, operations: [{ type: 'del', ...first }] };
}

/**
 * Returns the first row of the ranges. With `isCounted`, it reads all rows. @throws (rejects) NokvError NOKV_INVALID
 * for too many
 */
async function firstRow(
  host: RangeWriteHost,
  ranges: readonly RowRange[],
  at: ReadSnapshot,
  isCounted: boolean,
): Promise<RowKey | undefined> {
  const regionRows = host.regions.env.simulation?.knob('clearRowsMax', CLEAR_ROWS_MAX) ?? CLEAR_ROWS_MAX;
  const [rowsMax, bytesMax] = [REGION_LIMITS_MAX * regionRows, REGION_LIMITS_MAX * CLEAR_BYTES_MAX];
  const scan = { kind: 'scan', bytesMax: MIB, isKeysOnly: true, isReverse: false, at } as const;
  let first: RowKey | undefined;
  let [rows, bytes] = [0, 0];
  const frontiers = (host.context.frontiers ??= ranges.map(() => new Frontier()));
  for (const [i, { family, start: from, end }] of ranges.entries()) {
    let start = from;
    do {
      const call = { ...scan, family, start, end, rowsMax: isCounted ? PAGE_ROWS : 1 };
      const page = (await host.read(call, frontiers[i])) as Extract<Result, { readonly kind: 'scan' }>;
      for (const { key } of page.rows) {
        first ??= { family, key };
        if (!isCounted) return first;
        if (++rows > rowsMax || (bytes += key.length) > bytesMax) throw tooManyRows(host, rowsMax);
      }
      const last = page.rows.at(-1);
      start = page.isEnd || last === undefined ? undefined : keyAfter(last.key);
    } while (start !== undefined);
  }
  return first;
}

function tooManyRows({ context }: RangeWriteHost, rowsMax: number): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot ${context.name}: the ranges have too many rows`, {
    details: { reason: CLEAR_REFUSED, rowsMax },
    hint: 'Delete smaller ranges, one after another, or use db.clear()',
  });
}
