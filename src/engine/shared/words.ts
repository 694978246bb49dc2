/**
 * What the thread that writes and those that read beside it tell each other without a message: words in shared memory.
 *
 *   word 0  version    odd while the index of a memtable changes
 *        1  epoch      number of the read state that is current
 *        2  closed     1: the database is closed
 *        3  answers    greetings answered: readers wait on it
 *        4  plans      times that the writer looked at what readers have pinned
 *        5  visible    sequence number that reads see, low and high half
 *        7  writes     hashes noted so far, modulo 2^32
 *        8  clears     times that all cached rows became stale
 *   from 16 readers    16 words each: thread (0 is free), epoch held (0 is none), scratch, open files
 *           snapshots  8 words each: reader (0 is free), sequence number and wall time, low and high halves
 *           hashes     a ring: the keys of the last writes
 *
 * Memory order. Plain accesses of two threads are ordered by atomic ones only. An atomic store followed by an atomic load is a
 * full barrier on every machine that Node runs on; each alone is not. So a change begins with both, and a check ends with both.
 */
export const VERSION = 0;
export const EPOCH = 1;
export const CLOSED = 2;
export const ANSWERS = 3;
export const PLANS = 4;
export const VISIBLE = 5;
export const WRITES = 7;
export const CLEARS = 8;

/** Threads that read beside the one that writes, at most. */
export const READERS_MAX = 256;
/** Snapshots that they have open, all together. */
export const SNAPSHOTS_MAX = 4096;
/** Hashes in the ring: a reader that has missed more forgets all of its rows. */
export const HASHES = 1 << 20;

export const READERS = 16;
export const READER_WORDS = 16;
/** Words of a reader. */
export const THREAD = 0;
export const HELD = 1;
export const SCRATCH = 2;
export const FILES = 3;

/** Words for readers that have left, or not come yet: nobody looks at them. */
export const NOBODY = READERS + READERS_MAX * READER_WORDS;
export const SNAPSHOTS = NOBODY + READER_WORDS;
export const SNAPSHOT_WORDS = 8;
/** Words of a snapshot. */
export const OWNER = 0;
export const SEQ = 1;
export const CREATED = 3;

export const RING = SNAPSHOTS + SNAPSHOTS_MAX * SNAPSHOT_WORDS;
export const WORDS = RING + HASHES;

const TWO_32 = 2 ** 32;

/** A number of up to 53 bits. Of two writes at once it may be made. */
export function numberAt(words: Int32Array, at: number): number {
  const high = Atomics.load(words, at + 1) >>> 0;
  return high * TWO_32 + (Atomics.load(words, at) >>> 0);
}

export function putNumber(words: Int32Array, at: number, value: number): void {
  Atomics.store(words, at, value | 0);
  Atomics.store(words, at + 1, Math.floor(value / TWO_32));
}

/** Frees the place of a reader, and its snapshots. */
export function freeReader(words: Int32Array, at: number): void {
  for (let pin = SNAPSHOTS; pin < RING; pin += SNAPSHOT_WORDS) {
    Atomics.compareExchange(words, pin + OWNER, at, 0);
  }
  Atomics.store(words, at + HELD, 0);
  Atomics.store(words, at + FILES, 0);
  Atomics.store(words, at + THREAD, 0);
}
