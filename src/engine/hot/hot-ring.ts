/**
 * Tracks the most frequently accessed keys of a sliding window in bounded memory. The counters are grouped into buckets
 * of 8, which are chosen by key hash, and each bucket is a Space-Saving sketch. A key without a counter takes over the
 * lightest counter of its bucket, and inherits its weight as a possible error. An access to a key is called a touch.
 * Each counter has:
 *
 *   weight   the touches of the key plus the inherited weight, halved every half window
 *   error    the inherited part of the weight
 *   slots    the touches since the key got the counter, per eighth of the window; `recent` is their sum
 *
 * With N the total weight of a bucket, the sketch guarantees:
 *
 *   - A key whose own weight is above N / 8 has a counter.
 *   - recent <= touches of the key in the window <= recent + 4 * error. The touches from before the key got its counter
 *     weigh at most `error` together, and a touch within the window has been halved at most twice.
 *
 * Only one touch in `sampling` is counted, and the results are scaled up. The sampling intervals are random, so that a
 * periodic access pattern does not bias the counts. There is no timer: the window advances when a touch is counted or
 * the stats are read. Keys of the engine's internal families are not counted.
 *
 * The class is single-threaded.
 */

import { copyBytes, equalBytes } from '../../base/bytes/bytes.js';
import type { Clock } from '../../base/env.js';
import { FAMILY_SYSTEM, type KeyBuffer } from '../key.js';

/** The window is divided into this many slots, and slides by one slot at a time. */
const WINDOW_SLOTS = 8;
const WAYS = 8;
/** Slots from one halving to the next. */
const DECAY_SLOTS = WINDOW_SLOTS / 2;
/** After this many halvings, any weight is negligible. */
const DECAYS_MAX = 64;
/** The number of bytes stored per encoded key. Longer keys with the same prefix, length and hash count as one key. */
const KEY_BYTES_KEPT = 128;
/**
 * One unit of `error` stands for at most this many missed touches, because a touch in the window is halved at most
 * twice.
 */
const MISSED_PER_ERROR = 4;

/** One of the hottest keys. */
export interface HotCounter {
  /** A copy of the encoded key, or of its first KEY_BYTES_KEPT bytes. */
  readonly key: Uint8Array;
  readonly isCut: boolean;
  /** Touches in the window, estimated. */
  readonly count: number;
  /**
   * The error bound of `count`: the touches before the key got its counter, plus two standard deviations of the
   * sampling.
   */
  readonly error: number;
}

export interface HotRingMetrics {
  readonly buckets: number;
  /** Counters in use, of `node_cap`. */
  readonly nodes: number;
  readonly node_cap: number;
  readonly load_factor: number;
  readonly bytes: number;
  readonly window_slots: number;
  /** The length of a slot in milliseconds. */
  readonly window_slot_duration: number;
  /** Milliseconds from one halving to the next. */
  readonly decay_interval: number;
  readonly decay_shift: number;
  /** One touch in this many is counted. */
  readonly sampling: number;
  readonly touches: number;
  /** Touches passed over by the sampling. */
  readonly sample_drops: number;
  /** How many keys got a counter, and how many lost theirs to another key. */
  readonly inserts: number;
  readonly removes: number;
  readonly decay_runs: number;
}

export interface HotRingInit {
  /** The minimum number of counters. It is rounded up to a power of two. */
  readonly nodes: number;
  /** One touch in this many is counted. */
  readonly sampling: number;
  readonly windowMs: number;
}

