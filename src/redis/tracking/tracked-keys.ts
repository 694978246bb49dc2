/** The rows that clients may have in their caches. A row leaves when it changes or expires, or when the table is full. */
import type { Clock, Timer } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import { setLongTimer } from '../long-timer.js';
import type { Fingerprint } from './recent-changes.js';
import type { Tracker } from './tracker.js';

const TABLE_BYTES_MAX = 256 * MIB;
/** The approximate memory for one reader of one row, excluding the name. */
const ITEM_BYTES = 768;
/** A full table is cut to this share, so that the next read does not have to cut again. */
const SHARE_KEPT = 0.99;

interface Reading {
  seen: Fingerprint;
  readonly expiry: Timer | undefined;
}

export class TrackedKeys {
  /** Pairs of row and reader. */
  items = 0;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #onInvalid: (tracker: Tracker, name: string) => void;
  /** By the name of the row, oldest first. */
  readonly #keys = new Map<string, Map<Tracker, Reading>>();
  #bytes = 0;

  constructor(
    clock: Clock,
    heapBytes: number,
    onInvalid: (tracker: Tracker, name: string) => void,
  ) {
    this.#clock = clock;
    this.#bytesMax = Math.min(TABLE_BYTES_MAX, heapBytes / 8);
    this.#onInvalid = onInvalid;
  }

  get size(): number {
    return this.#keys.size;
  }

  add(name: string, tracker: Tracker, seen: Fingerprint, ttlMs: number | undefined): void {
    const readers = this.#keys.get(name) ?? new Map<Tracker, Reading>();
    const earlier = readers.get(tracker);
    if (earlier !== undefined) {
      // The client may now have either value in its cache.
      if (earlier.seen !== seen) earlier.seen = undefined;
      return;
    }
    const expiry =
      ttlMs === undefined
        ? undefined
        : setLongTimer(this.#clock, ttlMs, () => this.invalidate(name));
    this.#keys.set(name, readers.set(tracker, { seen, expiry }));
    tracker.rows.add(name);
    this.items++;
    this.#bytes += ITEM_BYTES + name.length;
  }

  /** Notifies and removes the readers of a row, except those that have already read `current`. */
  invalidate(name: string, current?: Fingerprint): void {
    for (const [tracker, { seen }] of this.#keys.get(name) ?? []) {
      if (current !== undefined && seen === current) continue;
      this.remove(name, tracker);
      this.#onInvalid(tracker, name);
    }
  }

  /** Removes a reader of a row without notifying it. */
  remove(name: string, tracker: Tracker): void {
    const readers = this.#keys.get(name);
    readers?.get(tracker)?.expiry?.cancel();
    if (readers?.delete(tracker) !== true) return;
    tracker.rows.delete(name);
    this.items--;
    this.#bytes -= ITEM_BYTES + name.length;
    if (readers.size === 0) this.#keys.delete(name);
  }

  removeReader(tracker: Tracker): void {
    for (const name of tracker.rows) this.remove(name, tracker);
  }

  /** Invalidates the oldest rows if the table is full. With `keysMax` 0, only the byte limit applies. */
  trim(keysMax: number): void {
    const fits = (share: number): boolean =>
      this.#bytes <= share * this.#bytesMax &&
      (keysMax === 0 || this.size <= Math.ceil(share * keysMax));
    if (fits(1)) return;
    for (const name of this.#keys.keys()) {
      this.invalidate(name);
      if (fits(SHARE_KEPT)) return;
    }
  }
}
