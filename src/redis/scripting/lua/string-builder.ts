/** A Lua string that a library puts together. It cannot outgrow the memory of a script. */

import type { Lua } from './lua.js';
import { OutOfMemory } from './machine.js';

export class StringBuilder {
  /** Replaced when it grows. */
  bytes: Buffer = Buffer.allocUnsafe(256);
  length = 0;
  readonly #lua: Lua;

  constructor(lua: Lua) {
    this.#lua = lua;
  }

  /** Adds `count` bytes for the caller to fill. Returns their offset in `bytes`. */
  extend(count: number): number {
    const at = this.length;
    this.length += count;
    if (this.length <= this.bytes.length) return at;
    if (this.length > this.#lua.limits.bytes / 2) throw new OutOfMemory();
    const grown = Buffer.allocUnsafe(2 * this.length);
    this.bytes.copy(grown, 0, 0, at);
    this.bytes = grown;
    return at;
  }

  addByte(byte: number): void {
    const at = this.extend(1);
    this.bytes[at] = byte;
  }

  addText(text: string): void {
    const at = this.extend(text.length);
    for (let i = 0; i < text.length; i++) this.bytes[at + i] = text.charCodeAt(i);
    this.#lua.spend(text.length);
  }

  /** Adds bytes of Lua's heap. */
  addSpan(address: number, length: number): void {
    const at = this.extend(length);
    this.#lua.heap.copy(this.bytes, at, address, address + length);
    this.#lua.spend(length);
  }

  /** Pushes the string. */
  push(): void {
    this.#lua.pushBytes(this.bytes, 0, this.length);
  }
}
