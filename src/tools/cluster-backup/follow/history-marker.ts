/**
 * Proves that a cluster still has the history that its log holds. Timestamps, terms and versions cannot prove that,
 * because a cluster that was put back to an older copy passes them all again. The follower therefore keeps a counter in
 * a row of the cluster:
 *
 * 1. Before it reads changes, it raises the counter, on the condition that the row has not changed since it was
 *    checked.
 * 2. After it has read them, it checks the row again, and records the counter in the log's position.
 *
 * A copy of the cluster that lacks a logged change was taken before step 1, so its counter is below that of the
 * position. Each run of a follower raises only a marker of its own, so a run that continues an older copy of the target
 * cannot bring the counter back.
 *
 * The marker speaks only for its own region. store-witness.ts notices a rollback of some of the stores.
 */

import { GONE_BACK } from '../../../backup/log/change-source.js';
import { NokvError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import { markerCounter, markerKey, markerPut } from '../../../cluster/raftstore/log-backup/log-marker.js';
import type { FoundValue } from '../../../cluster/rpc/messages/kv.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import { resultOf } from '../../../library/client/cluster-calls.js';
import type { ReachedCluster } from '../../../library/client/reach-cluster.js';
import type { MarkerState } from './era.js';
import type { ResolvedRange } from './resolved-ts.js';

/** The call as errors name it. */
const NAME = 'check the history of the cluster';

export class HistoryMarker {
  /** The id of the marker that this follower raises. */
  readonly ownId: string;
  readonly #cluster: ReachedCluster;
  /** The cluster must have at least this counter. Until the first raise, the id may be that of an earlier run. */
  #proof: MarkerState;
  /** The version of the row at the last check. */
  #rowVersion: number | undefined;
  /** The highest version of the row's region, as its leader reported it before the last check. */
  #checkedVersion: number | undefined;

  constructor(cluster: ReachedCluster, ownId: string, proof: MarkerState) {
    this.ownId = ownId;
    this.#cluster = cluster;
    this.#proof = proof;
  }

  /** What the position of the log records. */
  get state(): MarkerState {
    return this.#proof;
  }

  /** True if the last write of a range is the marker itself, which then proves all earlier writes of that range. */
  isLastWriteOf(range: ResolvedRange): boolean {
    return range.maxVersion === this.#rowVersion && containsKey(range, markerKey(this.#proof.id));
  }

  /** @throws (rejects) NokvError NOKV_HISTORY_GONE; NOKV_BUSY if the row has changed meanwhile; the errors of a call */
  async raise(): Promise<void> {
    const id = this.ownId;
    const isOwn = this.#proof.id === id;
    const value = (await (isOwn ? this.#checkRow() : this.#read(id)))?.value;
    const counter = markerCounter(id, value) + 1;
    await this.#write(value, counter);
    // The new counter replaces the proof of an earlier run, so that proof must still hold after its write.
    if (!isOwn) await this.#checkRow();
    this.#proof = { id, counter };
  }

  /**
   * Checks the proof at the end of a round. `ranges` are its resolved ranges. A region whose highest version is
   * unchanged has the same row, so an idle round sends no request and wakes no region.
   * @throws (rejects) NokvError NOKV_HISTORY_GONE; the errors of a call
   */
  async check(ranges: readonly ResolvedRange[], hasRead: boolean): Promise<void> {
    const key = markerKey(this.#proof.id);
    const version = ranges.find((range) => containsKey(range, key))?.maxVersion;
    if (hasRead || version !== this.#checkedVersion) await this.#checkRow();
    this.#checkedVersion = version;
  }

  async #write(value: Uint8Array | undefined, counter: number): Promise<void> {
    const put = markerPut(this.ownId, counter);
    const conditions = [{ family: FAMILY_REPLICATED_SYSTEM, key: put.key, value }];
    const call = { kind: 'write', conditions, operations: [put] } as const;
    if (resultOf('write', await this.#cluster.calls.run(NAME, call, 0)).unmet < 0) return;
    throw new NokvError('NOKV_BUSY', `Cannot ${NAME}: it has changed`, { retryable: true });
  }

  async #read(id: string): Promise<FoundValue | undefined> {
    const row = { family: FAMILY_REPLICATED_SYSTEM, keys: [markerKey(id)], withVersions: true };
    const call = { kind: 'get', bytesMax: 0, at: undefined, ...row } as const;
    return resultOf('get', await this.#cluster.calls.run(NAME, call, 0)).values[0];
  }

  async #checkRow(): Promise<FoundValue | undefined> {
    const { id } = this.#proof;
    const found = await this.#read(id);
    const counter = markerCounter(id, found?.value);
    if (counter < this.#proof.counter) throw rolledBack();
    // `isLastWriteOf` relies on this row, which is ahead of the position if the round of its write was not stored.
    this.#proof = { id, counter };
    this.#rowVersion = found?.version;
    return found;
  }
}

function rolledBack(): NokvError {
  const message = `The cluster lacks changes that the log has, ${GONE_BACK}`;
  return new NokvError('NOKV_HISTORY_GONE', message);
}
