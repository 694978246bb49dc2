/**
 * The state that a scan needs in order to advance without blocking. A deferred read leaves the scan's cursor in the
 * middle of a move, so the scan seeks to the row after the last one that it has returned. The fetched bytes are read
 * ahead and kept for a while (async-read.ts), so that such seeks are rare and find their blocks in memory.
 *
 * Any number of dead keys, and of entries that are newer than the snapshot, may lie between two rows. The seek
 * therefore goes to the last key that the cursor has reported. A scan also pauses a long move in order to yield to the
 * event loop, and continues it without a seek.
 */

import { compareBytes, copyBytes } from '../../base/bytes/bytes.js';
import type { Clock } from '../../base/env.js';
import { KIB, MIB } from '../../base/limits.js';
import { type AsyncRead, SCAN } from '../async/async-read.js';
import type { DiskReads } from '../async/disk-reads.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import type { EntryCursor, ProgressListener } from '../iterators/entry-cursor.js';
import { KeyMemory } from '../iterators/key-memory.js';
import { keySuccessor } from '../key.js';
import { pointerLength } from '../value-pointer.js';
import type { CacheUse, ValueLogReader } from '../vlog/reader.js';

/** Limits on the rows that are searched for values to fetch ahead, and on the stored bytes of those values. */
const AHEAD_ROWS_FIRST = 4;
const AHEAD_ROWS_MAX = 64;
const AHEAD_BYTES_MAX = 512 * KIB;
/** Only the first values of a scan enter the cache, so that a long scan evicts little. */
const FILL_BYTES_MAX = MIB;
/**
 * A scan pauses at the next key after this many dead keys and entries that are newer than its snapshot. It skips at
 * most 64 cleared ranges among them, so that their fetches fit into `SCAN.roundsMax`.
 */
export const CHUNK_ENTRIES = 1024;

/** Aborts an attempt that has passed CHUNK_ENTRIES. */
export const SCAN_PAUSED: Error = Object.freeze(new Error('the scan continues in the next turn'));

export class AsyncSteps<T> implements ProgressListener {
  readonly #clock: Clock;
  readonly #reads: DiskReads;
  readonly #read: AsyncRead;
  readonly #cursor: EntryCursor;
  readonly #valueLog: ValueLogReader;
  readonly #isReverse: boolean;
  /** Returns SCAN_PAUSED instead of throwing it. */
  readonly #step: () => T | Error;
  /** The stored bytes of the values that the scan has requested from the value log. */
  #valueBytes = 0;
  /** The step that waits for the disk, or that has paused. */
  #waiting: Promise<unknown> | undefined = undefined;
  /** The last encoded key that was marked or reported is #key.bytes[0, #keyLength). */
  #key = new KeyMemory();
  #keyLength = 0;
  /**
   * Where a seek has to continue the scan, in relation to that key. Undefined if this attempt has not moved beyond the
   * last target.
   */
  #resume: 'at' | 'after' | undefined = undefined;
  #entriesLeft: number = CHUNK_ENTRIES;
  /** The same during `requestValuesAhead`, whose moves are no progress of the scan. */
  #aheadEntriesLeft: number | undefined = undefined;
  /** It starts small, because the caller may want only a few rows. */
  #aheadRows: number = AHEAD_ROWS_FIRST;

  /** `step` is an attempt to read the next row. */
  constructor(
    clock: Clock,
    reads: DiskReads,
    cursor: EntryCursor,
    valueLog: ValueLogReader,
    isReverse: boolean,
    step: (steps: AsyncSteps<T>) => T,
  ) {
    this.#clock = clock;
    this.#reads = reads;
    this.#read = reads.newRead(SCAN);
    this.#cursor = cursor;
    this.#valueLog = valueLog;
    this.#isReverse = isReverse;
    // V8 allocates a function literal that is assigned to a property in the old generation, where it would keep the
    // scan alive.
    const attempt = (): T | Error => {
      try {
        return step(this);
      } catch (error) {
        if (error === SCAN_PAUSED) return SCAN_PAUSED;
        throw error;
      }
    };
    this.#step = attempt;
    if (cursor.dead !== undefined) cursor.dead.listener = this;
  }

