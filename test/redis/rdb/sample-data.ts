/** Keys of every type and encoding, and a way to compare what two servers hold. */

import type { Backend } from '../../../src/redis/backend.js';
import { type Answer, runCommand } from '../commands/command-runner.js';
import type { RedisProcess } from '../commands/redis-process.js';

export type Word = string | number | Buffer;
export type Ask = (...words: Word[]) => Promise<Answer>;

const argsOf = (words: Word[]): Buffer[] =>
  words.map((word) => (Buffer.isBuffer(word) ? word : Buffer.from(String(word), 'latin1')));

export const askBackend =
  (backend: Backend, db = 0): Ask =>
  (...words) =>
    runCommand(backend, argsOf(words), db);
export const askRedis =
  (redis: RedisProcess): Ask =>
  (...words) =>
    redis.run(argsOf(words));

/** On both sides of every width of integers and of lengths. */
const INTEGERS = [7n, 12n, 15n, 23n, 31n, 62n].flatMap((bits) =>
  [-1n, 0n].flatMap((step) => [2n ** bits + step, -(2n ** bits) + step].map(String)),
);
const SHORT = ['', '007', '\0\xff', ...INTEGERS];
const LONG = [63, 64, 125, 126, 4095, 4096, 16_377, 16_378, 16_384].map((length) => 'ab'.repeat(length).slice(length));

/** `size`: of the large collections. */
export async function fillSample(ask: Ask, size: number): Promise<void> {
  const many = Array.from({ length: size }, (_, i) => `m${i}`);
  const calls: Word[][] = [
    ...[...SHORT, ...LONG].map((value, i) => ['SET', i === 0 ? '' : i, value]),
    ['SADD', 'set:integers', ...INTEGERS],
    ['SADD', 'set:narrow', 1, -2],
    ['ZADD', 'zset:edges', 'inf', 'a', '-inf', 'b', '1e-300', 'c', '1.7e308', 'd'],
    ['XADD', 'stream:small', '5-18446744073709551615', ...SHORT, ...LONG],
    ['XADD', 'stream:small', '18446744073709551615-3', 'a', 'b'],
    ['XGROUP', 'CREATE', 'stream:empty', 'g', '7-7', 'MKSTREAM'],
    ...many.map((value, i) => ['XADD', 'stream:large', `${1 + (i >> 2)}-${i & 3}`, i % 7 ? 'f' : 'g', value]),
    ...['b', 'a'].map((group) => ['XGROUP', 'CREATE', 'stream:large', group, 0]),
    ...['y', 'x', 'y'].map((name) => [
      'XREADGROUP',
      'GROUP',
      'b',
      name,
      'COUNT',
      size >> 2,
      'STREAMS',
      'stream:large',
      '>',
    ]),
    ['XCLAIM', 'stream:large', 'b', 'z', 0, '2-1', 'RETRYCOUNT', 70_000],
    ['XDEL', 'stream:large', '1-0', '3-1'],
  ];
  for (const [form, names] of Object.entries({ small: SHORT, large: [...many, ...LONG] })) {
    calls.push(
      ['RPUSH', `list:${form}`, ...names],
      ['SADD', `set:${form}`, ...names],
      ['HSET', `hash:${form}`, ...names.flatMap((name, i) => [name, names.at(i - 1)!])],
      ['ZADD', `zset:${form}`, ...names.flatMap((name, i) => [((i % 50) - 9) / 3, name])],
      ['PEXPIREAT', `hash:${form}`, 4_000_000_000_123],
    );
  }
  for (const call of calls) {
    const answer = textOf(await ask(...call));
    if (answer.startsWith('{"error"')) throw new Error(answer);
  }
}

function textOf(answer: Answer): string {
  if (Buffer.isBuffer(answer)) return JSON.stringify(answer.toString('latin1'));
  if (Array.isArray(answer)) return `[${(answer as Answer[]).map(textOf).join()}]`;
  return typeof answer === 'bigint' ? String(answer) : JSON.stringify(answer);
}

/** Sorted lines of `width` answers. */
function unordered(answer: Answer, width: number): string[] {
  const all = answer as Answer[];
  return all.flatMap((_, i) => (i % width === 0 ? [textOf(all.slice(i, i + width))] : [])).sort();
}

/** A field that expires has its time as a third element. */
async function hashText(ask: Ask, key: Buffer): Promise<string> {
  const all = (await ask('HGETALL', key)) as Buffer[];
  const names = all.filter((_, i) => i % 2 === 0);
  const times = await ask('HPEXPIRETIME', key, 'FIELDS', names.length, ...names);
  const lines = names.map((name, i) => {
    const time = (times as number[])[i]!;
    return textOf([name, all[2 * i + 1]!, ...(time === -1 ? [] : [time])]);
  });
  return lines.sort().join();
}

async function valueText(ask: Ask, key: Buffer, type: string): Promise<string> {
  if (type === 'string') return textOf(await ask('GET', key));
  if (type === 'list') return textOf(await ask('LRANGE', key, 0, -1));
  if (type === 'zset') return textOf(await ask('ZRANGE', key, 0, -1, 'WITHSCORES'));
  if (type === 'set') return unordered(await ask('SMEMBERS', key), 1).join();
  if (type === 'hash') return hashText(ask, key);
  const fields = unordered(await ask('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0), 2);
  // DUMP writes the stream format of Redis 7.0, which has no active time.
  return fields
    .filter((field) => !field.startsWith('["radix-tree'))
    .join()
    .replaceAll(/"active-time",-?\d+,/g, '');
}

/** Type, expiry and value of each key of a database. */
export async function contentsOf(ask: Ask): Promise<Record<string, string>> {
  const contents: Record<string, string> = {};
  for (const key of (await ask('KEYS', '*')) as Buffer[]) {
    const { status: type } = (await ask('TYPE', key)) as { status: string };
    const expiry = textOf(await ask('PEXPIRETIME', key));
    contents[key.toString('latin1')] = `${type} ${expiry} ${await valueText(ask, key, type)}`;
  }
  return contents;
}

/** Bytes in hexadecimal, and 'text in quotes'. */
export function bytesOf(source: string): Buffer {
  const parts = source
    .split("'")
    .map((part, i) => (i % 2 === 1 ? Buffer.from(part) : Buffer.from(part.replaceAll(' ', ''), 'hex')));
  return Buffer.concat(parts);
}
