/**
 * The low 32 bits of XXH64, the checksum of bulk data. It runs in WebAssembly (xxh64-module.ts) if that is available. Otherwise
 * (`node --jitless`) a BigInt version, a thousand times slower, keeps files readable.
 */
import { copyBytes } from './bytes.js';
import {
  INPUT_BYTES,
  PRIME_1,
  PRIME_2,
  PRIME_3,
  PRIME_4,
  PRIME_5,
  xxh64Module,
} from './xxh64-module.js';

/** XXH64 takes its input in stripes of this size. */
const STRIPE_BYTES = 32;

interface Machine {
  /** The module's memory: [0, INPUT_BYTES). */
  readonly input: Uint8Array;
  readonly begin: (seed: number) => void;
  readonly stripes: (length: number) => void;
  readonly finish: (length: number, total: number) => number;
  readonly digest: (length: number, seed: number) => number;
}

/** The part of the WebAssembly API that is used here. TypeScript declares this API only in its browser libraries. */
interface WebAssemblyApi {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => {
    readonly exports: Omit<Machine, 'input'> & {
      readonly memory: { readonly buffer: ArrayBuffer };
    };
  };
}

function makeMachine(): Machine | null {
  const api = (globalThis as { WebAssembly?: WebAssemblyApi }).WebAssembly;
  if (api === undefined) return null;
  try {
    const { memory, begin, stripes, finish, digest } = new api.Instance(
      new api.Module(xxh64Module()),
    ).exports;
    return { input: new Uint8Array(memory.buffer), begin, stripes, finish, digest };
  } catch {
    // A WebAssembly memory reserves gigabytes of address space, which may exceed the limit of the process (ulimit -v).
    return null;
  }
}

/** The module instance, or null if WebAssembly is unavailable. Instantiation takes a third of a millisecond. */
const MACHINE = makeMachine();

/** Returns true if the WebAssembly version is available. Writers choose their checksum type by this; readers must follow the file. */
export function hasFastXxh64(): boolean {
  return MACHINE !== null;
}

/** The low 32 bits of XXH64 of a byte range, unsigned. `seed` is an unsigned 32-bit number. */
export function xxh64(bytes: Uint8Array, start: number, length: number, seed: number): number {
  if (MACHINE === null) return slowXxh64(bytes, start, length, seed);
  const { input } = MACHINE;
  if (length <= INPUT_BYTES) {
    copyBytes(bytes, start, input, 0, length);
    return MACHINE.digest(length, seed) >>> 0;
  }
  return hashInPieces(MACHINE, 0, bytes, start, length, seed);
}

/** Hashes a byte range with each of the two seeds in `pair`, and replaces the seeds with the results. It copies the input only once. */
export function xxh64Pair(
  bytes: Uint8Array,
  start: number,
  length: number,
  pair: Int32Array,
): void {
  const first = pair[0] as number;
  const second = pair[1] as number;
  if (MACHINE === null || length > INPUT_BYTES) {
    pair[0] = xxh64(bytes, start, length, first >>> 0);
    pair[1] = xxh64(bytes, start, length, second >>> 0);
    return;
  }
  copyBytes(bytes, start, MACHINE.input, 0, length);
  pair[0] = MACHINE.digest(length, first);
  pair[1] = MACHINE.digest(length, second);
}

/** `xxh64` of `head` followed by `tail`. It is fast for a short head and a long tail. */
export function xxh64OfParts(head: Uint8Array, tail: Uint8Array, seed: number): number {
  if (MACHINE === null || head.length > INPUT_BYTES || tail.length < STRIPE_BYTES) {
    const whole = new Uint8Array(head.length + tail.length);
    whole.set(head);
    whole.set(tail, head.length);
    return xxh64(whole, 0, whole.length, seed);
  }
  MACHINE.input.set(head);
  return hashInPieces(MACHINE, head.length, tail, 0, tail.length, seed);
}

/** Hashes the first `filled` bytes of the machine's input, followed by a byte range. Requires STRIPE_BYTES in all. */
function hashInPieces(
  machine: Machine,
  filled: number,
  bytes: Uint8Array,
  start: number,
  length: number,
  seed: number,
): number {
  const total = filled + length;
  const end = start + length;
  machine.begin(seed);
  for (; filled + end - start > INPUT_BYTES; filled = 0) {
    copyBytes(bytes, start, machine.input, filled, INPUT_BYTES - filled);
    machine.stripes(INPUT_BYTES);
    start += INPUT_BYTES - filled;
  }
  copyBytes(bytes, start, machine.input, filled, end - start);
  return machine.finish(filled + end - start, total) >>> 0;
}

const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);
const rotate = (value: bigint, bits: bigint): bigint =>
  u64(value << bits) | (value >> (64n - bits));
const round = (accumulator: bigint, lane: bigint): bigint =>
  u64(rotate(u64(accumulator + lane * PRIME_2), 31n) * PRIME_1);

/** A direct implementation of the XXH64 specification with BigInts. */
export function slowXxh64(bytes: Uint8Array, start: number, length: number, seed: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset + start, length);
  let at = 0;
  let hash = BigInt(seed) + PRIME_5;
  if (length >= 32) {
    const seed64 = BigInt(seed);
    const lanes = [
      u64(seed64 + PRIME_1 + PRIME_2),
      u64(seed64 + PRIME_2),
      seed64,
      u64(seed64 - PRIME_1),
    ];
    for (; at + 32 <= length; at += 32) {
      for (let i = 0; i < 4; i++)
        lanes[i] = round(lanes[i] as bigint, view.getBigUint64(at + 8 * i, true));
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
    hash = u64(
      rotate(hash ^ u64(BigInt(view.getUint32(at, true)) * PRIME_1), 23n) * PRIME_2 + PRIME_3,
    );
    at += 4;
  }
  for (; at < length; at++) {
    hash = u64(rotate(hash ^ u64(BigInt(view.getUint8(at)) * PRIME_5), 11n) * PRIME_1);
  }
  hash = u64((hash ^ (hash >> 33n)) * PRIME_2);
  hash = u64((hash ^ (hash >> 29n)) * PRIME_3);
  return Number((hash ^ (hash >> 32n)) & 0xffff_ffffn);
}
