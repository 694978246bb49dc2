/** The reads and writes of an undo. All of them share one rate limit and one abort signal. */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { Clock } from '../../base/env.js';
import { NokvError, TimeoutError } from '../../base/errors.js';
import { isEmptyRange, type RowRange } from '../../base/key-range.js';
import { KIB } from '../../base/limits.js';
import { Poller } from '../../base/time/poll.js';
import { RateLimiter } from '../../base/time/rate-limiter.js';
import type { Call, Result } from '../../cluster/rpc/messages/calls.js';
import type { FoundRow, FoundValue, ReadSnapshot, RowOperation, WriteCall } from '../../cluster/rpc/messages/kv.js';
import { keyAfter } from '../../engine/key-range.js';
import { isSnapshotUnavailable, resultOf } from '../../library/client/cluster-calls.js';
import { isHistoryGone } from '../../library/client/history-hold.js';
import type { ReachedCluster } from '../../library/client/reach-cluster.js';
import { atWallTime, scanInRegion } from '../../library/client/scan-in-region.js';
import { RestoredState } from './restored-states.js';

/** The limits of one page of a read, and of one write. A single row may exceed the size. */
export const BATCH_BYTES = 512 * KIB;
export const BATCH_ROWS = 2_000;
/** A call that has timed out without effect is repeated, so that an undo outlasts a busy or leaderless region. */
const ATTEMPTS = 6;
const RETRY_MS = 500;
const PAGE = { rowsMax: BATCH_ROWS, bytesMax: BATCH_BYTES, isReverse: false, isKeysOnly: false };

/** The two states of one key. At least one of them exists. */
export interface RowPair {
  readonly key: Uint8Array;
  readonly first: FoundValue | undefined;
  readonly second: FoundValue | undefined;
}

/** A state of all rows: a snapshot of the cluster, or a backup. */
export type State = ReadSnapshot | RestoredState;

type Pages = AsyncGenerator<readonly FoundRow[], void, void>;

interface CallLimits {
  readonly bytesPerSecond?: number | undefined;
  readonly signal?: AbortSignal;
}

export class UndoCalls {
  readonly #clock: Clock;
  readonly #cluster: ReachedCluster;
  readonly #offsetMs: number;
  readonly #limiter: RateLimiter;
  readonly #signal: AbortSignal | undefined;

  /** `offsetMs` is the cluster's time minus wall time. */
  constructor(clock: Clock, cluster: ReachedCluster, offsetMs: number, { bytesPerSecond, signal }: CallLimits) {
    this.#clock = clock;
    this.#cluster = cluster;
    this.#offsetMs = offsetMs;
    this.#limiter = new RateLimiter(clock, bytesPerSecond);
    this.#signal = signal;
  }

  /** The cluster's wall time in milliseconds, as the latest read has reported it. */
  get nowMs(): number {
    return this.#cluster.calls.clusterMs;
  }

