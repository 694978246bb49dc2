/** The `cmsgpack` library. */

import { BOOLEAN, NUMBER, STRING, TABLE } from './c-api.js';
import type { Lua } from './lua.js';
import { StringBuilder } from './string-builder.js';
import { shapeOfTable } from './table-shape.js';

/** Tables below this depth become nil, which also ends cycles. */
const PACK_DEPTH_MAX = 16;

const UNPACK_DEPTH_MAX = 1000;

export function openCmsgpack(lua: Lua): void {
  lua.define('cmsgpack', {
    pack: () => packMessages(lua),
    unpack: () => unpack(lua, 0, 0),
    unpack_one: () => unpack(lua, 1, lua.integer(2, 0)),
    unpack_limit: () => unpack(lua, lua.integer(2), lua.integer(3, 0)),
    _NAME: 'cmsgpack',
    _VERSION: 'lua-cmsgpack 0.4.0',
  });
}

/** With a limit or an offset, the first result is the next offset, or -1 at the end. */
function unpack(lua: Lua, limit: number, offset: number): number {
  const start = lua.address(1);
  const { length } = lua;
  if (offset < 0 || limit < 0) {
    lua.raise(`Invalid request to unpack with offset of ${offset} and limit of ${length}.`);
  }
  if (offset > length) lua.raise(`Start offset ${offset} greater than input length ${length}.`);
  const isWhole = limit === 0 && offset === 0;
  const decoder = new MsgpackDecoder(lua, start + offset, start + length);
  lua.setTop(1);
  let count = 0;
  for (; decoder.bytesLeft > 0 && (isWhole || count < limit); count++) decoder.pushValue(0);
  if (isWhole) return count;
  lua.pushNumber(decoder.bytesLeft === 0 ? -1 : length - decoder.bytesLeft);
  lua.replace(1);
  return count + 1;
}

/** `cmsgpack.pack`: Lua values as MessagePack, each in its shortest form. */
function packMessages(lua: Lua): number {
  const { top } = lua;
  if (top === 0) lua.badArgument(0, 'MessagePack pack needs input.');
  if (!lua.hasRoom(top + 4 * PACK_DEPTH_MAX)) lua.badArgument(0, 'Too many arguments for MessagePack pack.');
  const output = new StringBuilder(lua);
  for (let i = 1; i <= top; i++) {
    lua.pushCopy(i);
    popValue(lua, output, 0);
  }
  output.push();
  return 1;
}

function popValue(lua: Lua, output: StringBuilder, depth: number): void {
  const type = lua.type(-1);
  if (type === STRING) {
    const address = lua.address(-1);
    const { length } = lua;
    if (length < 32) output.addByte(0xa0 + length);
    else addUnsigned(output, 0xd9, length);
    output.addSpan(address, length);
  } else if (type === NUMBER) {
    addNumber(output, lua.number(-1));
  } else if (type === BOOLEAN) {
    output.addByte(lua.boolean(-1) ? 0xc3 : 0xc2);
  } else if (type === TABLE && depth < PACK_DEPTH_MAX) {
    addTable(lua, output, depth + 1);
  } else {
    output.addByte(0xc0);
  }
  lua.pop();
}

function addTable(lua: Lua, output: StringBuilder, depth: number): void {
  const { count, lastPosition } = shapeOfTable(lua);
  const isArray = count === lastPosition;
  if (count < 16) output.addByte((isArray ? 0x90 : 0x80) + count);
  else if (count < 2 ** 16) addInteger(output, isArray ? 0xdc : 0xde, count, 2);
  else addInteger(output, isArray ? 0xdd : 0xdf, count, 4);
  if (isArray) {
    for (let i = 1; i <= count; i++) {
      lua.getItem(i);
      popValue(lua, output, depth);
    }
    return;
  }
  lua.pushNil();
  while (lua.next()) {
    lua.pushCopy(-2);
    popValue(lua, output, depth);
    popValue(lua, output, depth);
  }
}

function addNumber(output: StringBuilder, value: number): void {
  if (!Number.isInteger(value) || value >= 2 ** 63 || value < -(2 ** 63)) addFloat(output, value);
  else if (value >= 128) addUnsigned(output, 0xcc, value);
  else if (value >= -32) output.addByte(value & 0xff);
  else if (value >= -(2 ** 7)) addInteger(output, 0xd0, value, 1);
  else if (value >= -(2 ** 15)) addInteger(output, 0xd1, value, 2);
  else if (value >= -(2 ** 31)) addInteger(output, 0xd2, value, 4);
  else addInteger(output, 0xd3, value, 8);
}

