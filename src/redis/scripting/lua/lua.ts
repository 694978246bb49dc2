/**
 * The stack of a Lua thread, for functions written in TypeScript. Indexes are those of Lua's C API. "Text" is a string
 * with one character for each byte (latin1), so it is binary-safe.
 */

import { copyBytes } from '../../../base/bytes/bytes.js';
import { pooledBytes } from '../../../base/bytes/pooled-bytes.js';
import { KIB } from '../../../base/limits.js';
import { GLOBALS, NIL, REGISTRY } from './c-api.js';
import { Machine, OutOfMemory } from './machine.js';

const SCRATCH_BYTES = 16 * KIB;
/** Up to this length a loop copies faster than a call into Node. */
const SHORT_BYTES = 64;

/** Takes its arguments from the stack, pushes its results, and returns their number. */
export type HostFunction = () => number;
export type Members = Readonly<Record<string, HostFunction | string | number>>;

export class Lua extends Machine {
  readonly #scratch = this.c.malloc(SCRATCH_BYTES);
  readonly #lengthAddress = this.c.malloc(4);

  get top(): number {
    return this.c.lua_gettop(this.state);
  }

  setTop(index: number): void {
    this.c.lua_settop(this.state, index);
  }

  pop(count = 1): void {
    this.setTop(-count - 1);
  }

  /** Moves the top value to `index`. */
  replace(index: number): void {
    this.c.lua_replace(this.state, index);
  }

  hasRoom(slots: number): boolean {
    return this.c.lua_checkstack(this.state, slots) !== 0;
  }

  // Reading.

  type(index: number): number {
    return this.c.lua_type(this.state, index);
  }

  isAbsent(index: number): boolean {
    return this.type(index) <= NIL;
  }

  /** True if the value is a string or a number. */
  isString(index: number): boolean {
    return this.c.lua_isstring(this.state, index) !== 0;
  }

  /** True if the value is a number, or a string that converts to one. */
  isNumber(index: number): boolean {
    return this.c.lua_isnumber(this.state, index) !== 0;
  }

  boolean(index: number): boolean {
    return this.c.lua_toboolean(this.state, index) !== 0;
  }

  pointer(index: number): number {
    return this.c.lua_topointer(this.state, index);
  }

  /** Raises Lua's "bad argument" for a value of another type, as all readers below do. */
  number(index: number): number {
    return this.c.luaL_checknumber(this.state, index);
  }

  integer(index: number, ifAbsent?: number): number {
    if (ifAbsent !== undefined && this.isAbsent(index)) return ifAbsent;
    return Math.trunc(this.number(index)) || 0;
  }

