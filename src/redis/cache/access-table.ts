/**
 * Remembers when and how often keys were used, so that a read writes nothing to disk. The table is set-associative and
 * has a fixed size. A full set forgets the key that the policy would evict first, and an unknown key ranks below all
 * known ones.
 *
 * The frequency is Redis' logarithmic counter: it starts at 5, grows ever more slowly up to 255, and decays with time.
 */

import type { Random } from '../../base/env.js';
import type { CacheSettings } from '../config/cache-settings.js';
import type { KeyAccess } from '../keyspace/settings.js';
import { highBitsOf } from '../rows/key-id.js';

const WAYS = 8;
/** The table has a slot of 12 bytes for this many bytes of the limit, within the bounds below. */
const LIMIT_BYTES_PER_SLOT = 128;
const SLOTS_MIN = 2 ** 14;
const SLOTS_MAX = 2 ** 22;
const COUNTER_FIRST = 5;
const COUNTER_MAX = 255;
const COUNTER_BITS = 8;
/** Accesses within one millisecond get times that are this far apart, which keeps their order. */
const STEP_MS = 1 / 1024;
/** More than any wall time in milliseconds. In an LFU rank, the time only breaks ties between equal counters. */
const COUNTER_WEIGHT = 2 ** 43;
const NONE = -1;

/** Returns the number of slots for a limit, which is a power of two. */
export function slotsFor(bytesMax: number): number {
  const slots = 2 ** Math.ceil(Math.log2(bytesMax / LIMIT_BYTES_PER_SLOT));
  return Math.min(SLOTS_MAX, Math.max(SLOTS_MIN, slots));
}

export class AccessTable {
  readonly #settings: CacheSettings;
  readonly #random: Random;
  /** Each slot has the upper bits of a key's id, followed by its counter. */
  readonly #tags: Uint32Array;
  /** The wall time of the last access in each slot, or 0 if the slot is free. */
  readonly #times: Float64Array;
  readonly #startMs: number;
  #lastMs: number;

  constructor(
    readonly slots: number,
    settings: CacheSettings,
    random: Random,
    nowMs: number,
  ) {
    this.#settings = settings;
    this.#random = random;
    this.#tags = new Uint32Array(slots);
    this.#times = new Float64Array(slots);
    this.#startMs = this.#lastMs = nowMs;
  }

  /** Records an access. If `isCounted` is false, the access does not raise the frequency. */
  touch(id: number, nowMs: number, isCounted: boolean): void {
    let slot = this.#find(id);
    let counter = COUNTER_FIRST;
    if (slot === NONE) {
      slot = this.#worstSlotFor(id, nowMs);
    } else if (this.#settings.isLfu) {
      counter = this.#counterAt(slot, nowMs);
      if (isCounted && this.#isRaised(counter)) counter++;
    }
    this.#tags[slot] = (highBitsOf(id) << COUNTER_BITS) | counter;
    this.#times[slot] = this.#lastMs = Math.max(nowMs, this.#lastMs + STEP_MS);
  }

  /** Returns the rank of a key under the LRU or LFU policy. Keys of a lower rank are evicted first. */
  rankOf(id: number, nowMs: number): number {
    const slot = this.#find(id);
    return slot === NONE ? 0 : this.#rankAt(slot, nowMs);
  }

  /** An unknown key counts as idle since the table was created. */
  accessOf(id: number, nowMs: number): KeyAccess {
    const slot = this.#find(id);
    const lastMs = slot === NONE ? this.#startMs : Math.floor(this.#times[slot] as number);
    const counter = slot === NONE ? 0 : this.#counterAt(slot, nowMs);
    return {
      idleSeconds: Math.max(0, Math.floor((nowMs - lastMs) / 1000)),
      frequency: this.#settings.isLfu ? counter : undefined,
    };
  }

  #setOf(id: number): number {
    return id & (this.slots - WAYS);
  }

  #find(id: number): number {
    const first = this.#setOf(id);
    const tag = highBitsOf(id);
    for (let slot = first; slot < first + WAYS; slot++) {
      if ((this.#tags[slot] as number) >>> COUNTER_BITS === tag && this.#times[slot] !== 0) return slot;
    }
    return NONE;
  }

  #worstSlotFor(id: number, nowMs: number): number {
    const first = this.#setOf(id);
    let worst = first;
    let worstRank = Infinity;
    for (let slot = first; slot < first + WAYS; slot++) {
      const rank = this.#rankAt(slot, nowMs);
      if (rank >= worstRank) continue;
      worst = slot;
      worstRank = rank;
    }
    return worst;
  }

  #rankAt(slot: number, nowMs: number): number {
    const lastMs = this.#times[slot] as number;
    return this.#settings.isLfu ? this.#counterAt(slot, nowMs) * COUNTER_WEIGHT + lastMs : lastMs;
  }

  #counterAt(slot: number, nowMs: number): number {
    const counter = (this.#tags[slot] as number) & COUNTER_MAX;
    const periodMs = 60_000 * this.#settings.decayMinutes;
    if (periodMs === 0) return counter;
    const periods = Math.floor(nowMs / periodMs) - Math.floor((this.#times[slot] as number) / periodMs);
    return Math.max(0, counter - Math.max(0, periods));
  }

  #isRaised(counter: number): boolean {
    if (counter === COUNTER_MAX) return false;
    const odds = Math.max(0, counter - COUNTER_FIRST) * this.#settings.logFactor + 1;
    return this.#random.u32() * odds < 2 ** 32;
  }
}
