/**
 * Parses a client's input into commands: RESP arrays of bulk strings, and inline commands (inline-split.ts).
 *
 *   *<count>\r\n ($<length>\r\n<bytes>\r\n){count}     or     <words>\n
 *
 * Each connection has one reader. Arguments are views of the input, so a command that arrives within one chunk is not
 * copied. A command that spans chunks is gathered in a buffer that doubles as data arrives. Memory thus grows with the
 * bytes that a client has sent, not with the lengths that it announces. The parser keeps its state between chunks
 * instead of starting over.
 *
 * Once `failure` is set, parsing stops: the start of the next command cannot be found, and the connection is closed.
 */

import { bufferOver } from '../../base/bytes/bytes.js';
import { GIB, KIB, MIB } from '../../base/limits.js';
import { splitInline } from './inline-split.js';
import { NameCache } from './name-cache.js';

/** Arguments of a command, its name included. */
export const ARGUMENTS_MAX = 1024 * 1024;
/** The longest argument, bytes; CONFIG SET proto-max-bulk-len. */
export const BULK_BYTES_MAX = 512 * MIB;
/** The longest line, bytes. */
export const LINE_BYTES_MAX = 64 * KIB;
/** The limit for bytes that are received but not yet executed. A client that exceeds it is disconnected. */
const QUERY_BYTES_MAX = GIB;
/** Limits for clients that have not authenticated yet. */
const STRANGER_ARGUMENTS_MAX = 10;
const STRANGER_BULK_BYTES_MAX = 16 * KIB;

/** The maximum number of digits in an argument length on the fast path. */
const SHORT_DIGITS_MAX = 3;
/**
 * Bytes that fill less than 1/GATHERED_PARTS of their buffer are copied out, so that they do not pin the whole buffer.
 */
const GATHERED_PARTS = 4;

/** The #spans array is reused only while it has at most this many entries. */
const SPANS_KEPT = 1024;
/** The heap for one entry of #spans, including the spare room of the array. */
const SPAN_BYTES = 12;

const CR = 0x0d;
const LF = 0x0a;
const STAR = 0x2a;
const DOLLAR = 0x24;
const MINUS = 0x2d;
const LETTER_G = 0x67;
const LETTER_S = 0x73;
/** The length of `*2\r\n$3\r\nGET\r\n`. */
const BEFORE_KEY_BYTES = 13;

const NOT_AN_INTEGER = Number.NaN;
const EMPTY = Buffer.alloc(0);
/** Reading `buffer` is a call into the runtime. */
const EMPTY_MEMORY = EMPTY.buffer;

export class RespReader {
  #bytes: Buffer = EMPTY;
  /** The underlying memory of #bytes, which starts at the offset #memoryAt. */
  #memory: ArrayBufferLike = EMPTY_MEMORY;
  #memoryAt = 0;
  /** True if #bytes is a gather buffer instead of a chunk as it was received. */
  #isGathered = false;
  readonly #names: NameCache;
  /** The length of the argument that #shortStart found last. */
  #shortLength = 0;
  /** The position in `bytes` of the key that `findGet` or `findSet` found last. */
  keyStart = 0;
  keyLength = 0;
  /** The end of the last argument of that command. */
  #foundEnd = 0;
  /** Where the parser stands in #bytes; everything before #start was executed. */
  #at = 0;
  #start = 0;
  /** The end of the received bytes. A gather buffer has spare room after it; a received chunk has none. */
  #end = 0;
  /** Arguments of the command still to come; 0 between commands. */
  #missing = 0;
  /** Length of the argument whose `$` line was read, or -1. */
  #bulkLength = -1;
  /**
   * The start and end offsets, relative to #start, of the arguments parsed so far. The first #spanEnd entries are
   * valid.
   */
  #spans: number[] = [];
  #spanEnd = 0;
  /**
   * The protocol error, worded as Redis does after "ERR ". It is sent to the client before the connection is closed.
   */
  failure: string | undefined = undefined;
  bulkBytesMax: number = BULK_BYTES_MAX;
  argumentsMax: number = ARGUMENTS_MAX;
  /** True if the client has yet to authenticate. Its commands then have tight size limits. */
  isStranger = false;

  constructor(names: NameCache = new NameCache()) {
    this.#names = names;
  }

  /** The number of bytes that were received but not yet returned by `next`. */
  get pendingBytes(): number {
    return this.#end - this.#start;
  }

  /** Bytes of memory held for this client. */
  get heldBytes(): number {
    return this.#memory.byteLength;
  }

  /** The heap that the parsed arguments of an incomplete command take. */
  get heapBytes(): number {
    return SPAN_BYTES * this.#spanEnd;
  }