  /** Yields the rows of a range in non-empty pages. Each request stays within one region (client/scan-in-region.ts). */
  async *pages(range: RowRange, snapshot: State): Pages {
    if (snapshot instanceof RestoredState) {
      for (const page of snapshot.pages(range, PAGE)) {
        // These reads are synchronous, and the hold must be renewed meanwhile.
        await this.#clock.nextTurn();
        this.#signal?.throwIfAborted();
        yield page;
      }
      return;
    }
    for (let rest = range; !isEmptyRange(rest);) {
      const call = { kind: 'scan', ...rest, ...PAGE } as const;
      const { rows, isEnd, end } = await this.#read(snapshot, (at) =>
        scanInRegion(this.#cluster.nodes.routes, { ...call, at }, (one) => this.#run(one, 0)),
      );
      await this.#limiter.take(
        rows.reduce((sum, row) => sum + bytesOf(row), 0),
        this.#signal,
      );
      if (rows.length > 0) yield rows;
      const start = isEnd ? end : keyAfter((rows.at(-1) as FoundRow).key);
      if (start === undefined) return;
      rest = { ...rest, start };
    }
  }

  /**
   * Returns the values of the leading keys: of as many as lie in one region and fit into one response, and of at least
   * one.
   */
  async values(
    family: number,
    sortedKeys: readonly Uint8Array[],
    snapshot: ReadSnapshot,
    withVersions?: boolean,
  ): Promise<readonly (FoundValue | undefined)[]> {
    const { calls } = this.#cluster;
    const result = await this.#read(snapshot, (at) => {
      const regionId = calls.regionOf(sortedKeys[0] as Uint8Array);
      const count = sortedKeys.findIndex((key) => calls.regionOf(key) !== regionId);
      const keys = count < 0 ? sortedKeys : sortedKeys.slice(0, count);
      return this.#run({ kind: 'get', family, keys, bytesMax: BATCH_BYTES, at, withVersions }, 0);
    });
    const { values } = resultOf('get', result);
    await this.#limiter.take(
      values.reduce((sum, found) => sum + (found?.value.length ?? 0), 0),
      this.#signal,
    );
    return values;
  }

  /**
   * Reads at a snapshot. After an outage of PD, a region may refuse a timestamp that it has served before, but it still
   * serves its wall time. That read can also show writes of the same millisecond, which is safe, because a fix of such
   * a key fails its condition.
   */
  async #read<T>(at: ReadSnapshot, read: (at: ReadSnapshot) => Promise<T>): Promise<T> {
    try {
      return await read(at);
    } catch (error) {
      if (at.version === 0 || !isHistoryGone(error)) throw error;
      return read(atWallTime(at.timeMs - this.#offsetMs));
    }
  }

  /** Waits for the rate limit before a write that takes another way to the cluster. */
  async pace(bytes: number): Promise<void> {
    this.#signal?.throwIfAborted();
    await this.#limiter.take(bytes, this.#signal);
  }

  /** Writes atomically. Returns -1, or the index of the first condition or read that does not hold. */
  async write(write: Omit<WriteCall, 'kind'>): Promise<number> {
    const bytes = bytesOfAll(write.operations);
    await this.#limiter.take(bytes, this.#signal);
    const delayMs = (attempts: number): number => attempts * RETRY_MS;
    const poller = new Poller(this.#clock, { attemptsMax: ATTEMPTS, delayMs });
    for (; ; await poller.sleep()) {
      try {
        return resultOf('write', await this.#run({ kind: 'write', ...write }, bytes)).unmet;
      } catch (error) {
        // A region that has lost PD for a moment refuses the startTs of a two-phase commit. The next attempt takes a
        // new one.
        if (!isSnapshotUnavailable(error)) throw error;
        if (poller.isOver) throw pdUnreachable(error);
      }
    }
  }

  /** Makes one attempt to write, also after an abort, and ignores a failure. */
  async cleanUp(operations: readonly RowOperation[]): Promise<void> {
    const call = { kind: 'write', conditions: [], operations } as const;
    await this.#cluster.calls.run('undo', call, bytesOfAll(operations)).catch(() => undefined);
  }

  async #run(call: Call, bytes: number): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      this.#signal?.throwIfAborted();
      try {
        return await this.#cluster.calls.run('undo', call, bytes);
      } catch (error) {
        const isNothing = error instanceof TimeoutError && error.outcome === 'none';
        if (!isNothing || attempt === ATTEMPTS) throw error;
      }
    }
  }
}

function pdUnreachable(cause: unknown): NokvError {
  return new NokvError('NOKV_REFUSED', 'Cannot undo: a region cannot reach PD', {
    hint: 'Check PD with "nokv doctor", and run the command again',
    cause,
  });
}

/** Joins two scans by key, and yields the pairs in non-empty pages. */
export async function* pairsOf(first: Pages, second: Pages): AsyncGenerator<RowPair[], void, void> {
  const [left, right] = [new Cursor(first), new Cursor(second)];
  for (;;) {
    await Promise.all([left.fill(), right.fill()]);
    const pairs: RowPair[] = [];
    while (!left.needsPage && !right.needsPage) {
      const [a, b] = [left.row, right.row];
      if (a === undefined && b === undefined) break;
      const order = a && b ? compareArrays(a.key, b.key) : a ? -1 : 1;
      const { key } = (order <= 0 ? a : b) as FoundRow;
      pairs.push({
        key,
        first: order <= 0 ? left.take() : undefined,
        second: order >= 0 ? right.take() : undefined,
      });
    }
    if (pairs.length === 0) return;
    yield pairs;
  }
}

class Cursor {
  readonly #pages: Pages;
  #rows: readonly FoundRow[] = [];
  #at = 0;
  #isEnd = false;

  constructor(pages: Pages) {
    this.#pages = pages;
  }

  get needsPage(): boolean {
    return this.#at === this.#rows.length && !this.#isEnd;
  }

  get row(): FoundRow | undefined {
    return this.#rows[this.#at];
  }

  take(): FoundRow | undefined {
    return this.#rows[this.#at++];
  }

  async fill(): Promise<void> {
    if (!this.needsPage) return;
    const next = await this.#pages.next();
    this.#isEnd = next.done === true;
    this.#rows = next.done === true ? [] : next.value;
    this.#at = 0;
  }
}

/** True if both rows are absent, or have the same value and expiry. */
export function isSameRow(a: FoundValue | undefined, b: FoundValue | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.expiresAt === b.expiresAt && Buffer.compare(a.value, b.value) === 0;
}

export function bytesOf({ key, value }: { readonly key: Uint8Array; readonly value?: Uint8Array }): number {
  return key.length + (value?.length ?? 0);
}

export function bytesOfAll(operations: readonly RowOperation[]): number {
  return operations.reduce((sum, one) => sum + bytesOf(one), 0);
}

export function putOf(family: number, key: Uint8Array, value: Uint8Array, expiresAt = 0): RowOperation {
  return { type: 'put', family, key, value, ttlMs: 0, expiresAt };
}
