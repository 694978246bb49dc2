/** The `bit` library (Lua BitOp): operations on signed integers of 32 bits. */

import type { HostFunction, Lua } from './lua.js';

/** Added to a number, it leaves the rounded value in the low bits of the double. */
const ROUNDER = 2 ** 52 + 2 ** 51;

export function openBit(lua: Lua): void {
  const view = new DataView(new ArrayBuffer(8));
  const bits = (index: number): number => {
    view.setFloat64(0, lua.number(index) + ROUNDER);
    return view.getInt32(4);
  };
  const result = (value: number): number => {
    lua.pushNumber(value | 0);
    return 1;
  };
  const fold =
    (combine: (a: number, b: number) => number): HostFunction =>
    () => {
      let value = bits(1);
      for (let i = lua.top; i > 1; i--) value = combine(value, bits(i));
      return result(value);
    };
  lua.define('bit', {
    tobit: () => result(bits(1)),
    bnot: () => result(~bits(1)),
    band: fold((a, b) => a & b),
    bor: fold((a, b) => a | b),
    bxor: fold((a, b) => a ^ b),
    lshift: () => result(bits(1) << bits(2)),
    rshift: () => result(bits(1) >>> bits(2)),
    arshift: () => result(bits(1) >> bits(2)),
    rol: () => result(rotateLeft(bits(1), bits(2))),
    ror: () => result(rotateLeft(bits(1), -bits(2))),
    bswap: () => {
      view.setInt32(0, bits(1));
      return result(view.getInt32(0, true));
    },
    tohex: () => {
      const all = (bits(1) >>> 0).toString(16).padStart(8, '0');
      const count = lua.top < 2 ? 8 : bits(2);
      const digits = all.slice(Math.max(0, 8 - Math.abs(count)));
      lua.pushText(count < 0 ? digits.toUpperCase() : digits);
      return 1;
    },
  });
}

function rotateLeft(value: number, count: number): number {
  return (value << count) | (value >>> -count);
}
