/**
 * A large string that is changed in place, stored as a collection of fixed-size chunks so that a command costs only the
 * chunks that it touches. See docs/internals/formats/redis-string.md.
 *
 *   body   CHUNKED_PREFIX (head.ts) | length u32 | stored bytes u32 | group bits
 *   row    'c', chunk number -> the bytes of the chunk without its trailing zeros
 *
 * A chunk of zeros has no row, and a string of zeros has no id. A clear group bit means that none of the group's chunks
 * has a row, so that a scan of a sparse bitmap does not look up every chunk.
 */

import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { pooledBytes } from '../../base/bytes/pooled-bytes.js';
import { KIB } from '../../base/limits.js';
import { CHUNKED_PREFIX, encodeHead } from '../rows/head.js';
import { requireIntact } from '../rows/intact.js';
import { spend } from '../time-slice.js';
import type { Collection } from './collection.js';
import { portionsOf } from './portions.js';
import type { Piece, StringDraft } from './string-value.js';

/**
 * A change in place leaves a string of up to this length in its plain row, where programs other than the gateway can
 * read it.
 */
export const PLAIN_BYTES_MAX = 64 * KIB;

const CHUNK_BYTES = 4 * KIB; // on disk, frozen
const GROUP_CHUNKS = 64; // on disk, frozen
export const GROUP_BYTES = GROUP_CHUNKS * CHUNK_BYTES;
const CHUNK_TAG = 0x63;
const LENGTH_AT = CHUNKED_PREFIX.length;
const STORED_AT = LENGTH_AT + 4;
const GROUPS_AT = STORED_AT + 4;

interface ChangedChunk {
  /** The length of the row that the chunk replaces, or 0 if there is none. */
  readonly replacedBytes: number;
  readonly bytes: Uint8Array;
}

/** The head of a chunked string of length 0, from which a new one starts. */
export function emptyChunkedHead(): Uint8Array {
  const body = bodyOf(0, 0);
  return encodeHead('string', undefined, body, body.length);
}

export class ChunkedString implements StringDraft {
  readonly expiresAt: number;
  readonly storedBytes: number;
  readonly #collection: Collection<'string'>;
  readonly #groups: Uint8Array;
  readonly #changed = new Map<number, ChangedChunk>();
  #length: number;
  /** The row that was read last. A change usually follows a read of the same chunk. */
  #lastChunk = -1;
  #lastRow = EMPTY_BYTES;

