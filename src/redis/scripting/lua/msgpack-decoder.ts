/** Reads MessagePack from a Lua string into Lua values. As in Redis, the types bin and ext are refused. */
import type { Lua } from './lua.js';

const DEPTH_MAX = 1000;

export class MsgpackDecoder {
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
    const tag = this.#unsigned(1);
    lua.spend(4);
    if (depth > DEPTH_MAX || !lua.hasRoom(2)) {
      lua.raise(
        'stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)',
      );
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
