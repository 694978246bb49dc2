/**
 * Reads the fields of RDB from bytes that may come in pieces. Parsers are generators: they read through `whole`, which
 * yields MORE until a field has arrived. So one parser serves RESTORE, which has all bytes, and a file of any size.
 */

import { bufferOver } from '../../base/bytes/bytes.js';
import { integerBytes, narrow, STRING_BYTES_MAX } from '../arguments/data-arguments.js';
import { check, PREFIX, RdbError } from './format.js';
import { expandLzf } from './lzf.js';

/** Yielded by a parser that needs more input. It can resume when the input has `wanted` bytes. */
export const MORE = Symbol('more');

export type Parser<Item, Result = void> = Generator<Item | typeof MORE, Result, undefined>;

export const CUT_SHORT = new RdbError('it ends too early');

/** All methods throw RdbError. Buffers that they return are views, and stay valid. */
export class RdbInput {
  bytes: Buffer;
  at = 0;
  /** After MORE: the length that `bytes` needs at least. */
  wanted = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.at === this.bytes.length;
  }

  /** Retries `read` until enough input has arrived. `read` must have no other side effects. */
  *whole<T>(read: () => T): Parser<never, T> {
    for (;;) {
      const start = this.at;
      try {
        return read();
      } catch (error) {
        if (error !== CUT_SHORT) throw error;
      }
      this.at = start;
      yield MORE;
    }
  }

  u8(): number {
    return this.bytes[this.#take(1)] as number;
  }

  raw(length: number): Buffer {
    return bufferOver(this.bytes.buffer, this.bytes.byteOffset + this.#take(length), length);
  }

  /** Little-endian, of up to 4 bytes. */
  unsigned(width: number): number {
    return this.bytes.readUIntLE(this.#take(width), width);
  }

  /** Little-endian, of up to 4 bytes or of 8. */
  signed(width: number): number | bigint {
    const at = this.#take(width);
    return width === 8 ? narrow(this.bytes.readBigInt64LE(at)) : this.bytes.readIntLE(at, width);
  }

  /** An unsigned number of up to 64 bits, in the encoding of lengths. */
  number(): number | bigint {
    const first = this.u8();
    if (first < PREFIX.length14) return first;
    if (first < PREFIX.length32) return ((first - PREFIX.length14) << 8) | this.u8();
    if (first === PREFIX.length32) return this.bytes.readUInt32BE(this.#take(4));
    check(first === PREFIX.length64, 'a length is damaged');
    return narrow(this.bytes.readBigUInt64BE(this.#take(8)));
  }

  length(): number {
    const length = this.number();
    check(typeof length === 'number', 'a length is damaged');
    return length;
  }

  string(): Buffer {
    const first = this.bytes[this.at] ?? 0;
    if (first < PREFIX.int8) return this.raw(this.#stringLength());
    this.at++;
    if (first <= PREFIX.int32) return integerBytes(this.signed(1 << (first - PREFIX.int8)));
    check(first === PREFIX.lzf, 'a string is damaged');
    const stored = this.#stringLength();
    const length = this.#stringLength();
    return expandLzf(this.raw(stored), length);
  }

  #stringLength(): number {
    const length = this.length();
    check(length <= STRING_BYTES_MAX, 'a string is longer than 512 MiB');
    return length;
  }

  /** Returns where the bytes begin. */
  #take(length: number): number {
    const start = this.at;
    if (start + length > this.bytes.length) {
      this.wanted = start + length;
      throw CUT_SHORT;
    }
    this.at += length;
    return start;
  }
}

/** Reads a count, then that many items. */
export function* counted<T>(input: RdbInput, read: () => T): Parser<T> {
  for (let left = yield* input.whole(() => input.length()); left > 0; left--) {
    yield yield* input.whole(read);
  }
}

/** Reads a count, then runs the parser that many times. */
export function* repeated<T>(input: RdbInput, parse: () => Parser<T, unknown>): Parser<T> {
  for (let left = yield* input.whole(() => input.length()); left > 0; left--) yield* parse();
}
