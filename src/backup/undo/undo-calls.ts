/** The reads and writes of an undo. All of them share one rate limit and one abort signal. */
import { compareArrays } from '../../base/bytes.js';
import { TimeoutError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import type { RateLimiter } from '../../base/rate-limiter.js';
import { isHistoryGone } from '../../client/history-hold.js';
import { resultOf } from '../../client/routing/cluster-calls.js';
import type { ReachedCluster } from '../../client/routing/reach-cluster.js';
import { intersectRanges, isEmptyRange, keyAfter } from '../../engine/key-range.js';
import type { Call, Result } from '../../rpc/messages/calls.js';
import type {
  FoundRow,
  FoundValue,
  ReadSnapshot,
  RowOperation,
  RowRange,
  ScanResult,
  WriteCall,
} from '../../rpc/messages/kv.js';

/** The limits of one page of a read, and of one write. A single row may exceed the size. */
export const BATCH_BYTES = 512 * KIB;
export const BATCH_ROWS = 2_000;
/** A call that has timed out without effect is repeated, so that an undo outlasts a busy or leaderless region. */
const ATTEMPTS = 6;

/** The two states of one key. At least one of them exists. */
export interface RowPair {
  readonly key: Uint8Array;
  readonly first: FoundValue | undefined;
  readonly second: FoundValue | undefined;
}

type Pages = AsyncGenerator<readonly FoundRow[], void, void>;

export class UndoCalls {
  readonly #cluster: ReachedCluster;
  readonly #limiter: RateLimiter;
  readonly #signal: AbortSignal | undefined;

  constructor(cluster: ReachedCluster, limiter: RateLimiter, signal: AbortSignal | undefined) {
    this.#cluster = cluster;
    this.#limiter = limiter;
    this.#signal = signal;
  }

  /** The cluster's wall time in milliseconds, as the latest read has reported it. */
  get nowMs(): number {
    return this.#cluster.calls.clusterMs;
  }

  /**
   * Yields the rows of a range in non-empty pages. Each request stays within one region, because a region refuses a read that spans
   * regions if PD was down at that time, or both before and after it. A transaction has the same version in all regions, so the pages
   * still show it whole or not at all.
   */
  async *pages(range: RowRange, at: ReadSnapshot): Pages {
    for (let rest = range; !isEmptyRange(rest);) {
      const { rows, isEnd, end } = await this.#page(rest, at);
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

  /** Reads one page in the region of the range's start. `end` is where the range ends in that region. */
  async #page(range: RowRange, at: ReadSnapshot): Promise<ScanResult & Pick<RowRange, 'end'>> {
    const limits = {
      rowsMax: BATCH_ROWS,
      bytesMax: BATCH_BYTES,
      isReverse: false,
      isKeysOnly: false,
    };
    const { routes } = this.#cluster.nodes;
    for (let attempt = 1; ; attempt++) {
      const { end } = intersectRanges(range, {
        start: undefined,
        end: routes.find(range.start)?.end,
      });
      // The client remembers a snapshot object that has once spanned regions, so each request gets a copy.
      const call = { kind: 'scan', ...range, end, ...limits, at: { ...at } } as const;
      try {
        return { ...resultOf('scan', await this.#run(call, 0)), end };
      } catch (error) {
        // The request may have spanned regions only because the route was missing or old. The client has the new route now.
        if (!isHistoryGone(error) || attempt === 2) throw error;
      }
    }
  }

  /** Returns the values of the leading keys: of as many as fit into one response, and of at least one. */
  async values(
    family: number,
    keys: readonly Uint8Array[],
    at: ReadSnapshot,
  ): Promise<readonly (FoundValue | undefined)[]> {
    const call = { kind: 'get', family, keys, bytesMax: BATCH_BYTES, at } as const;
    const { values } = resultOf('get', await this.#run(call, 0));
    await this.#limiter.take(
      values.reduce((sum, found) => sum + (found?.value.length ?? 0), 0),
      this.#signal,
    );
    return values;
  }

  /** Writes atomically. Returns -1, or the index of the first condition or read that does not hold. */
  async write(write: Omit<WriteCall, 'kind'>): Promise<number> {
    const bytes = bytesOfAll(write.operations);
    await this.#limiter.take(bytes, this.#signal);
    return resultOf('write', await this.#run({ kind: 'write', ...write }, bytes)).unmet;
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

/** Joins two scans by key, and yields the pairs in non-empty pages. The first `skipBytes` of each key are not compared. */
export async function* pairsOf(
  first: Pages,
  second: Pages,
  skipBytes = 0,
): AsyncGenerator<RowPair[], void, void> {
  const [left, right] = [new Cursor(first), new Cursor(second)];
  for (;;) {
    await Promise.all([left.fill(), right.fill()]);
    const pairs: RowPair[] = [];
    while (!left.needsPage && !right.needsPage) {
      const [a, b] = [left.row, right.row];
      if (a === undefined && b === undefined) break;
      const order =
        a && b ? compareArrays(a.key.subarray(skipBytes), b.key.subarray(skipBytes)) : a ? -1 : 1;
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

export function bytesOf({
  key,
  value,
}: {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
}): number {
  return key.length + (value?.length ?? 0);
}

export function bytesOfAll(operations: readonly RowOperation[]): number {
  return operations.reduce((sum, one) => sum + bytesOf(one), 0);
}

export function putOf(
  family: number,
  key: Uint8Array,
  value: Uint8Array,
  expiresAt = 0,
): RowOperation {
  return { type: 'put', family, key, value, ttlMs: 0, expiresAt };
}
