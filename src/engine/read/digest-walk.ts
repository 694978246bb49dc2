/**
 * Adds the visible rows of a range to a digest. It works in bounded steps, so that the caller can yield to the event
 * loop between them. It pins its sources until `close`.
 */

import type { Clock } from '../../base/env.js';
import { KIB } from '../../base/limits.js';
import { type DigestPage, RowDigest } from '../digest/row-digest.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import type { VisibleCursor } from '../iterators/visible.js';
import { userKeyOf } from '../key.js';
import type { Hold } from '../read-state/read-view.js';
import type { ValueLogReader } from '../vlog/reader.js';

/** A step ends after the row that exceeds this many bytes. */
const STEP_BYTES = 64 * KIB;
/** What a row costs beside its bytes. */
const ROW_COST = 64;
/** The maximum number of deleted or expired keys that the cursor skips in one move. */
const GONE_MAX = 1000;

/** A page ends after this time, or after this many steps. */
export interface PageLimits {
  readonly ms: number;
  readonly steps: number;
}

export class DigestWalk {
  readonly digest: RowDigest;
  readonly #cursor: VisibleCursor;
  readonly #valueLog: ValueLogReader;
  readonly #hold: Hold;
  #hasBegun = false;

  /** Made by `EntryReader.digest()`. */
  constructor(cursor: VisibleCursor, valueLog: ValueLogReader, hold: Hold, digest = new RowDigest()) {
    this.digest = digest;
    this.#cursor = cursor;
    this.#valueLog = valueLog;
    this.#hold = hold;
  }

  /**
   * Digests more rows, up to a total of `rowsMax`. Returns false at the end of the range. @throws CorruptionError,
   * IoError, ClosedError
   */
  step(rowsMax = Number.POSITIVE_INFINITY): boolean {
    if (this.#hold.isReleased) throw this.#hold.refusal('read on');
    const cursor = this.#cursor;
    cursor.goneMax = GONE_MAX;
    if (!this.#hasBegun) cursor.first();
    else if (cursor.isAtGone) cursor.goOn();
    this.#hasBegun = true;
    let left = STEP_BYTES;
    for (; cursor.valid && left > 0 && this.digest.rows < rowsMax; cursor.next()) {
      left -= this.#take();
    }
    return cursor.valid || cursor.isAtGone;
  }

  /** Steps until the end of the range or one of the limits, and closes the walk. @throws as `step` */
  readPage(clock: Clock, limits: PageLimits, rowsMax = Number.POSITIVE_INFINITY): DigestPage {
    try {
      const endMs = clock.monotonicMs() + limits.ms;
      let isMore = this.step(rowsMax);
      for (let steps = 1; isMore && steps < limits.steps; steps++) {
        if (this.digest.rows >= rowsMax || clock.monotonicMs() >= endMs) break;
        isMore = this.step(rowsMax);
      }
      return { totals: this.digest, next: isMore ? this.nextKey : undefined };
    } finally {
      this.close();
    }
  }

  /**
   * The user key at which the walk continues. No row lies between the last digested row and it. Requires that `step`
   * returned true.
   */
  get nextKey(): Uint8Array {
    const { keyBytes, keyStart, keyLength } = this.#cursor;
    return userKeyOf(keyBytes.slice(keyStart, keyStart + keyLength));
  }

  /** Adds the current row to the digest, and returns the work done in bytes. */
  #take(): number {
    const { keyBytes, keyStart, keyLength, version, expiresAt, kind } = this.#cursor;
    let { valueBytes, valueStart, valueLength } = this.#cursor;
    if (kind === KIND_VALUE_POINTER) {
      valueBytes = this.#valueLog.read(valueBytes, valueStart);
      valueStart = 0;
      valueLength = valueBytes.length;
    }
    this.digest.add(keyBytes, keyStart, keyLength, version, expiresAt, valueBytes, valueStart, valueLength);
    return ROW_COST + keyLength + valueLength;
  }

  /** Idempotent. */
  close(): void {
    this.#hold.release();
  }
}
