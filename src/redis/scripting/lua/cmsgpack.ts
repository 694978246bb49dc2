/** The `cmsgpack` library. */
import type { Lua } from './lua.js';
import { MsgpackDecoder } from './msgpack-decoder.js';
import { packMessages } from './msgpack-encoder.js';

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
