/** The part of Lua 5.1's C API that is used, as the WebAssembly module exports it. Pointers are numbers. */

export const REGISTRY = -10_000;
export const GLOBALS = -10_002;
export const FIRST_UPVALUE = -10_003;

/** Types of values. An argument that is absent has a type below NIL. */
export const NIL = 0;
export const BOOLEAN = 1;
export const LIGHT_USERDATA = 2;
export const NUMBER = 3;
export const STRING = 4;
export const TABLE = 5;
export const FUNCTION = 6;
export const TYPE_NAMES = 'nil boolean userdata number string table function userdata thread'.split(' ');

export const GC_RESTART = 1;
export const GC_COUNT = 3;
export const GC_SET_PAUSE = 6;
export const GC_SET_STEP = 7;

/** Offsets in `struct lua_Debug`, and room for it. */
export const DEBUG_SOURCE = 16;
export const DEBUG_LINE = 20;
export const DEBUG_BYTES = 128;

export type CFunction = (...args: number[]) => number;

export interface CApi {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly __indirect_function_table: {
    get(pointer: number): CFunction;
    set(pointer: number, value: CFunction): void;
    grow(count: number): number;
  };
  __wasm_call_ctors(): void;
  malloc(bytes: number): number;
  free(address: number): void;
  emscripten_stack_get_current(): number;
  _emscripten_stack_restore(address: number): void;
  setThrew(threw: number, value: number): void;
  luaL_newstate(): number;
  luaopen_base(state: number): number;
  luaopen_table(state: number): number;
  luaopen_string(state: number): number;
  luaopen_math(state: number): number;
  lua_newthread(state: number): number;
  lua_gc(state: number, what: number, data: number): number;
  lua_gettop(state: number): number;
  lua_settop(state: number, index: number): void;
  lua_checkstack(state: number, slots: number): number;
  lua_insert(state: number, index: number): void;
  lua_replace(state: number, index: number): void;
  lua_type(state: number, index: number): number;
  lua_isnumber(state: number, index: number): number;
  lua_isstring(state: number, index: number): number;
  lua_objlen(state: number, index: number): number;
  lua_toboolean(state: number, index: number): number;
  lua_tocfunction(state: number, index: number): number;
  lua_topointer(state: number, index: number): number;
  lua_pushvalue(state: number, index: number): void;
  lua_pushnil(state: number): void;
  lua_pushnumber(state: number, value: number): void;
  lua_pushboolean(state: number, value: number): void;
  lua_pushlstring(state: number, address: number, length: number): void;
  lua_pushlightuserdata(state: number, address: number): void;
  lua_pushcclosure(state: number, pointer: number, upvalues: number): void;
  lua_newuserdata(state: number, bytes: number): number;
  lua_createtable(state: number, items: number, fields: number): void;
  lua_rawget(state: number, index: number): void;
  lua_rawgeti(state: number, index: number, position: number): void;
  lua_rawset(state: number, index: number): void;
  lua_rawseti(state: number, index: number, position: number): void;
  lua_next(state: number, index: number): number;
  lua_getmetatable(state: number, index: number): number;
  lua_setmetatable(state: number, index: number): number;
  lua_getupvalue(state: number, index: number, position: number): number;
  lua_concat(state: number, count: number): void;
  lua_call(state: number, args: number, results: number): void;
  lua_pcall(state: number, args: number, results: number, handler: number): number;
  lua_error(state: number): never;
  lua_getstack(state: number, level: number, record: number): number;
  lua_getinfo(state: number, what: number, record: number): number;
  luaL_where(state: number, level: number): void;
  luaL_argerror(state: number, index: number, message: number): never;
  luaL_checktype(state: number, index: number, type: number): void;
  luaL_checknumber(state: number, index: number): number;
  luaL_checklstring(state: number, index: number, lengthAddress: number): number;
  luaL_loadbuffer(state: number, address: number, length: number, name: number): number;
  luaL_ref(state: number, index: number): number;
  luaL_unref(state: number, index: number, reference: number): void;
}
