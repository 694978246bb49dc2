/** `cmsgpack.pack`: Lua values as MessagePack, each in its shortest form. */
import { BOOLEAN, NUMBER, STRING, TABLE } from './c-api.js';
import type { Lua } from './lua.js';
import { StringBuilder } from './string-builder.js';
import { shapeOfTable } from './table-shape.js';

/** Tables below this depth become nil, which also ends cycles. */
const DEPTH_MAX = 16;

export function packMessages(lua: Lua): number {
  const { top } = lua;
  if (top === 0) lua.badArgument(0, 'MessagePack pack needs input.');
  if (!lua.hasRoom(top + 4 * DEPTH_MAX))
    lua.badArgument(0, 'Too many arguments for MessagePack pack.');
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
  } else if (type === NUMBER) addNumber(output, lua.number(-1));
  else if (type === BOOLEAN) output.addByte(lua.boolean(-1) ? 0xc3 : 0xc2);
  else if (type === TABLE && depth < DEPTH_MAX) addTable(lua, output, depth + 1);
  else output.addByte(0xc0);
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
