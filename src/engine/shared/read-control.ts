/** A reader's side of the words that it shares with the thread that writes (words.ts). */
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
  NOBODY,
  numberAt,
  OWNER,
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

/** What is visible, and what was written by then. */
export interface Moment {
  seq: number;
  writes: number;
  clears: number;
}

/** Looks at a change under way before the thread gives its core away. */
const SPINS_MAX = 1000;
/** Between two looks at whether the thread that writes is still there. */
const ALIVE_MS = 250;

export class ReadControl implements IndexGuard {
  readonly #words: Int32Array;
  readonly #isWriterAlive: () => boolean;
  /** This reader's words. */
  #own: number;
  /** For checks. */
  readonly #later: Moment;

  constructor(memory: SharedArrayBuffer, isWriterAlive: () => boolean) {
    this.#words = new Int32Array(memory, 0, WORDS);
    this.#isWriterAlive = isWriterAlive;
    this.#own = NOBODY;
    this.#later = { seq: 0, writes: 0, clears: 0 };
  }

  get epoch(): number {
    return Atomics.load(this.#words, EPOCH);
  }

  get isClosed(): boolean {
    return Atomics.load(this.#words, CLOSED) !== 0;
  }

  /** As `isClosed`, also when the thread that writes has ended without closing the database: nobody else would say so. */
  lookIfClosed(): boolean {
    if (!this.isClosed && !this.#isWriterAlive()) Atomics.store(this.#words, CLOSED, 1);
    return this.isClosed;
  }

  /** Takes a place for a thread, a number but 0; false when there is none. */
  enter(thread: number): boolean {
    const words = this.#words;
    for (let at = READERS; at < NOBODY; at += READER_WORDS) {
      if (Atomics.compareExchange(words, at + THREAD, 0, thread) !== 0) continue;
      this.#own = at;
      return true;
    }
    return false;
  }

  /** Gives the place back, with all snapshots. Idempotent. */
  leave(): void {
    if (this.#own !== NOBODY) freeReader(this.#words, this.#own);
    this.#own = NOBODY;
  }

  /** Tells the other readers how many files this one keeps open. */
  noteOpenFiles(count: number): void {
    Atomics.store(this.#words, this.#own + FILES, count);
  }

  /** An estimate, from plain reads: the others go on meanwhile. */
  otherReaders(): OtherReaders {
    const words = this.#words;
    const others = { count: 0, files: 0 };
    for (let at = READERS; at < NOBODY; at += READER_WORDS) {
      if (at === this.#own || words[at + THREAD] === 0) continue;
      others.count++;
      others.files += words[at + FILES] as number;
    }
    return others;
  }

  /** Greetings answered so far. */
  get answers(): number {
    return Atomics.load(this.#words, ANSWERS);
  }

  /** Blocks the thread until there are others than `answers`, for `timeoutMs` at most. */
  waitForAnswer(answers: number, timeoutMs: number): void {
    Atomics.wait(this.#words, ANSWERS, answers, timeoutMs);
  }

  /** Keeps the states from this epoch on, with their files and memory; 0: none. */
  hold(epoch: number): void {
    Atomics.store(this.#words, this.#own + HELD, epoch);
  }

  /** @throws ClosedError when the thread that writes has ended in the middle of a change */
  begin(): number {
    const words = this.#words;
    for (let spins = 0; ; spins++) {
      const version = Atomics.load(words, VERSION);
      if ((version & 1) === 0) return version;
      if (spins < SPINS_MAX) continue;
      // The writer has lost its core in the middle of the change.
      Atomics.wait(words, VERSION, version, 1);
      if (spins % ALIVE_MS === 0 && this.lookIfClosed()) throw new ClosedError('read');
    }
  }

  isStill(version: number): boolean {
    const words = this.#words;
    // A barrier: what was read before must not be read later.
    Atomics.store(words, this.#own + SCRATCH, 0);
    return Atomics.load(words, VERSION) === version;
  }

  /** Fills `moment` with the present one. */
  look(moment: Moment): void {
    const words = this.#words;
    let version: number;
    do {
      version = this.begin();
      moment.seq = numberAt(words, VISIBLE);
      moment.writes = words[WRITES] as number;
      moment.clears = words[CLEARS] as number;
    } while (!this.isStill(version));
  }

  /** Passes on the hashes of the keys written between two moments; false when they are not all known any more. */
  written(from: Moment, to: Moment, take: (hash: number) => void): boolean {
    if (from.clears !== to.clears) return false;
    if (from.writes === to.writes && from.seq === to.seq) return true;
    // Each write has a number of its own: so many are certainly in the ring.
    if (to.seq - from.seq > HASHES / 4) return false;
    const words = this.#words;
    const count = (to.writes - from.writes) >>> 0;
    for (let i = 0; i < count; i++) {
      take((words[RING + ((from.writes + i) & (HASHES - 1))] as number) >>> 0);
    }
    // The writer may have come round meanwhile.
    const later = this.#later;
    this.look(later);
    return later.clears === to.clears && later.seq - from.seq <= HASHES / 4;
  }

  /** Pins the present for a snapshot: returns its place and fills `moment`; undefined when there are too many. */
  pin(nowMs: () => number, moment: { seq: number; createdMs: number }): number | undefined {
    const words = this.#words;
    for (let at = SNAPSHOTS; at < RING; at += SNAPSHOT_WORDS) {
      // Until it is filled it may pin more than it has to.
      if (Atomics.compareExchange(words, at + OWNER, 0, this.#own) !== 0) continue;
      let plans: number;
      do {
        plans = Atomics.load(words, PLANS);
        this.look(this.#later);
        moment.seq = this.#later.seq;
        moment.createdMs = nowMs();
        putNumber(words, at + SEQ, moment.seq);
        putNumber(words, at + CREATED, moment.createdMs);
        // A plan made meanwhile may not know of it, and drop what it needs.
      } while (Atomics.load(words, PLANS) !== plans);
      return at;
    }
    return undefined;
  }

  unpin(place: number): void {
    Atomics.store(this.#words, place + OWNER, 0);
  }
}
