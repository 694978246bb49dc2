/**
 * Encodes replies as RESP2 or RESP3. One writer serves all connections of a gateway in turn. A session must call `send`
 * before its turn ends, so no connection needs an encoding buffer of its own.
 *
 * Small pieces are copied into one growing buffer. Payloads of at least PASS_BYTES_MIN are not copied but passed on as
 * separate segments. The buffer is reused if the operating system accepted all of it at once, which is the usual case.
 */

import { bufferOver, copyBytes, copyThroughViews, detach } from '../../base/bytes/bytes.js';
import { viewOf } from '../../base/bytes/codec.js';
import { KIB, MIB } from '../../base/limits.js';
import {
  BigNumber,
  BorrowedBytes,
  BulkArray,
  Double,
  NIL_ARRAY,
  OK,
  PONG,
  Pushes,
  QUEUED,
  RedisError,
  type Reply,
  ReplyMap,
  type ReplyPart,
  ReplySet,
  SimpleString,
  VerbatimText,
} from './reply.js';

export type Protocol = 2 | 3;

/** The destination of the output: the subset of Connection that the writer needs. */
export interface ByteSink {
  readonly bufferedBytes: number;
  write(bytes: Uint8Array): boolean;
  cork(): void;
  uncork(): void;
}

/** Payloads of at least this size are not copied. */
export const PASS_BYTES_MIN = 16 * KIB;
const BUFFER_BYTES_INITIAL = 64 * KIB;
/** A buffer that has grown beyond this size is released after use. */
const BUFFER_BYTES_KEPT = MIB;
/** Payloads up to this size are copied through a DataView. A bulk copy is faster for longer ones. */
const VIEW_BYTES_MAX = 192;
/** The longest header: a type, a sign, 20 digits and the line end. */
const HEADER_BYTES_MAX = 24;

const CR = 0x0d;
const LF = 0x0a;
const PLUS = 0x2b;
const MINUS = 0x2d;
const COLON = 0x3a;
const DOLLAR = 0x24;
const STAR = 0x2a;
const PERCENT = 0x25;
const TILDE = 0x7e;
const PARENTHESIS = 0x28;
const COMMA = 0x2c;
const HASH = 0x23;
const UNDERSCORE = 0x5f;
const EQUALS = 0x3d;
const GREATER = 0x3e;

const OK_BYTES = Buffer.from('+OK\r\n');
const PONG_BYTES = Buffer.from('+PONG\r\n');
const QUEUED_BYTES = Buffer.from('+QUEUED\r\n');
const NULL_BULK_BYTES = Buffer.from('$-1\r\n');
const NULL_ARRAY_BYTES = Buffer.from('*-1\r\n');

export class RespWriter {
  #buffer: Buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES_INITIAL);
  /** The memory of #buffer, all of it, and a view over it. */
  #memory: ArrayBufferLike;
  #view: DataView;
  /** The range [#start, #end) of #buffer is written but not yet part of a segment. */
  #start = 0;
  #end = 0;
  /** Complete pieces, in order, before what is in #buffer. */
  readonly #segments: Uint8Array[] = [];
  #segmentBytes = 0;
  protocol: Protocol = 2;

  constructor() {
    this.#memory = this.#buffer.buffer;
    this.#view = viewOf(this.#buffer);
  }

  /** The number of bytes that were written but not yet sent. */
  get pendingBytes(): number {
    return this.#segmentBytes + this.#end - this.#start;
  }