  /** Drops the pending input and stops parsing, because the input takes too much memory. */
  overflow(): void {
    this.#fail('too big query');
    this.#spans = [];
    this.#spanEnd = 0;
    this.#nothing();
  }

  /** Adds input. The caller must not reuse the chunk, because the reader and the returned arguments refer to it. */
  push(chunk: Buffer): void {
    if (this.failure !== undefined) return;
    if (this.#start === this.#end) {
      this.#lieIn(chunk, false);
      this.#at = 0;
      this.#start = 0;
      this.#end = chunk.length;
      return;
    }
    this.#gather(chunk);
    if (this.pendingBytes > QUERY_BYTES_MAX) this.overflow();
  }

  /** Appends the chunk to the pending bytes, moving them to a larger buffer if necessary. */
  #gather(chunk: Buffer): void {
    const pending = this.#end - this.#start;
    const needed = pending + chunk.length;
    if (this.#end + chunk.length > this.#bytes.length) {
      // Arguments that were already returned may point into the old buffer, so it is not reused.
      const grown = Buffer.allocUnsafeSlow(Math.max(2 * needed, LINE_BYTES_MAX));
      this.#bytes.copy(grown, 0, this.#start, this.#end);
      this.#lieIn(grown, true);
      this.#at -= this.#start;
      this.#start = 0;
      this.#end = pending;
    }
    chunk.copy(this.#bytes, this.#end);
    this.#end += chunk.length;
  }

