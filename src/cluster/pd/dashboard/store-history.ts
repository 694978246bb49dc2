/** The load of one store in each of the last slots of time (load-history.ts). Its memory is fixed. */

import { DURATION_BOUNDS_MS } from '../../../base/time/duration-histogram.js';
import type { StoreLoad } from '../../rpc/messages/status.js';
import type { StoreSeries } from './view-types.js';

export const SLOT_MS = 10_000;
/** One hour. */
export const SLOTS_MAX = 360;
/** The ring also holds the slot that is being filled. */
const RING_LENGTH = SLOTS_MAX + 1;

/**
 * The offsets of the numbers of a slot in the ring. SLOT is the number of the slot, which tells it from those of
 * earlier rounds.
 */
const [SLOT, REQUESTS, READ_MS, WRITE_MS, DISK_BYTES, WIDTH] = [0, 1, 2, 3, 4, 5];

export class StoreHistory {
  /** The slot in which the store became known. */
  readonly firstSlot: number;
  /** The slot of the last report, or `firstSlot`. */
  lastSlot: number;
  /** The kinds and regions of the alarms in the last report. */
  alarms: ReadonlySet<string> = new Set();
  /** NaN stands for an unknown value. */
  readonly #ring = new Float64Array(RING_LENGTH * WIDTH).fill(NaN);
  /** The counters at the beginning of `lastSlot`, and in the last report. */
  #base: StoreLoad | undefined = undefined;
  #last: StoreLoad | undefined = undefined;

  constructor(slot: number) {
    this.firstSlot = this.lastSlot = slot;
  }

  /**
   * True if the store has started since its last report. A report that a later one has overtaken also has lower
   * counters.
   */
  showsRestart(slot: number, load: StoreLoad): boolean {
    if (this.#last === undefined || continues(load, this.#last)) return false;
    return load.uptimeMs < (slot + 1 - this.lastSlot) * SLOT_MS;
  }

  /** Updates the values of a slot with a report. Slots must not decrease from call to call. */
  record(slot: number, load: StoreLoad): void {
    // After a silence, the counters have grown at unknown times, so the first report only sets the base.
    if (slot !== this.lastSlot) this.#base = slot === this.lastSlot + 1 ? this.#last : undefined;
    if (!continues(load, this.#last ?? load)) this.#base = undefined;
    this.#base ??= load;
    this.#last = load;
    this.lastSlot = slot;
    const at = (slot % RING_LENGTH) * WIDTH;
    const reads = difference(load.reads, this.#base.reads);
    const writes = difference(load.writes, this.#base.writes);
    const seconds = (load.uptimeMs - this.#base.uptimeMs) / 1000;
    const requests = seconds === 0 ? NaN : (sumOf(reads) + sumOf(writes)) / seconds;
    this.#ring.set([slot, requests, p99MsOf(reads), p99MsOf(writes), load.diskBytes], at);
  }

  /** Returns the values of `count` slots, beginning with `first`. */
  read(first: number, count: number): Omit<StoreSeries, 'storeId' | 'from' | 'to'> {
    const column = (offset: number): (number | null)[] =>
      Array.from({ length: count }, (_, i) => {
        const at = ((first + i) % RING_LENGTH) * WIDTH;
        const value = this.#ring[at + offset] as number;
        if (this.#ring[at + SLOT] !== first + i || Number.isNaN(value)) return null;
        // Short numbers keep the JSON small.
        return value >= 100 ? Math.round(value) : Math.round(value * 1000) / 1000;
      });
    return {
      olderSlots: [],
      requests: column(REQUESTS),
      readMs: column(READ_MS),
      writeMs: column(WRITE_MS),
      diskBytes: column(DISK_BYTES),
    };
  }
}

/** False if the store has restarted between the two reports, which resets its counters. */
function continues(load: StoreLoad, last: StoreLoad): boolean {
  if (load.uptimeMs < last.uptimeMs) return false;
  const hasGrown = (kind: 'reads' | 'writes'): boolean => last[kind].every((count, i) => (load[kind][i] ?? 0) >= count);
  return hasGrown('reads') && hasGrown('writes');
}

const difference = (now: readonly number[], before: readonly number[]): number[] =>
  now.map((count, i) => count - (before[i] ?? 0));

const sumOf = (counts: readonly number[]): number => counts.reduce((sum, one) => sum + one, 0);

/** Returns the 99th percentile, or NaN without samples. It interpolates within the bucket, as Prometheus does. */
function p99MsOf(counts: readonly number[]): number {
  let rank = 0.99 * sumOf(counts);
  for (const [bucket, count] of counts.entries()) {
    if (count > 0 && rank <= count) {
      const upperMs = DURATION_BOUNDS_MS[Math.min(bucket, DURATION_BOUNDS_MS.length - 1)] as number;
      return (upperMs / 2) * (1 + rank / count);
    }
    rank -= count;
  }
  return NaN;
}
