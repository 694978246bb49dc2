/**
 * The low 32 bits of XXH64, the checksum of bulk data. It runs in WebAssembly (wasm.ts) if that is available. Otherwise
 * (`node --jitless`) a BigInt version, a thousand times slower, keeps files readable.
 */

import { copyBytes, copyThroughViews, prefersViews } from './bytes.js';
import { type Wasm, WASM } from './wasm.js';

/** XXH64 takes its input in stripes of this size. */
const STRIPE_BYTES = 32;
/**
 * A long input is copied to the module in pieces of this size, which stay in the processor's cache. A multiple of
 * STRIPE_BYTES.
 */
const INPUT_BYTES = 64 * 1024;

/**
 * Returns true if the WebAssembly version is available. Writers choose their checksum type by this; readers must follow
 * the file.
 */
export function hasFastXxh64(): boolean {
  return WASM !== undefined;
}

/**
 * The low 32 bits of XXH64 of a byte range, unsigned. `seed` is an unsigned 32-bit number. `WASM.bytes` is hashed in
 * place. `view`, a view of all of `bytes`, makes a short range of a memtable faster.
 */
export function xxh64(bytes: Uint8Array, start: number, length: number, seed: number, view?: DataView): number {
  if (WASM === undefined) return slowXxh64(bytes, start, length, seed);
  if (bytes === WASM.bytes) return WASM.digest(start, length, seed) >>> 0;
  if (view !== undefined && prefersViews(bytes, length)) {
    copyThroughViews(view, start, WASM.view, 0, length);
    return WASM.digest(0, length, seed) >>> 0;
  }
  if (length <= INPUT_BYTES) {
    const at = alignedLike(bytes, start);
    copyBytes(bytes, start, WASM.bytes, at, length);
    return WASM.digest(at, length, seed) >>> 0;
  }
  return hashInPieces(WASM, alignedLike(bytes, start), 0, bytes, start, length, seed);
}

/**
 * Returns the address in the input area for a copy of the range at `start`. V8 copies shared memory, such as a WAL
 * record in a memtable, byte by byte unless source and target have the same alignment.
 */
function alignedLike(bytes: Uint8Array, start: number): number {
  return (bytes.byteOffset + start) & 7;
}

/**
 * Hashes a byte range with each of the two seeds in `pair`, and replaces the seeds with the results. It copies the
 * input only once.
 */
export function xxh64Pair(bytes: Uint8Array, start: number, length: number, pair: Int32Array): void {
  const first = pair[0] as number;
  const second = pair[1] as number;
  if (WASM === undefined || length > INPUT_BYTES) {
    pair[0] = xxh64(bytes, start, length, first >>> 0);
    pair[1] = xxh64(bytes, start, length, second >>> 0);
    return;
  }
  copyBytes(bytes, start, WASM.bytes, 0, length);
  pair[0] = WASM.digest(0, length, first);
  pair[1] = WASM.digest(0, length, second);
}

/** `xxh64` of `head` followed by `tail`. It is fast for a short head and a long tail. */
export function xxh64OfParts(head: Uint8Array, tail: Uint8Array, seed: number): number {
  if (WASM === undefined || head.length > INPUT_BYTES || tail.length < STRIPE_BYTES) {
    const whole = new Uint8Array(head.length + tail.length);
    whole.set(head);
    whole.set(tail, head.length);
    return xxh64(whole, 0, whole.length, seed);
  }
  WASM.bytes.set(head);
  return hashInPieces(WASM, 0, head.length, tail, 0, tail.length, seed);
}

/**
 * Hashes the `filled` bytes at address `at` of the input area, followed by a byte range. Requires STRIPE_BYTES in all.
 */
function hashInPieces(
  wasm: Wasm,
  at: number,
  filled: number,
  bytes: Uint8Array,
  start: number,
  length: number,
  seed: number,
): number {
  const total = filled + length;
  const end = start + length;
  wasm.begin(seed);
  for (; filled + end - start > INPUT_BYTES; filled = 0) {
    copyBytes(bytes, start, wasm.bytes, at + filled, INPUT_BYTES - filled);
    wasm.stripes(at, INPUT_BYTES);
    start += INPUT_BYTES - filled;
  }
  copyBytes(bytes, start, wasm.bytes, at + filled, end - start);
  return wasm.finish(at, filled + end - start, total) >>> 0;
}

/** The primes of the XXH64 specification. */
const PRIME_1 = 0x9e3779b185ebca87n;
const PRIME_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME_3 = 0x165667b19e3779f9n;
const PRIME_4 = 0x85ebca77c2b2ae63n;
const PRIME_5 = 0x27d4eb2f165667c5n;

const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);
const rotate = (value: bigint, bits: bigint): bigint => u64(value << bits) | (value >> (64n - bits));
const round = (accumulator: bigint, lane: bigint): bigint =>
  u64(rotate(u64(accumulator + lane * PRIME_2), 31n) * PRIME_1);

/** A direct implementation of the XXH64 specification with BigInts. */
export function slowXxh64(bytes: Uint8Array, start: number, length: number, seed: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset + start, length);
  let at = 0;
  let hash = BigInt(seed) + PRIME_5;
  if (length >= 32) {
    const seed64 = BigInt(seed);
    const lanes = [u64(seed64 + PRIME_1 + PRIME_2), u64(seed64 + PRIME_2), seed64, u64(seed64 - PRIME_1)];
    for (; at + 32 <= length; at += 32) {
      for (let i = 0; i < 4; i++) lanes[i] = round(lanes[i] as bigint, view.getBigUint64(at + 8 * i, true));
    }
    const [a, b, c, d] = lanes as [bigint, bigint, bigint, bigint];
    hash = u64(rotate(a, 1n) + rotate(b, 7n) + rotate(c, 12n) + rotate(d, 18n));
    for (const lane of lanes) hash = u64((hash ^ round(0n, lane)) * PRIME_1 + PRIME_4);
  }
  hash = u64(hash + BigInt(length));
  for (; at + 8 <= length; at += 8) {
    hash = u64(rotate(hash ^ round(0n, view.getBigUint64(at, true)), 27n) * PRIME_1 + PRIME_4);
  }
  if (at + 4 <= length) {
    hash = u64(rotate(hash ^ u64(BigInt(view.getUint32(at, true)) * PRIME_1), 23n) * PRIME_2 + PRIME_3);
    at += 4;
  }
  for (; at < length; at++) {
    hash = u64(rotate(hash ^ u64(BigInt(view.getUint8(at)) * PRIME_5), 11n) * PRIME_1);
  }
  hash = u64((hash ^ (hash >> 33n)) * PRIME_2);
  hash = u64((hash ^ (hash >> 29n)) * PRIME_3);
  return Number((hash ^ (hash >> 32n)) & 0xffff_ffffn);
}
