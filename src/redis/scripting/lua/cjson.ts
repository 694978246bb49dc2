/** The `cjson` library. */

import { GLOBALS } from './c-api.js';
import { decodeJson } from './json-decoder.js';
import { encodeJson } from './json-encoder.js';
import { configure, INITIAL_SETTINGS, SETTERS } from './json-settings.js';
import type { HostFunction, Lua } from './lua.js';

/** Returns a function that restores the initial settings. */
export function openCjson(lua: Lua): () => void {
  const pointers = new Map<string, number>();
  const add = (name: string, run: HostFunction): unknown => pointers.set(name, lua.register(run));
  const convert = (run: (lua: Lua) => void): number => {
    if (lua.top !== 1) lua.badArgument(1, 'expected 1 argument');
    run(lua);
    return 1;
  };
  add('encode', () => convert(encodeJson));
  add('decode', () => convert(decodeJson));
  for (const [name, settings] of Object.entries(SETTERS)) add(name, () => configure(lua, settings));
  add('new', () => {
    pushLibrary(lua, pointers);
    return 1;
  });
  lua.pushCopy(GLOBALS);
  const settings = pushLibrary(lua, pointers);
  lua.setField('cjson');
  lua.pop();
  return () => lua.words.set(INITIAL_SETTINGS, settings >> 2);
}

/** Returns the address of its settings. */
function pushLibrary(lua: Lua, pointers: ReadonlyMap<string, number>): number {
  const settings = lua.c.lua_newuserdata(lua.state, INITIAL_SETTINGS.byteLength);
  lua.words.set(INITIAL_SETTINGS, settings >> 2);
  lua.pushTable();
  for (const [name, pointer] of pointers) {
    lua.pushCopy(-2);
    lua.c.lua_pushcclosure(lua.state, pointer, 1);
    lua.setField(name);
  }
  lua.c.lua_pushlightuserdata(lua.state, 0);
  lua.setField('null');
  lua.pushText('cjson');
  lua.setField('_NAME');
  lua.pushText('2.1.0');
  lua.setField('_VERSION');
  lua.replace(-2);
  return settings;
}
