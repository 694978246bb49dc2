/**
 * Tracks why a store temporarily cannot write: its disk is full or hangs, its workdir is gone, or the process lacks
 * file descriptors. A stalled store keeps running its turns, so it still sends heartbeats, confirms reads and learns of
 * new leaders. It only adds no more entries to its log.
 */

import type { Clock, Env } from '../../../base/env.js';
import { lacksDescriptors, NokvError } from '../../../base/errors.js';
import { unreadableFileOf } from '../../../engine/corruption/bad-sectors.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import { refused, type Reply } from '../responses.js';
import type { Alarms } from '../status/alarms.js';

export const DISK_SILENT = 'the disk does not respond';
/**
 * A store writes no record while its log switches to a new segment. If that takes longer than this, the disk counts as
 * hung.
 */
const ROTATION_MS_MAX = 2_000;
/** A lack of file descriptors that lasts this long is probably a leak, which only a restart ends. */
const SHORTAGE_MS_MAX = 60_000;

const DISK_HANGS = refused('NOKV_IO', `Cannot accept the request: ${DISK_SILENT}`, {
  isRetryable: true,
});

/**
 * True if the store may repeat the disk write that failed with this error. After a failed sync, the contents of the
 * disk are unknown. A stalled write gets the error of the flush or compaction that it waits for, which may be unable to
 * read a table. That job is repeated.
 */
export function isTransient(error: unknown): error is NokvError {
  if (!(error instanceof NokvError)) return false;
  if (lacksDescriptors(error)) return true;
  const { op } = error.details;
  if (op === 'read' && unreadableFileOf(error) !== undefined) return true;
  return error.retryable && op !== 'sync' && op !== 'syncdir';
}

export interface WriteStallHost {
  readonly env: Pick<Env, 'fs' | 'log' | 'net'>;
  /** The clock that measures how long a fault has lasted (awake-clock.ts). */
  readonly awakeClock: Pick<Clock, 'monotonicMs'>;
  isSyncHung(): boolean;
  isRotating(): boolean;
  /** The result of `RaftLogStore.checkPlace`. */
  placeError(): NokvError | undefined;
  /** The error with which the current apply batch keeps failing. */
  applyError(): NokvError | undefined;
  /** The permanent failure of the engine, if there was one. */
  engineFailure(): Error | undefined;
  /** The store cannot go on. */
  onFailure(error: unknown): void;
}

export class WriteStall {
  readonly #host: WriteStallHost;
  /** The error with which the current record of the Raft log keeps failing. */
  #logError: NokvError | undefined;
  /**
   * Set while the Raft log is not in the workdir. Writes to its open segment would succeed, but no restart would find
   * them.
   */
  #placeError: NokvError | undefined;
  #loggedMessage = '';
  /** A file that a request could not open for lack of descriptors. Each tick tries it again. */
  #unopenedPath: string | undefined;
  /** The times of the last ticks without a rotation and without a lack of descriptors. */
  #notRotatingMs: number;
  #noShortageMs: number;
  #isRotationOverdue = false;
  #isRetryDue = false;

  constructor(host: WriteStallHost) {
    this.#host = host;
    this.#notRotatingMs = this.#noShortageMs = host.awakeClock.monotonicMs();
  }

  get #error(): NokvError | undefined {
    return this.#placeError ?? this.#logError ?? this.#host.applyError();
  }

  get #isRotationHung(): boolean {
    return this.#isRotationOverdue && this.#host.isRotating();
  }

  get #isHung(): boolean {
    return this.#isRotationHung || this.#host.isSyncHung();
  }

  /** Why the store cannot write, or '' if it can. */
  get reason(): string {
    return this.#isHung ? DISK_SILENT : (this.#error?.message ?? '');
  }

  /** True while a record cannot be written, or would be lost. */
  get isLogFailing(): boolean {
    return this.#logError !== undefined || this.#placeError !== undefined || this.#isRotationHung;
  }

  /** True if the store cannot make a vote durable, so that a campaign would only depose the leader. */
  get preventsElections(): boolean {
    return this.isLogFailing || this.#isHung;
  }

  /** The refusal of a write. It makes the client look for another leader. Undefined if the store can write. */
  get writeReply(): Reply | undefined {
    if (this.#isHung) return DISK_HANGS;
    const error = this.#error;
    return error && refused(error.code, error.message, { hint: error.hint, isRetryable: true });
  }

  /**
   * Writes the log's record. After a transient error, the record stays in the log and grows, and the write is repeated
   * once a tick.
   */
  writeRecord(log: RaftLogStore): void {
    if (this.#logError !== undefined && !this.#isRetryDue) return;
    this.#isRetryDue = false;
    try {
      log.write();
      this.#logError = undefined;
    } catch (error) {
      if (!isTransient(error)) throw error;
      this.#logError = error;
      this.onUpkeepError(error);
    }
  }

  /**
   * Handles a failed rotation or truncation of the log. The store can do without both for a while, so that is no stall.
   */
  onUpkeepError(error: unknown): void {
    if (!isTransient(error)) {
      this.#host.onFailure(error);
    } else if (error.message !== this.#loggedMessage) {
      this.#loggedMessage = error.message;
      this.#host.env.log.write('warn', 'cannot write the raft log, retrying', {
        message: error.message,
      });
    }
  }

  onUnopenedFile(path: string): void {
    this.#unopenedPath = path;
  }

  /**
   * True while reads fail for lack of descriptors. Writes may still work, because their files are open, but the store
   * should not lead.
   */
  get cannotOpenFiles(): boolean {
    return this.#unopenedPath !== undefined;
  }

  /** True if the store is stalled for lack of disk space. */
  get isOutOfSpace(): boolean {
    return this.#error?.code === 'NOKV_NO_SPACE';
  }

  tick(alarms: Alarms): void {
    const nowMs = this.#host.awakeClock.monotonicMs();
    this.#isRetryDue = true;
    this.#placeError = this.#host.placeError();
    if (!this.#host.isRotating()) this.#notRotatingMs = nowMs;
    this.#isRotationOverdue = nowMs - this.#notRotatingMs > ROTATION_MS_MAX;
    const { reason } = this;
    if (reason === '' || this.isOutOfSpace) alarms.clear('disk-error');
    else alarms.raise('disk-error', reason);
    this.#checkDescriptors(alarms, nowMs);
    const failure = this.#host.engineFailure();
    if (failure !== undefined) this.#host.onFailure(failure);
  }

  /** Returns the error if there is still no descriptor for the file that a request could not open. */
  #retryOpen(): NokvError | undefined {
    if (this.#unopenedPath === undefined) return undefined;
    try {
      this.#host.env.fs.open(this.#unopenedPath, 'read').close();
    } catch (error) {
      if (error instanceof NokvError && lacksDescriptors(error)) return error;
    }
    this.#unopenedPath = undefined;
    return undefined;
  }

  #checkDescriptors(alarms: Alarms, nowMs: number): void {
    const error = this.#retryOpen() ?? this.#error;
    if (error !== undefined && lacksDescriptors(error)) {
      alarms.raise('descriptors', error.message);
      if (nowMs - this.#noShortageMs > SHORTAGE_MS_MAX) this.#host.onFailure(error);
      return;
    }
    this.#noShortageMs = nowMs;
    if (this.#host.env.net?.isShortOfDescriptors === true) {
      alarms.raise('descriptors', 'new connections are closed at once');
    } else {
      alarms.clear('descriptors');
    }
  }
}