  /** @throws RedisError if the head is corrupt */
  constructor(collection: Collection<'string'>, expiresAt: number) {
    const { body } = collection;
    requireIntact(body.length >= GROUPS_AT);
    const fields = new DataView(body.buffer, body.byteOffset, body.length);
    this.#length = fields.getUint32(LENGTH_AT);
    this.storedBytes = fields.getUint32(STORED_AT);
    this.#groups = body.subarray(GROUPS_AT);
    requireIntact(this.#groups.length === groupBytesOf(this.#length));
    this.#collection = collection;
    this.expiresAt = expiresAt;
  }

  get length(): number {
    return this.#length;
  }

  /** Pads the string with zeros if it is shorter than `length`. */
  grow(length: number): void {
    this.#length = Math.max(this.#length, length);
  }

  read(start: number, end: number): Uint8Array {
    const length = Math.max(0, Math.min(end, this.#length) - start);
    this.#collection.onAssembled(length);
    const result = Buffer.alloc(length);
    for (const { at, bytes } of this.pieces(start, end)) result.set(bytes, at - start);
    return result;
  }

  *pieces(start: number, end: number, mayStop = false): Iterable<Piece> {
    const stop = Math.min(end, this.#length);
    if (start >= stop) return;
    const { isRemote } = this.#collection;
    const firstSize = mayStop ? undefined : Infinity;
    let seenBytes = 0;
    for (const [from, to] of portionsOf(chunkAt(start), chunksIn(stop), isRemote, firstSize)) {
      this.prefetch(from * CHUNK_BYTES, to * CHUNK_BYTES);
      for (let chunk = from; chunk < to; chunk++) {
        if (!this.#mayHaveRow(chunk) && !this.#changed.has(chunk)) continue;
        const base = chunk * CHUNK_BYTES;
        const at = Math.max(start, base);
        const bytes = this.#bytesOf(chunk);
        seenBytes += bytes.length;
        yield { at, bytes: bytes.subarray(at - base, stop - base) };
      }
    }
    // A row that another program has deleted looks like a chunk of zeros. Only a read of the whole string can tell them
    // apart.
    if (start === 0 && stop === this.#length && this.#changed.size === 0) requireIntact(seenBytes === this.storedBytes);
  }

  prefetch(start: number, end: number): void {
    this.#collection.prefetch(CHUNK_TAG, () => this.#possibleRows(start, end));
  }

  isHole(start: number, end: number): boolean {
    return this.#changed.size === 0 && this.#possibleRows(start, end).next().done === true;
  }

  write(at: number, bytes: Uint8Array): void {
    const end = at + bytes.length;
    this.prefetch(at, end);
    for (let from = at; from < end;) {
      const chunk = chunkAt(from);
      const base = chunk * CHUNK_BYTES;
      const to = Math.min(end, base + CHUNK_BYTES);
      const old = this.#bytesOf(chunk);
      this.#changed.set(chunk, {
        replacedBytes: this.#changed.get(chunk)?.replacedBytes ?? old.length,
        bytes: withoutTrailingZeros(patched(old, from - base, bytes.subarray(from - at, to - at))),
      });
      from = to;
    }
  }

  save(): void {
    const collection = this.#collection;
    let { storedBytes } = this;
    for (const { replacedBytes, bytes } of this.#changed.values()) storedBytes += bytes.length - replacedBytes;
    requireIntact(storedBytes >= 0 && storedBytes <= this.#length);
    const body = bodyOf(this.#length, storedBytes);
    if (storedBytes === 0) {
      collection.dropRows();
    } else {
      body.set(this.#groups, GROUPS_AT);
      for (const [chunk, { replacedBytes, bytes }] of this.#changed) {
        if (bytes.length > 0) {
          const at = GROUPS_AT + groupByteOf(chunk);
          body[at] = (body[at] as number) | groupMaskOf(chunk);
          collection.put(CHUNK_TAG, chunk, bytes);
        } else if (replacedBytes > 0) {
          collection.delete(CHUNK_TAG, chunk);
        }
      }
    }
    collection.save(body);
  }

  #mayHaveRow(chunk: number): boolean {
    // A pass over the holes of a sparse string reads no row.
    spend(4);
    return ((this.#groups[groupByteOf(chunk)] ?? 0) & groupMaskOf(chunk)) !== 0;
  }

  *#possibleRows(start: number, end: number): Generator<number, void> {
    const stop = chunksIn(Math.min(end, this.#length));
    for (let chunk = chunkAt(start); chunk < stop; chunk++) if (this.#mayHaveRow(chunk)) yield chunk;
  }

  #bytesOf(chunk: number): Uint8Array {
    const changed = this.#changed.get(chunk);
    if (changed !== undefined) return changed.bytes;
    if (!this.#mayHaveRow(chunk)) return EMPTY_BYTES;
    if (chunk !== this.#lastChunk) {
      this.#lastRow = this.#collection.get(CHUNK_TAG, chunk) ?? EMPTY_BYTES;
      this.#lastChunk = chunk;
    }
    requireIntact(this.#lastRow.length <= CHUNK_BYTES);
    return this.#lastRow;
  }
}

const chunkAt = (offset: number): number => Math.floor(offset / CHUNK_BYTES);
const chunksIn = (length: number): number => Math.ceil(length / CHUNK_BYTES);
const groupBytesOf = (length: number): number => Math.ceil(length / (8 * GROUP_BYTES));
const groupByteOf = (chunk: number): number => Math.floor(chunk / (8 * GROUP_CHUNKS));
const groupMaskOf = (chunk: number): number => 1 << (Math.floor(chunk / GROUP_CHUNKS) % 8);

/** Builds a body whose group bits are all clear. */
function bodyOf(length: number, storedBytes: number): Buffer {
  const body = pooledBytes(GROUPS_AT + groupBytesOf(length));
  body.set(CHUNKED_PREFIX);
  body.writeUInt32BE(length, LENGTH_AT);
  body.writeUInt32BE(storedBytes, STORED_AT);
  return body.fill(0, GROUPS_AT);
}

/** Returns `old` with `part` written at `offset`. Neither is modified. */
function patched(old: Uint8Array, offset: number, part: Uint8Array): Uint8Array {
  if (offset === 0 && part.length >= old.length) return part;
  const bytes = pooledBytes(Math.max(old.length, offset + part.length));
  bytes.set(old);
  bytes.fill(0, old.length);
  bytes.set(part, offset);
  return bytes;
}

function withoutTrailingZeros(bytes: Uint8Array): Uint8Array {
  let { length } = bytes;
  while (length > 0 && bytes[length - 1] === 0) length--;
  return length === 0 ? EMPTY_BYTES : bytes.subarray(0, length);
}
