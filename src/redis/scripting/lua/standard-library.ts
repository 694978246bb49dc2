/** Lua's own libraries, as far as Redis gives them to scripts: no files, no process, no debugger, no byte code. */

import { FUNCTION, GLOBALS, TABLE } from './c-api.js';
import { beforeZero, type HostFunction, type Lua } from './lua.js';
import { StringBuilder } from './string-builder.js';
import { toInt, widenIntegers } from './wide-integers.js';

const REMOVED = ['dofile', 'loadfile', 'print', 'getfenv', 'setfenv', 'newproxy'];
/** The first byte of Lua byte code. Lua does not verify byte code well enough to run it safely. */
const ESCAPE = 27;
/** LUAI_MAXCSTACK. */
const RESULTS_MAX = 8000;

export function openStandardLibrary(lua: Lua): void {
  const { c } = lua;
  for (const open of [c.luaopen_base, c.luaopen_table, c.luaopen_string, c.luaopen_math]) {
    lua.pushFunction(() => open(lua.state));
    c.lua_call(lua.state, 0, 0);
  }
  lua.pushCopy(GLOBALS);
  for (const name of REMOVED) {
    lua.pushNil();
    lua.setField(name);
  }
  lua.pop();
  lua.define('_G', { load: () => load(lua), loadstring: () => loadString(lua) });
  lua.wrap('_G', 'pcall', (original) => protectedCall(lua, original));
  lua.wrap('_G', 'unpack', (original) => unpack(lua, original));
  widenIntegers(lua);
}

/** Replaces the source on top by its function (true), or by the message of its error (false). */
export function compileSource(lua: Lua, name: string): boolean {
  const address = lua.address(-1);
  const { length } = lua;
  // The name stays on the stack: the parser of Lua 5.1 does not keep it from the garbage collector.
  lua.pushText(beforeZero(name));
  const nameAddress = lua.address(-1);
  // After a space the parser reads byte code as source, and fails.
  lua.pushText(' \x1b');
  const status =
    lua.heap[address] === ESCAPE
      ? lua.c.luaL_loadbuffer(lua.state, lua.address(-1), 2, nameAddress)
      : lua.c.luaL_loadbuffer(lua.state, address, length, nameAddress);
  lua.replace(-4);
  lua.pop(2);
  return status === 0;
}

function loadString(lua: Lua): number {
  lua.address(1);
  const name = lua.text(lua.isAbsent(2) ? 1 : 2);
  lua.setTop(1);
  return compileSource(lua, name) ? 1 : nilAndMessage(lua);
}

function load(lua: Lua): number {
  const name = lua.isAbsent(2) ? '=(load)' : lua.text(2);
  lua.c.luaL_checktype(lua.state, 1, FUNCTION);
  // The pieces wait in a table: the reader may call `load`, too, and only Lua's memory is bounded as a whole.
  lua.pushTable();
  let count = 0;
  for (;;) {
    lua.pushCopy(1);
    if (lua.c.lua_pcall(lua.state, 0, 1, 0) !== 0) return nilAndMessage(lua);
    if (lua.isAbsent(-1)) break;
    if (!lua.isString(-1)) {
      lua.pushText('reader function must return a string');
      return nilAndMessage(lua);
    }
    if (lua.text(-1) === '') break;
    lua.setItem(++count);
  }
  const source = new StringBuilder(lua);
  for (let i = 1; i <= count; i++) {
    lua.pop();
    lua.getItem(i);
    source.addSpan(lua.address(-1), lua.length);
  }
  source.push();
  return compileSource(lua, name) ? 1 : nilAndMessage(lua);
}

function nilAndMessage(lua: Lua): number {
  lua.pushNil();
  lua.pushCopy(-2);
  return 2;
}

/** Wraps pcall so that, as in Redis, it returns the text of an error reply instead of its table. */
function protectedCall(lua: Lua, original: HostFunction): number {
  const results = original();
  if (lua.boolean(1) || lua.type(-1) !== TABLE) return results;
  lua.getField('err');
  if (lua.isString(-1)) lua.replace(-2);
  return lua.top;
}

/** Lua's own check of the range can overflow (CVE-2025-46817). */
function unpack(lua: Lua, original: HostFunction): number {
  if (lua.top < 2 || lua.type(1) !== TABLE) return original();
  const first = toInt(lua.integer(2, 1));
  const last = toInt(lua.integer(3, lua.c.lua_objlen(lua.state, 1)));
  if (last - first >= RESULTS_MAX) lua.raise('too many results to unpack');
  lua.setTop(1);
  lua.pushNumber(first);
  lua.pushNumber(last);
  return original();
}