  /** Passes all output to the sink and leaves the writer empty. Returns false if the sink signals backpressure. */
  send(sink: ByteSink): boolean {
    const segments = this.#segments;
    if (segments.length === 0) {
      if (this.#end === this.#start) return true;
      if (sink.bufferedBytes > 0) return this.#sendCopy(sink);
      const hasRoom = sink.write(bufferOver(this.#memory, this.#start, this.#end - this.#start));
      this.#startOver(sink.bufferedBytes === 0);
      return hasRoom;
    }
    this.#closeSegment();
    sink.cork();
    let hasRoom = true;
    for (const segment of segments) hasRoom = sink.write(segment);
    sink.uncork();
    segments.length = 0;
    this.#segmentBytes = 0;
    this.#startOver(sink.bufferedBytes === 0);
    return hasRoom;
  }

  /** Sends an exact-size copy to a slow client, so that each of its queued replies does not pin a whole buffer. */
  #sendCopy(sink: ByteSink): boolean {
    // Avoid Node's buffer pool, where a few bytes would pin 64 KiB.
    const copy = Buffer.allocUnsafeSlow(this.#end - this.#start);
    this.#buffer.copy(copy, 0, this.#start, this.#end);
    const hasRoom = sink.write(copy);
    this.#startOver(true);
    return hasRoom;
  }

  /** Drops what was written. */
  discard(): void {
    this.#segments.length = 0;
    this.#segmentBytes = 0;
    this.#startOver(true);
  }

  #startOver(isTaken: boolean): void {
    if (!isTaken || this.#buffer.length > BUFFER_BYTES_KEPT) {
      this.#lieIn(Buffer.allocUnsafeSlow(BUFFER_BYTES_INITIAL));
    }
    this.#start = 0;
    this.#end = 0;
  }

  /** Switches to `buffer`, which must span its whole ArrayBuffer. */
  #lieIn(buffer: Buffer): void {
    this.#buffer = buffer;
    this.#memory = buffer.buffer;
    this.#view = viewOf(buffer);
  }

  #closeSegment(): void {
    if (this.#end === this.#start) return;
    this.#segments.push(this.#buffer.subarray(this.#start, this.#end));
    this.#segmentBytes += this.#end - this.#start;
    this.#start = this.#end;
  }

  /**
   * Ensures room for `bytes` more bytes. If the buffer grows, the bytes that are not yet in a segment move to the new
   * one.
   */
  #reserve(bytes: number): void {
    if (this.#end + bytes <= this.#buffer.length) return;
    const pending = this.#end - this.#start;
    const grown = Buffer.allocUnsafeSlow(Math.max(2 * this.#buffer.length, 2 * (pending + bytes)));
    this.#buffer.copy(grown, 0, this.#start, this.#end);
    this.#lieIn(grown);
    this.#start = 0;
    this.#end = pending;
  }

  write(reply: Reply): void {
    if (typeof reply === 'number') this.#number(COLON, reply);
    else if (reply === OK) this.#constant(OK_BYTES);
    else if (reply instanceof BorrowedBytes) this.writeBytes(reply.bytes, reply.start, reply.length);
    else if (reply instanceof Uint8Array) this.#bulk(reply);
    else if (reply === null) this.#null(NULL_BULK_BYTES);
    else if (typeof reply === 'string') this.#bulk(Buffer.from(reply));
    else if (Array.isArray(reply)) this.#members(STAR, reply);
    else this.#other(reply);
  }

  writePart({ header, items }: ReplyPart): void {
    if (header?.type === 'map') {
      this.#mapHeader(header.length);
    } else if (header !== undefined) {
      this.#number(header.type === 'set' && this.protocol === 3 ? TILDE : STAR, header.length);
    }
    if (items instanceof BulkArray) items.writeTo(this);
    else for (const item of items) this.write(item);
  }

  #other(reply: Exclude<Reply, Uint8Array | BorrowedBytes | null | number | string>): void {
    if (reply === PONG) this.#constant(PONG_BYTES);
    else if (reply === QUEUED) this.#constant(QUEUED_BYTES);
    else if (reply === NIL_ARRAY) this.#null(NULL_ARRAY_BYTES);
    else if (reply instanceof SimpleString) this.#line(PLUS, reply.text);
    else if (reply instanceof RedisError) this.#line(MINUS, reply.text);
    else if (typeof reply === 'bigint') this.#line(COLON, reply.toString());
    else if (typeof reply === 'boolean') this.#boolean(reply);
    else if (reply instanceof ReplyMap) this.#map(reply);
    else if (reply instanceof ReplySet) this.#members(TILDE, reply.members);
    else if (reply instanceof Double) this.#double(reply.text);
    else if (reply instanceof VerbatimText) this.#verbatim(Buffer.from(reply.text), reply.format);
    else if (reply instanceof BigNumber) this.#bigNumber(reply.digits);
    else if (reply instanceof Pushes) this.#pushes(reply);
    else if (reply instanceof BulkArray) this.#bulkArray(reply);
    else this.#members(STAR, reply);
  }

  #bulkArray(array: BulkArray): void {
    this.#number(STAR, array.length);
    array.writeTo(this);
  }

  #members(type: number, members: readonly Reply[]): void {
    this.#number(this.protocol === 3 ? type : STAR, members.length);
    for (const member of members) this.write(member);
  }