export class HotRing {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #sampling: number;
  readonly #slotMs: number;
  readonly #nodes: number;
  readonly #bucketMask: number;
  readonly #hashes: Uint32Array;
  /** The length of each counter's encoded key, or 0 if the counter is free. */
  readonly #lengths: Uint32Array;
  readonly #weights: Float64Array;
  readonly #errors: Float64Array;
  readonly #recent: Uint32Array;
  /** The WINDOW_SLOTS slots of a counter are adjacent, so that a touch accesses one CPU cache line. */
  readonly #slots: Uint32Array;
  /** The keys of the counters, in the order of their first use. The array grows on demand. */
  #keys = new Uint8Array(WAYS * KEY_BYTES_KEPT);
  readonly #keyStarts: Uint32Array;
  readonly #startMs: number;
  /** Number of the present slot, since the clock's origin. */
  #slot: number;
  /** The number of touches until the next sampled one. */
  #left = 0;
  /** State of the xorshift generator. Never 0. */
  #random = 0x2545f491;
  /** The sum of all sampling intervals drawn so far, including the current one. */
  #drawn = 0;
  #counted = 0;
  #used = 0;
  #inserts = 0;
  #removes = 0;
  #decays = 0;
  /** The monotonic time of the last halving in milliseconds, or 0 if there was none. */
  #lastDecayMs = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>, init: HotRingInit) {
    let nodes = WAYS;
    while (nodes < init.nodes) nodes *= 2;
    this.#clock = clock;
    this.#sampling = init.sampling;
    this.#slotMs = init.windowMs / WINDOW_SLOTS;
    this.#nodes = nodes;
    this.#bucketMask = nodes / WAYS - 1;
    this.#hashes = new Uint32Array(nodes);
    this.#lengths = new Uint32Array(nodes);
    this.#weights = new Float64Array(nodes);
    this.#errors = new Float64Array(nodes);
    this.#recent = new Uint32Array(nodes);
    this.#slots = new Uint32Array(nodes * WINDOW_SLOTS);
    this.#keyStarts = new Uint32Array(nodes);
    this.#startMs = clock.monotonicMs();
    this.#slot = Math.floor(this.#startMs / this.#slotMs);
    this.#draw();
  }

  /** Records a read or write of the key. */
  touch(key: KeyBuffer): void {
    if (--this.#left === 0) this.#count(key);
  }

  /** True if the key has at least `limit` known touches in the window. With `sampling` 1, this never overcounts. */
  hasReached(key: KeyBuffer, limit: number): boolean {
    const node = this.#find(key);
    // The count only falls with time, so if it is already below the limit there is no need to read the clock.
    if (node < 0 || (this.#recent[node] as number) * this.#sampling < limit) return false;
    this.#advance(this.#clock.monotonicMs());
    return (this.#recent[node] as number) * this.#sampling >= limit;
  }

  /**
   * Returns the milliseconds until the key's count falls below `limit` without further touches, or 0 if it is already
   * below.
   */
  msUntilBelow(key: KeyBuffer, limit: number): number {
    const nowMs = this.#clock.monotonicMs();
    this.#advance(nowMs);
    const node = this.#find(key);
    if (node < 0) return 0;
    let left = (this.#recent[node] as number) * this.#sampling;
    for (let age = WINDOW_SLOTS - 1; age >= 0; age--) {
      if (left < limit) return age === WINDOW_SLOTS - 1 ? 0 : this.#endsInMs(age + 1, nowMs);
      const at = node * WINDOW_SLOTS + slotIndex(this.#slot - age);
      left -= this.#sampling * (this.#slots[at] as number);
    }
    return this.#endsInMs(0, nowMs);
  }

  /** The `count` hottest keys of the window, hottest first. */
  top(count: number): HotCounter[] {
    this.#advance(this.#clock.monotonicMs());
    const recent = this.#recent;
    const nodes: number[] = [];
    for (let node = 0; node < this.#nodes; node++) {
      if ((recent[node] as number) > 0) nodes.push(node);
    }
    nodes.sort((a, b) => (recent[b] as number) - (recent[a] as number) || a - b);
    return nodes.slice(0, count).map((node) => this.#counterAt(node));
  }

  /**
   * Returns the milliseconds that the window covers, which is less for a new tracker. Rates are counts divided by this.
   */
  coveredMs(): number {
    const nowMs = this.#clock.monotonicMs();
    const window = (WINDOW_SLOTS - 1) * this.#slotMs + (nowMs % this.#slotMs);
    return Math.max(this.#slotMs, Math.min(window, nowMs - this.#startMs));
  }

  /** Monotonic milliseconds of the last halving, or 0. */
  get lastDecayMs(): number {
    return this.#lastDecayMs;
  }

  metrics(): HotRingMetrics {
    this.#advance(this.#clock.monotonicMs());
    const touches = this.#drawn - this.#left;
    const arrays = [this.#hashes, this.#lengths, this.#weights, this.#errors, this.#recent, this.#keyStarts];
    const bytes = arrays.reduce((sum, array) => sum + array.byteLength, 0);
    return {
      buckets: this.#bucketMask + 1,
      nodes: this.#used,
      node_cap: this.#nodes,
      load_factor: this.#used / this.#nodes,
      bytes: bytes + this.#slots.byteLength + this.#keys.byteLength,
      window_slots: WINDOW_SLOTS,
      window_slot_duration: this.#slotMs,
      decay_interval: this.#slotMs * DECAY_SLOTS,
      decay_shift: 1,
      sampling: this.#sampling,
      touches,
      sample_drops: touches - this.#counted,
      inserts: this.#inserts,
      removes: this.#removes,
      decay_runs: this.#decays,
    };
  }

  #counterAt(node: number): HotCounter {
    const recent = this.#recent[node] as number;
    const length = this.#lengths[node] as number;
    const kept = Math.min(length, KEY_BYTES_KEPT);
    const missed = MISSED_PER_ERROR * (this.#errors[node] as number);
    const deviations = this.#sampling === 1 ? 0 : 2 * Math.sqrt(recent);
    const start = this.#keyStarts[node] as number;
    return {
      key: this.#keys.slice(start, start + kept),
      isCut: kept < length,
      count: recent * this.#sampling,
      error: Math.ceil((missed + deviations) * this.#sampling),
    };
  }

  /** Draws the distance to the next touch that counts: uniform from 1 to 2 * sampling - 1. */
  #draw(): void {
    let distance = 1;
    if (this.#sampling > 1) {
      let x = this.#random;
      x ^= x << 13;
      x ^= x >>> 17;
      x ^= x << 5;
      this.#random = x;
      distance += (x >>> 0) % (2 * this.#sampling - 1);
    }
    this.#left = distance;
    this.#drawn += distance;
  }

  #count(key: KeyBuffer): void {
    this.#draw();
    this.#counted++;
    if ((key.bytes[0] as number) >= FAMILY_SYSTEM) return;
    this.#advance(this.#clock.monotonicMs());
    let node = this.#find(key);
    if (node < 0) node = this.#takeNode(key);
    (this.#weights[node] as number)++;
    (this.#recent[node] as number)++;
    (this.#slots[node * WINDOW_SLOTS + slotIndex(this.#slot)] as number)++;
  }

  /** The counter of the key, or -1. */
  #find(key: KeyBuffer): number {
    const { hash, length } = key;
    const hashes = this.#hashes;
    let node = (hash & this.#bucketMask) * WAYS;
    for (const end = node + WAYS; node < end; node++) {
      if (hashes[node] !== hash || this.#lengths[node] !== length) continue;
      const kept = length < KEY_BYTES_KEPT ? length : KEY_BYTES_KEPT;
      if (equalBytes(this.#keys, this.#keyStarts[node] as number, key.bytes, 0, kept)) return node;
    }
    return -1;
  }

  /** Assigns the lightest counter of the key's bucket to the key. Free counters have weight 0. */
  #takeNode(key: KeyBuffer): number {
    const weights = this.#weights;
    const first = (key.hash & this.#bucketMask) * WAYS;
    let node = first;
    for (let other = first + 1; other < first + WAYS; other++) {
      if ((weights[other] as number) < (weights[node] as number)) node = other;
    }
    if (this.#lengths[node] === 0) this.#placeKey(node);
    else this.#removes++;
    this.#inserts++;
    this.#errors[node] = weights[node] as number;
    this.#recent[node] = 0;
    const slots = node * WINDOW_SLOTS;
    for (let i = 0; i < WINDOW_SLOTS; i++) this.#slots[slots + i] = 0;
    this.#hashes[node] = key.hash;
    this.#lengths[node] = key.length;
    const kept = Math.min(key.length, KEY_BYTES_KEPT);
    copyBytes(key.bytes, 0, this.#keys, this.#keyStarts[node] as number, kept);
    return node;
  }

  /** Gives a counter that is used for the first time the memory for its keys. */
  #placeKey(node: number): void {
    const start = this.#used++ * KEY_BYTES_KEPT;
    this.#keyStarts[node] = start;
    if (start < this.#keys.length) return;
    const keys = new Uint8Array(2 * start);
    keys.set(this.#keys);
    this.#keys = keys;
  }

  /** Milliseconds until the slot of this age, in slots, has left the window. */
  #endsInMs(age: number, nowMs: number): number {
    return Math.ceil((this.#slot - age + WINDOW_SLOTS) * this.#slotMs - nowMs);
  }

  /** Empties the slots that have left the window, and halves the weights. */
  #advance(nowMs: number): void {
    const slot = Math.floor(nowMs / this.#slotMs);
    const before = this.#slot;
    if (slot <= before) return;
    this.#slot = slot;
    const recent = this.#recent;
    const slots = this.#slots;
    for (let next = Math.max(before + 1, slot - WINDOW_SLOTS + 1); next <= slot; next++) {
      let at = slotIndex(next);
      for (let node = 0; node < this.#nodes; node++, at += WINDOW_SLOTS) {
        (recent[node] as number) -= slots[at] as number;
        slots[at] = 0;
      }
    }
    const decays = Math.floor(slot / DECAY_SLOTS) - Math.floor(before / DECAY_SLOTS);
    if (decays > 0) this.#decay(decays, nowMs);
  }

  #decay(times: number, nowMs: number): void {
    let factor = 1;
    for (let i = 0; i < Math.min(times, DECAYS_MAX); i++) factor /= 2;
    for (let node = 0; node < this.#nodes; node++) {
      (this.#weights[node] as number) *= factor;
      (this.#errors[node] as number) *= factor;
    }
    this.#decays += times;
    this.#lastDecayMs = nowMs;
  }
}

/** Maps a slot number to its index among a counter's slots. */
function slotIndex(slot: number): number {
  return slot & (WINDOW_SLOTS - 1);
}
