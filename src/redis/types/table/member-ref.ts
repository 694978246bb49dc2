/** A ref is a short, unique stand-in for the name of a member. A short name is its own ref. */
// eslint-disable-next-line no-restricted-imports -- a hash is a pure function
import { createHash } from 'node:crypto';
import { watchName } from '../../backend.js';
import { ELEMENT_STEPS, spend } from '../../time-slice.js';

/** A name of this length or more is long. Its ref has exactly this length, so it is not the ref of a short name. */
export const LONG_NAME_BYTES = 256; // on disk, frozen
const DIGEST_BYTES = 32;
/** A Set of V8 holds 2^24 entries at most. */
const SET_ENTRIES_MAX = 2 ** 23;

export function refOf(name: Uint8Array): Uint8Array {
  spend(ELEMENT_STEPS + name.length);
  if (name.length < LONG_NAME_BYTES) return name;
  const digest = createHash('sha256').update(name).digest();
  return Buffer.concat([name.subarray(0, LONG_NAME_BYTES - DIGEST_BYTES), digest]);
}

/** A set of names in memory. It keeps their refs only. */
export class NameSet {
  #last = new Set<string>();
  readonly #parts = [this.#last];

  has(name: Uint8Array): boolean {
    return this.#holds(watchName(refOf(name)));
  }

  /** Adds a name. Returns true if it is new. */
  add(name: Uint8Array): boolean {
    const text = watchName(refOf(name));
    if (this.#holds(text)) return false;
    if (this.#last.size === SET_ENTRIES_MAX) this.#parts.push((this.#last = new Set()));
    this.#last.add(text);
    return true;
  }

  #holds(text: string): boolean {
    return this.#parts.some((part) => part.has(text));
  }
}
