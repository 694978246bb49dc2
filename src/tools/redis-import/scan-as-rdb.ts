/**
 * Reads a server with SCAN, DUMP and PTTL, and produces its keys and function libraries as an RDB stream. A key may
 * appear twice, as SCAN allows. The checksum of each DUMP payload is verified here, and the stream itself has no
 * checksum.
 */

import type { Clock } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import { RedisError } from '../../redis/protocol/reply.js';
import { CHECKSUM_VERSION, OPCODE, VERSION_WRITTEN } from '../../redis/rdb/format.js';
import { openPayload, type Payload } from '../../redis/rdb/payload.js';
import { RdbOutput } from '../../redis/rdb/rdb-output.js';
import type { RespReply, RedisConnection } from './redis-connection.js';

const SCAN_COUNT = '256';
const CHUNK_BYTES = MIB;
/** If INFO is not allowed, up to this many database numbers are tried. */
const DATABASES_TRIED = 1024;
const TTL_NONE = -1;

interface DumpedKey {
  readonly key: Buffer;
  readonly payload: Payload;
  readonly ttlMs: number;
}

/** Scans the database `onlyDb`, or all databases if it is undefined. */
export async function* scanAsRdb(
  redis: RedisConnection,
  clock: Clock,
  onlyDb: number | undefined,
  onNote: (text: string) => void,
): AsyncGenerator<Uint8Array> {
  let output: RdbOutput | undefined;
  for await (const db of selectEach(redis, onlyDb, onNote)) {
    for await (const { key, payload, ttlMs } of dumpAll(redis)) {
      output ??= beginFile(payload.version);
      output.u8(OPCODE.select);
      output.number(db);
      if (ttlMs !== TTL_NONE) {
        output.u8(OPCODE.expiryMs);
        output.int64(Math.min(clock.nowMs() + ttlMs, Number.MAX_SAFE_INTEGER));
      }
      output.raw(payload.body.subarray(0, 1));
      output.string(key);
      const value = payload.body.subarray(1);
      if (output.length + value.length < CHUNK_BYTES) {
        output.raw(value);
        continue;
      }
      yield output.written;
      for (let at = 0; at < value.length; at += CHUNK_BYTES) yield value.subarray(at, at + CHUNK_BYTES);
      output = new RdbOutput();
    }
  }
  output ??= beginFile(VERSION_WRITTEN);
  output.raw(await dumpLibraries(redis, onNote));
  yield endFile(output);
}

/** Returns the records of all function libraries. */
async function dumpLibraries(redis: RedisConnection, onNote: (text: string) => void): Promise<Uint8Array> {
  const dump = await redis.call(['FUNCTION', 'DUMP']);
  if (dump instanceof RedisError) {
    // A server before Redis 7 has no functions, and neither has an older NoKV.
    if (!/^ERR (unknown command|FUNCTION is not supported)/.test(dump.text)) {
      onNote(`function libraries are not read (${dump.text})`);
    }
    return new Uint8Array(0);
  }
  const payload = isBulk(dump) ? openPayload(dump) : undefined;
  if (payload === undefined) throw redis.refusal('FUNCTION DUMP gives a wrong checksum', 'Import an RDB file');
  return payload.body;
}

/** Ends a stream without a checksum, and returns its last bytes. */
export function endFile(output: RdbOutput): Buffer {
  output.u8(OPCODE.end);
  output.int64(0);
  return output.written;
}

export function beginFile(version: number): RdbOutput {
  const output = new RdbOutput();
  output.raw(Buffer.from(`REDIS${String(Math.max(version, CHECKSUM_VERSION)).padStart(4, '0')}`));
  return output;
}

/** Selects each database in turn and yields its number. */
async function* selectEach(
  redis: RedisConnection,
  onlyDb: number | undefined,
  onNote: (text: string) => void,
): AsyncGenerator<number> {
  const known = onlyDb === undefined ? await databasesInUse(redis) : [onlyDb];
  for (const db of known ?? Array(DATABASES_TRIED).keys()) {
    const answer = db === 0 ? 'OK' : await redis.call(['SELECT', String(db)]);
    if (answer instanceof RedisError && known === undefined) {
      if (!answer.text.includes('out of range')) onNote(`databases from ${db} on are not read (${answer.text})`);
      return;
    }
    granted(redis, answer);
    yield db;
  }
}

/** Returns database 0 and all non-empty databases in ascending order, or undefined if the server refuses INFO. */
async function databasesInUse(redis: RedisConnection): Promise<number[] | undefined> {
  const info = await redis.call(['INFO', 'keyspace']);
  if (!Buffer.isBuffer(info)) return undefined;
  return [0, ...Array.from(String(info).matchAll(/^db([1-9]\d*):/gm), (match) => Number(match[1]))];
}

async function* dumpAll(redis: RedisConnection): AsyncGenerator<DumpedKey> {
  let cursor = '0';
  do {
    const step = granted(redis, await redis.call(['SCAN', cursor, 'COUNT', SCAN_COUNT]));
    const [next, keys] = Array.isArray(step) ? step : [];
    if (!isBulk(next) || !Array.isArray(keys) || !keys.every(isBulk)) throw redis.notRedis();
    cursor = String(next);
    redis.send(keys.flatMap((key) => ['DUMP', 'PTTL'].map((name) => [name, key])));
    for (const key of keys) {
      const dump = granted(redis, await redis.reply());
      const ttlMs = granted(redis, await redis.reply());
      if (typeof ttlMs !== 'number') throw redis.notRedis();
      // The key has been deleted or has expired since the SCAN.
      if (dump === null || ttlMs < TTL_NONE) continue;
      const payload = isBulk(dump) ? openPayload(dump) : undefined;
      if (payload === undefined) throw redis.refusal('DUMP gives a wrong checksum', 'Import an RDB file');
      yield { key, payload, ttlMs };
    }
  } while (cursor !== '0');
}

function isBulk(answer: RespReply | undefined): answer is Buffer {
  return Buffer.isBuffer(answer);
}

function granted(redis: RedisConnection, answer: RespReply): RespReply {
  if (!(answer instanceof RedisError)) return answer;
  throw redis.refusal(answer.text, 'Allow this user SYNC, or SELECT, SCAN, DUMP and PTTL; or import an RDB file');
}
