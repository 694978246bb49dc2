/**
 * Large values that were read or written last. They lie in the value log, where a value is read and checked as a whole:
 * commands that want a few bytes of one (GETBIT, GETRANGE, SETBIT) would pay for all of it each time.
 *
 * A value is kept with the sequence number of its entry, and given out only while that is the newest of its key: whoever
 * writes the key need not tell.
 */
import { KIB, MIB } from '../../../base/limits.js';

/** Shorter values are not kept. */
export const LARGE_BYTES_MIN = 16 * KIB;
const BYTES_MAX = 64 * MIB;

interface LargeValue {
  readonly seq: number;
  readonly bytes: Uint8Array;
}

export class LargeValues {
  /** By the name of the key; used longest ago first. */
  readonly #values: Map<string, LargeValue>;
  #bytes: number;

  constructor() {
    this.#values = new Map();
    this.#bytes = 0;
  }

  get isEmpty(): boolean {
    return this.#values.size === 0;
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** The value of the entry `seq` of a key. Nobody alters it. */
  find(name: string, seq: number): Uint8Array | undefined {
    const value = this.#remove(name);
    if (value?.seq !== seq) return undefined;
    this.#add(name, value);
    return value.bytes;
  }

  /** Nobody alters the bytes any more. */
  keep(name: string, seq: number, bytes: Uint8Array): void {
    this.#remove(name);
    if (bytes.length < LARGE_BYTES_MIN || bytes.length > BYTES_MAX) return;
    this.#add(name, { seq, bytes });
    for (const oldest of this.#values.keys()) {
      if (this.#bytes <= BYTES_MAX) return;
      this.#remove(oldest);
    }
  }

  #add(name: string, value: LargeValue): void {
    this.#values.set(name, value);
    this.#bytes += value.bytes.length;
  }

  #remove(name: string): LargeValue | undefined {
    const value = this.#values.get(name);
    if (value === undefined) return undefined;
    this.#values.delete(name);
    this.#bytes -= value.bytes.length;
    return value;
  }
}
