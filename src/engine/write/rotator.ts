/**
 * Moves the write queue on to new files: the WAL segment of the next memtable, and the next value-log segment. Each
 * needs syncs. A write pauses for them in the queue of waiters, and a flush awaits them.
 */

import type { SyncRun, SyncSteps } from '../../base/files/sync-steps.js';
import { nothingWritten } from '../core/nothing-written.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import type { ActiveValueLog } from '../vlog/active-value-log.js';
import type { ValueLogWriter } from '../vlog/writer.js';
import type { ManifestRegistrations } from './manifest-registrations.js';
import type { RotateOptions, WriteQueueHost } from './write-queue-host.js';
import type { WriteWaiters } from './write-waiters.js';

/** The parts of the write queue that a rotation uses. write-queue.ts describes them. */
interface RotatedQueue {
  readonly active: LoggedMemtable;
  readonly lostLog: number | undefined;
  activate(next: LoggedMemtable): void;
  untilUnblocked(): Promise<void> | undefined;
  commitForMore(): void;
  dropOpenGroup(error: unknown): void;
  fail(error: unknown): void;
}

export class Rotator {
  /** True while writes block for syncs instead of pausing for them. */
  mayBlock = false;
  readonly #host: WriteQueueHost;
  readonly #valueLog: ActiveValueLog;
  readonly #registrations: ManifestRegistrations;
  readonly #waiters: WriteWaiters;
  readonly #queue: RotatedQueue;
  /** The calls of `rotateLater` that have not ended. */
  readonly #rotations = new Set<Promise<unknown>>();

  constructor(
    host: WriteQueueHost,
    valueLog: ActiveValueLog,
    registrations: ManifestRegistrations,
    waiters: WriteWaiters,
    queue: RotatedQueue,
  ) {
    this.#host = host;
    this.#valueLog = valueLog;
    this.#registrations = registrations;
    this.#waiters = waiters;
    this.#queue = queue;
  }

