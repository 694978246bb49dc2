/**
 * Refuses a value that cannot fit into the heap, because V8 ends a process whose heap is full. One byte of input can
 * become an object of 56 bytes, so the length of a value says little. This file has the scans of JSON and MessagePack,
 * and object/decoded-size.ts has that of `object`.
 *
 * A scan adds up the sizes of the objects that the decoder must create, as 64-bit V8 lays them out. The sum is a lower
 * bound, and it is compared with the limit of the whole heap, so a value that the process can decode is never refused.
 * Short values are not scanned.
 */

import { KIB, MIB } from '../../base/limits.js';
import { FIRST_SIZED, LAYOUTS } from './msgpack-lengths.js';

/** The scans count at most this much heap for each byte of input. */
const EXPANSION_MAX = 128;
/** No heap is too small for a value of this length. */
const SHORT_BYTES = 64 * KIB;
/** The longest array that V8 can allocate. */
const ELEMENTS_MAX = 2 ** 27;

/** An element of an array, or a property of an object. */
export const SLOT = 8;
export const OBJECT = 24;
/** An object that starts empty has room for this many properties. */
export const SPARE_PROPERTIES = 4;
const ARRAY = 32;
/** The header of a string, or of the elements of an array. */
export const HEADER = 16;
/** A new property name takes an entry of a hash table, or a hidden class. */
const NAME = 32;
export const DATE = 96;
/** A Map, a Set or an Error, beside the array from which it is built. */
const COLLECTION = 96;
/** A typed array and its ArrayBuffer. Their bytes are outside the heap. */
export const TYPED_ARRAY = 160;
/** JSON.parse shares equal strings up to this length. */
const SHARED_CHARS_MAX = 10;
/** UTF-8 bytes from this one on begin a character that makes its whole string take two bytes per character. */
const FIRST_BEYOND_LATIN_1 = 0xc4;

/** Returns the heap limit in bytes if a value of this length might exceed it, and otherwise undefined. */
export function endangeredHeapBytes(length: number): number | undefined {
  if (length <= SHORT_BYTES) return undefined;
  // eslint-disable-next-line no-restricted-globals -- an import of node:v8, which as a static one would delay every `open`
  const heapBytes = process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit;
  return length * EXPANSION_MAX > heapBytes ? heapBytes : undefined;
}

/** The heap that the parts of one value take. */
export class Tally {
  readonly #input: Uint8Array;
  readonly #heapBytes: number;
  /** One bit for each hash of a shared string. A collision only lowers the sum. */
  readonly #seen: Uint8Array;
  #bytes = 0;

  constructor(input: Uint8Array, heapBytes: number) {
    this.#input = input;
    this.#heapBytes = heapBytes;
    this.#seen = new Uint8Array(1 + (input.length >>> 3));
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes <= this.#heapBytes) return;
    const limit = `${Math.floor(this.#heapBytes / MIB)} MiB`;
    throw new RangeError(`it needs more than the heap of ${limit}; raise --max-old-space-size, or read it as bytes`);
  }

  addArray(length: number): void {
    if (length > ELEMENTS_MAX) {
      throw new RangeError(`it has an array of ${length} elements, which is too long for Node`);
    }
    this.add(length === 0 ? ARRAY : ARRAY + HEADER + SLOT * length);
  }

  /**
   * Counts the string in this part of the input, which has `chars` characters. V8 shares the strings of one character.
   */
  addString(start: number, end: number, chars: number): void {
    if (chars <= 1) return;
    let width = 1;
    if (chars < end - start) {
      for (let at = start; at < end && width === 1; at++) {
        if ((this.#input[at] as number) >= FIRST_BEYOND_LATIN_1) width = 2;
      }
    }
    this.add(HEADER + 8 * Math.ceil((width * chars) / 8));
  }

  /**
   * Counts the property name in this part of the input. A name that begins with a digit may be an array index, which
   * needs no string.
   */
  addName(start: number, end: number, chars: number): void {
    const first = this.#input[start] ?? 0;
    if ((first >= 0x30 && first <= 0x39) || !this.isNew(start, end)) return;
    this.add(NAME);
    this.addString(start, end, chars);
  }

  /** True only for the first occurrence of the text in this part of the input. */
  isNew(start: number, end: number): boolean {
    let hash = 0;
    for (let at = start; at < end; at++) {
      hash = Math.imul(hash ^ (hash >>> 15) ^ (this.#input[at] as number), 0x9e37_79b1);
    }
    const at = (hash >>> 3) % this.#seen.length;
    const before = this.#seen[at] as number;
    this.#seen[at] = before | (1 << (hash & 7));
    return this.#seen[at] !== before;
  }
}

const startsCharacter = (byte: number): boolean => (byte & 0xc0) !== 0x80;

const [QUOTE, COMMA, COLON, BACKSLASH, LETTER_U] = [0x22, 0x2c, 0x3a, 0x5c, 0x75];
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d];

/**
 * Invalid input is left for the decoder to refuse. @throws RangeError if the decoded value needs more than `heapBytes`
 */
export function checkJsonSize(bytes: Uint8Array, heapBytes: number): void {
  const tally = new Tally(bytes, heapBytes);
  /** The number of commas in the innermost open array or object, and in those around it. */
  let commas = 0;
  const outerCommas: number[] = [];
  let previous = 0;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] as number;
    if (byte === QUOTE) {
      at = addJsonString(tally, bytes, at + 1);
    } else if (byte === COMMA) {
      commas++;
    } else if (byte === COLON) {
      tally.add(SLOT);
    } else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      // Part of the size is counted now, so that deep nesting is refused before the scan itself fills the heap.
      tally.add(ARRAY);
      outerCommas.push(commas);
      commas = 0;
    } else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) {
      tally.add(-ARRAY);
      if (byte === CLOSE_ARRAY) tally.addArray(previous === OPEN_ARRAY ? 0 : commas + 1);
      else tally.add(previous === OPEN_OBJECT ? OBJECT + SLOT * SPARE_PROPERTIES : OBJECT);
      commas = outerCommas.pop() ?? 0;
    }
    if (byte > 0x20) previous = byte;
  }
}

