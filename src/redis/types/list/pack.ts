/**
 * A pack holds neighbouring items of a list in one piece of memory, like the listpack of Redis. Packs never change. See
 * docs/internals/formats/redis-list.md.
 *
 *   item       varint (2 * payload length + is reference), of 1 or 2 bytes | payload
 *   payload    the element, or a reference to its row (element-rows.ts)
 */

import { copyBytes } from '../../../base/bytes/bytes.js';
import { putVarint, varintLength } from '../../../base/bytes/codec.js';
import { pooledBytes } from '../../../base/bytes/pooled-bytes.js';
import { requireIntact } from '../../rows/intact.js';

export function itemBytes(payloadLength: number): number {
  return varintLength(2 * payloadLength) + payloadLength;
}

/** Returns the offset after the item. Requires a payload below 8 KiB. */
export function putItem(bytes: Uint8Array, at: number, payload: Uint8Array, isReference: boolean): number {
  const start = putVarint(bytes, at, 2 * payload.length + (isReference ? 1 : 0));
  copyBytes(payload, 0, bytes, start, payload.length);
  return start + payload.length;
}

export function isReferenceAt(bytes: Uint8Array, at: number): boolean {
  return ((bytes[at] as number) & 1) === 1;
}

export function payloadStart(bytes: Uint8Array, at: number): number {
  return at + 1 + ((bytes[at] as number) >> 7);
}

export function itemEnd(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  if (first < 0x80) return at + 1 + (first >> 1);
  return at + 2 + ((first & 0x7f) >> 1) + ((bytes[at + 1] as number) << 6);
}

/** `count` items in bytes[start, end). */
export class Pack {
  constructor(
    readonly bytes: Uint8Array,
    readonly start: number,
    readonly end: number,
    readonly count: number,
  ) {}

  /** Validates stored bytes and wraps them in a pack. @throws RedisError unless they are exactly `count` items */
  static stored(bytes: Uint8Array, start: number, end: number, count: number): Pack {
    const pack = new Pack(bytes, start, end, count);
    requireIntact(end <= bytes.length && count <= pack.size && pack.#skip(start, count) === end);
    return pack;
  }

  /** The size in bytes. */
  get size(): number {
    return this.end - this.start;
  }

  /** The items [from, to), without a copy. Either bound may lie outside the pack. */
  slice(from: number, to = this.count): Pack {
    const first = Math.max(from, 0);
    const count = Math.min(to, this.count) - first;
    if (count <= 0) return EMPTY_PACK;
    if (count === this.count) return this;
    const start = this.#skip(this.start, first);
    return new Pack(this.bytes, start, to >= this.count ? this.end : this.#skip(start, count), count);
  }

  /** How many of the first items it takes to reach `size` bytes; all when the pack is shorter. */
  countToReach(size: number): number {
    const end = Math.min(this.start + size, this.end);
    let count = 0;
    for (let at = this.start; at < end; at = itemEnd(this.bytes, at)) count++;
    return count;
  }

  /** Pieces of about equal size. Only a single item makes a piece longer than `sizeMax`. */
  split(sizeMax: number): Pack[] {
    const target = this.size / Math.ceil(this.size / sizeMax);
    const pieces: Pack[] = [];
    for (let at = this.start; at < this.end;) {
      const start = at;
      let count = 0;
      do {
        at = itemEnd(this.bytes, at);
        count++;
      } while (at < this.end && at - start < target && itemEnd(this.bytes, at) - start <= sizeMax);
      pieces.push(new Pack(this.bytes, start, at, count));
    }
    return pieces;
  }

  /** Returns the offset after the copy. */
  copyTo(target: Uint8Array, at: number): number {
    copyBytes(this.bytes, this.start, target, at, this.size);
    return at + this.size;
  }

  #skip(from: number, count: number): number {
    const { bytes } = this;
    let at = from;
    for (let i = 0; i < count; i++) at = itemEnd(bytes, at);
    return at;
  }
}

export const EMPTY_PACK = new Pack(new Uint8Array(0), 0, 0, 0);

export function joinPacks(packs: readonly Pack[]): Pack {
  let size = 0;
  let count = 0;
  for (const pack of packs) {
    size += pack.size;
    count += pack.count;
  }
  const bytes = pooledBytes(size);
  let at = 0;
  for (const pack of packs) at = pack.copyTo(bytes, at);
  return new Pack(bytes, 0, size, count);
}
