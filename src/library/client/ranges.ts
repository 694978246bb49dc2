/**
 * The range operations `clear`, `count` and `estimate`. Each holds at most two pages of keys in memory, however large
 * the range is.
 */

import { durabilityOf } from '../../base/arguments/checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { NAMES } from '../../base/arguments/option-names.js';
import type { WriteOptions } from '../../base/arguments/types.js';
import { NokvError, TimeoutError } from '../../base/errors.js';
import { isEmptyRange, type RowRange } from '../../base/key-range.js';
import { MIB } from '../../base/limits.js';
import { unlessAborted } from '../../base/time/aborted.js';
import type { RangeEstimate, RowOperation } from '../../cluster/rpc/messages/kv.js';
import { keyAfter, keyRangeOf, type RangeOptions, rangeToClear } from '../../engine/key-range.js';
import { type ClusterCalls, resultOf } from './cluster-calls.js';
import type { ClusterScan } from './cluster-scan.js';
import { checkOptions } from './options.js';
import { isTooMuchToClear } from './range-deletes.js';
import { type RangeWrite, withRanges } from './write/range-write.js';

type Calls = Pick<ClusterCalls, 'run'>;

const CLEAR_NAMES: ReadonlySet<string> = new Set(['durability']);
/** The scan that collects the keys for one atomic step of `clear`. docs/reference/limits.md promises both limits. */
const STEP = {
  kind: 'scan',
  rowsMax: 10_000,
  bytesMax: MIB,
  isKeysOnly: true,
  isReverse: false,
  at: undefined,
} as const;

/** Validates the arguments of `clear`, and returns a copy of its range. @throws TypeError, RangeError */
export function clearedRange(range: RangeOptions, options: WriteOptions): RowRange {
  checkOptions(options, CLEAR_NAMES);
  durabilityOf(options, 'disk');
  // This call only validates the range, so that the client rejects the same ranges as the embedded database.
  rangeToClear(range);
  return { family: familyOf(range), ...keyRangeOf(range) };
}

/**
 * Repeatedly reads a page of keys and deletes them in one batch, until the range ends. With `mayDeleteRange`, a range
 * that fits one page is deleted with a range delete, which also covers the rows that are inserted meanwhile. Implements
 * `ClusterClient.clear`. The rows for which `isSpared` is true stay.
 */
export async function clearRange(
  calls: Calls,
  whole: RowRange,
  mayDeleteRange = false,
  isSpared?: (key: Uint8Array) => boolean,
): Promise<void> {
  let start = await clearStep(calls, whole, mayDeleteRange && isSpared === undefined, isSpared);
  if (start === undefined) return;
  try {
    // The loop stops at the key that is last now. Otherwise a writer that keeps appending could keep it running
    // forever.
    const call = { ...STEP, ...whole, start, isReverse: true, rowsMax: 1 };
    const [last] = resultOf('scan', await calls.run('clear', call, 0)).rows;
    if (last === undefined) return;
    const end = keyAfter(last.key);
    while (start !== undefined) start = await clearStep(calls, { ...whole, start, end }, false, isSpared);
  } catch (error) {
    throw error instanceof NokvError ? partlyCleared(error) : error;
  }
}

/**
 * Deletes ranges and makes groups of writes, in one write if that fits, and otherwise in steps like `clearRange`. It
 * implements the `clear` of a root that has keys among those of collections.
 */
export async function clearParts(
  calls: Calls,
  ranges: readonly RowRange[],
  groups: readonly (readonly RowOperation[])[],
): Promise<void> {
  const isSingle = ranges.length + groups.length <= 1;
  const fits = !isSingle && groups.length <= STEP.rowsMax && bytesOf(groups.flat()) <= STEP.bytesMax;
  if (fits && (await tryWrite(calls, { operations: groups.flat(), ...withRanges(ranges) }))) return;
  let isFirst = true;
  try {
    for (const range of ranges) {
      await clearRange(calls, range, true);
      isFirst = false;
    }
    for (let at = 0; at < groups.length; isFirst = false) {
      const operations: RowOperation[] = [];
      let bytes = 0;
      for (; at < groups.length && operations.length < STEP.rowsMax && bytes < STEP.bytesMax; at++) {
        operations.push(...(groups[at] as RowOperation[]));
        bytes += bytesOf(groups[at] as RowOperation[]);
      }
      await calls.run('clear', { kind: 'write', conditions: [], operations }, bytes);
    }
  } catch (error) {
    throw !isFirst && error instanceof NokvError ? partlyCleared(error) : error;
  }
}