/** Counts the string whose text begins at `start`. Returns the position of its closing quote. */
function addJsonString(tally: Tally, bytes: Uint8Array, start: number): number {
  let [end, chars] = [start, 0];
  for (; end < bytes.length && bytes[end] !== QUOTE; end++) {
    const byte = bytes[end] as number;
    if (startsCharacter(byte)) chars++;
    if (byte === BACKSLASH) end += bytes[end + 1] === LETTER_U ? 5 : 1;
  }
  let next = end + 1;
  while ((bytes[next] ?? COMMA) <= 0x20) next++;
  if (bytes[next] === COLON) tally.addName(start, end, chars);
  else if (chars > SHARED_CHARS_MAX || tally.isNew(start, end)) tally.addString(start, end, chars);
  return end;
}

const FIXEXT_1 = 0xd4;
/** The extension types whose content is the value that follows: a Map, an Error and a Set; a record and a RegExp. */
const COLLECTION_TYPES: readonly number[] = [0x4d, 0x65, 0x73];
const PREFIX_TYPES: readonly number[] = [...COLLECTION_TYPES, 0x72, 0x78];
const [TYPED_ARRAY_TYPE, DATE_TYPE] = [0x74, 0xff];

/**
 * Invalid input is left for the decoder to refuse. @throws RangeError if the decoded value needs more than `heapBytes`
 */
export function checkMsgpackSize(bytes: Uint8Array, heapBytes: number): void {
  addMsgpack(new Tally(bytes, heapBytes), bytes, 0, bytes.length);
}

/** Counts the MessagePack in bytes[start, end). `bytes` must be the input of the tally. */
export function addMsgpack(tally: Tally, bytes: Uint8Array, start: number, end: number): void {
  /**
   * The items that the innermost open container still lacks: positive in an array, and negative in a map, where keys
   * count too.
   */
  let left = 0;
  const outerLeft: number[] = [];
  for (let at = start; at < end;) {
    const type = bytes[at++] as number;
    if (type === FIXEXT_1 && PREFIX_TYPES.includes(bytes[at] ?? 0)) {
      if (COLLECTION_TYPES.includes(bytes[at] ?? 0)) tally.add(COLLECTION);
      at += 2;
      continue;
    }
    if (left === 0) left = outerLeft.pop() ?? 1;
    const isName = left < 0 && left % 2 === 0;
    left += left < 0 ? 1 : -1;
    if (type < 0x80 || type >= 0xe0) continue;
    const layout = type < FIRST_SIZED ? undefined : LAYOUTS[type - FIRST_SIZED];
    const isMap = type < 0x90 || type >= 0xde;
    const isContainer = type < 0xa0 || type >= 0xdc;
    // LAYOUTS lists the length of a map among its other bytes.
    const lengthBytes = type >= 0xde ? layout?.[1] : layout?.[0];
    let length = type < 0xa0 ? type & 0x0f : type < 0xc0 ? type & 0x1f : 0;
    for (let i = 0; i < (lengthBytes ?? 0); i++) length = 256 * length + (bytes[at++] ?? 0);
    if (length > end - at) return;
    if (isContainer) {
      if (isMap) tally.add(OBJECT + SLOT * Math.max(SPARE_PROPERTIES, length));
      else tally.addArray(length);
      if (left !== 0) outerLeft.push(left);
      left = isMap ? -2 * length : length;
    } else if (type < 0xc0 || type >= 0xd9) {
      let chars = 0;
      for (let i = 0; i < length; i++) if (startsCharacter(bytes[at + i] as number)) chars++;
      if (isName) tally.addName(at, at + length, chars);
      else tally.addString(at, at + length, chars);
      at += length;
    } else if (layout !== undefined) {
      tally.add(scalarBytes(type, bytes[at]));
      at += layout[1] + length;
    }
  }
}

/** The heap of a binary, an extension or a number, beside its slot. `next` is the byte after the length. */
function scalarBytes(type: number, next: number | undefined): number {
  if (type <= 0xc6) return TYPED_ARRAY;
  if (type > 0xc9 && type < FIXEXT_1) return 0;
  if (next === TYPED_ARRAY_TYPE) return TYPED_ARRAY;
  return next === DATE_TYPE ? DATE : 0;
}
