/** A sample of the keys in recent requests. A load-based split uses it to find a key that divides the traffic of a region. */
import { compareArrays } from '../../base/bytes/bytes.js';
import { containsKey, type UserRange } from '../../base/key-range.js';
import { chooseSplitKey, type KeySample } from '../region/split-key.js';

/** One request in this many is sampled. */
const SAMPLE_INTERVAL = 16;
const SAMPLES_MAX = 256;
/** Fewer samples than this do not show reliably where the traffic goes. */
const SAMPLES_MIN = 64;

interface RequestSample extends KeySample {
  readonly needsLocality: boolean;
}

export class KeySamples {
  readonly #samples: RequestSample[] = [];
  #calls = 0;
  #sampled = 0;

  /**
   * Counts a request, and may sample its key. A new sample replaces the oldest.
   * @param needsLocality true for an `execute` call and for the rows of a collection, which are fast only within one region
   */
  record(key: Uint8Array | undefined, needsLocality = false): void {
    if (key === undefined || this.#calls++ % SAMPLE_INTERVAL !== 0) return;
    this.#samples[this.#sampled++ % SAMPLES_MAX] = { key: key.slice(), weight: 1, needsLocality };
  }

  /**
   * Returns a key that divides the traffic of the region. Returns undefined if there are too few samples, or if nearly all traffic
   * goes to one key, or to one key group whose requests need locality.
   * @param overload the load of the region, divided by the limit above which it is split
   */
  splitKey(region: UserRange, overload: number): Uint8Array | undefined {
    // Samples from before a split may belong to the other region.
    const samples = this.#samples.filter(({ key }) => containsKey(region, key));
    if (samples.length < SAMPLES_MIN) return undefined;
    samples.sort((a, b) => compareArrays(a.key, b.key));
    const keepsGroups = samples.some(({ needsLocality }) => needsLocality);
    return chooseSplitKey(samples, region, overload, keepsGroups);
  }
}