  /**
   * Seals the active memtable for a flush, after the writes that wait only briefly, and resolves when the manifest
   * durably names the new segment. It does nothing if the memtable is empty by then, or if a write seals it first.
   * Resolves to false if there is no room for another memtable yet. @throws (rejects) IoError, ReadOnlyError; the
   * errors of `WriteQueueHost.mayRotate`
   */
  rotateLater(options: RotateOptions): Promise<boolean> {
    const unblocked = options.isUrgent === true ? undefined : this.#queue.untilUnblocked();
    const rotation = unblocked?.then(() => this.#rotateActive(options)) ?? this.#rotateActive(options);
    const forget = (): void => void this.#rotations.delete(rotation);
    this.#rotations.add(rotation);
    rotation.then(forget, forget);
    return rotation;
  }

  /** Resolves when the calls of `rotateLater` so far have ended. Returns undefined if there are none. */
  untilRotated(): Promise<unknown> | undefined {
    return this.#rotations.size > 0 ? Promise.allSettled(this.#rotations) : undefined;
  }

  async #rotateActive({ sealsValues = false, memtable, onRotated }: RotateOptions): Promise<boolean> {
    const active = memtable ?? this.#queue.active;
    const attempt = async (): Promise<boolean> => {
      if (this.#queue.lostLog === undefined) this.#queue.commitForMore();
      if (this.#queue.active !== active) return true;
      // Recovery would miss a lost WAL segment even if it was empty, until a flush removes it from the manifest.
      if (active.isEmpty() && memtable === undefined && active.logNumber !== this.#queue.lostLog) return true;
      if (!this.#host.mayRotate(true)) return false;
      const prepared = this.#host.logs.untilNextLog();
      if (prepared !== undefined) return prepared.then(() => this.#registrations.after(attempt));
      if (sealsValues) this.#valueLog.seal();
      const registration = this.#activate(this.#host.nextMemtable(0, 0));
      onRotated?.(this.#queue.active.logNumber);
      const error = await registration.done;
      if (error !== undefined) throw nothingWritten(error);
      return true;
    };
    return this.#registrations.after(attempt);
  }

  /**
   * Seals the active memtable at once. It blocks the thread for a pending registration, and for a segment that is not
   * prepared. Returns false if there is no room for another memtable yet. @throws IoError
   */
  rotate(): boolean {
    this.#queue.commitForMore();
    if (!this.#host.mayRotate(true)) return false;
    this.#activate(this.#host.nextMemtable(0, 0));
    return true;
  }

  /**
   * Call this while a write is being placed. Returns true, and makes that write pause, if `rotate` would block
   * now. @throws IoError
   */
  pausesToRotate(): boolean {
    return this.#pausesForRegistration() || this.#pausesForNextLog();
  }

  /** Returns the manifest registration of the new segment. */
  #activate(next: LoggedMemtable): SyncRun<unknown> {
    const registration = this.#registrations.start(this.#registerLogSteps());
    this.#queue.activate(next);
    return registration;
  }

  /** Returns the error of the sync, if any. */
  *#registerLogSteps(): SyncSteps<unknown> {
    try {
      yield this.#host.names;
      return undefined;
    } catch (error) {
      // The writes that waited for the new segment get the error of the disk itself, and only later writes get a
      // ReadOnlyError.
      this.#queue.dropOpenGroup(error);
      this.#queue.fail(error);
      return error;
    }
  }

  /** Begins a value-log segment, which takes values at once. @throws IoError, ReadOnlyError */
  startValueSegment(): ValueLogWriter {
    try {
      const writer = this.#valueLog.start();
      this.#registrations.start(this.#registerValuesSteps(writer));
      return writer;
    } catch (error) {
      throw nothingWritten(error);
    }
  }

  *#registerValuesSteps(writer: ValueLogWriter): SyncSteps {
    try {
      yield* this.#valueLog.registerSteps(writer);
    } catch (error) {
      this.#queue.dropOpenGroup(error);
    }
  }

  /**
   * Seals the active value-log segment, and resolves when that segment is durable and its length is known. @throws
   * IoError
   */
  async leaveValueLogSegment(): Promise<void> {
    await this.#registrations.after(() => {
      this.#queue.commitForMore();
      this.#valueLog.seal();
      return this.#valueLog.sync();
    });
  }

  /** Replaces a full memtable by one that can take a record of `bytes`. Returns false if the write has to wait. */
  rotateForWrite(bytes: number, entries: number): boolean {
    if (this.#pausesForRegistration()) return false;
    this.#queue.commitForMore();
    let next: LoggedMemtable;
    try {
      if (!this.#host.mayRotate(false) || this.#pausesForNextLog()) return false;
      next = this.#host.nextMemtable(bytes, entries);
    } catch (error) {
      throw nothingWritten(error);
    }
    this.#activate(next);
    // The new memtable is likely to fill up too, so its successor gets the longest possible lead.
    this.#host.logs.prepareNextLog();
    return true;
  }

  /**
   * Commits the open group if the value-log segment is full. Segments rotate only between groups, and one group can
   * hold many values. Returns false if the write has to wait.
   */
  leaveFullSegment(): boolean {
    if (!this.#valueLog.isFull) return true;
    if (this.#pausesForRegistration()) return false;
    this.#queue.commitForMore();
    return true;
  }

  #pausesForRegistration(): boolean {
    return !this.mayBlock && this.#pausesFor(this.#registrations.untilEnded());
  }

  #pausesForNextLog(): boolean {
    return !this.mayBlock && this.#pausesFor(this.#host.logs.untilNextLog());
  }

  /** Returns true if there are `syncs`, for which the write that is being placed then waits. */
  #pausesFor(syncs: Promise<void> | undefined): boolean {
    if (syncs !== undefined) this.#waiters.pauseFor(syncs);
    return syncs !== undefined;
  }
}
