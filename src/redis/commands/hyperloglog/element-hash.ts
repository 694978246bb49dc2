/** Maps an element to a register and a rank. Hash and seed are those of Redis, so imported values can be added to. */
import { INDEX_BITS, RANK_MAX, REGISTERS } from './format.js';
import { ELEMENT_STEPS, spend } from '../../time-slice.js';

const SEED = 0xadc83b19n; // on disk, frozen
const MULTIPLIER = 0xc6a4a7935bd1e995n;

export interface Observation {
  readonly index: number;
  /** The position of the lowest set bit above the index, from 1 to RANK_MAX. */
  readonly rank: number;
}

export function observe(element: Uint8Array): Observation {
  const hash = murmurHash64A(element);
  let rank = 1;
  for (let rest = Number(hash >> BigInt(INDEX_BITS)); rest % 2 === 0 && rank < RANK_MAX; rest /= 2)
    rank++;
  return { index: Number(hash & BigInt(REGISTERS - 1)), rank };
}

function murmurHash64A(bytes: Uint8Array): bigint {
  const { length } = bytes;
  const words = new DataView(bytes.buffer, bytes.byteOffset, length);
  const tailStart = length - (length % 8);
  let hash = SEED ^ multiply(BigInt(length));
  for (let at = 0; at < tailStart; at += 8) {
    spend(ELEMENT_STEPS);
    hash = multiply(hash ^ multiply(fold(multiply(words.getBigUint64(at, true)))));
  }
  let tail = 0n;
  for (let at = length - 1; at >= tailStart; at--) tail = (tail << 8n) | BigInt(words.getUint8(at));
  if (tailStart < length) hash = multiply(hash ^ tail);
  return fold(multiply(fold(hash)));
}

function multiply(word: bigint): bigint {
  return BigInt.asUintN(64, word * MULTIPLIER);
}

function fold(word: bigint): bigint {
  return BigInt.asUintN(64, word ^ (BigInt.asUintN(64, word) >> 47n));
}
