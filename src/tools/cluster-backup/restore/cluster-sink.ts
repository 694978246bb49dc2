/** Writes the tables and the logged changes of a restore into a cluster. */

import { bytesOf, type LoggedChange } from '../../../backup/log/change-source.js';
import type { RestoreTable, TableSink, TimedTotals } from '../../../backup/restore/restore-parts.js';
import type { Env } from '../../../base/env.js';
import type { RowRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { rowName } from '../../../base/rows/row-name.js';
import { familyNameOf, NO_ROWS as NO_KEYS } from '../../../cluster/raftstore/mvcc/region-reader.js';
import type { RowOperation } from '../../../cluster/rpc/messages/kv.js';
import type { BackupTotals } from '../../../engine/digest/backup-digest.js';
import { digestText, NO_ROWS, sumOf } from '../../../engine/digest/row-digest.js';
import type { ClusterCalls } from '../../../library/client/cluster-calls.js';
import { clearedRange, clearRange } from '../../../library/client/ranges.js';
import { ingestIntoCluster } from '../ingest-into-cluster.js';
import { tableOfRows } from './table-of-rows.js';

type RowChange = Exclude<LoggedChange, { readonly type: 'deleteRange' }>;

/** The pending changes are written when they reach one of these limits. */
const PENDING_BYTES = 8 * MIB;
const PENDING_ROWS = 20_000;
/** A larger value goes through a table, because it may exceed the limit of a write. */
const VALUE_BYTES_MAX = 4 * MIB;

export class ClusterSink implements TableSink {
  readonly isResumed: boolean;
  readonly #env: Env;
  readonly #calls: ClusterCalls;
  readonly #signal: AbortSignal | undefined;
  /** The last change of each row that has not been written yet. */
  readonly #pending = new Map<string, RowChange>();
  #pendingBytes = 0;

  constructor(env: Env, calls: ClusterCalls, isResumed: boolean, signal: AbortSignal | undefined) {
    this.isResumed = isResumed;
    this.#env = env;
    this.#calls = calls;
    this.#signal = signal;
  }

  async ingest(_table: RestoreTable | undefined, bytes: Uint8Array): Promise<void> {
    await ingestIntoCluster(this.#env, this.#calls, bytes, { signal: this.#signal });
  }

  async digest(range: RowRange): Promise<TimedTotals> {
    const atMs = await this.#timeMs(this.#calls.clusterMs === 0);
    return { atMs, ...(await this.#digest(range, () => Promise.resolve(atMs))) };
  }

  /**
   * Like `digest`, for a cluster in use. Each page has its own time, because the safe point may pass the start of a
   * long pass.
   */
  digestInUse(range: RowRange): Promise<BackupTotals> {
    return this.#digest(range, () => this.#timeMs(true));
  }

  /**
   * A read reports the cluster's time. The stores would refuse a digest as of this machine's clock if that is too far
   * behind.
   */
  async #timeMs(needsRead: boolean): Promise<number> {
    if (needsRead) await this.#calls.run('restore', NO_KEYS, 0);
    return Math.max(this.#env.clock.nowMs(), this.#calls.clusterMs);
  }

  async #digest({ family, start: first, end }: RowRange, timeOfPage: () => Promise<number>): Promise<BackupTotals> {
    let [sum, start] = [NO_ROWS, first];
    do {
      this.#signal?.throwIfAborted();
      const timeMs = await timeOfPage();
      const call = { kind: 'content-digest', family, start, end, timeMs } as const;
      const { totals, next } = await this.#calls.contentDigest(call);
      [sum, start] = [sumOf(sum, totals), next];
    } while (start !== undefined);
    return { rows: sum.rows, digest: digestText(sum) };
  }

  /**
   * Takes changes in order. They are all written only after `flush`. No client can read yet, so they need not be
   * atomic.
   */
  async apply(changes: readonly LoggedChange[]): Promise<void> {
    for (const change of changes) {
      if (change.type === 'deleteRange') {
        await this.flush();
        await this.clear(change);
        continue;
      }
      this.#pending.set(rowName(change.family, change.key), change);
      this.#pendingBytes += bytesOf(change);
      const isFull = this.#pendingBytes >= PENDING_BYTES || this.#pending.size >= PENDING_ROWS;
      if (isFull) await this.flush();
    }
  }

  /** Writes the pending changes. Each region gets its own write, which avoids a two-phase commit. */
  async flush(): Promise<void> {
    this.#signal?.throwIfAborted();
    const calls = this.#calls;
    const byRegion = new Map<number, RowChange[]>();
    const changes = [...this.#pending.values()];
    this.#pending.clear();
    this.#pendingBytes = 0;
    for (const change of changes) {
      if (change.type === 'put' && change.value.length > VALUE_BYTES_MAX) {
        await this.ingest(undefined, tableOfRows(this.#env, change.family, [change]));
        continue;
      }
      const regionId = calls.regionOf(change.key);
      const own = byRegion.get(regionId) ?? [];
      if (own.push(change) === 1) byRegion.set(regionId, own);
    }
    const writes = Array.from(byRegion.values(), (own) => {
      const call = { kind: 'write', conditions: [], operations: own.map(operationOf) } as const;
      const bytes = own.reduce((sum, change) => sum + bytesOf(change), 0);
      return calls.run('restore', call, bytes);
    });
    await Promise.all(writes);
  }

  /** Deletes the rows of a range. */
  clear({ family, start, end }: RowRange): Promise<void> {
    const calls = this.#calls;
    const range = {
      columnFamily: familyNameOf(family),
      ...(start === undefined || start.length === 0 ? {} : { gte: start }),
      ...(end === undefined ? {} : { lt: end }),
    };
    const run: typeof calls.run = async (...call) => {
      this.#signal?.throwIfAborted();
      return calls.run(...call);
    };
    return clearRange({ run }, clearedRange(range, {}));
  }
}

function operationOf(change: RowChange): RowOperation {
  return change.type === 'put' ? { ...change, ttlMs: 0 } : change;
}
