/** The `struct` library: binary records, with the sizes of a little-endian machine of 64 bits. */

import { beforeZero, type Lua } from './lua.js';
import { StringBuilder } from './string-builder.js';
import { toUint64 } from './wide-integers.js';

const SIZES: Readonly<Record<string, number>> = {
  b: 1,
  B: 1,
  h: 2,
  H: 2,
  i: 4,
  I: 4,
  l: 8,
  L: 8,
  T: 8,
  f: 4,
  d: 8,
  x: 1,
  c: 1,
  s: 0,
};
const INTEGER_BYTES_MAX = 32;

interface Field {
  readonly kind: string;
  /** Bytes; 0 for a string of any length. */
  readonly size: number;
  readonly alignment: number;
  readonly isBigEndian: boolean;
}

export function openStruct(lua: Lua): void {
  lua.define('struct', {
    pack: () => pack(lua),
    unpack: () => unpack(lua),
    size: () => sizeOf(lua),
  });
}

/** The fields of the format in argument 1. */
function* fieldsOf(lua: Lua): Generator<Field> {
  let isBigEndian = false;
  let alignmentMax = 1;
  for (const [option] of beforeZero(lua.text(1)).matchAll(/[ciI!]\d*|./gs)) {
    lua.spend(20);
    const kind = option.charAt(0);
    const given = option.length > 1 ? Number(option.slice(1)) : undefined;
    if (given !== undefined && given >= 2 ** 31) lua.raise('integral size overflow');
    if (kind === '<' || kind === '>') {
      isBigEndian = kind === '>';
    } else if (kind === '!') {
      alignmentMax = given ?? 8;
      const isPower = alignmentMax > 0 && (alignmentMax & (alignmentMax - 1)) === 0;
      if (!isPower) lua.raise(`alignment ${alignmentMax} is not a power of 2`);
    } else if (kind !== ' ') {
      const size = given ?? SIZES[kind] ?? lua.badArgument(1, `invalid format option '${kind}'`);
      if (kind !== 'c' && size > INTEGER_BYTES_MAX) {
        lua.raise(`integral size ${size} is larger than limit of ${INTEGER_BYTES_MAX}`);
      }
      const alignment = kind === 'c' || size === 0 ? 1 : Math.min(size, alignmentMax);
      yield { kind, size, alignment, isBigEndian };
    }
  }
}

function paddingAt(offset: number, { alignment }: Field): number {
  const mask = alignment - 1;
  return (alignment - (offset & mask)) & mask;
}

function sizeOf(lua: Lua): number {
  let total = 0;
  for (const field of fieldsOf(lua)) {
    if (field.kind === 's') lua.badArgument(1, "option 's' has no fixed size");
    if (field.kind === 'c' && field.size === 0) lua.badArgument(1, "option 'c0' has no fixed size");
    total += paddingAt(total, field) + field.size;
  }
  lua.pushNumber(total);
  return 1;
}

function pack(lua: Lua): number {
  const output = new StringBuilder(lua);
  let index = 2;
  lua.address(1);
  // The error for a missing value says "got nil", as in Redis.
  lua.pushNil();
  for (const field of fieldsOf(lua)) {
    const { kind, size } = field;
    output.addText('\0'.repeat(paddingAt(output.length, field)));
    if (kind === 'c' || kind === 's') {
      const address = lua.address(index++);
      if (lua.length < size) lua.badArgument(index, 'string too short');
      output.addSpan(address, size === 0 ? lua.length : size);
    } else if (kind !== 'x') {
      output.addText(encodeNumber(lua.number(index++), field));
    }
    if (kind === 's' || kind === 'x') output.addByte(0);
  }
  output.push();
  return 1;
}

function encodeNumber(value: number, { kind, size, isBigEndian }: Field): string {
  const bytes = Buffer.alloc(INTEGER_BYTES_MAX);
  if (kind === 'f') bytes.writeFloatLE(value);
  else if (kind === 'd') bytes.writeDoubleLE(value);
  else bytes.writeBigUInt64LE(toUint64(value));
  if (isBigEndian) bytes.subarray(0, size).reverse();
  return bytes.toString('latin1', 0, size);
}

function unpack(lua: Lua): number {
  lua.address(1);
  const start = lua.address(2);
  const { length, top } = lua;
  let offset = lua.integer(3, 1) - 1;
  if (offset === -1) lua.badArgument(3, 'offset must be 1 or greater');
  // Redis checks the offset before anything else of the first option, except for the size of an integer.
  if (offset > length && /^[^iI]/.test(lua.text(1))) lua.badArgument(2, 'data string too short');
  for (const field of fieldsOf(lua)) {
    const { kind } = field;
    offset += paddingAt(offset, field);
    let size = kind === 'c' && field.size === 0 ? popSize(lua, top) : field.size;
    if (offset < 0 || size < 0 || offset + size > length) lua.badArgument(2, 'data string too short');
    if (!lua.hasRoom(2)) lua.raise('stack overflow (too many results)');
    const at = start + offset;
    if (kind === 's') {
      size = lua.heap.indexOf(0, at) - at + 1;
      if (offset + size > length) lua.raise('unfinished string in data');
      lua.pushSpan(at, size - 1);
    } else if (kind === 'c') {
      lua.pushSpan(at, size);
    } else if (kind !== 'x') {
      lua.pushNumber(decodeNumber(lua.heap, at, field));
    }
    offset += size;
  }
  lua.pushNumber(offset + 1);
  return lua.top - top;
}

/** The length of `c0` is the result before it. Results lie above `top`. */
function popSize(lua: Lua, top: number): number {
  if (lua.top === top || !lua.isNumber(-1)) lua.raise("format 'c0' needs a previous size");
  const size = lua.integer(-1);
  lua.pop();
  return size;
}

function decodeNumber(heap: Buffer, at: number, { kind, size, isBigEndian }: Field): number {
  const bytes = Buffer.alloc(INTEGER_BYTES_MAX);
  heap.copy(bytes, 0, at, at + size);
  if (isBigEndian) bytes.subarray(0, size).reverse();
  if (kind === 'f') return bytes.readFloatLE();
  if (kind === 'd') return bytes.readDoubleLE();
  const value = bytes.readBigUInt64LE();
  const isSigned = kind === kind.toLowerCase();
  return Number(isSigned ? BigInt.asIntN(Math.min(64, 8 * size), value) : value);
}
