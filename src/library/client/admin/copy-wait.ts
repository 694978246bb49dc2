/**
 * Follows a new replica from the statuses of the stores, while it receives its Raft snapshot and catches up.
 *
 * The copy has stalled when it has not advanced for STALL_MS, and a known fault has lasted that long. Without a fault
 * it gets a further allowance by its size, because some phases have no byte count.
 */

import type { Clock } from '../../../base/env.js';
import { formatCountOf, formatDuration } from '../../../base/text/units.js';
import { snapshotText } from '../../../cluster/rpc/messages/snapshot-text.js';
import type { SnapshotStatus } from '../../../cluster/rpc/messages/status.js';
import { allowanceMsOf, findSnapshot, SnapshotWatch } from '../../../cluster/rpc/snapshot-watch.js';
import { type ClusterStatus, type ObservedReplica, snapshotsOf } from './cluster-status.js';
import { LAG_MAX } from './replica-health.js';

export const STALL_MS = 60_000;
/** A shorter fault, such as an election, is not worth a message. */
const FAULT_SHOWN_MS = 5_000;

export interface CopyProgress {
  readonly storeId: number;
  /** A short description, such as `120 MiB of ~400 MiB, 10.0 MiB/s, 28 s left`. */
  readonly text: string;
  /** The fault that has held up the copy for some seconds, or ''. */
  readonly fault: string;
}

export class CopyWait {
  readonly #clock: Clock;
  readonly #regionId: number;
  readonly #storeId: number;
  readonly #watch = new SnapshotWatch();
  #text = 'starting';
  #fault = '';
  #match = 0;
  #allowanceMs = 0;
  /** The monotonic times of the last advance, and of the last observation with an advance or without a fault. */
  #advancedMs: number;
  #soundMs: number;

  constructor(clock: Clock, regionId: number, storeId: number) {
    this.#clock = clock;
    this.#regionId = regionId;
    this.#storeId = storeId;
    this.#advancedMs = clock.monotonicMs();
    this.#soundMs = this.#advancedMs;
  }

  get progress(): CopyProgress {
    const isShown = this.#clock.monotonicMs() - this.#soundMs >= FAULT_SHOWN_MS;
    return { storeId: this.#storeId, text: this.#text, fault: isShown ? this.#fault : '' };
  }

  get isStalled(): boolean {
    const nowMs = this.#clock.monotonicMs();
    return nowMs - this.#soundMs > STALL_MS || nowMs - this.#advancedMs > STALL_MS + this.#allowanceMs;
  }

  /** Says why the replica is not complete yet. */
  get reason(): string {
    if (!this.isStalled) return this.#fault || `it is still in progress (${this.#text})`;
    const idle = formatDuration(this.#clock.monotonicMs() - this.#advancedMs);
    const why = this.#fault || `its last state is "${this.#text}"`;
    return `the copy to store ${this.#storeId} has shown no progress for ${idle}, and ${why}`;
  }

  /** Records a poll that has learned nothing about the copy. */
  recordFault(fault: string): void {
    this.#fault = fault;
  }

  /** `leader` is the confirmed leader, if there is one. */
  observe(cluster: ClusterStatus, leader: ObservedReplica | undefined): void {
    const all = snapshotsOf(cluster.nodes);
    const own = findSnapshot(all, this.#regionId, this.#storeId);
    let isAdvancing = false;
    if (own !== undefined) {
      isAdvancing = this.#watch.advances(own, all);
      this.#text = snapshotText(own);
      this.#allowanceMs = allowanceMsOf(own.totalBytes);
    } else if (leader !== undefined) {
      isAdvancing = this.#observeLeader(leader, all);
    }
    this.#fault = isAdvancing ? '' : this.#faultOf(cluster, leader, own);
    const nowMs = this.#clock.monotonicMs();
    if (isAdvancing) this.#advancedMs = nowMs;
    if (this.#fault === '') this.#soundMs = nowMs;
  }

  /** Handles the times before and after a reported snapshot. Returns true if the replica has advanced. */
  #observeLeader(leader: ObservedReplica, all: readonly SnapshotStatus[]): boolean {
    const { progress, committed, bytes } = leader.status;
    const match = progress.find(({ storeId }) => storeId === this.#storeId)?.match ?? 0;
    if (match === 0) {
      this.#text = 'waiting for the leader to send it';
      this.#allowanceMs = allowanceMsOf(bytes);
      // A busy store lists only the first of its snapshots.
      const isQueued = all.some((one) => one.fromStore === leader.storeId && one.bytesPerSecond > 0);
      return isQueued && isAnswering(leader, this.#storeId) && !this.#watch.isLooping;
    }
    const lag = Math.max(0, committed - match);
    const isBehind = lag > LAG_MAX;
    const behind = `catching up, ${formatCountOf(lag, 'entry', 'entries')} behind`;
    this.#text = isBehind ? behind : 'caught up, changing the voters';
    this.#allowanceMs = 0;
    // A replica that only keeps pace with the writes is waiting for something else.
    const isAdvancing = this.#match === 0 || (isBehind && match > this.#match);
    this.#match = match;
    return isAdvancing;
  }

  #faultOf(cluster: ClusterStatus, leader: ObservedReplica | undefined, own: SnapshotStatus | undefined): string {
    const store = `store ${this.#storeId}`;
    if (cluster.store(this.#storeId) === undefined) return `${store} does not answer`;
    if (leader === undefined) return 'the region has no leader';
    // A replica reports an earlier failure until it has installed a snapshot, and does not answer its leader while it
    // does so.
    if (own?.phase === 'installing' && !this.#watch.isLooping) return '';
    const problem = cluster.replica(this.#regionId, this.#storeId)?.status.problem ?? '';
    if (problem !== '') return `${store}: ${problem}`;
    if (own !== undefined && own.problem !== '') return `store ${own.fromStore} cannot send it: ${own.problem}`;
    if (this.#watch.isLooping) return 'it starts over again and again';
    return isAnswering(leader, this.#storeId) ? '' : `${store} does not answer the leader, store ${leader.storeId}`;
  }
}

const isAnswering = ({ status }: ObservedReplica, storeId: number): boolean =>
  status.progress.some((one) => one.storeId === storeId && one.isActive);