  #pushes({ frames }: Pushes): void {
    for (const frame of frames) {
      if (Array.isArray(frame)) this.#members(GREATER, frame);
      else this.write(frame);
    }
  }

  #mapHeader(pairs: number): void {
    if (this.protocol === 3) this.#number(PERCENT, pairs);
    else this.#number(STAR, 2 * pairs);
  }

  #map({ entries }: ReplyMap): void {
    this.#mapHeader(entries.length);
    for (const [name, value] of entries) {
      this.write(name);
      this.write(value);
    }
  }

  #boolean(value: boolean): void {
    if (this.protocol === 3) this.#line(HASH, value ? 't' : 'f');
    else this.#number(COLON, value ? 1 : 0);
  }

  #double(text: string): void {
    if (this.protocol === 3) this.#line(COMMA, text);
    else this.#bulk(Buffer.from(text));
  }

  #bigNumber(digits: string): void {
    if (this.protocol === 3) this.#line(PARENTHESIS, digits);
    else this.#bulk(Buffer.from(digits));
  }

  #verbatim(text: Uint8Array, format: string): void {
    if (this.protocol === 2) {
      this.#bulk(text);
      return;
    }
    const prefix = Buffer.from(`${format}:`, 'latin1');
    this.#number(EQUALS, prefix.length + text.length);
    this.#constant(prefix);
    this.#reserve(text.length + 2);
    this.#buffer.set(text, this.#end);
    this.#end += text.length;
    this.#lineEnd();
  }

  #null(inResp2: Uint8Array): void {
    if (this.protocol === 3) this.#line(UNDERSCORE, '');
    else this.#constant(inResp2);
  }

  #bulk(bytes: Uint8Array): void {
    const { length } = bytes;
    this.#number(DOLLAR, length);
    if (length >= PASS_BYTES_MIN) {
      this.#closeSegment();
      this.#segments.push(bytes);
      this.#segmentBytes += length;
      this.#reserve(2);
    } else {
      this.#reserve(length + 2);
      this.#buffer.set(bytes, this.#end);
      this.#end += length;
    }
    this.#lineEnd();
  }

  /**
   * Writes bytes[start, start + length) as a bulk string, copying them now. `view` is a DataView over all of `bytes`,
   * if one exists.
   */
  writeBytes(bytes: Uint8Array, start: number, length: number, view?: DataView): void {
    if (length >= PASS_BYTES_MIN) {
      this.#bulk(detach(bytes, start, length));
      return;
    }
    this.#number(DOLLAR, length);
    this.#reserve(length + 2);
    if (view === undefined || length > VIEW_BYTES_MAX) {
      copyBytes(bytes, start, this.#buffer, this.#end, length);
    } else {
      copyThroughViews(view, start, this.#view, this.#end, length);
    }
    this.#end += length;
    this.#lineEnd();
  }

  #constant(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    const buffer = this.#buffer;
    let at = this.#end;
    for (let i = 0; i < bytes.length; i++) buffer[at++] = bytes[i] as number;
    this.#end = at;
  }

  /**
   * Writes a type byte, the text and CRLF. Line ends in the text become spaces, so the text cannot inject another
   * reply.
   */
  #line(type: number, text: string): void {
    this.#reserve(HEADER_BYTES_MAX + 3 * text.length);
    this.#buffer[this.#end++] = type;
    const start = this.#end;
    this.#end += this.#buffer.write(text, start, 'utf8');
    for (let i = start; i < this.#end; i++) {
      if (this.#buffer[i] === CR || this.#buffer[i] === LF) this.#buffer[i] = 0x20;
    }
    this.#lineEnd();
  }

  /** A type, an integer and a line end. */
  #number(type: number, value: number): void {
    this.#reserve(HEADER_BYTES_MAX);
    const buffer = this.#buffer;
    buffer[this.#end++] = type;
    if (value >= 0 && value < 1e9) this.#end = writeDigits(buffer, this.#end, value);
    else this.#end += buffer.write(value.toString(), this.#end, 'latin1');
    this.#lineEnd();
  }

  #lineEnd(): void {
    this.#buffer[this.#end++] = CR;
    this.#buffer[this.#end++] = LF;
  }
}

/** Writes a small integer; returns the offset after it. */
function writeDigits(buffer: Buffer, at: number, value: number): number {
  if (value < 10) {
    buffer[at] = 0x30 + value;
    return at + 1;
  }
  let count = 1;
  for (let bound = 10; bound <= value; bound *= 10) count++;
  let rest = value | 0;
  for (let i = at + count - 1; i >= at; i--) {
    const next = (rest / 10) | 0;
    buffer[i] = 0x30 + rest - 10 * next;
    rest = next;
  }
  return at + count;
}