  /** Like `AsyncRead.run`, but a step waits for the steps that were requested before it. */
  run(): T | Promise<T> {
    if (this.#waiting !== undefined) {
      const again = (): T | Promise<T> => this.run();
      return this.#waiting.then(again, again);
    }
    const result = this.#read.run(this.#step);
    if (!(result instanceof Promise) && result !== SCAN_PAUSED) return result as T;
    const finished: Promise<T> = this.#finish(result).finally(() => {
      this.#waiting = undefined;
    });
    this.#waiting = finished;
    return finished;
  }

  async #finish(first: unknown): Promise<T> {
    let result = await first;
    while (result === SCAN_PAUSED) {
      this.#reads.rowsSinceTurn = 0;
      await this.#clock.nextTurn();
      result = await this.#read.run(this.#step);
    }
    return result as T;
  }

  /** Implements ProgressListener. It ignores the moves of synchronous calls on the same scan. @throws SCAN_PAUSED */
  onProgress(count: number, key: Uint8Array, start: number, length: number): void {
    if (this.#reads.gate.attempt !== this.#read) return;
    if (this.#aheadEntriesLeft !== undefined) {
      this.#aheadEntriesLeft -= count;
      if (this.#aheadEntriesLeft <= 0) throw SCAN_PAUSED;
      return;
    }
    this.#reads.rowsSinceTurn += count;
    this.#entriesLeft -= count;
    this.#resume = 'at';
    // A pause drops fetched bytes and restarts the limits of the run. The scan therefore pauses only where it has
    // reached a further key.
    if (compareBytes(key, start, length, this.#key.bytes, 0, this.#keyLength) === 0) return;
    this.#reserveKey(length);
    copyBytes(key, start, this.#key.bytes, 0, length);
    if (this.#entriesLeft > 0) return;
    this.#entriesLeft = CHUNK_ENTRIES;
    throw SCAN_PAUSED;
  }

  /** Lets the rest of the step block. */
  endAttempt(): void {
    this.#reads.gate.endAttempt();
  }

  /** Says how the value of the cursor's row, which is in the value log, uses the cache. */
  cacheUse(): CacheUse {
    this.#valueBytes += pointerLength(this.#cursor.valueBytes, this.#cursor.valueStart);
    return this.#valueBytes <= FILL_BYTES_MAX ? 'fill' : 'read';
  }

  /** Begins an attempt. If the scan is on a row, this remembers its key, which the next move overwrites. */
  markPosition(isOnRow: boolean): void {
    this.#resume = isOnRow ? 'after' : undefined;
    if (!isOnRow) return;
    const { keyMemory, keyBytes, keyStart, keyLength } = this.#cursor;
    this.#reserveKey(keyLength);
    if (keyMemory === undefined) copyBytes(keyBytes, keyStart, this.#key.bytes, 0, keyLength);
    else this.#key.copyFrom(keyMemory.view, keyMemory.at, 0, keyLength);
  }

  #reserveKey(length: number): void {
    if (length > this.#key.bytes.length) this.#key = new KeyMemory(2 * length);
    this.#keyLength = length;
  }

  /** Returns the target of the seek that continues an aborted attempt, or undefined if the last target still holds. */
  resumeKey(): Uint8Array | undefined {
    if (this.#resume === undefined) return undefined;
    const key = this.#key.bytes.slice(0, this.#keyLength);
    // A forward seek includes its target, and a backward seek excludes it.
    return this.#isReverse === (this.#resume === 'after') ? key : keySuccessor(key);
  }

  /**
   * Requests the values of up to `rowsMax` further rows, so that they are fetched together with the one that was just
   * deferred. It moves the cursor. Errors are dropped, because the scan meets them again when it gets there.
   */
  requestValuesAhead(rowsMax: number): void {
    const cursor = this.#cursor;
    if (!cursor.valid) return;
    let rows = Math.min(rowsMax, this.#aheadRows);
    this.#aheadRows = Math.min(2 * this.#aheadRows, AHEAD_ROWS_MAX);
    this.#aheadEntriesLeft = CHUNK_ENTRIES;
    for (let bytes = 0; rows > 0 && this.#tryMove(); rows--) {
      if (cursor.kind !== KIND_VALUE_POINTER) continue;
      bytes += pointerLength(cursor.valueBytes, cursor.valueStart);
      if (bytes > AHEAD_BYTES_MAX) break;
      try {
        this.#valueLog.probe(cursor.valueBytes, cursor.valueStart);
      } catch {
        // A deferred read has recorded its range.
      }
    }
    this.#aheadEntriesLeft = undefined;
  }

  /** Returns false at the end of the range, and if the move has failed or was aborted. */
  #tryMove(): boolean {
    try {
      if (this.#isReverse) this.#cursor.prev();
      else this.#cursor.next();
      return this.#cursor.valid;
    } catch {
      return false;
    }
  }
}