  /** Returns the heap address of a string, which is followed by a NUL. */
  address(index: number): number {
    return this.c.luaL_checklstring(this.state, index, this.#lengthAddress);
  }

  /** The length of the string that was last passed to `address`. */
  get length(): number {
    return this.words[this.#lengthAddress >> 2] as number;
  }

  text(index: number): string {
    const start = this.address(index);
    this.spend(this.length);
    return this.heap.toString('latin1', start, start + this.length);
  }

  /** Returns a copy of the string at `index`. */
  bytes(index: number): Buffer {
    const start = this.address(index);
    const { heap, length } = this;
    const bytes = pooledBytes(length);
    if (length > SHORT_BYTES) heap.copy(bytes, 0, start, start + length);
    else for (let i = 0; i < length; i++) bytes[i] = heap[start + i] as number;
    this.spend(length);
    return bytes;
  }

  // Pushing.

  pushNil(): void {
    this.c.lua_pushnil(this.state);
  }

  pushBoolean(value: boolean): void {
    this.c.lua_pushboolean(this.state, value ? 1 : 0);
  }

  pushNumber(value: number): void {
    this.c.lua_pushnumber(this.state, value);
  }

  pushCopy(index: number): void {
    this.c.lua_pushvalue(this.state, index);
  }

  pushTable(items = 0): void {
    this.c.lua_createtable(this.state, items, 0);
  }

  pushFunction(run: HostFunction, upvalues = 0): void {
    this.c.lua_pushcclosure(this.state, this.register(run), upvalues);
  }

  /** `bytes` must not lie in the heap. */
  pushBytes(bytes: Uint8Array, start = 0, length = bytes.length): void {
    const at = this.#roomFor(length);
    const { heap } = this;
    if (length > SHORT_BYTES) copyBytes(bytes, start, heap, at, length);
    else for (let i = 0; i < length; i++) heap[at + i] = bytes[start + i] as number;
    this.#pushRoom(at, length);
  }

  pushText(text: string): void {
    const { length } = text;
    const at = this.#roomFor(length);
    const { heap } = this;
    if (length > SHORT_BYTES) heap.write(text, at, length, 'latin1');
    else for (let i = 0; i < length; i++) heap[at + i] = text.charCodeAt(i);
    this.#pushRoom(at, length);
  }

  /** Pushes a JavaScript string as UTF-8. */
  pushUtf8(text: string): void {
    let isShortAscii = text.length <= SHORT_BYTES;
    for (let i = 0; isShortAscii && i < text.length; i++) isShortAscii = text.charCodeAt(i) < 0x80;
    if (isShortAscii) this.pushText(text);
    else this.pushBytes(Buffer.from(text));
  }

  /** Pushes a string from bytes of the heap. */
  pushSpan(address: number, length: number): void {
    this.c.lua_pushlstring(this.state, address, length);
  }

  #roomFor(length: number): number {
    const at = length <= SCRATCH_BYTES ? this.#scratch : this.c.malloc(length);
    if (at === 0) throw new OutOfMemory();
    return at;
  }

  #pushRoom(at: number, length: number): void {
    this.pushSpan(at, length);
    if (at !== this.#scratch) this.c.free(at);
  }

  // Tables. No metamethod is called.

  /** Pushes a field of the table on top, and returns its type. */
  getField(name: string): number {
    this.pushText(name);
    this.c.lua_rawget(this.state, -2);
    return this.type(-1);
  }

  /** Pushes an item of the table on top, and returns its type. */
  getItem(position: number): number {
    this.c.lua_rawgeti(this.state, -1, position);
    return this.type(-1);
  }

  /** Pops a value into the table below it. */
  setField(name: string): void {
    this.pushText(name);
    this.c.lua_insert(this.state, -2);
    this.setPair();
  }

  /** Pops a value into the table below it. */
  setItem(position: number): void {
    this.c.lua_rawseti(this.state, -2, position);
  }

  /** Pops a key and a value into the table below them. */
  setPair(): void {
    this.c.lua_rawset(this.state, -3);
  }

  /** Pops a key of the table below it, and pushes the next key and its value, if there is one. */
  next(): boolean {
    return this.c.lua_next(this.state, -2) !== 0;
  }

  /** Pops a value and keeps it in the registry. Returns its reference. */
  keep(): number {
    return this.c.luaL_ref(this.state, REGISTRY);
  }

  pushKept(reference: number): void {
    this.c.lua_rawgeti(this.state, REGISTRY, reference);
  }

  release(reference: number): void {
    this.c.luaL_unref(this.state, REGISTRY, reference);
  }

  // Libraries.

  /** Adds members to a global table, which is created if need be. */
  define(library: string, members: Members): void {
    this.pushCopy(GLOBALS);
    if (this.getField(library) === NIL) {
      this.pop();
      this.pushTable();
    }
    for (const [name, member] of Object.entries(members)) {
      if (typeof member === 'function') this.pushFunction(member);
      else if (typeof member === 'string') this.pushText(member);
      else this.pushNumber(member);
      this.setField(name);
    }
    this.setField(library);
    this.pop();
  }

  /** Replaces a C function of a library. The original runs in the frame of `run`, so its errors read as before. */
  wrap(library: string, name: string, run: (original: HostFunction) => number): void {
    this.pushCopy(GLOBALS);
    this.getField(library);
    this.getField(name);
    const wrapped = this.functionAt(this.c.lua_tocfunction(this.state, -1));
    const original = (): number => wrapped(this.state);
    const upvalues = this.c.lua_getupvalue(this.state, -1, 1) === 0 ? 0 : 1;
    this.pushFunction(() => run(original), upvalues);
    this.replace(-2);
    this.setField(name);
    this.pop(2);
  }

  // Errors that Lua can catch.

  /** Raises the value on top. */
  raiseTop(): never {
    return this.c.lua_error(this.state);
  }

  /** Raises text, with the position of the caller before it. */
  raise(message: string): never {
    this.setTop(0);
    this.c.luaL_where(this.state, 1);
    this.pushText(message);
    this.c.lua_concat(this.state, 2);
    return this.raiseTop();
  }

  badArgument(index: number, message: string): never {
    this.setTop(0);
    this.pushText(message);
    return this.c.luaL_argerror(this.state, index, this.address(-1));
  }
}

/** Text up to its first zero, as C reads it. */
export function beforeZero(text: string): string {
  const end = text.indexOf('\0');
  return end < 0 ? text : text.slice(0, end);
}
