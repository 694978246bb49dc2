/**
 * Group commit for the Raft log. The syncer runs one sync at a time, and holds back the responses of the peers until
 * the log record that they depend on is durable. A peer must not acknowledge a vote or an entry before that.
 */

import type { Clock } from '../../../base/env.js';
import { DurationHistogram } from '../../../base/time/duration-histogram.js';
import type { Message } from '../../../raft/core/index.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import type { SlowRequests } from '../../rpc/slow/slow-requests.js';
import { RecentSyncs, type SyncSummary } from '../fitness/recent-syncs.js';
import type { Peer } from '../peer.js';

export interface LogSyncerHost {
  readonly clock: Clock;
  /** The clock by which the disk counts as slow or hung (awake-clock.ts). */
  readonly awakeClock: Pick<Clock, 'monotonicMs'>;
  readonly slow: Pick<SlowRequests, 'thread' | 'log'>;
  readonly log: RaftLogStore;
  /** Delivers responses whose record is durable. */
  respond(peer: Peer, responses: readonly Message[]): void;
  /** Schedules an iteration of the Raft loop. */
  wake(): void;
  /** A sync has failed, so the contents of the log on disk are unknown. */
  onFailure(error: unknown): void;
  onHung(ms: number): void;
}

/** Responses that wait for a log record to be synced. */
interface Unsynced {
  readonly peer: Peer;
  readonly responses: readonly Message[];
  /** The number of that record. */
  readonly record: number;
}

/** If a sync takes longer than this, the disk counts as hung. */
const SYNC_MS_MAX = 3_000;

export class LogSyncer {
  readonly #host: LogSyncerHost;
  #unsynced: Unsynced[] = [];
  /** The number of the last record that must be synced. */
  #neededRecord = 0;
  isSyncing = false;
  /** The time of `awakeClock` at which the running sync started. */
  #sinceMs = 0;
  /** True while a sync hangs. The store then gives its leaderships away. */
  isHung = false;
  #isClosed = false;
  /** The number of syncs started so far. */
  syncs = 0;
  /** The durations of the completed syncs. */
  readonly times = new DurationHistogram();
  readonly #recent = new RecentSyncs();

  constructor(host: LogSyncerHost) {
    this.#host = host;
  }

  /**
   * Queues responses that depend on the record under construction. `needsSync` says that the peer added entries, a term
   * or a vote.
   */
  expect(peer: Peer, responses: readonly Message[], needsSync: boolean): void {
    // A new commit index alone needs no sync, but its responses still wait for the earlier records that do.
    if (needsSync) this.#neededRecord = this.#host.log.written + 1;
    if (responses.length > 0) this.#unsynced.push({ peer, responses, record: this.#neededRecord });
  }

  sync(): void {
    const { clock, awakeClock, slow, log, wake, onFailure } = this.#host;
    this.#releaseResponses();
    // The needed record may not have been written yet, if the disk is full or the log rotates.
    const due = Math.min(this.#neededRecord, log.written);
    if (this.isSyncing || due <= log.synced) return;
    this.isSyncing = true;
    const beganMs = clock.monotonicMs();
    const runningMs = slow.thread.watch(beganMs);
    this.#sinceMs = awakeClock.monotonicMs();
    this.syncs++;
    log.sync().then(
      () => {
        this.isSyncing = false;
        this.isHung = false;
        const endMs = clock.monotonicMs();
        this.times.record(endMs - beganMs);
        // A block of the thread has a record of its own, so only the time of the disk counts.
        const diskMs = slow.thread.runningMs(endMs) - runningMs;
        slow.log.addSync(diskMs, diskMs);
        const nowMs = awakeClock.monotonicMs();
        this.#recent.record(nowMs - this.#sinceMs, nowMs);
        this.#releaseResponses();
        wake();
        // Records that were written during this sync need not wait for the next iteration.
        if (!this.#isClosed) this.sync();
      },
      (error: unknown) => {
        // The store closes the log next, and waits for this flag. No sync follows a failed one.
        this.isSyncing = false;
        this.#isClosed = true;
        onFailure(error);
      },
    );
  }

  /** The durations of the latest syncs, including the one in progress. */
  get recent(): SyncSummary {
    const nowMs = this.#host.awakeClock.monotonicMs();
    return this.#recent.summary(nowMs, this.isSyncing ? nowMs - this.#sinceMs : 0);
  }

  #releaseResponses(): void {
    const { synced } = this.#host.log;
    if (this.#unsynced.length === 0) return;
    const ready = this.#unsynced.filter(({ record }) => record <= synced);
    if (ready.length === 0) return;
    this.#unsynced = this.#unsynced.filter(({ record }) => record > synced);
    for (const { peer, responses } of ready) this.#host.respond(peer, responses);
    this.#host.wake();
  }

  /**
   * Checks at every tick for a hung sync. A hung disk reports no error, so the store would keep leading without
   * committing anything.
   */
  checkHung(): void {
    if (!this.isSyncing || this.isHung) return;
    const ms = this.#host.awakeClock.monotonicMs() - this.#sinceMs;
    if (ms < SYNC_MS_MAX) return;
    this.isHung = true;
    this.#host.onHung(ms);
  }

  /** Keeps a completed sync from starting the next one. */
  close(): void {
    this.#isClosed = true;
  }
}
