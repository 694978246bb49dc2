/** The rows of a cluster at one snapshot, which stays readable until it is closed. */
import type { RowRange, RowSnapshot, StoredRow } from '../../api/row-store.js';
import type { Env } from '../../base/env.js';
import { TimeoutError } from '../../base/errors.js';
import { ClusterScan } from '../../client/cluster-scan.js';
import { type HistoryHold, holdHistory } from '../../client/history-hold.js';
import { resultOf } from '../../client/routing/cluster-calls.js';
import type { ReachedCluster } from '../../client/routing/reach-cluster.js';
import { keyRangeOf } from '../../engine/key-range.js';
import { familyOf, NOTES_FAMILY, type ReadOptions } from '../../engine/requests.js';
import type { Result } from '../../rpc/messages/calls.js';
import type { ReadSnapshot, ScanCall } from '../../rpc/messages/kv.js';

export class ClusterSnapshot implements RowSnapshot {
  readonly notes = { columnFamily: NOTES_FAMILY };
  readonly #cluster: ReachedCluster;
  readonly #hold: HistoryHold | undefined;
  /** Without a hold, the first response that has rows names the snapshot. */
  #at: ReadSnapshot | undefined;

  private constructor(
    cluster: ReachedCluster,
    hold: HistoryHold | undefined,
    asOf: number | undefined,
  ) {
    this.#cluster = cluster;
    this.#hold = hold;
    // A single region serves a wall time also if PD was down then, but refuses the timestamp of that time.
    this.#at = asOf === undefined ? hold?.at : { version: 0, timeMs: asOf, regionId: 0 };
  }

  /**
   * Takes the snapshot of the present or of `asOf`, and takes ownership of `cluster`. If PD does not answer, the snapshot is not held.
   * The rows of one region can then still be read, for as long as the history window lasts.
   * @throws (rejects) as `holdHistory`
   */
  static async open(env: Env, cluster: ReachedCluster, asOf?: number): Promise<ClusterSnapshot> {
    try {
      return new ClusterSnapshot(
        cluster,
        await holdHistory(env, cluster.calls, { asOf, isChecked: false }),
        asOf,
      );
    } catch (error) {
      const unheld = new ClusterSnapshot(cluster, undefined, asOf);
      if (error instanceof TimeoutError && cluster.calls.isSplit) return unheld;
      await unheld.close();
      throw error;
    }
  }

  get isHeld(): boolean {
    return this.#hold !== undefined;
  }

  async get(
    key: Uint8Array,
    options: Pick<ReadOptions, 'columnFamily'> = {},
  ): Promise<StoredRow | undefined> {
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
    } finally {
      scan.close();
    }
  }

  async #page(call: ScanCall): Promise<Result> {
    const page = resultOf('scan', await this.#cluster.calls.run('scan', call, 0));
    if (page.rows.length > 0) this.#at ??= page.at;
    return page;
  }

  async close(): Promise<void> {
    this.#hold?.release();
    await this.#cluster.calls.close();
    this.#cluster.nodes.close();
  }
}
