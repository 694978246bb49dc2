/** Clears, counts and estimates a range of a cluster. Each holds a page or two of keys, however large the range is. */
import { unlessAborted } from '../base/aborted.js';
import { NokvError, TimeoutError } from '../base/errors.js';
import { MIB } from '../base/limits.js';
import {
  isEmptyRange,
  keyAfter,
  keyRangeOf,
  type RangeOptions,
  rangeToClear,
} from '../engine/key-range.js';
import {
  checkNames,
  durabilityOf,
  familyOf,
  NAMES,
  type WriteOptions,
} from '../engine/requests.js';
import type { RowRange } from '../rpc/messages/calls.js';
import type { RangeEstimate } from '../rpc/messages/kv.js';
import { type ClusterCalls, resultOf } from './routing/cluster-calls.js';
import type { ClusterScan } from './cluster-scan.js';

type Calls = Pick<ClusterCalls, 'run'>;

const CLEAR_NAMES: ReadonlySet<string> = new Set(['durability']);
/** The keys that one batch deletes. docs/reference/client.md promises both numbers. */
const STEP = {
  kind: 'scan',
  rowsMax: 10_000,
  bytesMax: MIB,
  isKeysOnly: true,
  isReverse: false,
  at: undefined,
} as const;

/** Reads a page of keys and deletes them as one batch, until the range ends. @throws (rejects) as ClusterClient.clear */
export async function clearRange(
  calls: Calls,
  range: RangeOptions,
  options: WriteOptions,
): Promise<void> {
  checkNames(options, CLEAR_NAMES);
  durabilityOf(options, 'disk');
  // Refuses what the embedded database refuses.
  rangeToClear(range);
  const whole = { family: familyOf(range), ...keyRangeOf(range) };
  let start = await clearStep(calls, whole);
  if (start === undefined) return;
  try {
    // It stops at the key that is last now. Otherwise a writer that appends could keep it going for ever.
    const call = { ...STEP, ...whole, start, isReverse: true, rowsMax: 1 };
    const [last] = resultOf('scan', await calls.run('clear', call, 0)).rows;
    if (last === undefined) return;
    const end = keyAfter(last.key);
    while (start !== undefined) start = await clearStep(calls, { ...whole, start, end });
  } catch (error) {
    throw error instanceof NokvError ? partlyCleared(error) : error;
  }
}

/** Returns where to go on; undefined at the end. */
async function clearStep(calls: Calls, range: RowRange): Promise<Uint8Array | undefined> {
  const { rows, isEnd } = resultOf('scan', await calls.run('clear', { ...STEP, ...range }, 0));
  const last = rows.at(-1);
  if (last === undefined) return undefined;
  const operations = rows.map(({ key }) => ({ type: 'del', family: range.family, key }) as const);
  const bytes = rows.reduce((sum, { key }) => sum + key.length, 0);
  await calls.run('clear', { kind: 'write', conditions: [], operations }, bytes);
  return isEnd ? undefined : keyAfter(last.key);
}

/** The outcome of a later step must not say that nothing was deleted. */
function partlyCleared(cause: NokvError): NokvError {
  const { code, message, retryable, details } = cause;
  const hint = 'A part of the range is deleted; call clear again for the rest';
  const init = { outcome: 'unknown', hint, retryable, details, cause } as const;
  return cause instanceof TimeoutError
    ? new TimeoutError(message, init)
    : new NokvError(code, message, init);
}

/** Closes the scan. @throws (rejects) as the scan; the reason of the signal */
export async function countRows(scan: ClusterScan, signal?: AbortSignal): Promise<number> {
  try {
    for (let rows = 0; ;) {
      signal?.throwIfAborted();
      const page = scan.page();
      const { length } = await (signal === undefined ? page : unlessAborted(page, signal));
      if (length === 0) return rows;
      rows += length;
    }
  } finally {
    scan.close();
  }
}

/** Asks the regions of the range, one after the other. @throws (rejects) as ClusterClient.estimate */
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
