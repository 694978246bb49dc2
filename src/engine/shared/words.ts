/**
 * The layout of the shared memory, in 32-bit words, through which the writer thread and its readers communicate without
 * messages.
 *
 *   word 0  version    a seqlock: odd while the index of a memtable or the words below change
 *        1  epoch      the number of the current read state
 *        2  closed     1 if the database is closed
 *        3  answers    the number of greetings answered; new readers wait on it
 *        4  plans      how often the writer has read the readers' snapshots
 *        5  visible    the visible sequence number, low and high half
 *        7  writes     the number of key hashes added to the ring, modulo 2^32
 *        8  clears     how often all cached rows have been invalidated
 *   from 16 readers    16 words each: thread (0 is free), pinned epoch (0 is none), scratch, open files
 *           snapshots  8 words each: reader (0 is free), sequence number and wall time, low and high halves
 *           hashes     a ring buffer of the key hashes of the latest writes
 *
 * Only atomic accesses order the plain accesses of two threads. An atomic store followed by an atomic load is a full
 * memory barrier on every platform that Node runs on, but neither is one alone. So the writer does both at the start of
 * a change, and a reader does both when it validates a read.
 */
export const VERSION = 0;
export const EPOCH = 1;
export const CLOSED = 2;
export const ANSWERS = 3;
export const PLANS = 4;
export const VISIBLE = 5;
export const WRITES = 7;
export const CLEARS = 8;

/** The maximum number of reader threads. */
export const READERS_MAX = 256;
/** The maximum number of open snapshots of all readers together. */
export const SNAPSHOTS_MAX = 4096;
/** The size of the hash ring. A reader that falls too far behind clears its whole row cache. */
export const HASHES = 1 << 20;

export const READERS = 16;
export const READER_WORDS = 16;
/** Offsets within a reader's slot. */
export const THREAD = 0;
export const HELD = 1;
export const SCRATCH = 2;
export const FILES = 3;

/** A dummy slot for readers that have not entered yet or have left. It is never read. */
export const NO_READER = READERS + READERS_MAX * READER_WORDS;
export const SNAPSHOTS = NO_READER + READER_WORDS;
export const SNAPSHOT_WORDS = 8;
/** Offsets within a snapshot's slot. */
export const HOLDER = 0;
export const SEQ = 1;
export const CREATED = 3;

export const RING = SNAPSHOTS + SNAPSHOTS_MAX * SNAPSHOT_WORDS;
export const WORDS = RING + HASHES;

const TWO_32 = 2 ** 32;

/**
 * Reads a number of up to 53 bits from two words. During a concurrent write, the halves may be from different values.
 */
export function numberAt(words: Int32Array, at: number): number {
  const high = Atomics.load(words, at + 1) >>> 0;
  return high * TWO_32 + (Atomics.load(words, at) >>> 0);
}

export function putNumber(words: Int32Array, at: number, value: number): void {
  Atomics.store(words, at, value | 0);
  Atomics.store(words, at + 1, Math.floor(value / TWO_32));
}

/** Frees a reader's slot and its snapshots. */
export function freeReader(words: Int32Array, at: number): void {
  for (let pin = SNAPSHOTS; pin < RING; pin += SNAPSHOT_WORDS) {
    Atomics.compareExchange(words, pin + HOLDER, at, 0);
  }
  Atomics.store(words, at + HELD, 0);
  Atomics.store(words, at + FILES, 0);
  Atomics.store(words, at + THREAD, 0);
}
