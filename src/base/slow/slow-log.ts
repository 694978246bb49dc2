/**
 * The slow requests of the last day, in bounded memory. In a ring buffer, a minute of overload would erase the night's
 * incident, so this log divides its room instead:
 *
 * - Each cause has a bucket for each period of ten minutes, and similar events of a bucket share one record.
 * - A full bucket adds its mildest record to the record `(other)`, so that its totals stay right.
 * - A full log shrinks its largest bucket in the same way. Every bucket therefore keeps its worst records.
 */

import type { Clock } from '../env.js';
import { MIB } from '../limits.js';
import { SLOW_MS, type SlowEvent, type SlowRecord, type Wait } from './slow-record.js';

/** A request is large from this size on. */
export const LARGE_BYTES = MIB;
export const KEPT_MS = 24 * 3_600_000;
export const RECORDS_MAX = 4096;
const PERIOD_MS = 600_000;
const BUCKET_RECORDS_MAX = 32;
const OTHER = '(other)';
/** Removes from a record what does not hold for all requests of `(other)`. */
const ANONYMOUS = {
  call: OTHER,
  ...{ user: undefined, client: undefined, holder: undefined, error: undefined },
  ...{ region: undefined, key: undefined, family: undefined },
};

interface Bucket {
  /** Periods count monotonic time, so that a step of the wall clock expires no record. */
  readonly period: number;
  readonly records: Map<string, SlowRecord>;
}

export class SlowLog {
  /** Receives each event as a record of its own. */
  onEvent: ((record: SlowRecord) => void) | undefined = undefined;
  readonly #clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  /** Oldest first. */
  readonly #buckets = new Map<string, Bucket>();
  #size = 0;

  constructor(clock: Pick<Clock, 'nowMs' | 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Records a sync, a stall or a pause that has just ended, if it was slow. */
  addOwn(call: 'sync' | 'stall' | 'pause', ms: number, waits: SlowEvent['waits'], bytes = 0): void {
    if (ms >= SLOW_MS) this.add({ call, duration_ms: ms, bytes, waits }, call);
  }

  /** Records a sync, if it was slow. The thread was blocked for the part of `ms` that exceeds `diskMs`. */
  addSync(ms: number, diskMs: number): void {
    if (ms >= SLOW_MS) this.addOwn('sync', ms, { disk: diskMs, thread: ms - diskMs });
  }

  /**
   * Records an event that has just ended. Events with the same `name` are similar. If the event continues one that has
   * been added, `addedMs` is the duration of that one.
   */
  add(event: SlowEvent, name: string, addedMs = 0): void {
    const record = recordOf(event, this.#clock.nowMs());
    this.onEvent?.(record);
    const { records } = this.#bucketOf(record.cause);
    const known = records.get(name);
    const added = addedMs === 0 ? record : { ...record, total_ms: record.total_ms - Math.round(addedMs) };
    if (known !== undefined) {
      records.set(name, merged(known, addedMs === 0 ? added : { ...added, count: 0, total_bytes: 0 }));
      return;
    }
    records.set(name, added);
    this.#size++;
    while (records.size > BUCKET_RECORDS_MAX) this.#shrink(records);
    while (this.#size > RECORDS_MAX) {
      this.#shrink(this.#buckets.values().reduce((a, b) => (b.records.size > a.records.size ? b : a)).records);
    }
  }

  list(): SlowRecord[] {
    this.#expire();
    return [...this.#buckets.values()].flatMap(({ records }) => [...records.values()]);
  }

  /** Drops the buckets that are older than KEPT_MS, and returns the current period. */
  #expire(): number {
    const now = Math.floor(this.#clock.monotonicMs() / PERIOD_MS);
    for (const [name, { period, records }] of this.#buckets) {
      if (now - period <= KEPT_MS / PERIOD_MS) break;
      this.#buckets.delete(name);
      this.#size -= records.size;
    }
    return now;
  }

  #bucketOf(cause: string): Bucket {
    const period = this.#expire();
    return this.#buckets.getOrInsertComputed(`${period} ${cause}`, () => ({ period, records: new Map() }));
  }

  /** Moves the mildest record of a bucket into its record `(other)`. */
  #shrink(records: Bucket['records']): void {
    let [name, mildest]: [string, SlowRecord | undefined] = ['', undefined];
    for (const [one, record] of records) {
      if (one !== OTHER && (mildest === undefined || isWorse(mildest, record))) [name, mildest] = [one, record];
    }
    const [known, other] = [records.get(OTHER), { ...(mildest as SlowRecord), ...ANONYMOUS }];
    records.delete(name);
    records.set(OTHER, known === undefined ? other : merged(known, other));
    if (known !== undefined) this.#size--;
  }
}

function recordOf(event: SlowEvent, nowMs: number): SlowRecord {
  const waits = Object.entries(event.waits)
    .map(([wait, ms]) => [wait as Wait, Math.round(ms)] as const)
    .filter(([, ms]) => ms > 0)
    .sort((a, b) => b[1] - a[1]);
  const isLarge = event.client !== undefined && event.bytes >= LARGE_BYTES;
  const ms = Math.round(event.duration_ms);
  return {
    ...event,
    time_ms: nowMs - ms,
    duration_ms: ms,
    waits: Object.fromEntries(waits),
    cause: isLarge ? 'size' : (waits[0]?.[0] ?? 'queue'),
    count: 1,
    total_ms: ms,
    total_bytes: event.bytes,
    first_ms: nowMs - ms,
    last_ms: nowMs,
  };
}

function isWorse(a: SlowRecord, b: SlowRecord): boolean {
  return a.cause === 'size' && a.bytes !== b.bytes ? a.bytes > b.bytes : a.duration_ms > b.duration_ms;
}

function merged(a: SlowRecord, b: SlowRecord): SlowRecord {
  return {
    ...(isWorse(b, a) ? b : a),
    count: a.count + b.count,
    total_ms: a.total_ms + b.total_ms,
    total_bytes: a.total_bytes + b.total_bytes,
    first_ms: Math.min(a.first_ms, b.first_ms),
    last_ms: Math.max(a.last_ms, b.last_ms),
  };
}
