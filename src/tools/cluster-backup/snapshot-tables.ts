/**
 * Reads all rows of a cluster at a held snapshot, as tables. The work is divided by key range, and each call names the
 * rest of its range, so splits, merges, elections and restarts cause only retries. The borders of the regions serve
 * only to divide the work.
 *
 * A few ranges are read at a time. Each has one table in transfer and one with the caller, which bounds the memory.
 */

import { compareArrays, detach } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { RowRange, UserRange } from '../../base/key-range.js';
import { MIB } from '../../base/limits.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { Poller } from '../../base/time/poll.js';
import type { Call, Result } from '../../cluster/rpc/messages/calls.js';
import type { TableContent } from '../../engine/copy/table-in-memory.js';
import { keyAfter } from '../../engine/key-range.js';
import { DATA_FAMILIES, FAMILY_LOCK, FAMILY_REPLICATED_SYSTEM } from '../../engine/key.js';
import { REDIS_EMPTY_KEY } from '../../engine/read/empty-key.js';
import { type ClusterCalls, resultOf } from '../../library/client/cluster-calls.js';
import { type HistoryHold, isHistoryGone } from '../../library/client/history-hold.js';

export interface PatienceOptions {
  readonly signal?: AbortSignal | undefined;
  /** How long one step is retried while the cluster cannot serve it. Default: ten minutes. */
  readonly patienceMs?: number | undefined;
  /** Called before a step that has failed is tried again. */
  readonly onRetry?: ((error: NokvError) => void) | undefined;
}

export interface SnapshotTablesOptions extends PatienceOptions {
  /** The size of the keys and values in one table. Default: 8 MiB. */
  readonly tableBytes?: number | undefined;
}

/** Takes a table. Calls for different ranges overlap. `signal` aborts when the reading has failed elsewhere. */
export type TableSink = (family: number, table: TableContent, signal: AbortSignal) => Promise<void>;

const TABLE_BYTES = 8 * MIB;
/**
 * The ranges share one link. With more of them, a slow link would cause call timeouts, idle timeouts and late renewals
 * of the hold.
 */
const RANGES_AT_ONCE = 4;
const PATIENCE_MS = 600_000;
const PAUSE_MS = 250;
const NAME = 'back up';
const EMPTY_KEY_RANGE: RowRange = {
  family: FAMILY_REPLICATED_SYSTEM,
  start: REDIS_EMPTY_KEY,
  end: keyAfter(REDIS_EMPTY_KEY),
};

/**
 * Runs an idempotent step, and repeats it through outages that last longer than the client's timeout.
 * @throws (rejects) the last error of the step; the reason of the signal
 */
export function patiently<T>(
  { clock }: Pick<Env, 'clock'>,
  calls: ClusterCalls,
  { signal, patienceMs = PATIENCE_MS, onRetry }: PatienceOptions,
  step: () => Promise<T>,
): Promise<T> {
  return new Poller(clock, { timeoutMs: patienceMs, delayMs: PAUSE_MS, signal }).retry(
    () => (signal === undefined ? step() : unlessAborted(step(), signal)),
    (error) => isPassing(error) && !calls.isClosed && signal?.aborted !== true,
    (error) => onRetry?.(error as NokvError),
  );
}

/**
 * True for the errors that a restart, an election or a repair can end. NOKV_CLOSED comes from a store that is shutting
 * down.
 */
function isPassing(error: unknown): error is NokvError {
  if (!(error instanceof NokvError) || isHistoryGone(error)) return false;
  return error.retryable || ['NOKV_TIMEOUT', 'NOKV_BUSY', 'NOKV_CLOSED'].includes(error.code);
}

/**
 * Passes every table of the snapshot to `sink`, and returns the ranges that it has read. No call of `sink` is still
 * running when the promise settles.
 * @throws (rejects) an error that satisfies `isHistoryGone` if a region cannot serve the snapshot; CorruptionError;
 * TimeoutError; the errors of `sink`; the reason of the signal
 */
export async function readSnapshotTables(
  env: Pick<Env, 'clock'>,
  calls: ClusterCalls,
  hold: HistoryHold,
  sink: TableSink,
  options: SnapshotTablesOptions = {},
): Promise<readonly UserRange[]> {
  const stop = new AbortController();
  const signal = AbortSignal.any([stop.signal, ...(options.signal ? [options.signal] : [])]);
  const run = (call: Call): Promise<Result> =>
    patiently(env, calls, { ...options, signal }, () => calls.run(NAME, call, 0));
  const { at, offsetMs } = hold;
  const plan = {
    kind: 'backup',
    at,
    offsetMs,
    bytesMax: options.tableBytes ?? TABLE_BYTES,
  } as const;
  const fail = (error: unknown): void => stop.abort(error);

  const read = async (range: RowRange): Promise<void> => {
    let taking: Promise<void> | undefined;
    try {
      let { start } = range;
      do {
        const { table, next } = resultOf('backup', await run({ ...plan, ...range, start }));
        await taking;
        signal.throwIfAborted();
        taking = table && sink(range.family, table, signal).catch(fail);
        start = next && following(start, next);
      } while (start !== undefined);
    } catch (error) {
      fail(error);
    }
    await taking;
  };

  const ranges: UserRange[] = [];
  const work = rangesToRead(run, ranges);
  const readers = Array.from({ length: RANGES_AT_ONCE }, async () => {
    for await (const range of work) {
      if (signal.aborted) return;
      await read(range);
    }
  });
  await Promise.all(readers.map((reader) => reader.catch(fail)));
  signal.throwIfAborted();
  return ranges;
}

/** Yields the range of each region for each column family, and appends it to `ranges`. */
async function* rangesToRead(
  run: (call: Call) => Promise<Result>,
  ranges: UserRange[],
): AsyncGenerator<RowRange, void, void> {
  yield EMPTY_KEY_RANGE;
  let start: Uint8Array | undefined;
  do {
    // An estimate names the end of the region without waking it.
    const call = { kind: 'estimate', family: FAMILY_LOCK, start, end: undefined } as const;
    const { next } = resultOf('estimate', await run(call));
    const end = next && following(start, next);
    ranges.push({ start, end });
    for (const family of DATA_FAMILIES) yield { family, start, end };
    start = end;
  } while (start !== undefined);
}

/**
 * Returns a copy of `next`, which does not keep its response in memory. @throws NokvError NOKV_REFUSED unless it lies
 * after `start`
 */
function following(start: Uint8Array | undefined, next: Uint8Array): Uint8Array {
  if (start === undefined || compareArrays(next, start) > 0) return detach(next, 0, next.length);
  throw new NokvError('NOKV_REFUSED', 'Cannot understand the node: its response makes no progress');
}
