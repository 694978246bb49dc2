/**
 * A HyperLogLog is a string in the format of Redis. Decoded, it is an array with one byte for each register.
 *
 *   header   "HYLL" | encoding u8 | 3 unused bytes | cached count u64 LE, stale if its top bit is set
 *   dense    6 bits for each register, lowest bits first
 *   sparse   runs of equal registers; length and rank are stored minus one
 *            00llllll  zeros      01llllll llllllll  zeros      1rrrrrll  a rank
 */

import { equalBytes } from '../../../base/bytes/bytes.js';
import { RedisError } from '../../protocol/reply.js';
import { spend } from '../../time-slice.js';

// On disk, frozen.
export const INDEX_BITS = 14;
export const REGISTERS = 1 << INDEX_BITS;
export const RANK_MAX = 64 - INDEX_BITS + 1;
export const REGISTER_MASK = 0x3f;
const REGISTER_BITS = 6;
const MAGIC = Buffer.from('HYLL');
const ENCODING_AT = 4;
const DENSE = 0;
const SPARSE = 1;
const COUNT_AT = 8;
const STALE_AT = 15;
const STALE = 0x80;
const HEADER_BYTES = 16;
const DENSE_BYTES = HEADER_BYTES + (REGISTERS * REGISTER_BITS) / 8;
const LONG_ZEROS = 0x40;
const RANK_RUN = 0x80;
const RANK_RUN_MAX = 4;
const SPARSE_RANK_MAX = 32;

/** The default of Redis for hll-sparse-max-bytes. */
const SPARSE_BYTES_MAX = 3000;

const NOT_A_SKETCH = new RedisError('WRONGTYPE Key is not a valid HyperLogLog string value.');
const CORRUPTED = new RedisError('INVALIDOBJ Corrupted HLL object detected');

/** Validates the header. The other functions require a value that has passed this check. @throws RedisError */
export function checkHeader(value: Uint8Array): void {
  const hasHeader = value.length >= HEADER_BYTES && equalBytes(value, 0, MAGIC, 0, MAGIC.length);
  const hasBody = isDense(value) ? value.length === DENSE_BYTES : value[ENCODING_AT] === SPARSE;
  if (!hasHeader || !hasBody) throw NOT_A_SKETCH;
}

export function isDense(value: Uint8Array): boolean {
  return value[ENCODING_AT] === DENSE;
}

/** Returns the cached count, if it is valid. Only values that were imported from Redis have one. */
export function cachedCount(value: Uint8Array): bigint | undefined {
  if ((value[STALE_AT] as number) & STALE) return undefined;
  return new DataView(value.buffer, value.byteOffset).getBigUint64(COUNT_AT, true);
}

export function denseRank(value: Uint8Array, index: number): number {
  const bit = index * REGISTER_BITS;
  const at = HEADER_BYTES + (bit >> 3);
  const next = at + 1 < DENSE_BYTES ? (value[at + 1] as number) : 0;
  return (((value[at] as number) | (next << 8)) >> (bit & 7)) & REGISTER_MASK;
}

/** Changes a dense value in place. A lower rank changes nothing. */
export function raiseDense(value: Uint8Array, index: number, rank: number): void {
  const before = denseRank(value, index);
  if (rank <= before) return;
  const bit = index * REGISTER_BITS;
  const at = HEADER_BYTES + (bit >> 3);
  const flipped = (before ^ rank) << (bit & 7);
  value[at] = (value[at] as number) ^ flipped;
  if (flipped > 0xff) value[at + 1] = (value[at + 1] as number) ^ (flipped >> 8);
  value[STALE_AT] = STALE;
}

/** Raises a register to `rank`. Returns true if it changed. */
export function raise(registers: Uint8Array, index: number, rank: number): boolean {
  if (rank <= (registers[index] as number)) return false;
  registers[index] = rank;
  return true;
}

/** The registers of the union of these values. @throws RedisError */
export function decodeUnion(values: Iterable<Uint8Array>): Uint8Array {
  const registers = new Uint8Array(REGISTERS);
  for (const value of values) {
    spend(REGISTERS);
    if (!isDense(value)) mergeSparse(registers, value);
    else for (let i = 0; i < REGISTERS; i++) raise(registers, i, denseRank(value, i));
  }
  return registers;
}

function mergeSparse(registers: Uint8Array, value: Uint8Array): void {
  let index = 0;
  let at = HEADER_BYTES;
  while (at < value.length && index < REGISTERS) {
    const code = value[at++] as number;
    if (code < LONG_ZEROS) {
      index += code + 1;
    } else if (code < RANK_RUN) {
      index += ((code - LONG_ZEROS) << 8) + (value[at++] ?? 0) + 1;
    } else {
      const rank = ((code - RANK_RUN) >> 2) + 1;
      const end = index + (code % RANK_RUN_MAX) + 1;
      if (end > REGISTERS) throw CORRUPTED;
      while (index < end) raise(registers, index++, rank);
    }
  }
  if (index !== REGISTERS || at !== value.length) throw CORRUPTED;
}

export function encodeDense(registers: Uint8Array): Uint8Array {
  const value = allocate(DENSE, DENSE_BYTES);
  for (let i = 0; i < REGISTERS; i++) raiseDense(value, i, registers[i] as number);
  return value;
}

/** Sparse if the registers fit into that form, else dense. */
export function encodeCompact(registers: Uint8Array): Uint8Array {
  const codes: number[] = [];
  for (let index = 0; index < REGISTERS;) {
    const start = index;
    const rank = registers[start] as number;
    const end = rank === 0 ? REGISTERS : Math.min(REGISTERS, start + RANK_RUN_MAX);
    while (index < end && registers[index] === rank) index++;
    const repeats = index - start - 1;
    if (rank > 0) codes.push(RANK_RUN | ((rank - 1) << 2) | repeats);
    else if (repeats < LONG_ZEROS) codes.push(repeats);
    else codes.push(LONG_ZEROS | (repeats >> 8), repeats & 0xff);
    if (rank > SPARSE_RANK_MAX || HEADER_BYTES + codes.length > SPARSE_BYTES_MAX) {
      return encodeDense(registers);
    }
  }
  const value = allocate(SPARSE, HEADER_BYTES + codes.length);
  value.set(codes, HEADER_BYTES);
  return value;
}

function allocate(encoding: number, length: number): Uint8Array {
  const value = Buffer.alloc(length);
  value.set(MAGIC);
  value[ENCODING_AT] = encoding;
  value[STALE_AT] = STALE;
  return value;
}
