/** The rows of a cluster at one snapshot, which stays readable until it is closed. */

import { familyOf, REPLICATED_SYSTEM_FAMILY } from '../../base/arguments/families.js';
import type { Env } from '../../base/env.js';
import { NokvError, TimeoutError } from '../../base/errors.js';
import { isEmptyRange } from '../../base/key-range.js';
import { lastTimestampOf } from '../../base/time/timestamp.js';
import type { Result } from '../../cluster/rpc/messages/calls.js';
import type { ReadSnapshot, ScanCall } from '../../cluster/rpc/messages/kv.js';
import { keyRangeOf } from '../../engine/key-range.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { ReadOptions, RowRange } from '../../engine/requests.js';
import { type ClusterCalls, resultOf } from '../../library/client/cluster-calls.js';
import { ClusterScan } from '../../library/client/cluster-scan.js';
import { type HistoryHold, holdHistory, isHistoryGone } from '../../library/client/history-hold.js';
import type { ReachedCluster } from '../../library/client/reach-cluster.js';
import { atWallTime, scanInRegion } from '../../library/client/scan-in-region.js';
import type { RowSnapshot } from '../row-store/row-store.js';

export class ClusterRowSnapshot implements RowSnapshot {
  readonly notes = { columnFamily: REPLICATED_SYSTEM_FAMILY };
  /** True once a region has refused the snapshot because of an outage of PD. The rest is then read region by region. */
  isByRegion = false;
  readonly #cluster: ReachedCluster;
  readonly #hold: HistoryHold | undefined;
  readonly #allowsByRegion: boolean;
  /** Without a hold, the first response that has rows names the snapshot. */
  #at: ReadSnapshot | undefined;

  private constructor(
    cluster: ReachedCluster,
    hold: HistoryHold | undefined,
    at: ReadSnapshot | undefined,
    allowsByRegion = false,
  ) {
    this.#allowsByRegion = allowsByRegion;
    this.#cluster = cluster;
    this.#hold = hold;
    this.#at = at;
  }

  /**
   * Takes the snapshot of the present or of `asOf`, and takes ownership of `cluster`. If PD does not answer, the
   * snapshot is not held. The rows of one region can then still be read, for as long as the history window lasts.
   * Without `allowsByRegion`, a scan rejects with NokvError NOKV_CHANGED instead of reading region by region.
   * @throws (rejects) as `holdHistory`
   */
  static async open(
    env: Env,
    cluster: ReachedCluster,
    asOf?: number,
    allowsByRegion = false,
  ): Promise<ClusterRowSnapshot> {
    const { calls } = cluster;
    // A single region serves a wall time also if PD was down then, but refuses the timestamp of that time.
    const past = asOf === undefined ? undefined : atWallTime(asOf);
    let hold: HistoryHold | undefined;
    try {
      hold = await holdHistory(env, calls, { asOf, isChecked: false });
      return new ClusterRowSnapshot(cluster, hold, past ?? (await endOfMillisecond(calls, hold.at)), allowsByRegion);
    } catch (error) {
      hold?.release();
      const unheld = new ClusterRowSnapshot(cluster, undefined, past);
      if (error instanceof TimeoutError && calls.isSplit) return unheld;
      await unheld.close();
      throw error;
    }
  }

  get isHeld(): boolean {
    return this.#hold !== undefined;
  }

  async get(key: Uint8Array, options: Pick<ReadOptions, 'columnFamily'> = {}): Promise<StoredRow | undefined> {
    for await (const [row] of this.scan({ ...options, gte: key, lte: key, limit: 1 })) return row;
    return undefined;
  }

  async *scan(range: RowRange): AsyncGenerator<readonly StoredRow[], void, void> {
    const { limit = Infinity } = range;
    const plan = {
      ...keyRangeOf(range),
      family: familyOf({ columnFamily: range.columnFamily ?? 'default' }),
      limit,
    };
    const scan = new ClusterScan(
      (call) => this.#page(call),
      { ...plan, isReverse: false, isKeysOnly: false },
      this.#at,
    );
    try {
      for (let page = await scan.page(); page.length > 0; page = await scan.page()) yield page;
      this.#hold?.checkNotRecovered();
    } finally {
      scan.close();
    }
  }

  async #page(call: ScanCall): Promise<Result> {
    const run = (one: ScanCall): Promise<Result> => this.#cluster.calls.run('scan', one, 0);
    try {
      if (!this.isByRegion) {
        const page = resultOf('scan', await run(call));
        if (page.rows.length > 0) this.#at ??= page.at;
        return page;
      }
    } catch (error) {
      if (this.#hold === undefined || !isHistoryGone(error)) throw error;
    }
    // A snapshot that is too old is refused here again.
    const at = atWallTime((this.#hold as HistoryHold).wallMs);
    for (let { start } = call; ;) {
      const page = await scanInRegion(this.#cluster.nodes.routes, { ...call, start, at }, run);
      // The region has served the wall time, so the cause of its refusal was an outage, and not the snapshot's age.
      if (!this.#allowsByRegion) throw noCommonSnapshot();
      this.isByRegion = true;
      start = page.end;
      const isEnd = page.isEnd && (start === undefined || isEmptyRange({ start, end: call.end }));
      if (isEnd || page.rows.length > 0) return { ...page, isEnd };
    }
  }

  async close(): Promise<void> {
    this.#hold?.release();
    await this.#cluster.calls.close();
    this.#cluster.nodes.close();
  }
}

function noCommonSnapshot(): NokvError {
  return new NokvError(
    'NOKV_CHANGED',
    'Cannot export: after an outage of PD, the regions have no common snapshot of that time',
    {
      hint:
        'Run the export again, without --as-of or with another time. To read the regions one by one, give --skip-missing; ' +
        'the export may then have a write and lack an earlier one in another region',
    },
  );
}

/**
 * Rounds a snapshot up to the one that a read at its wall time sees, so that an export can change to such reads midway.
 */
async function endOfMillisecond(calls: ClusterCalls, at: ReadSnapshot): Promise<ReadSnapshot> {
  const version = lastTimestampOf(at.timeMs);
  if (version <= at.version) return at;
  // A region may only be read at a timestamp that PD has passed.
  await calls.timestamps.next(version, calls.nowMs() + calls.timeoutMs);
  return { ...at, version };
}
