/**
 * Listpacks: the small collections and the stream nodes of Redis 7.
 *
 *   total bytes u32 | count u16 | for each element: encoding, data, their length for reading backward | 0xff
 *
 *   0xxxxxxx   integer of 7 bits       10xxxxxx   string, length of 6 bits
 *   110xxxxx   integer of 13 bits      1110xxxx   string, length of 12 bits
 *   f1 to f4   integer of 2 to 8 bytes   f0       string, length u32
 */

import { integerBytes } from '../arguments/data-arguments.js';
import { check } from './format.js';
import { RdbInput } from './rdb-input.js';
import { fitsBits, RdbOutput } from './rdb-output.js';

/** Strings that look like integers are stored as integers. */
export type Element = Uint8Array | number | bigint;

export const END = 0xff;
export const COUNT_UNKNOWN = 0xffff;
const LONG_STRING = 0xf0;
const FIRST_INTEGER = 0xf1;
const INTEGER_WIDTHS = [2, 3, 4, 8];
const DAMAGED = 'a listpack is damaged';

function bytesOf(element: Element): Uint8Array {
  return typeof element === 'object' ? element : integerBytes(element);
}

/** @throws RdbError */
export function* readListpack(bytes: Buffer): Generator<Element> {
  const input = new RdbInput(bytes);
  check(input.unsigned(4) === bytes.length, DAMAGED);
  const declared = input.unsigned(2);
  let count = 0;
  for (let first = input.u8(); first !== END; first = input.u8(), count++) {
    const start = input.at - 1;
    const element = readElement(input, first);
    const length = input.at - start;
    let stored = 0;
    // Redis 7.0 pads some lengths with a zero, and later servers do not.
    while (stored < length) stored = stored * 128 + (input.u8() & 127);
    check(stored === length, DAMAGED);
    yield element;
  }
  check(input.isAtEnd && (declared === count || declared === COUNT_UNKNOWN), DAMAGED);
}

function readElement(input: RdbInput, first: number): Element {
  if (first < 0x80) return first;
  if (first < 0xc0) return input.raw(first & 0x3f);
  if (first < 0xe0) return (((first << 8) | input.u8()) << 19) >> 19;
  if (first < LONG_STRING) return input.raw(((first & 0x0f) << 8) | input.u8());
  if (first === LONG_STRING) return input.raw(input.unsigned(4));
  const width = INTEGER_WIDTHS[first - FIRST_INTEGER];
  check(width !== undefined, DAMAGED);
  return input.signed(width);
}

/** Seven bits in each byte. Redis 7.0 takes one byte more for the greatest length of 2, 3 and 4 bytes. */
function backLengthBytes(length: number): number {
  if (length < 2 ** 7) return 1;
  if (length < 2 ** 14 - 1) return 2;
  if (length < 2 ** 21 - 1) return 3;
  return length < 2 ** 28 - 1 ? 4 : 5;
}

export function encodeListpack(elements: readonly Element[]): Buffer {
  const output = new RdbOutput();
  output.fixed(0, 4);
  output.fixed(Math.min(elements.length, COUNT_UNKNOWN), 2);
  for (const element of elements) {
    const start = output.length;
    if (typeof element === 'object') writeString(output, element);
    else writeInteger(output, element);
    const length = output.length - start;
    const top = backLengthBytes(length) - 1;
    for (let i = top; i >= 0; i--) output.u8(((length >> (7 * i)) & 127) | (i === top ? 0 : 128));
  }
  output.u8(END);
  const { written } = output;
  written.writeUInt32LE(written.length);
  return written;
}

function writeString(output: RdbOutput, bytes: Uint8Array): void {
  const { length } = bytes;
  if (length < 2 ** 6) {
    output.u8(0x80 | length);
  } else if (length < 2 ** 12) {
    output.u8(0xe0 | (length >> 8));
    output.u8(length & 0xff);
  } else {
    output.u8(LONG_STRING);
    output.fixed(length, 4);
  }
  output.raw(bytes);
}

function writeInteger(output: RdbOutput, value: number | bigint): void {
  if (value >= 0 && value < 0x80) {
    output.u8(Number(value));
    return;
  }
  const width = INTEGER_WIDTHS.find((bytes) => fitsBits(value, 8 * bytes)) as number;
  output.u8(FIRST_INTEGER + INTEGER_WIDTHS.indexOf(width));
  if (width === 8) output.int64(value);
  else output.fixed(Number(value), width);
}

/** Takes the elements of a listpack or a ziplist one by one. @throws RdbError when one is missing */
export class Elements {
  readonly #source: Iterator<Element, unknown>;
  #next: IteratorResult<Element, unknown>;

  constructor(source: Iterator<Element, unknown>) {
    this.#source = source;
    this.#next = source.next();
  }

  get hasMore(): boolean {
    return this.#next.done !== true;
  }

  bytes(): Uint8Array {
    return bytesOf(this.#take());
  }

  integer(): number | bigint {
    const element = this.#take();
    check(typeof element !== 'object', 'a string stands where a number must be');
    return element;
  }

  #take(): Element {
    const next = this.#next;
    check(next.done !== true, 'an element is missing');
    this.#next = this.#source.next();
    return next.value;
  }
}
