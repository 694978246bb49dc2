/** `math.random` and `math.randomseed`. After a seed the numbers are those of Redis: POSIX's lrand48. */

import type { Lua } from './lua.js';
import { toInt } from './wide-integers.js';

const RANGE = 2 ** 31 - 1;

/**
 * `random` gives numbers in [0, 1), for the seed of a script that sets none. Returns a function that forgets the seed.
 */
export function openRandom(lua: Lua, random: () => number): () => void {
  let state: bigint | undefined;
  const draw = (): bigint => BigInt(Math.floor(random() * 2 ** 24));
  const next = (): number => {
    state ??= (draw() << 24n) + draw();
    state = BigInt.asUintN(48, state * 0x5_de_ec_e6_6dn + 11n);
    return (Number(state >> 17n) % RANGE) / RANGE;
  };
  lua.define('math', {
    random: () => {
      lua.pushNumber(scaled(lua, next()));
      return 1;
    },
    randomseed: () => {
      state = (BigInt(toInt(lua.integer(1)) >>> 0) << 16n) + 0x330en;
      return 0;
    },
  });
  return () => {
    state = undefined;
  };
}

function scaled(lua: Lua, fraction: number): number {
  const { top } = lua;
  if (top === 0) return fraction;
  if (top > 2) lua.raise('wrong number of arguments');
  const low = top === 1 ? 1 : toInt(lua.integer(1));
  const high = toInt(lua.integer(top));
  if (low > high) lua.badArgument(top, 'interval is empty');
  return Math.floor(fraction * (high - low + 1)) + low;
}
