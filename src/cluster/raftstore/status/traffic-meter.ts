/**
 * Measures the read and write rates of a replica. The rates cover the current and the previous time window, so old
 * traffic drops out.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { containsKey, type UserRange } from '../../../base/key-range.js';
import { isInternalName, splitCollectionKey } from '../../../base/rows/collection-key.js';
import type { Traffic } from '../../rpc/messages/status.js';
import { chooseSplitKey, type KeySample } from '../region/split-key.js';

const WINDOW_MS = 5_000;

/** One request in this many is sampled. */
const SAMPLE_INTERVAL = 16;
const SAMPLES_MAX = 256;
/** Fewer samples than this do not show reliably where the traffic goes. */
const SAMPLES_MIN = 64;

interface TimeWindow {
  reads: number;
  writes: number;
  readBytes: number;
  writtenBytes: number;
  readonly fromMs: number;
}

const newWindow = (fromMs: number): TimeWindow => {
  return { reads: 0, writes: 0, readBytes: 0, writtenBytes: 0, fromMs };
};

interface RequestSample extends KeySample {
  readonly needsLocality: boolean;
}

export class TrafficMeter {
  /** A sample of the keys in recent requests. */
  readonly keys = new KeySamples();
  #current: TimeWindow;
  #previous: TimeWindow;

  /** `nowMs` is a monotonic time, here and in all methods. */
  constructor(nowMs: number) {
    this.#current = newWindow(nowMs);
    this.#previous = this.#current;
  }

  addReads(rows: number, bytes: number): void {
    this.#current.reads += rows;
    this.#current.readBytes += bytes;
  }

  addWrites(rows: number, bytes: number): void {
    this.#current.writes += rows;
    this.#current.writtenBytes += bytes;
  }

  /** Starts a new window when the current one is over. Call it at least once per window. */
  tick(nowMs: number): void {
    if (nowMs - this.#current.fromMs < WINDOW_MS) return;
    this.#previous = this.#current;
    this.#current = newWindow(nowMs);
  }

  /** The rates per second, rounded to integers. */
  rates(nowMs: number): Traffic {
    const [now, before] = [this.#current, this.#previous];
    // During the first window, both fields refer to the same object.
    const share = now === before ? 0 : 1;
    const seconds = Math.max(1, (nowMs - before.fromMs) / 1000);
    const rate = (a: number, b: number): number => Math.round((a + share * b) / seconds);
    return {
      reads: rate(now.reads, before.reads),
      writes: rate(now.writes, before.writes),
      readBytes: rate(now.readBytes, before.readBytes),
      writtenBytes: rate(now.writtenBytes, before.writtenBytes),
    };
  }
}

/**
 * A sample of the keys in recent requests. A load-based split uses it to find a key that divides the traffic of a
 * region.
 */
export class KeySamples {
  readonly #samples: RequestSample[] = [];
  #calls = 0;
  #sampled = 0;

  /**
   * Counts a request, and may sample its key. A new sample replaces the oldest.
   * @param needsLocality true for an `execute` call and for the rows of a Redis collection, which are fast only within
   * one region
   */
  record(key: Uint8Array | undefined, needsLocality = false): void {
    if (key === undefined || this.#calls++ % SAMPLE_INTERVAL !== 0) return;
    this.#samples[this.#sampled++ % SAMPLES_MAX] = { key: key.slice(), weight: 1, needsLocality };
  }

  /**
   * Returns a key that divides the traffic of the region. Returns undefined if there are too few samples, or if nearly
   * all traffic goes to one key, or to one key group whose requests need locality.
   * @param overload the load of the region, divided by the limit above which it is split
   */
  splitKey(region: UserRange, overload: number): Uint8Array | undefined {
    // Samples from before a split may belong to the other region.
    const samples = this.#samples.filter(({ key }) => containsKey(region, key));
    if (samples.length < SAMPLES_MIN) return undefined;
    samples.sort((a, b) => compareArrays(a.key, b.key));
    const keepsGroups = samples.some(({ key, needsLocality }) => needsLocality || isOfDefinedCollection(key));
    return chooseSplitKey(samples, region, overload, keepsGroups);
  }
}

/**
 * True for a row, an index entry or the definition of a defined collection. Each write touches all three, and needs a
 * two-phase commit once they lie in different regions. They form one key group, because their keys share a prefix that
 * ends with a zero byte.
 */
function isOfDefinedCollection(key: Uint8Array): boolean {
  return splitCollectionKey(key)?.names.some(isInternalName) === true;
}
