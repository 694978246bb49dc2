/** `cjson.encode`. Bytes above 127 pass as they are; an empty table is an object. */

import { formatG } from '../../protocol/float-text.js';
import { BOOLEAN, LIGHT_USERDATA, NIL, NUMBER, STRING, TABLE, TYPE_NAMES } from './c-api.js';
import {
  ENCODE_DEPTH,
  ENCODE_INVALID,
  PRECISION,
  settingOf,
  SPARSE_CONVERT,
  SPARSE_RATIO,
  SPARSE_SAFE,
} from './json-settings.js';
import type { Lua } from './lua.js';
import { StringBuilder } from './string-builder.js';
import { shapeOfTable } from './table-shape.js';

/** The escape sequence for each byte, or undefined if the byte needs none. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  if (byte === 0x2f) return '\\/';
  if (byte === 0x7f) return '\\u007f';
  const escaped = JSON.stringify(String.fromCharCode(byte)).slice(1, -1);
  return escaped.length > 1 ? escaped : undefined;
});

/** Replaces the value on top by its JSON. */
export function encodeJson(lua: Lua): void {
  const output = new StringBuilder(lua);
  popValue(lua, output, 0);
  output.push();
}

function popValue(lua: Lua, output: StringBuilder, depth: number): void {
  const type = lua.type(-1);
  if (type === STRING) addString(lua, output, -1);
  else if (type === NUMBER) output.addText(numberText(lua, -1));
  else if (type === BOOLEAN) output.addText(String(lua.boolean(-1)));
  else if (type === TABLE) addTable(lua, output, depth + 1);
  else if (type === NIL || type === LIGHT_USERDATA) output.addText('null');
  else refuse(lua, type, 'type not supported');
  lua.pop();
}

function addString(lua: Lua, output: StringBuilder, index: number): void {
  const start = lua.address(index);
  const { heap, length } = lua;
  output.addText('"');
  for (let at = start; at < start + length; at++) {
    const byte = heap[at] as number;
    const escape = ESCAPES[byte];
    if (escape === undefined) output.addByte(byte);
    else output.addText(escape);
    lua.spend(1);
  }
  output.addText('"');
}

function numberText(lua: Lua, index: number): string {
  const value = lua.number(index);
  if (Number.isFinite(value)) return formatG(value, settingOf(lua, PRECISION));
  const mode = ENCODE_INVALID.names?.[settingOf(lua, ENCODE_INVALID)];
  if (mode === 'off') refuse(lua, NUMBER, 'must not be NaN or Inf');
  if (mode === 'null') return 'null';
  if (Number.isNaN(value)) return 'nan';
  return value > 0 ? 'inf' : '-inf';
}

function addTable(lua: Lua, output: StringBuilder, depth: number): void {
  if (depth > settingOf(lua, ENCODE_DEPTH) || !lua.hasRoom(3)) {
    lua.raise(`Cannot serialise, excessive nesting (${depth})`);
  }
  const length = arrayLength(lua);
  if (length === 0) {
    addObject(lua, output, depth);
    return;
  }
  for (let i = 1; i <= length; i++) {
    output.addText(i === 1 ? '[' : ',');
    lua.getItem(i);
    popValue(lua, output, depth);
  }
  output.addText(']');
}

/** 0 for a table that is written as an object. */
function arrayLength(lua: Lua): number {
  const { count, lastPosition } = shapeOfTable(lua);
  if (lastPosition === Infinity) return 0;
  const ratio = settingOf(lua, SPARSE_RATIO);
  const lengthMax = Math.max(count * ratio, settingOf(lua, SPARSE_SAFE));
  if (ratio === 0 || lastPosition <= lengthMax) return lastPosition;
  if (settingOf(lua, SPARSE_CONVERT) === 0) refuse(lua, TABLE, 'excessively sparse array');
  return 0;
}

function addObject(lua: Lua, output: StringBuilder, depth: number): void {
  output.addText('{');
  lua.pushNil();
  for (let separator = ''; lua.next(); separator = ',') {
    output.addText(separator);
    const type = lua.type(-2);
    if (type === STRING) addString(lua, output, -2);
    else if (type === NUMBER) output.addText(`"${numberText(lua, -2)}"`);
    else refuse(lua, type, 'table key must be a number or string');
    output.addText(':');
    popValue(lua, output, depth);
  }
  output.addText('}');
}

function refuse(lua: Lua, type: number, reason: string): never {
  return lua.raise(`Cannot serialise ${TYPE_NAMES[type] as string}: ${reason}`);
}
