/**
 * The records that a stream stores: fields behind one another. See docs/internals/formats/redis-stream.md.
 *
 *   number   varint
 *   bigint   "wide": the high and the low 64 bits, each as byte count u8 | big-endian bytes. Wides sort as bytes.
 *   bytes    as they are; the last field only
 */
import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { bufferOver, copyBytes } from '../../../base/bytes/bytes.js';
import { putVarint } from '../../../base/bytes/codec.js';
import { pooledBytes } from '../../protocol/pooled-bytes.js';
import { msOf, seqOf, type StreamId, streamId } from './stream-id.js';

const FIELD_BYTES_MAX = 18;
/** Values of up to this many bytes are handled as a number, which is faster than a bigint. */
const LOW_BYTES = 6;
const LOW_END = 2n ** 48n;

export function encodeRecord(fields: readonly (number | bigint)[], rest?: Uint8Array): Uint8Array {
  const restLength = rest?.length ?? 0;
  const bytes = pooledBytes(FIELD_BYTES_MAX * fields.length + restLength);
  let at = 0;
  for (const field of fields) {
    if (typeof field === 'number') at = putVarint(bytes, at, field);
    else at = putHalf(bytes, putHalf(bytes, at, msOf(field)), seqOf(field));
  }
  if (rest !== undefined) copyBytes(rest, 0, bytes, at, restLength);
  return bufferOver(bytes.buffer, bytes.byteOffset, at + restLength);
}

/** Writes one 64-bit half of a wide. A value of 2^48 or more always takes 8 bytes. */
function putHalf(bytes: Buffer, at: number, half: bigint): number {
  if (half >= LOW_END) {
    bytes[at] = 8;
    return bytes.writeBigUInt64BE(half, at + 1);
  }
  const value = Number(half);
  let count = 0;
  for (let bound = 1; bound <= value; bound *= 256) count++;
  bytes[at] = count;
  return count === 0 ? at + 1 : bytes.writeUIntBE(value, at + 1, count);
}

/** Fields beyond the end read as zero or empty. */
export class RecordReader extends ByteReader {
  constructor(bytes: Uint8Array) {
    super(bytes, 0, bytes.length);
  }

  wide(): bigint {
    return streamId(this.#half(), this.#half());
  }

  rest(): Uint8Array {
    return bufferOver(this.bytes.buffer, this.bytes.byteOffset + this.at, this.end - this.at);
  }

  #half(): bigint {
    const count = this.u8();
    if (count <= LOW_BYTES) return this.#bigEndian(count);
    return this.#bigEndian(count - LOW_BYTES) * LOW_END + this.#bigEndian(LOW_BYTES);
  }

  #bigEndian(count: number): bigint {
    if (count === 0) return 0n;
    let value = 0;
    for (let i = 0; i < count; i++) value = value * 256 + this.u8();
    return BigInt(value);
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