const bytesOf = (operations: readonly RowOperation[]): number =>
  operations.reduce((sum, { key }) => sum + key.length, 0);

/** Deletes one page of keys. Returns the key at which to continue, or undefined at the end of the range. */
async function clearStep(
  calls: Calls,
  range: RowRange,
  mayDeleteRange: boolean,
  isSpared: ((key: Uint8Array) => boolean) | undefined,
): Promise<Uint8Array | undefined> {
  const { rows, isEnd } = resultOf('scan', await calls.run('clear', { ...STEP, ...range }, 0));
  const last = rows.at(-1);
  if (last === undefined) return undefined;
  if (isEnd && mayDeleteRange && (await tryRangeDelete(calls, range, last.key))) return undefined;
  const deleted = isSpared === undefined ? rows : rows.filter(({ key }) => !isSpared(key));
  const operations = deleted.map(({ key }) => ({ type: 'del', family: range.family, key }) as const);
  const bytes = bytesOf(operations);
  if (deleted.length > 0) await calls.run('clear', { kind: 'write', conditions: [], operations }, bytes);
  return isEnd ? undefined : keyAfter(last.key);
}

/** Returns false if the range has too many rows. `key` is one of them, and serves as the primary key. */
function tryRangeDelete(calls: Calls, range: RowRange, key: Uint8Array): Promise<boolean> {
  return tryWrite(calls, {
    clears: [range],
    operations: [{ type: 'del', family: range.family, key }],
    ranges: 'prepared',
  });
}

async function tryWrite(calls: Calls, write: Pick<RangeWrite, 'clears' | 'operations' | 'ranges'>): Promise<boolean> {
  try {
    await calls.run('clear', { kind: 'write', conditions: [], ...write }, bytesOf(write.operations));
    return true;
  } catch (error) {
    if (isTooMuchToClear(error)) return false;
    throw error;
  }
}

/** Gives the error of a later step the outcome `unknown`, because `none` would claim that nothing was deleted. */
function partlyCleared(cause: NokvError): NokvError {
  const { code, message, retryable, details } = cause;
  const hint = 'Part of the range has been deleted; call clear again for the rest';
  const init = { outcome: 'unknown', hint, retryable, details, cause } as const;
  return cause instanceof TimeoutError ? new TimeoutError(message, init) : new NokvError(code, message, init);
}

/** Counts the rows of a scan and closes it. @throws (rejects) the errors of the scan; the reason of the signal */
export async function countRows(scan: ClusterScan, signal?: AbortSignal): Promise<number> {
  try {
    for (let rows = 0; ;) {
      signal?.throwIfAborted();
      const page = scan.page();
      const { length } = await (signal ? unlessAborted(page, signal) : page);
      if (length === 0) return rows;
      rows += length;
    }
  } finally {
    scan.close();
  }
}

/** Adds up the estimates of the regions that overlap the range, in key order. Implements `ClusterClient.estimate`. */
export async function estimateRows(calls: Calls, range: RangeOptions): Promise<RangeEstimate> {
  const call = {
    kind: 'estimate',
    family: familyOf(range, NAMES.range),
    ...keyRangeOf(range),
  } as const;
  const sum = { rows: 0, bytes: 0 };
  if (isEmptyRange(call)) return sum;
  let { start } = call;
  do {
    const part = resultOf('estimate', await calls.run('estimate', { ...call, start }, 0));
    sum.rows += part.rows;
    sum.bytes += part.bytes;
    start = part.next;
  } while (start !== undefined);
  return sum;
}
