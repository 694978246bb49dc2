/** A sample of the keys in recent requests. A load-based split uses it to find a key that halves the traffic of a region. */
import { compareArrays } from '../../base/bytes.js';

/** One request in this many is sampled. */
const EACH = 16;
const KEPT_MAX = 256;
/** With fewer samples than this, there is no reliable median. */
const LEAST = 64;

export class KeySamples {
  readonly #keys: Uint8Array[];
  #calls: number;
  #noted: number;

  constructor() {
    this.#keys = [];
    this.#calls = 0;
    this.#noted = 0;
  }

  /** Counts a request, and may sample its key. A new sample replaces the oldest. */
  note(key: Uint8Array | undefined): void {
    if (key === undefined || this.#calls++ % EACH !== 0) return;
    this.#keys[this.#noted++ % KEPT_MAX] = key.slice();
  }

  /**
   * Returns a key with about half of the traffic below it. Returns undefined if there are too few samples, or if one hot key
   * makes every split leave more than three quarters of the traffic on one side.
   */
  middle(): Uint8Array | undefined {
    const keys = [...this.#keys].sort(compareArrays);
    if (keys.length < LEAST) return undefined;
    const isBorder = (at: number): boolean =>
      compareArrays(keys[at - 1] as Uint8Array, keys[at] as Uint8Array) < 0;
    const half = keys.length >>> 1;
    for (let away = 0; away <= half >>> 1; away++) {
      const at = [half - away, half + away].find(isBorder);
      if (at !== undefined) return keys[at];
    }
    return undefined;
  }
}
