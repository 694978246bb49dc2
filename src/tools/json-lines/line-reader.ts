/**
 * Splits chunks of bytes into lines, and tracks the position of each: its line number, its end offset, and the checksum
 * of all bytes up to there. It holds one chunk and one line in memory.
 *
 * Lines end with 0x0A. A last line without one is returned by `finish`. A chunk is borrowed until the next call of
 * `push`.
 */

import { asBuffer } from '../../base/bytes/bytes.js';
import { crc32 } from '../../base/bytes/crc32.js';
import { NokvError } from '../../base/errors.js';
import { LINE_BYTES_MAX, MIB } from '../../base/limits.js';
import { memorySize } from '../../env/node-host.js';

const LINE_END = 0x0a;
/** The parser holds a line as a string, and then its fields. Each may take two bytes for a character. */
const HEAP_PER_LINE_BYTE = 4;

export class LineReader {
  /** The current line is `bytes[start, end)`, without its line ending. It is valid only until the next call. */
  bytes: Buffer = Buffer.alloc(0);
  start = 0;
  end = 0;
  /** The offset after the current line and its line ending. */
  offset: number;
  /** The number of the current line, counted from 1. It is 0 before the first line. */
  line: number;
  /** CRC-32 of every byte before `offset`. */
  crc: number;
  readonly #lineBytesMax: number;
  #chunk: Buffer;
  #at = 0;
  /** The pieces of a line whose end has not arrived yet. */
  #partial: Buffer[] = [];
  #partialBytes = 0;

  /** Starts at the given position, which an earlier reader may have reached. */
  constructor(offset: number, line: number, crc: number, { heapBytes } = memorySize()) {
    this.#lineBytesMax = Math.min(LINE_BYTES_MAX, MIB * Math.floor(heapBytes / HEAP_PER_LINE_BYTE / MIB));
    this.offset = offset;
    this.line = line;
    this.crc = crc;
    this.#chunk = this.bytes;
  }

  /** Provides the next chunk. The last call of `next` must have returned false. */
  push(chunk: Uint8Array): void {
    this.#chunk = asBuffer(chunk);
    this.#at = 0;
  }

  /**
   * Advances to the next complete line. Returns false if more bytes are needed. @throws NokvError if a line exceeds the
   * size limit
   */
  next(): boolean {
    const chunk = this.#chunk;
    const found = chunk.indexOf(LINE_END, this.#at);
    if (found < 0) {
      if (this.#at < chunk.length) this.#keep(chunk.subarray(this.#at));
      this.#at = chunk.length;
      return false;
    }
    const start = this.#at;
    this.#at = found + 1;
    if (this.#partialBytes === 0) {
      this.#take(chunk, start, found, 1);
    } else {
      this.#keep(chunk.subarray(start, found + 1));
      this.#takePartial(1);
    }
    return true;
  }

  /** After the last chunk, advances to a final line without a line ending. Returns false if there is none. */
  finish(): boolean {
    if (this.#partialBytes === 0) return false;
    this.#takePartial(0);
    return true;
  }

  /** Copies a piece of an incomplete line, because the chunk is only borrowed until the next `push`. */
  #keep(piece: Buffer): void {
    this.#partial.push(Buffer.from(piece));
    this.#partialBytes += piece.length;
    if (this.#partialBytes <= this.#lineBytesMax) return;
    throw new NokvError('NOKV_INVALID', `Cannot import line ${this.line + 1}: it is too long`, {
      hint: `The file has no line ends, or is not in JSON Lines format; a line has at most ${this.#lineBytesMax / MIB} MiB`,
      details: { line: this.line + 1, offset: this.offset, line_limit: this.#lineBytesMax },
    });
  }

  #takePartial(endBytes: number): void {
    const whole = Buffer.concat(this.#partial, this.#partialBytes);
    this.#partial = [];
    this.#partialBytes = 0;
    this.#take(whole, 0, whole.length - endBytes, endBytes);
  }

  #take(bytes: Buffer, start: number, end: number, endBytes: number): void {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
    const length = end + endBytes - start;
    this.crc = crc32(bytes, start, length, this.crc);
    this.offset += length;
    this.line++;
  }
}
