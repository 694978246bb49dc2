/** A reader's side of the memory that it shares with the writer thread (words.ts). */

import { ClosedError } from '../../base/errors.js';
import type { IndexGuard } from '../memtable/index-guard.js';
import type { OtherReaders } from './file-budget.js';
import {
  ANSWERS,
  CLEARS,
  CLOSED,
  CREATED,
  EPOCH,
  FILES,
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
  SCRATCH,
  SEQ,
  SNAPSHOT_WORDS,
  SNAPSHOTS,
  THREAD,
  VERSION,
  VISIBLE,
  WORDS,
  WRITES,
} from './words.js';

/** A consistent reading of the visible sequence number and of the counters that invalidate cached rows. */
export interface ReadPoint {
  seq: number;
  writes: number;
  clears: number;
}

/** How often a reader spins on a change in progress before it sleeps. */
const SPINS_MAX = 1000;
/** The interval between checks that the writer thread is still alive. */
const ALIVE_MS = 250;

export class ReadControl implements IndexGuard {
  readonly #words: Int32Array;
  readonly #isWriterAlive: () => boolean;
  /** The offset of this reader's slot. */
  #own: number = NO_READER;
  /** A scratch value for validating reads. */
  readonly #later: ReadPoint = { seq: 0, writes: 0, clears: 0 };

  constructor(memory: SharedArrayBuffer, isWriterAlive: () => boolean) {
    this.#words = new Int32Array(memory, 0, WORDS);
    this.#isWriterAlive = isWriterAlive;
  }

  get epoch(): number {
    return Atomics.load(this.#words, EPOCH);
  }

  get isClosed(): boolean {
    return Atomics.load(this.#words, CLOSED) !== 0;
  }

  /**
   * Like `isClosed`, but also detects a writer thread that exited without closing the database, and then sets the flag
   * itself.
   */
  lookIfClosed(): boolean {
    if (!this.isClosed && !this.#isWriterAlive()) Atomics.store(this.#words, CLOSED, 1);
    return this.isClosed;
  }

  /** Claims a reader slot for a thread, whose id must not be 0. Returns false if all slots are taken. */
  enter(thread: number): boolean {
    const words = this.#words;
    for (let at = READERS; at < NO_READER; at += READER_WORDS) {
      if (Atomics.compareExchange(words, at + THREAD, 0, thread) !== 0) continue;
      this.#own = at;
      return true;
    }
    return false;
  }

  /** Frees the slot and all its snapshots. Idempotent. */
  leave(): void {
    if (this.#own !== NO_READER) freeReader(this.#words, this.#own);
    this.#own = NO_READER;
  }

  /** Tells the other readers how many files this one keeps open. */
  noteOpenFiles(count: number): void {
    Atomics.store(this.#words, this.#own + FILES, count);
  }

  /** Counts the other readers and their files. The result is approximate, because the reads are not atomic. */
  otherReaders(): OtherReaders {
    const words = this.#words;
    const others = { count: 0, files: 0 };
    for (let at = READERS; at < NO_READER; at += READER_WORDS) {
      if (at === this.#own || words[at + THREAD] === 0) continue;
      others.count++;
      others.files += words[at + FILES] as number;
    }
    return others;
  }

  /** The number of greetings that the writer has answered. */
  get answers(): number {
    return Atomics.load(this.#words, ANSWERS);
  }

  /** Blocks the thread until the counter differs from `answers`, or for at most `timeoutMs`. */
  waitForAnswer(answers: number, timeoutMs: number): void {
    Atomics.wait(this.#words, ANSWERS, answers, timeoutMs);
  }

  /** Pins the states from `epoch` on, with their files and memory. 0 pins nothing. */
  hold(epoch: number): void {
    Atomics.store(this.#words, this.#own + HELD, epoch);
  }

  /**
   * Begins a seqlock read: waits until no change is in progress, and returns the version.
   * @throws ClosedError if the writer thread exited in the middle of a change
   */
  begin(): number {
    const words = this.#words;
    for (let spins = 0; ; spins++) {
      const version = Atomics.load(words, VERSION);
      if ((version & 1) === 0) return version;
      if (spins < SPINS_MAX) continue;
      // The writer was probably descheduled in the middle of the change.
      Atomics.wait(words, VERSION, version, 1);
      if (spins % ALIVE_MS === 0 && this.lookIfClosed()) throw new ClosedError('read');
    }
  }

  isStill(version: number): boolean {
    const words = this.#words;
    // A memory barrier, so that the preceding reads cannot be reordered after the version check.
    Atomics.store(words, this.#own + SCRATCH, 0);
    return Atomics.load(words, VERSION) === version;
  }

  /** Fills `point` with a consistent reading of the current values. */
  look(point: ReadPoint): void {
    const words = this.#words;
    let version: number;
    do {
      version = this.begin();
      point.seq = numberAt(words, VISIBLE);
      point.writes = words[WRITES] as number;
      point.clears = words[CLEARS] as number;
    } while (!this.isStill(version));
  }

  /**
   * Calls `take` with the hash of each key written between two read points. Returns false if they are no longer all
   * known.
   */
  written(from: ReadPoint, to: ReadPoint, take: (hash: number) => void): boolean {
    if (from.clears !== to.clears) return false;
    if (from.writes === to.writes && from.seq === to.seq) return true;
    // Each write has its own sequence number, so within this distance all hashes are certainly still in the ring.
    if (to.seq - from.seq > HASHES / 4) return false;
    const words = this.#words;
    const count = (to.writes - from.writes) >>> 0;
    for (let i = 0; i < count; i++) {
      take((words[RING + ((from.writes + i) & (HASHES - 1))] as number) >>> 0);
    }
    // The writer may have wrapped around the ring in the meantime.
    const later = this.#later;
    this.look(later);
    return later.clears === to.clears && later.seq - from.seq <= HASHES / 4;
  }

  /** Pins the current state for a snapshot. Fills `point` and returns the slot, or undefined if all slots are taken. */
  pin(nowMs: () => number, point: { seq: number; createdMs: number }): number | undefined {
    const words = this.#words;
    for (let at = SNAPSHOTS; at < RING; at += SNAPSHOT_WORDS) {
      // Until the slot is filled, its old contents may pin more than necessary, which is harmless.
      if (Atomics.compareExchange(words, at + HOLDER, 0, this.#own) !== 0) continue;
      let plans: number;
      do {
        plans = Atomics.load(words, PLANS);
        this.look(this.#later);
        point.seq = this.#later.seq;
        point.createdMs = nowMs();
        putNumber(words, at + SEQ, point.seq);
        putNumber(words, at + CREATED, point.createdMs);
        // If the writer read the pins meanwhile, its flush or compaction may drop what this snapshot needs, so take a
        // newer one.
      } while (Atomics.load(words, PLANS) !== plans);
      return at;
    }
    return undefined;
  }

  unpin(place: number): void {
    Atomics.store(this.#words, place + HOLDER, 0);
  }
}
