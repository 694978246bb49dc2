/** A few of the keys that clients use, drawn evenly from their calls: they show where the traffic of a region could be cut in two. */
import { compareArrays } from '../../base/bytes.js';

/** One of so many calls is noted. */
const EACH = 16;
const KEPT_MAX = 256;
/** Fewer say nothing. */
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

  /** Later ones take the place of the oldest. */
  note(key: Uint8Array | undefined): void {
    if (key === undefined || this.#calls++ % EACH !== 0) return;
    this.#keys[this.#noted++ % KEPT_MAX] = key.slice();
  }

  /**
   * The key with about as much traffic below it as from it on; undefined: there was too little, or a cut anywhere would leave three
   * quarters on one side, because that is the traffic of one row.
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
