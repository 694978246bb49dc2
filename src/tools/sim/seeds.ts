/**
 * Gives each component of the simulation its own random sequence, so that an extra draw in one does not affect the
 * others.
 */

import { Prng } from '../../base/prng.js';

/** A seed for the part of that name, 32 bits. */
export function seedOf(seed: number, part: string): number {
  let hash = mixed(seed >>> 0) ^ mixed(Math.floor(seed / 4_294_967_296) + 1);
  for (let i = 0; i < part.length; i++) hash = mixed(hash ^ part.charCodeAt(i));
  return hash >>> 0;
}

export function randomOf(seed: number, part: string): Prng {
  return new Prng(seedOf(seed, part));
}

/** The finisher of murmur3: every bit of the input reaches every bit of the output. */
function mixed(value: number): number {
  let z = value + 0x9e3779b9;
  z = Math.imul(z ^ (z >>> 16), 0x85ebca6b);
  z = Math.imul(z ^ (z >>> 13), 0xc2b2ae35);
  return z ^ (z >>> 16);
}
