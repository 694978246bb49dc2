/**
 * Makes the globals and the libraries read-only, so that no script leaves anything for the next one. Scripts see empty
 * proxies whose metatables lead to the real tables. The functions that ignore metatables are wrapped.
 */

import { GLOBALS, TABLE } from './c-api.js';
import type { HostFunction, Lua } from './lua.js';

const READ_ONLY = 'Attempt to modify a readonly table';

/**
 * Must be called on the main thread, after all libraries are opened. Returns the reference of the real table of
 * globals.
 */
export function protectGlobals(lua: Lua, proxies: Proxies): number {
  lua.pushCopy(GLOBALS);
  const globals = lua.keep();
  lua.pushCopy(GLOBALS);
  refuseMissingFields(lua);
  // `_G` is one of these tables.
  for (lua.pushNil(); lua.next(); lua.pop()) {
    if (lua.type(-1) !== TABLE) continue;
    lua.pushCopy(-2);
    lua.pushCopy(-2);
    proxies.replaceTop();
    lua.c.lua_rawset(lua.state, GLOBALS);
  }
  protectStringMetatable(lua, proxies);
  lua.getField('_G');
  lua.replace(GLOBALS);
  lua.pop();
  return globals;
}

/** Makes the table on top raise an error when a field that it lacks is read. */
export function refuseMissingFields(lua: Lua): void {
  lua.pushTable();
  lua.pushFunction(() => {
    if (!lua.isString(2)) lua.raise('Second argument to luaProtectedTableError must be a string or number');
    return lua.raise(`Script attempted to access nonexistent global variable '${lua.text(2)}'`);
  });
  lua.setField('__index');
  lua.c.lua_setmetatable(lua.state, -2);
}

function protectStringMetatable(lua: Lua, proxies: Proxies): void {
  lua.pushText('');
  lua.c.lua_getmetatable(lua.state, -1);
  lua.pushTable();
  lua.pushText('string');
  lua.c.lua_rawget(lua.state, GLOBALS);
  lua.setField('__index');
  proxies.replaceTop();
  lua.setField('__metatable');
  lua.pop(2);
}

/** Must be created after all libraries are opened, because it wraps some of their functions. */
export class Proxies {
  readonly #lua: Lua;
  /** References of the real tables, by the address of their proxy. */
  readonly #tables = new Map<number, number>();
  readonly #refuse: number;

  constructor(lua: Lua) {
    this.#lua = lua;
    this.#refuse = lua.register(() => lua.raise(READ_ONLY));
    const write = (original: HostFunction): number => this.#write(original);
    const read = (original: HostFunction): number => this.#read(original);
    for (const name of ['rawset', 'setmetatable']) lua.wrap('_G', name, write);
    lua.wrap('table', 'insert', write);
    for (const name of ['rawget', 'next', 'pairs']) lua.wrap('_G', name, read);
  }

  /** Replaces the table on top by a proxy. */
  replaceTop(): void {
    const lua = this.#lua;
    const table = lua.keep();
    lua.pushTable();
    this.#tables.set(lua.pointer(-1), table);
    lua.pushTable();
    lua.pushKept(table);
    lua.setField('__index');
    lua.c.lua_pushcclosure(lua.state, this.#refuse, 0);
    lua.setField('__newindex');
    lua.pushCopy(-2);
    lua.setField('__metatable');
    lua.c.lua_setmetatable(lua.state, -2);
  }

  #write(original: HostFunction): number {
    const lua = this.#lua;
    if (!this.#tables.has(lua.pointer(1))) return original();
    lua.pushText(READ_ONLY);
    return lua.raiseTop();
  }

  /** Reads a copy of the real table, because `pairs` returns the table that it gets. */
  #read(original: HostFunction): number {
    const lua = this.#lua;
    const table = this.#tables.get(lua.pointer(1));
    if (table === undefined) return original();
    lua.pushTable();
    lua.replace(1);
    lua.pushKept(table);
    for (lua.pushNil(); lua.next(); lua.pop()) {
      lua.pushCopy(-2);
      lua.pushCopy(-2);
      lua.c.lua_rawset(lua.state, 1);
    }
    lua.pop();
    return original();
  }
}
