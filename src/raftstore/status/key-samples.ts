/** A sample of the keys in recent requests. A load-based split uses it to find a key that halves the traffic of a region. */
import { compareArrays } from '../../base/bytes.js';

/** One request in this many is sampled. */
const SAMPLE_INTERVAL = 16;
const SAMPLES_MAX = 256;
/** With fewer samples than this, there is no reliable median. */
const SAMPLES_MIN = 64;

export class KeySamples {
  readonly #keys: Uint8Array[];
  #calls: number;
  #sampled: number;

  constructor() {
    this.#keys = [];
    this.#calls = 0;
    this.#sampled = 0;
  }

  /** Counts a request, and may sample its key. A new sample replaces the oldest. */
  record(key: Uint8Array | undefined): void {
    if (key === undefined || this.#calls++ % SAMPLE_INTERVAL !== 0) return;
    this.#keys[this.#sampled++ % SAMPLES_MAX] = key.slice();
  }

  /**
   * Returns a key with about half of the traffic below it. Returns undefined if there are too few samples, or if one hot key
   * makes every split leave more than three quarters of the traffic on one side.
   */
  medianKey(): Uint8Array | undefined {
    const keys = [...this.#keys].sort(compareArrays);
    if (keys.length < SAMPLES_MIN) return undefined;
    const isBoundary = (at: number): boolean =>
      compareArrays(keys[at - 1] as Uint8Array, keys[at] as Uint8Array) < 0;
    const half = keys.length >>> 1;
    for (let away = 0; away <= half >>> 1; away++) {
      const at = [half - away, half + away].find(isBoundary);
      if (at !== undefined) return keys[at];
    }
    return undefined;
  }
}
