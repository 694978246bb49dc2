/**
 * The small form of a member table: all members in the body, the oldest first. See
 * docs/internals/formats/redis-hash-set.md.
 *
 *   flags u8 | size u8 | for each member: name length varint, name, value length varint, value
 *
 * Bytes of members are never overwritten, so views of them stay valid: a change appends, or makes a new buffer.
 */

import { bufferOver, copyBytes, equalBytes } from '../../../base/bytes/bytes.js';
import { putVarint, varintLength } from '../../../base/bytes/codec.js';
import { pooledCopy, pooledShifted } from '../../../base/bytes/pooled-bytes.js';
import { requireIntact } from '../../rows/intact.js';
import { spend } from '../../time-slice.js';
import type { Members } from './members.js';
import { varintAt, varintEnd } from './varint-at.js';

const SIZE_AT = 1;
const HEADER_BYTES = 2;
const MEMBERS_MAX = 128;
const BODY_BYTES_MAX = 900;
const NOT_FOUND = -1;
/** Up to this length, a copy is cheaper than a view. */
const COPIED_BYTES_MAX = 32;
/** The spare bytes of a new table, which is usually given several members at once. */
const NEW_SPARE_BYTES = 128;
const EMPTY_BODY: Uint8Array = Buffer.alloc(HEADER_BYTES);

export class PackedMembers implements Members {
  size: number;
  /** The length of the body. */
  bytes: number;
  #body: Uint8Array;
  /** True if this object allocated the buffer. A buffer that came from the backend must not be modified. */
  #isOwn = false;

  /** An empty body has no members. */
  constructor(body: Uint8Array) {
    this.#body = body.length === 0 ? EMPTY_BODY : body;
    this.size = this.#body[SIZE_AT] as number;
    this.bytes = this.#body.length;
    requireIntact(this.bytes >= HEADER_BYTES);
  }

  /** True if the table still fits the packed form after this member is set. */
  hasRoomFor(name: Uint8Array, value: Uint8Array): boolean {
    const grown = this.bytes + sizedLength(value);
    if (this.size < MEMBERS_MAX && grown + sizedLength(name) <= BODY_BYTES_MAX) return true;
    const at = this.#findValue(name);
    return at !== NOT_FOUND && grown - (this.#skip(at) - at) <= BODY_BYTES_MAX;
  }

  get(name: Uint8Array): Uint8Array | undefined {
    const at = this.#findValue(name);
    return at === NOT_FOUND ? undefined : this.#view(at);
  }

  valueLength(name: Uint8Array): number | undefined {
    const at = this.#findValue(name);
    return at === NOT_FOUND ? undefined : varintAt(this.#body, at);
  }

  set(name: Uint8Array, value: Uint8Array): boolean {
    const at = this.#findValue(name);
    if (at === NOT_FOUND) {
      this.#append(name, value);
      return true;
    }
    this.#splice(at, this.#skip(at), sizedLength(value), 0);
    this.#put(at, value);
    return false;
  }

  delete(name: Uint8Array): boolean {
    const at = this.#findValue(name);
    if (at === NOT_FOUND) return false;
    this.#splice(at - sizedLength(name), this.#skip(at), 0, 0);
    this.size--;
    return true;
  }

  nameAt(slot: number): Uint8Array {
    spend(this.bytes);
    let at = HEADER_BYTES;
    for (let i = 0; i < 2 * slot; i++) at = this.#skip(at);
    return this.#view(at);
  }

  namesByAge(): Uint8Array[] {
    const names: Uint8Array[] = [];
    for (let at = HEADER_BYTES; at < this.bytes; at = this.#skip(this.#skip(at))) {
      names.push(this.#view(at));
    }
    return names;
  }

  entries(): [name: Uint8Array, value: Uint8Array][] {
    const entries: [Uint8Array, Uint8Array][] = [];
    for (let at = HEADER_BYTES; at < this.bytes;) {
      const valueAt = this.#skip(at);
      entries.push([this.#view(at), this.#view(valueAt)]);
      at = this.#skip(valueAt);
    }
    return entries;
  }

  /** The body to save: the first `bytes` bytes of the result. */
  encode(flags: number): Uint8Array {
    if (!this.#isOwn) this.#splice(this.bytes, this.bytes, 0, 0);
    this.#body[0] = flags;
    this.#body[SIZE_AT] = this.size;
    return this.#body;
  }

  /** The offset of the value length of a member. */
  #findValue(name: Uint8Array): number {
    spend(this.bytes);
    const body = this.#body;
    for (let at = HEADER_BYTES; at < this.bytes;) {
      const length = varintAt(body, at);
      const start = varintEnd(body, at);
      if (length === name.length && equalBytes(body, start, name, 0, length)) return start + length;
      at = this.#skip(start + length);
    }
    return NOT_FOUND;
  }

  #skip(at: number): number {
    const end = varintEnd(this.#body, at) + varintAt(this.#body, at);
    requireIntact(end <= this.bytes);
    return end;
  }

  #view(at: number): Uint8Array {
    const body = this.#body;
    const start = varintEnd(body, at);
    const length = this.#skip(at) - start;
    return length <= COPIED_BYTES_MAX
      ? pooledCopy(body, start, length)
      : bufferOver(body.buffer, body.byteOffset + start, length);
  }

  #append(name: Uint8Array, value: Uint8Array): void {
    const at = this.bytes;
    const length = sizedLength(name) + sizedLength(value);
    if (at + length <= this.#body.length) this.bytes += length;
    // Most commands add one member. From the second on, leave room for more.
    else this.#splice(at, at, length, this.#isOwn ? at : this.size === 0 ? NEW_SPARE_BYTES : 0);
    this.#put(this.#put(at, name), value);
    this.size++;
  }

  #put(at: number, bytes: Uint8Array): number {
    const start = putVarint(this.#body, at, bytes.length);
    copyBytes(bytes, 0, this.#body, start, bytes.length);
    return start + bytes.length;
  }

  /** Makes a new buffer with a gap instead of [start, end), and with spare bytes at its end. */
  #splice(start: number, end: number, gap: number, spare: number): void {
    const rest = this.bytes - end;
    this.#body = pooledShifted(this.#body, end, start + gap, start + gap + rest + spare);
    this.#isOwn = true;
    this.bytes = start + gap + rest;
  }
}

function sizedLength({ length }: Uint8Array): number {
  return varintLength(length) + length;
}
