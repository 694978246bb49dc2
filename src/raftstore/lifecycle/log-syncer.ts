/**
 * Syncs the raft log of a store, one sync at a time, and hands on the acknowledgements that wait for it: neither a vote nor an entry is
 * acknowledged before its record is synced here.
 */
import { DurationHistogram } from '../../base/duration-histogram.js';
import type { Clock } from '../../base/env.js';
import type { Message } from '../../raft/core/index.js';
import type { RaftLog } from '../../raft/log/raft-log.js';
import type { Peer } from '../peer.js';

export interface LogSyncerHost {
  readonly clock: Clock;
  readonly log: RaftLog;
  /** What the peer has acknowledged may go. */
  respond(peer: Peer, responses: readonly Message[]): void;
  /** Something has come for the next turn. */
  wake(): void;
  /** Of a sync: nobody can say what the disk holds. */
  onFailure(error: unknown): void;
  onSilence(ms: number): void;
}

/** Acknowledgements that wait for a record to be synced. */
interface Unsynced {
  readonly peer: Peer;
  readonly responses: readonly Message[];
  /** Number of the record. */
  readonly record: number;
}

/** A sync that takes longer comes from a disk that is as good as gone. */
const SYNC_MS_MAX = 3_000;

export class LogSyncer {
  readonly #host: LogSyncerHost;
  #unsynced: Unsynced[];
  /** The last record whose sync somebody waits for. */
  #neededRecord: number;
  isSyncing: boolean;
  /** Since when, by the monotonic clock. */
  #sinceMs: number;
  /** A sync takes so long that others must lead. */
  isSilent: boolean;
  #isClosed: boolean;
  /** Begun so far. */
  syncs: number;
  /** Of those that have ended. */
  readonly times: DurationHistogram;

  constructor(host: LogSyncerHost) {
    this.#host = host;
    this.#unsynced = [];
    this.#neededRecord = 0;
    this.isSyncing = false;
    this.#sinceMs = 0;
    this.isSilent = false;
    this.#isClosed = false;
    this.syncs = 0;
    this.times = new DurationHistogram();
  }

  /** The record in the making has something for `peer`. `isNeeded`: entries, a term or a vote, which must be durable. */
  expect(peer: Peer, responses: readonly Message[], isNeeded: boolean): void {
    // A commit index alone need not be durable; but what was written before it must be.
    if (isNeeded) this.#neededRecord = this.#host.log.written + 1;
    if (responses.length > 0) this.#unsynced.push({ peer, responses, record: this.#neededRecord });
  }

  sync(): void {
    const { clock, log, wake, onFailure } = this.#host;
    this.#answer();
    // A record that finds no room is not there to be synced.
    const due = Math.min(this.#neededRecord, log.written);
    if (this.isSyncing || due <= log.synced) return;
    this.isSyncing = true;
    this.#sinceMs = clock.monotonicMs();
    this.syncs++;
    log.sync().then(() => {
      this.isSyncing = false;
      this.isSilent = false;
      this.times.record(clock.monotonicMs() - this.#sinceMs);
      this.#answer();
      wake();
      // Records that came meanwhile need not wait for a turn.
      if (!this.#isClosed) this.sync();
    }, onFailure);
  }

  #answer(): void {
    const { synced } = this.#host.log;
    if (this.#unsynced.length === 0) return;
    const ready = this.#unsynced.filter(({ record }) => record <= synced);
    if (ready.length === 0) return;
    this.#unsynced = this.#unsynced.filter(({ record }) => record > synced);
    for (const { peer, responses } of ready) this.#host.respond(peer, responses);
    this.#host.wake();
  }

  /** At every tick. A disk that hangs reports no error: its store would go on to lead, and acknowledge nothing. */
  watch(): void {
    if (!this.isSyncing || this.isSilent) return;
    const ms = this.#host.clock.monotonicMs() - this.#sinceMs;
    if (ms < SYNC_MS_MAX) return;
    this.isSilent = true;
    this.#host.onSilence(ms);
  }

  /** Nothing new is begun. */
  close(): void {
    this.#isClosed = true;
  }
}
