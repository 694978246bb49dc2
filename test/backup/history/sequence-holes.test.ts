/**
 * Release 0.7.0 wrote these targets. Each time, it logged all writes up to `beforeMs`, stopped its follower, ingested
 * some rows, and followed again. It missed the ingest if the pause outlasted changeHistoryMs.
 *
 * Release 0.8.0 wrote the targets with an early ingest. Its follower polled while the ingest of three rows waited for a
 * sync.
 */

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { openChains } from '../../../src/backup/log/chain.js';
import { encodeChunk, writeChange, writeTransaction } from '../../../src/backup/log/chunk.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { verifyWith } from '../../../src/backup/verify-backups.js';
import { ByteWriter } from '../../../src/base/bytes/byte-writer.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { createDbEnv, TINY } from '../../engine/db-fixture.js';
import { createFile } from '../../support/files.js';

interface Target {
  beforeMs: number;
  files: Record<string, string>;
}

const TARGETS = Object.assign(
  {},
  ...['0.7.0', '0.8.0'].map(
    (release) => JSON.parse(readFileSync(new URL(`targets-of-${release}.json`, import.meta.url), 'utf8')) as unknown,
  ),
) as Record<string, Target>;
const EARLY: unknown = expect.stringContaining('logged an ingest before the database had committed');
const HOLE: unknown = expect.stringContaining('skips sequence numbers after');

function install(name: string) {
  const env = createDbEnv(1);
  const { beforeMs, files } = TARGETS[name] as Target;
  for (const [file, content] of Object.entries(files)) {
    env.fs.makeDirectory(env.fs.join('/backups', file, '..'));
    createFile(env.fs, `/backups/${file}`, Buffer.from(content, 'base64'));
  }
  return { env, beforeMs };
}

it.each([
  ['missed ingest', 2, HOLE],
  ['missed ingest at the end', 1, HOLE],
  ['missed ingest before a batch', 6, HOLE],
  ['missed ingest before a logged one', 6, HOLE],
  ['missed ingest before a write and an ingest', 6, HOLE],
  ['logged ingest', 7, undefined],
  ['shared database', 7, undefined],
  ['early ingest after a backup', 5, EARLY],
  ['early ingest after a write', 6, EARLY],
  ['early ingest at the end', 4, EARLY],
])('restores the log of an earlier release, and warns only of a hole: %s', async (name, rows, warning) => {
  const { env, beforeMs } = install(name);
  expect((await restoreWith(env, '/backups', '/before', { at: beforeMs })).warning).toBeUndefined();
  expect((await restoreWith(env, '/backups', '/latest', { at: 'latest' })).warning).toEqual(warning);
  await using db = await openDb(env, '/latest', TINY);
  expect(await db.count()).toBe(rows);
  const { isSound, log } = await verifyWith(env, '/backups', { maxLagMs: Infinity });
  expect([isSound, log?.warnings?.[0]]).toEqual([true, warning]);
});

it.each([
  [2, 2],
  [4, 5],
])('omits an early ingest only if its number is reused: write %i', async (sequence, rows) => {
  const { env } = install('early ingest at the end');
  const store = await openTarget(env, '/backups');
  const [chain] = (await openChains(store)).chains;
  const { header, info } = await chain!.read(chain!.tip!);
  await store.put(info.name, (await chain!.read(info)).bytes);
  const timeMs = header.point!.checkpointMs + 1000;
  const body = new ByteWriter();
  const key = Buffer.from('after the crash');
  writeTransaction(body, timeMs, sequence);
  writeChange(body, { type: 'put', family: FAMILY_DEFAULT, key, value: key, expiresAt: 0 });
  const point = { checkpointMs: timeMs, sequence, position: '' };
  const next = encodeChunk(
    { ...header, number: info.number + 1, previous: info.sum, run: 'a'.repeat(16), point },
    body.bytes.subarray(0, body.length),
  );
  await store.put(next.info.name, next.bytes);
  expect((await restoreWith(env, '/backups', '/latest', { at: 'latest' })).warning).toEqual(EARLY);
  await using db = await openDb(env, '/latest', TINY);
  expect(await db.count()).toBe(rows);
});
