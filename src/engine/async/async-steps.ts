/**
 * The state that a scan needs in order to advance without blocking. A deferred read leaves the scan's cursor in the middle of a move, so
 * the scan seeks to the row after the last one that it has returned. The fetched bytes are read ahead and kept for a while
 * (async-read.ts), so that such seeks are rare and find their blocks in memory.
 */
import { copyBytes } from '../../base/bytes/bytes.js';
import { KIB, MIB } from '../../base/limits.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { keySuccessor } from '../key.js';
import { KeyMemory } from '../iterators/key-memory.js';
import type { CacheUse, ValueLogReader } from '../vlog/reader.js';
import { pointerLength } from '../vlog/value-pointer.js';
import { type AsyncRead, SCAN } from './async-read.js';
import type { DiskReads } from './disk-reads.js';

/** Limits on the rows that are searched for values to fetch ahead, and on the stored bytes of those values. */
const AHEAD_ROWS_FIRST = 4;
const AHEAD_ROWS_MAX = 64;
const AHEAD_BYTES_MAX = 512 * KIB;
/** Only the first values of a scan enter the cache, so that a long scan evicts little. */
const FILL_BYTES_MAX = MIB;

export class AsyncSteps<T> {
  readonly #reads: DiskReads;
  readonly #read: AsyncRead;
  readonly #cursor: EntryCursor;
  readonly #valueLog: ValueLogReader;
  readonly #isReverse: boolean;
  readonly #step: () => T;
  /** The stored bytes of the values that the scan has requested from the value log. */
  #valueBytes = 0;
  /** The step that waits for the disk. */
  #waiting: Promise<unknown> | undefined = undefined;
  /** The encoded key of `markPosition` is #key.bytes[0, #keyLength). */
  #key = new KeyMemory();
  #keyLength = 0;
  /** It starts small, because the caller may want only a few rows. */
  #aheadRows: number = AHEAD_ROWS_FIRST;

  /** `step` is an attempt to read the next row. */
  constructor(
    reads: DiskReads,
    cursor: EntryCursor,
    valueLog: ValueLogReader,
    isReverse: boolean,
    step: (steps: AsyncSteps<T>) => T,
  ) {
    this.#reads = reads;
    this.#read = reads.newRead(SCAN);
    this.#cursor = cursor;
    this.#valueLog = valueLog;
    this.#isReverse = isReverse;
    // V8 allocates a function literal that is assigned to a property in the old generation, where it would keep the scan alive.
    const attempt = (): T => step(this);
    this.#step = attempt;
  }

  /** Like `AsyncRead.run`, but a step waits for the steps that were requested before it. */
  run(): T | Promise<T> {
    if (this.#waiting !== undefined) {
      const again = (): T | Promise<T> => this.run();
      return this.#waiting.then(again, again);
    }
    const result = this.#read.run(this.#step);
    if (!(result instanceof Promise)) return result;
    const finished: Promise<T> = result.finally(() => {
      this.#waiting = undefined;
    });
    this.#waiting = finished;
    return finished;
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

  /** Remembers the key of the cursor's current row, which the next move overwrites. */
  markPosition(): void {
    const { keyMemory, keyBytes, keyStart, keyLength } = this.#cursor;
    if (keyLength > this.#key.bytes.length) this.#key = new KeyMemory(2 * keyLength);
    if (keyMemory === undefined) copyBytes(keyBytes, keyStart, this.#key.bytes, 0, keyLength);
    else this.#key.copyFrom(keyMemory.view, keyMemory.at, 0, keyLength);
    this.#keyLength = keyLength;
  }

  /** Returns the target of the seek that leads to the row after the marked one. */
  resumeKey(): Uint8Array {
    const key = this.#key.bytes.slice(0, this.#keyLength);
    return this.#isReverse ? key : keySuccessor(key);
  }

  /**
   * Requests the values of up to `rowsMax` further rows, so that they are fetched together with the one that was just deferred. It moves
   * the cursor. Errors are dropped, because the scan meets them again when it gets there.
   */
  requestValuesAhead(rowsMax: number): void {
    const cursor = this.#cursor;
    if (!cursor.valid) return;
    let rows = Math.min(rowsMax, this.#aheadRows);
    this.#aheadRows = Math.min(2 * this.#aheadRows, AHEAD_ROWS_MAX);
    for (let bytes = 0; rows > 0 && this.#tryMove(); rows--) {
      if (cursor.kind !== KIND_VALUE_POINTER) continue;
      bytes += pointerLength(cursor.valueBytes, cursor.valueStart);
      if (bytes > AHEAD_BYTES_MAX) return;
      try {
        this.#valueLog.probe(cursor.valueBytes, cursor.valueStart);
      } catch {
        // A deferred read has recorded its range.
      }
    }
  }

  /** Returns false at the end of the range, and if the move has failed or was deferred. */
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
