/** Writes the fields of RDB into one growing buffer. Strings are not compressed. */

import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { bufferOver } from '../../base/bytes/bytes.js';
import { parseInteger } from '../arguments/data-arguments.js';
import { PREFIX } from './format.js';

export class RdbOutput extends ByteWriter {
  readonly #word = Buffer.alloc(8);

  /** A view of what was written. */
  get written(): Buffer {
    return bufferOver(this.bytes.buffer, 0, this.length);
  }

  /** Little-endian, signed or not, of up to 4 bytes. */
  fixed(value: number, width: number): void {
    for (let i = 0; i < width; i++) this.u8((value >> (8 * i)) & 0xff);
  }

  int64(value: number | bigint): void {
    this.#word.writeBigInt64LE(BigInt(value));
    this.raw(this.#word);
  }

  double(value: number): void {
    this.#word.writeDoubleLE(value);
    this.raw(this.#word);
  }

  /** An unsigned number of up to 64 bits, in the encoding of lengths. */
  number(value: number | bigint): void {
    if (value < 2 ** 6) {
      this.u8(Number(value));
    } else if (value < 2 ** 14) {
      this.u8(PREFIX.length14 | (Number(value) >> 8));
      this.u8(Number(value) & 0xff);
    } else {
      const isLong = value >= 2 ** 32;
      this.u8(isLong ? PREFIX.length64 : PREFIX.length32);
      this.#word.writeBigUInt64BE(BigInt(value));
      this.raw(this.#word.subarray(isLong ? 0 : 4));
    }
  }

  string(bytes: Uint8Array): void {
    const value = parseInteger(bytes);
    if (typeof value !== 'number' || !fitsBits(value, 32)) {
      this.number(bytes.length);
      this.raw(bytes);
      return;
    }
    const prefix = fitsBits(value, 8) ? PREFIX.int8 : fitsBits(value, 16) ? PREFIX.int16 : PREFIX.int32;
    this.u8(prefix);
    this.fixed(value, 1 << (prefix - PREFIX.int8));
  }
}

/** True if the value fits into a signed integer of `bits` bits. */
export function fitsBits(value: number | bigint, bits: number): boolean {
  return value >= -(2 ** (bits - 1)) && value < 2 ** (bits - 1);
}
