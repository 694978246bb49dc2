/**
 * Pays for the compactions that no estimate justifies. Every estimate of garbage can be wrong, so a fixed share of the
 * bytes written takes the oldest tables down, and with them their deletes and overwrites.
 *
 * A budget in memory would start at zero with each open, and a short-lived program would never pay for a job. The
 * sequence numbers keep the count instead: if n writes pay for a job, the job is due when the flushed sequence numbers
 * pass a multiple of n.
 */

/** The table bytes that the jobs may read per byte written. */
const SHARE = 1 / 16;

/** Consecutive writes that have been flushed. */
export interface FlushedWrites {
  /** The sequence numbers are above `afterSeq`, and at most `lastSeq`. */
  readonly afterSeq: number;
  readonly lastSeq: number;
  /** Their size in the WAL and in the value log. */
  readonly bytes: number;
}

/** True if a job that reads `jobBytes` is due. The writes must also fill a memtable, which covers the job's syncs. */
export function paysFor(writes: FlushedWrites, jobBytes: number, memtableBytes: number): boolean {
  const { afterSeq, lastSeq, bytes } = writes;
  if (lastSeq <= afterSeq) return false;
  const needed = ((memtableBytes + jobBytes / SHARE) * (lastSeq - afterSeq)) / bytes;
  // The size of the writes varies from flush to flush. A power of two keeps the multiples from moving with it.
  let period = 1;
  while (period < needed) period *= 2;
  return Math.floor(lastSeq / period) > Math.floor(afterSeq / period);
}
