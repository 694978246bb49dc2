/**
 * The records that a stream stores: fields behind one another. See docs/internals/formats/redis-stream.md.
 *
 *   number   varint
 *   bigint   "wide": the high and the low 64 bits, each as byte count u8 | big-endian bytes. Wides sort as bytes.
 *   bytes    as they are; the last field only
 */

import { assert } from '../../../base/assert.js';
import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { bufferOver, copyBytes } from '../../../base/bytes/bytes.js';
import { putVarint } from '../../../base/bytes/codec.js';
import { pooledBytes } from '../../../base/bytes/pooled-bytes.js';
import { requireIntact } from '../../rows/intact.js';
import { type StreamId, streamId } from './stream-id.js';

const FIELD_BYTES_MAX = 18;
/** A half of more than this many bytes is written with 8. */
const SHORT_BYTES = 6;
const HALF_BYTES = 8;
/**
 * Holds a wide while it is converted. Conversions between bigint and number are slow, and these accessors need none.
 */
const WIDE = new DataView(new ArrayBuffer(2 * HALF_BYTES));
const WIDE_BYTES = new Uint8Array(WIDE.buffer);
/** Holds the fields of a record until their length is known. No record has as many as 32. */
const FIELDS = new Uint8Array(new ArrayBuffer(32 * FIELD_BYTES_MAX));

export function encodeRecord(fields: readonly (number | bigint)[], rest?: Uint8Array): Uint8Array {
  let at = 0;
  for (const field of fields) {
    if (typeof field === 'number') {
      at = putVarint(FIELDS, at, field);
    } else {
      WIDE.setBigUint64(0, field >> 64n);
      WIDE.setBigUint64(HALF_BYTES, field);
      at = putHalf(putHalf(at, 0), HALF_BYTES);
    }
  }
  assert(at <= FIELDS.length, 'stream: the record has too many fields');
  const bytes = pooledBytes(at + (rest?.length ?? 0));
  for (let i = 0; i < at; i++) bytes[i] = FIELDS[i] as number;
  if (rest !== undefined) copyBytes(rest, 0, bytes, at, rest.length);
  return bytes;
}

/** Writes the half of WIDE that begins at `start` into FIELDS, and returns the offset after it. */
function putHalf(at: number, start: number): number {
  const end = start + HALF_BYTES;
  let count = HALF_BYTES;
  while (count > 0 && WIDE_BYTES[end - count] === 0) count--;
  if (count > SHORT_BYTES) count = HALF_BYTES;
  FIELDS[at] = count;
  for (let i = 0; i < count; i++) FIELDS[at + 1 + i] = WIDE_BYTES[end - count + i] as number;
  return at + 1 + count;
}

/** Fields beyond the end read as zero or empty. */
export class RecordReader extends ByteReader {
  constructor(bytes: Uint8Array) {
    super(bytes, 0, bytes.length);
  }

  wide(): bigint {
    const hasHigh = this.#readHalf(0);
    const low = this.#readHalf(HALF_BYTES) ? WIDE.getBigUint64(HALF_BYTES) : 0n;
    return hasHigh ? streamId(WIDE.getBigUint64(0), low) : low;
  }

  rest(): Uint8Array {
    return bufferOver(this.bytes.buffer, this.bytes.byteOffset + this.at, this.end - this.at);
  }

  /** Reads a half into WIDE at `start`. Returns false, and leaves WIDE as it is, if the half has no bytes. */
  #readHalf(start: number): boolean {
    const count = this.u8();
    if (count === 0) return false;
    requireIntact(count <= HALF_BYTES);
    for (let i = 0; i < HALF_BYTES; i++) WIDE_BYTES[start + i] = i < HALF_BYTES - count ? 0 : this.u8();
    return true;
  }
}

/** The id as the key of a tree, or the name of a row. */
export function keyOfId(id: StreamId): Uint8Array {
  return encodeRecord([id]);
}

export function idOfKey(key: Uint8Array): StreamId {
  return new RecordReader(key).wide();
}

/** Decodes a record that consists of one number. */
export function numberIn(record: Uint8Array): number {
  return new RecordReader(record).read();
}
