/**
 * Interns command names as Buffers. Almost every command starts with a name that was seen before, and finding it here
 * is cheaper than creating a view of the input. All connections of a gateway share one cache. It is direct-mapped and
 * the latest name wins its slot, so a client that sends unusual names can only cause misses.
 */

/** Longer names are not kept. */
const NAME_BYTES_MAX = 16;
const PLACES = 256;

const EMPTY = Buffer.alloc(0);

export class NameCache {
  readonly #names: Buffer[] = new Array<Buffer>(PLACES).fill(EMPTY);

  /** Returns the interned, read-only Buffer for `bytes[start, end)`, or undefined if the name is empty or too long. */
  find(bytes: Uint8Array, start: number, end: number): Buffer | undefined {
    const length = end - start;
    if (length < 1 || length > NAME_BYTES_MAX) return undefined;
    const place = placeOf(bytes[start] as number, bytes[end - 1] as number, length);
    const name = this.#names[place] as Buffer;
    if (name.length !== length) return this.#keep(place, bytes, start, length);
    for (let i = 0; i < length; i++) {
      if (name[i] !== bytes[start + i]) return this.#keep(place, bytes, start, length);
    }
    return name;
  }

  #keep(place: number, bytes: Uint8Array, start: number, length: number): Buffer {
    const name = Buffer.allocUnsafeSlow(length);
    for (let i = 0; i < length; i++) name[i] = bytes[start + i] as number;
    this.#names[place] = name;
    return name;
  }
}

function placeOf(first: number, last: number, length: number): number {
  return (first + 7 * last + 31 * length) & (PLACES - 1);
}
