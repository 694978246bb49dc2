/** The commands of HyperLogLogs. Unlike in Redis, PFCOUNT does not store its result: a read never needs a commit. */

import { arg, INT64_MAX, isWord, narrow } from '../../arguments/data-arguments.js';
import { NO_EXPIRY, type StoredValue } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import { EVENT_STRING } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { shown } from '../../protocol/error-text.js';
import { OK, RedisError, type Reply, SimpleString } from '../../protocol/reply.js';
import { ELEMENT_STEPS, spend } from '../../time-slice.js';
import { ALL_ARGUMENTS, GROW, GROW_FAST, keyCommand, ONE_KEY, READ } from '../command-specs.js';
import {
  cachedCount,
  checkHeader,
  decodeUnion,
  denseRank,
  encodeCompact,
  encodeDense,
  INDEX_BITS,
  isDense,
  raise,
  raiseDense,
  RANK_MAX,
  REGISTER_MASK,
  REGISTERS,
} from './format.js';

const SEED = 0xadc83b19n; // on disk, frozen
const MULTIPLIER = 0xc6a4a7935bd1e995n;

interface Observation {
  readonly index: number;
  /** The position of the lowest set bit above the index, from 1 to RANK_MAX. */
  readonly rank: number;
}

function read(keyspace: Keyspace, key: Buffer): StoredValue | undefined {
  const stored = keyspace.get(key);
  if (stored !== undefined) checkHeader(stored.bytes);
  return stored;
}

/** The values of the keys that exist, one at a time. */
function* readEach(keyspace: Keyspace, keys: readonly Buffer[], onDense?: () => void): Generator<Uint8Array> {
  for (const key of keys) {
    const value = read(keyspace, key)?.bytes;
    if (value === undefined) continue;
    if (isDense(value)) onDense?.();
    yield value;
  }
}

function save(keyspace: Keyspace, key: Buffer, value: Uint8Array, expiresAt = NO_EXPIRY): void {
  keyspace.set(key, value, expiresAt);
  keyspace.notify(EVENT_STRING, 'pfadd', key);
}

function pfadd(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const old = read(keyspace, arg(args, 1));
  const value = added(old?.bytes, args.slice(2).map(observe));
  if (value === undefined) return 0;
  save(keyspace, arg(args, 1), value, old?.expiresAt);
  return 1;
}

/** The new value; undefined when nothing changes. */
function added(old: Uint8Array | undefined, seen: readonly Observation[]): Uint8Array | undefined {
  if (old !== undefined && isDense(old)) {
    if (seen.every(({ index, rank }) => rank <= denseRank(old, index))) return undefined;
    const value = Buffer.from(old);
    for (const { index, rank } of seen) raiseDense(value, index, rank);
    return value;
  }
  const registers = decodeUnion(old === undefined ? [] : [old]);
  let isChanged = old === undefined;
  for (const { index, rank } of seen) if (raise(registers, index, rank)) isChanged = true;
  return isChanged ? encodeCompact(registers) : undefined;
}

function pfcount(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length > 2) return estimate(decodeUnion(readEach(keyspace, args.slice(1))));
  const value = read(keyspace, arg(args, 1))?.bytes;
  if (value === undefined) return 0;
  const cached = cachedCount(value);
  return cached === undefined ? estimate(decodeUnion([value])) : narrow(cached);
}

function pfmerge(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  let encode = encodeCompact;
  const registers = decodeUnion(readEach(keyspace, args.slice(1), () => (encode = encodeDense)));
  save(keyspace, key, encode(registers), keyspace.facts(key)?.expiresAt);
  return OK;
}

function pfdebug(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const action = arg(args, 1);
  const stored = read(keyspace, arg(args, 2));
  if (stored === undefined) throw new RedisError('ERR The specified key does not exist');
  const wasDense = isDense(stored.bytes);
  if (isWord(action, 'encoding')) return new SimpleString(wasDense ? 'dense' : 'sparse');
  if (!isWord(action, 'getreg') && !isWord(action, 'todense')) {
    throw new RedisError(`ERR Unknown PFDEBUG subcommand '${shown(action, 128)}'`);
  }
  const registers = decodeUnion([stored.bytes]);
  if (!wasDense) keyspace.set(arg(args, 2), encodeDense(registers), stored.expiresAt);
  return isWord(action, 'getreg') ? [...registers] : Number(!wasDense);
}

export const HYPERLOGLOG_COMMANDS: readonly KeyCommand[] = [
  keyCommand('pfadd', -2, GROW_FAST, ONE_KEY, pfadd),
  keyCommand('pfcount', -2, READ, ALL_ARGUMENTS, pfcount),
  keyCommand('pfmerge', -2, GROW, ALL_ARGUMENTS, pfmerge),
  keyCommand('pfdebug', 3, [...GROW, 'admin'], [2, 2, 1], pfdebug),
];

/** Maps an element to a register and a rank. Hash and seed are those of Redis, so imported values can be added to. */
function observe(element: Uint8Array): Observation {
  const hash = murmurHash64A(element);
  let rank = 1;
  for (let rest = Number(hash >> BigInt(INDEX_BITS)); rest % 2 === 0 && rank < RANK_MAX; rest /= 2) rank++;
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

/** The number of different elements, from the registers. It is Otmar Ertl's improved estimator, as in Redis. */
export function estimate(registers: Uint8Array): number | bigint {
  const counts = new Uint16Array(REGISTER_MASK + 1);
  for (let i = 0; i < REGISTERS; i++) (counts[registers[i] as number] as number)++;
  const share = (rank: number): number => (counts[rank] as number) / REGISTERS;
  if (share(0) === 1) return 0;
  let mean = tau(1 - share(RANK_MAX));
  for (let rank = RANK_MAX - 1; rank > 0; rank--) mean = (mean + share(rank)) / 2;
  const count = Math.round(REGISTERS / (2 * Math.LN2) / (mean + sigma(share(0))));
  return count < INT64_MAX ? narrow(BigInt(count)) : INT64_MAX;
}

/** Corrects for registers that are still zero. */
function sigma(x: number): number {
  return sumSeries(x, (k) => x ** (2 ** k) * 2 ** (k - 1));
}

/** Corrects for registers that are full. */
function tau(x: number): number {
  return sumSeries(1 - x, (k) => -((1 - x ** (2 ** -k)) ** 2) * 2 ** -k) / 3;
}

/** Adds the terms from 1 on, until they change nothing. */
function sumSeries(first: number, term: (k: number) => number): number {
  for (let sum = first, k = 1; ; k++) {
    const next = sum + term(k);
    if (next === sum) return sum;
    sum = next;
  }
}