  #lieIn(bytes: Buffer, isGathered: boolean): void {
    this.#bytes = bytes;
    this.#memory = bytes === EMPTY ? EMPTY_MEMORY : bytes.buffer;
    this.#memoryAt = bytes.byteOffset;
    this.#isGathered = isGathered;
  }

  /**
   * Returns true if the next command is a complete GET with a short key. The key is then bytes[keyStart, keyStart +
   * keyLength), and `skipFound` or `next` consumes the command. This check may miss such a GET, which `next` then
   * parses.
   */
  findGet(): boolean {
    return this.#findKey(2, LETTER_G);
  }

  /** Like `findGet`, for a SET with a short value and no options. */
  findSet(): boolean {
    if (!this.#findKey(3, LETTER_S)) return false;
    const start = this.#shortStart(this.#foundEnd + 2);
    if (start < 0) return false;
    this.#foundEnd = start + this.#shortLength;
    return true;
  }

  /** Parses the next command up to its key, if it has `count` arguments and its name is `letter` followed by "ET". */
  #findKey(count: number, letter: number): boolean {
    const bytes = this.#bytes;
    const at = this.#at;
    if (at + BEFORE_KEY_BYTES >= this.#end || bytes[at + 1] !== 0x30 + count) return false;
    if (bytes[at] !== STAR || bytes[at + 2] !== CR || !isNamed(bytes, at + 4, letter)) return false;
    if (this.#missing > 0 || this.isStranger || this.#isGathered) return false;
    const start = this.#shortStart(at + BEFORE_KEY_BYTES);
    if (start < 0 || this.#shortLength === 0) return false;
    this.keyStart = start;
    this.keyLength = this.#shortLength;
    this.#foundEnd = start + this.#shortLength;
    return true;
  }

  /** Returns a view of the key that `findSet` has just found. */
  foundKey(): Buffer {
    return this.#view(this.keyStart, this.keyLength);
  }

  /** Returns a view of the value that `findSet` has just found. */
  foundValue(): Buffer {
    return this.#view(this.#foundEnd - this.#shortLength, this.#shortLength);
  }

  /** Consumes the command that `findGet` or `findSet` has just found. */
  skipFound(): void {
    this.#at = this.#foundEnd + 2;
    this.#start = this.#at;
  }

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  /**
   * The next command; undefined when more input is needed, or after a failure. Empty lines and arrays are passed over.
   */
  next(): Buffer[] | undefined {
    const args = this.#next();
    if (args === undefined) this.#ownRest();
    return args;
  }

  /**
   * Copies a small incomplete command out of its chunk. It may wait for a long time, and must not pin a large or shared
   * buffer.
   */
  #ownRest(): void {
    const pending = this.#end - this.#start;
    if (this.#isGathered || GATHERED_PARTS * pending >= this.#memory.byteLength) return;
    this.#lieIn(Buffer.from(new Uint8Array(this.#bytes.subarray(this.#start, this.#end)).buffer), false);
    this.#at -= this.#start;
    this.#start = 0;
    this.#end = pending;
  }

  #next(): Buffer[] | undefined {
    for (;;) {
      if (this.failure !== undefined) return undefined;
      if (this.#missing === 0) {
        if (this.#at === this.#end) return this.#nothing();
        if (this.#bytes[this.#at] !== STAR) {
          const words = this.#loneWord() ?? this.#inline();
          if (words === undefined) return undefined;
          if (words.length > 0) return words;
          continue;
        }
        const args = this.#short();
        if (args !== undefined) return args;
        if (!this.#arrayHeader()) return undefined;
        if (this.#missing === 0) continue;
      }
      while (this.#missing > 0) if (!this.#bulk()) return undefined;
      return this.#command();
    }
  }

  /** Releases the buffer once all input is consumed, so that an idle client holds no memory. */
  #nothing(): undefined {
    this.#lieIn(EMPTY, false);
    this.#at = 0;
    this.#start = 0;
    this.#end = 0;
    return undefined;
  }

  /**
   * The fast path for a complete command of at most nine arguments, each shorter than 1000 bytes. It does not use
   * #spans, and allocates an array of the exact size instead of growing one. For any other command it returns undefined
   * and consumes nothing.
   */
  #short(): Buffer[] | undefined {
    const bytes = this.#bytes;
    const count = (bytes[this.#at + 1] as number) - 0x30;
    if (!(count >= 1 && count <= 9) || bytes[this.#at + 2] !== CR) return undefined;
    if (this.isStranger || this.#isGathered) return undefined;
    const first = this.#shortStart(this.#at + 4);
    if (first < 0) return undefined;
    let end = first + this.#shortLength;
    const args = new Array<Buffer>(count);
    args[0] = this.#nameAt(first, end);
    for (let i = 1; i < count; i++) {
      const start = this.#shortStart(end + 2);
      if (start < 0) return undefined;
      args[i] = this.#view(start, this.#shortLength);
      end = start + this.#shortLength;
    }
    this.#at = end + 2;
    this.#start = end + 2;
    return args;
  }

  #view(start: number, length: number): Buffer {
    return bufferOver(this.#memory, this.#memoryAt + start, length);
  }

  #nameAt(start: number, end: number): Buffer {
    return this.#names.find(this.#bytes, start, end) ?? this.#view(start, end - start);
  }

  /**
   * Parses the `$` line at `from`, sets #shortLength and returns the argument's offset. Returns -1 if it is incomplete
   * or long.
   */
  #shortStart(from: number): number {
    const bytes = this.#bytes;
    if (bytes[from] !== DOLLAR) return -1;
    let at = from + 1;
    let byte = bytes[at] as number;
    let length = 0;
    while (byte >= 0x30 && byte <= 0x39 && at <= from + SHORT_DIGITS_MAX) {
      length = 10 * length + byte - 0x30;
      byte = bytes[++at] as number;
    }
    if (byte !== CR || at === from + 1 || at + 4 + length > this.#end) return -1;
    this.#shortLength = length;
    return at + 2;
  }

  #command(): Buffer[] {
    const spans = this.#spans;
    const end = this.#spanEnd;
    let memory = this.#memory;
    let base = this.#memoryAt + this.#start;
    const length = this.#at - this.#start;
    if (this.#isGathered && length < this.#bytes.length / GATHERED_PARTS) {
      // Copy the command, because a retained argument would otherwise pin the whole gather buffer.
      memory = Uint8Array.prototype.slice.call(this.#bytes, this.#start, this.#at).buffer;
      base = 0;
    }
    const args: Buffer[] = [];
    let i = 0;
    const nameStart = this.#start + (spans[0] as number);
    const name = this.#names.find(this.#bytes, nameStart, this.#start + (spans[1] as number));
    if (name !== undefined) {
      args.push(name);
      i = 2;
    }
    for (; i < end; i += 2) {
      const start = spans[i] as number;
      args.push(bufferOver(memory, base + start, (spans[i + 1] as number) - start));
    }
    // Do not keep the large array that a command with very many arguments has left.
    if (spans.length > SPANS_KEPT) this.#spans = [];
    this.#spanEnd = 0;
    this.#start = this.#at;
    return args;
  }

  #arrayHeader(): boolean {
    const eol = this.#lineEnd('too big mbulk count string');
    if (eol < 0) return false;
    const count = this.#integer(this.#at + 1, eol);
    if (!(count <= this.argumentsMax)) return this.#fail('invalid multibulk length');
    if (this.isStranger && count > STRANGER_ARGUMENTS_MAX) {
      return this.#fail('unauthenticated multibulk length');
    }
    this.#at = eol + 2;
    if (count <= 0) this.#start = this.#at;
    else this.#missing = count;
    return true;
  }

  #bulk(): boolean {
    let length = this.#bulkLength;
    if (length < 0) {
      length = this.#bulkHeader();
      if (length < 0) return false;
    }
    const end = this.#at + length;
    if (end + 2 > this.#end) return false;
    const spans = this.#spans;
    spans[this.#spanEnd++] = this.#at - this.#start;
    spans[this.#spanEnd++] = end - this.#start;
    this.#at = end + 2;
    this.#bulkLength = -1;
    this.#missing--;
    return true;
  }

  /** Parses a `$` line and returns the length of the argument, or -1 if the line is incomplete or invalid. */
  #bulkHeader(): number {
    if (this.#at === this.#end) return -1;
    const eol = this.#lineEnd('too big bulk count string');
    if (eol < 0) return -1;
    const first = this.#bytes[this.#at] as number;
    if (first !== DOLLAR) {
      this.#fail(`expected '$', got '${printable(first)}'`);
      return -1;
    }
    const length = this.#integer(this.#at + 1, eol);
    if (!(length >= 0 && length <= this.bulkBytesMax)) {
      this.#fail('invalid bulk length');
      return -1;
    }
    if (this.isStranger && length > STRANGER_BULK_BYTES_MAX) {
      this.#fail('unauthenticated bulk length');
      return -1;
    }
    this.#at = eol + 2;
    this.#bulkLength = length;
    return length;
  }

  /**
   * Returns the offset of the CR that ends the current line, or -1 if the CRLF has not arrived yet or the line is too
   * long.
   */
  #lineEnd(tooLong: string): number {
    const bytes = this.#bytes;
    // Length lines are short, so a loop finds their end faster than a call of indexOf.
    const near = Math.min(this.#end, this.#at + 16);
    let eol = this.#at;
    while (eol < near && bytes[eol] !== CR) eol++;
    if (eol >= near) eol = this.#far(CR, near);
    // Apply the limit whether or not the line end has arrived, so that the result does not depend on chunk boundaries.
    if ((eol < 0 ? this.#end : eol) - this.#at > LINE_BYTES_MAX) {
      this.#fail(tooLong);
      return -1;
    }
    if (eol < 0) return -1;
    return eol + 1 < this.#end ? eol : -1;
  }

  #far(byte: number, from: number): number {
    // Do not search the spare room after the received bytes, which may be large.
    const found = this.#bytes.subarray(from, this.#end).indexOf(byte);
    return found < 0 ? -1 : from + found;
  }

  /**
   * The fast path for an inline command of one short word, such as a health check's PING. Otherwise it consumes
   * nothing.
   */
  #loneWord(): Buffer[] | undefined {
    const bytes = this.#bytes;
    const near = Math.min(this.#end - 1, this.#at + 16);
    let end = this.#at;
    while (end < near && isLetter(bytes[end] as number)) end++;
    if (end === this.#at || end >= near || bytes[end] !== CR || bytes[end + 1] !== LF) return undefined;
    const name = this.#nameAt(this.#at, end);
    this.#at = end + 2;
    this.#start = end + 2;
    return [name];
  }

  #inline(): Buffer[] | undefined {
    const eol = this.#far(LF, this.#at);
    if (eol < 0 || eol - this.#at > LINE_BYTES_MAX) {
      if (eol >= 0 || this.#end - this.#at > LINE_BYTES_MAX) this.#fail('too big inline request');
      return undefined;
    }
    const last = eol > this.#at && this.#bytes[eol - 1] === CR ? eol - 1 : eol;
    const words = splitInline(this.#bytes.subarray(this.#at, last));
    if (words === undefined) {
      this.#fail('unbalanced quotes in request');
      return undefined;
    }
    this.#at = eol + 1;
    this.#start = this.#at;
    return words;
  }

  /** Decimal digits, maybe after a minus; NaN for anything else. */
  #integer(from: number, to: number): number {
    const bytes = this.#bytes;
    const isNegative = bytes[from] === MINUS;
    let at = isNegative ? from + 1 : from;
    if (at >= to || to - at > 15) return NOT_AN_INTEGER;
    let value = 0;
    for (; at < to; at++) {
      const digit = (bytes[at] as number) - 0x30;
      if (digit < 0 || digit > 9) return NOT_AN_INTEGER;
      value = value * 10 + digit;
    }
    return isNegative ? -value : value;
  }

  #fail(what: string): false {
    this.failure ??= `Protocol error: ${what}`;
    return false;
  }
}

function isLetter(byte: number): boolean {
  return (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a;
}

/** True if the argument at `at` is the lower-case `letter` followed by "et", in any case. */
function isNamed(bytes: Uint8Array, at: number, letter: number): boolean {
  return (
    ((bytes[at + 4] as number) | 0x20) === letter &&
    ((bytes[at + 5] as number) | 0x20) === 0x65 &&
    ((bytes[at + 6] as number) | 0x20) === 0x74 &&
    bytes[at] === DOLLAR &&
    bytes[at + 1] === 0x33 &&
    bytes[at + 2] === CR &&
    bytes[at + 7] === CR
  );
}

/** Formats a byte for an error reply, which must not contain a line end. */
function printable(byte: number): string {
  return byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ' ';
}
