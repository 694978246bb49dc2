/**
 * Rows that an earlier build has written must mean the same today. stored-rows.txt lists the key, value and expiry of
 * each. REWRITE=1 regenerates the file. Do that only to add something, never because the layout has changed.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import type { Db } from '../../../src/engine/db.js';
import { Reaper } from '../../../src/redis/expiry/reaper.js';
import { serve, serveAgain } from '../backend/embedded/backend-fixture.js';
import { run } from './keyspace-fixture.js';

const FILE = join(import.meta.dirname, 'stored-rows.txt');
const SHORT = ['1', 'two'];
const LONG = [...SHORT, ...Array.from({ length: 9 }, (_, i) => String(i).repeat(120)), 'x'.repeat(300)];
/** Packed collections in one database, collections with rows in another. */
const DATABASES = [
  [0, SHORT],
  [9, LONG],
] as const;

const writesOf = (members: readonly string[]): string[][] => [
  ['SET', 'string', 'v'],
  ['HSET', 'hash', ...members.flatMap((member) => [member, 'v'])],
  ['PEXPIREAT', 'hash', '4000000000000'],
  ['SADD', 'set', ...members],
  ['ZADD', 'zset', ...members.flatMap((member, i) => [String(1.5 - i), member])],
  ['RPUSH', 'list', ...members, ...Array<string>(20 * members.length).fill('tiny')],
  ...members.map((member, i) => ['XADD', 'stream', `5-${i}`, 'f', member]),
  ['XGROUP', 'CREATE', 'stream', 'g', '0'],
  ['XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', '2', 'STREAMS', 'stream', '>'],
];
const READS = [
  'DBSIZE',
  'GET string',
  'HGETALL hash',
  'PEXPIRETIME hash',
  'SMEMBERS set',
  'SISMEMBER set two',
  'ZRANGE zset 0 -1 WITHSCORES',
  'ZRANK zset two',
  'LRANGE list 0 -1',
  'XRANGE stream - +',
  'XPENDING stream g',
];

function record(db: Db): void {
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
  const rows = db.iterator();
  let text = '';
  for (let isRow = rows.first(); isRow; isRow = rows.next()) {
    text += `${base64(rows.key)} ${base64(rows.value)} ${rows.expiresAt}\n`;
  }
  rows.close();
  writeFileSync(FILE, text);
}

it('stored rows of every type answer as new ones do', async () => {
  const fresh = await serve();
  for (const [db, members] of DATABASES) {
    for (const words of writesOf(members)) expect(await run(fresh.backend, db, ...words)).not.toMatch(/^-/);
  }
  if (process.env['REWRITE'] === '1') record(fresh.db);
  const loading = await serve();
  for (const line of readFileSync(FILE, 'utf8').trim().split('\n')) {
    const [key = '', value = '', time] = line.split(' ');
    const options = Number(time) === 0 ? {} : { expiresAt: Number(time) };
    await loading.db.put(Buffer.from(key, 'base64'), Buffer.from(value, 'base64'), options);
  }
  const { backend, env } = await serveAgain(loading);
  await new Reaper(backend, env.clock, SILENT_LOG).work();
  for (const [db] of DATABASES) {
    for (const words of READS.map((line) => line.split(' '))) {
      expect(await run(backend, db, ...words)).toBe(await run(fresh.backend, db, ...words));
    }
  }
});