function addFloat(output: StringBuilder, value: number): void {
  const isSingle = Math.fround(value) === value;
  output.addByte(isSingle ? 0xca : 0xcb);
  const at = output.extend(isSingle ? 4 : 8);
  if (isSingle) output.bytes.writeFloatBE(value, at);
  else output.bytes.writeDoubleBE(value, at);
}

/** `tag` is the tag of the one-byte form. The tags of the forms with 2, 4 and 8 bytes follow it. */
function addUnsigned(output: StringBuilder, tag: number, value: number): void {
  if (value < 2 ** 8) addInteger(output, tag, value, 1);
  else if (value < 2 ** 16) addInteger(output, tag + 1, value, 2);
  else if (value < 2 ** 32) addInteger(output, tag + 2, value, 4);
  else addInteger(output, tag + 3, value, 8);
}

function addInteger(output: StringBuilder, tag: number, value: number, size: number): void {
  output.addByte(tag);
  const at = output.extend(size);
  for (let i = size - 1, rest = value; i >= 0; i--, rest = Math.floor(rest / 256)) {
    output.bytes[at + i] = rest & 0xff;
  }
}

/** Reads MessagePack from a Lua string into Lua values. As in Redis, the types bin and ext are refused. */
class MsgpackDecoder {
  readonly #lua: Lua;
  readonly #end: number;
  #at: number;

  /** `start` and `end`: addresses in a string that stays on the stack. */
  constructor(lua: Lua, start: number, end: number) {
    this.#lua = lua;
    this.#at = start;
    this.#end = end;
  }

  get bytesLeft(): number {
    return this.#end - this.#at;
  }

  /** Pushes the next value. */
  pushValue(depth: number): void {
    const lua = this.#lua;
    const tag = lua.heap[this.#take(1)] as number;
    lua.spend(4);
    if (depth > UNPACK_DEPTH_MAX || !lua.hasRoom(2)) {
      lua.raise('stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)');
    }
    if (tag < 0x80) lua.pushNumber(tag);
    else if (tag < 0x90) this.#pushMap(tag - 0x80, depth);
    else if (tag < 0xa0) this.#pushArray(tag - 0x90, depth);
    else if (tag < 0xc0) this.#pushString(tag - 0xa0);
    else if (tag >= 0xe0) lua.pushNumber(tag - 0x100);
    else if (tag >= 0xde) this.#pushMap(this.#unsigned(2 << (tag - 0xde)), depth);
    else if (tag >= 0xdc) this.#pushArray(this.#unsigned(2 << (tag - 0xdc)), depth);
    else if (tag >= 0xd9) this.#pushString(this.#unsigned(1 << (tag - 0xd9)));
    else if (tag >= 0xca && tag <= 0xd3) lua.pushNumber(this.#number(tag));
    else if (tag === 0xc2 || tag === 0xc3) lua.pushBoolean(tag === 0xc3);
    else if (tag === 0xc0) lua.pushNil();
    else lua.raise('Bad data format in input.');
  }

  #number(tag: number): number {
    const { heap } = this.#lua;
    if (tag === 0xca) return heap.readFloatBE(this.#take(4));
    if (tag === 0xcb) return heap.readDoubleBE(this.#take(8));
    const size = 1 << (tag & 3);
    // Redis reads an unsigned integer of 64 bits as a signed one.
    if (size === 8) return Number(heap.readBigInt64BE(this.#take(8)));
    return tag < 0xd0 ? this.#unsigned(size) : heap.readIntBE(this.#take(size), size);
  }

  #pushString(length: number): void {
    this.#lua.pushSpan(this.#take(length), length);
  }

  #pushArray(count: number, depth: number): void {
    this.#lua.pushTable();
    for (let i = 1; i <= count; i++) {
      this.pushValue(depth + 1);
      this.#lua.setItem(i);
    }
  }

  #pushMap(count: number, depth: number): void {
    this.#lua.pushTable();
    for (let i = 0; i < count; i++) {
      this.pushValue(depth + 1);
      this.pushValue(depth + 1);
      this.#lua.setPair();
    }
  }

  #unsigned(size: number): number {
    return this.#lua.heap.readUIntBE(this.#take(size), size);
  }

  #take(size: number): number {
    if (size > this.bytesLeft) this.#lua.raise('Missing bytes in input.');
    this.#at += size;
    return this.#at - size;
  }
}
