/** The writer's side of the memory that it shares with reader threads (words.ts). */

import type { Memtable } from '../memtable/memtable.js';
import { NO_KEY } from '../memtable/memtable.js';
import {
  ANSWERS,
  CLEARS,
  CLOSED,
  CREATED,
  EPOCH,
  freeReader,
  HASHES,
  HELD,
  HOLDER,
  NO_READER,
  numberAt,
  PLANS,
  putNumber,
  READER_WORDS,
  READERS,
  RING,
  SEQ,
  SNAPSHOT_WORDS,
  SNAPSHOTS,
  THREAD,
  VERSION,
  VISIBLE,
  WORDS,
  WRITES,
} from './words.js';

/** A snapshot that a reader has pinned. */
export interface Pin {
  readonly seq: number;
  readonly createdMs: number;
}

export class WriteControl {
  readonly memory = new SharedArrayBuffer(4 * WORDS);
  readonly #words: Int32Array;
  /** The hashes added since the last `publish`, and whether all cached rows have become stale since then. */
  #noted = 0;
  #isAllStale = false;

  constructor() {
    this.#words = new Int32Array(this.memory, 0, WORDS);
  }

  /**
   * Publishes the epoch that readers must use from now on. The message with that state must already have been posted.
   */
  set epoch(epoch: number) {
    Atomics.store(this.#words, EPOCH, epoch);
  }

  close(): void {
    Atomics.store(this.#words, CLOSED, 1);
    this.answer();
  }

  /** Wakes the readers that are waiting for an answer. */
  answer(): void {
    Atomics.add(this.#words, ANSWERS, 1);
    Atomics.notify(this.#words, ANSWERS);
  }

  /** Calls `memtable.insert` under the seqlock. Readers see the entry after the next `publish`. */
  insert(memtable: Memtable, at: number, keyHash?: number): number {
    const words = this.#words;
    this.#beginChange();
    const hash = memtable.insert(at, keyHash);
    this.#endChange();
    // Never fill more than half of the ring at once, because readers may be reading the other half.
    if (hash === NO_KEY || this.#noted === HASHES / 2) this.#isAllStale = true;
    else words[RING + (((words[WRITES] as number) + this.#noted++) & (HASHES - 1))] = hash;
    return hash;
  }

  /** Invalidates all cached rows at the next `publish`. For changes that do not go through `insert`. */
  clearRows(): void {
    this.#isAllStale = true;
  }

  /** Makes all writes up to `visibleSeq` visible to readers. */
  publish(visibleSeq: number): void {
    const words = this.#words;
    const noted = this.#noted;
    this.#beginChange();
    putNumber(words, VISIBLE, visibleSeq);
    words[WRITES] = ((words[WRITES] as number) + noted) | 0;
    if (this.#isAllStale) words[CLEARS] = ((words[CLEARS] as number) + 1) | 0;
    this.#endChange();
    this.#noted = 0;
    this.#isAllStale = false;
  }

  /** Returns the lowest epoch that a reader has pinned, or `none`. */
  lowestHeld(none: number): number {
    const words = this.#words;
    let lowest = none;
    for (let at = READERS; at < NO_READER; at += READER_WORDS) {
      const held = Atomics.load(words, at + HELD);
      if (held !== 0 && held < lowest) lowest = held;
    }
    return lowest;
  }

  /** Returns the ids of the reader threads. */
  threads(): number[] {
    const threads: number[] = [];
    for (let at = READERS; at < NO_READER; at += READER_WORDS) {
      const thread = Atomics.load(this.#words, at + THREAD);
      if (thread !== 0) threads.push(thread);
    }
    return threads;
  }

  /**
   * Returns the readers' snapshots. One that is missing because it is just being opened will see at least everything
   * that was visible before this call.
   */
  pins(): Pin[] {
    const words = this.#words;
    Atomics.add(words, PLANS, 1);
    const pins: Pin[] = [];
    for (let at = SNAPSHOTS; at < RING; at += SNAPSHOT_WORDS) {
      if (Atomics.load(words, at + HOLDER) === 0) continue;
      pins.push({ seq: numberAt(words, at + SEQ), createdMs: numberAt(words, at + CREATED) });
    }
    return pins;
  }

  /** Frees the slots of a thread that has exited. */
  forget(thread: number): void {
    const words = this.#words;
    for (let at = READERS; at < NO_READER; at += READER_WORDS) {
      if (Atomics.load(words, at + THREAD) === thread) freeReader(words, at);
    }
  }

  #beginChange(): void {
    const words = this.#words;
    Atomics.store(words, VERSION, ((words[VERSION] as number) + 1) | 0);
    // A memory barrier, so that no part of the change is visible before the odd version.
    Atomics.load(words, VERSION);
  }

  #endChange(): void {
    const words = this.#words;
    Atomics.store(words, VERSION, ((words[VERSION] as number) + 1) | 0);
  }
}
