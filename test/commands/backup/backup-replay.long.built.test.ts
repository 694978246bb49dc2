/** `nokv backup verify --replay`: its output and exit status, on the real disk, on S3 and for a real cluster. */

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { open } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import { BUCKET, CREDENTIALS, startS3Server } from '../../env/s3/s3-server.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasS3Server } from '../../support/requires.js';
import { nokv } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';
import { startSmallCluster } from '../support/small-cluster.js';

const { address } = await startSmallCluster();
const VERIFY = ['backup', 'verify', '--max-lag', 'none', '--from'];

it('names the stretch and the keys that the log of release 0.7.0 lacks', () => {
  const [target, temp] = [temporaryDirectory(), temporaryDirectory()];
  const url = new URL('../../backup/replay/missed-ingest-of-0.7.0.json', import.meta.url);
  const files = JSON.parse(readFileSync(url, 'utf8')) as Record<string, string>;
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(target, name)), { recursive: true });
    writeFileSync(join(target, name), Buffer.from(content, 'base64'));
  }
  const plain = nokv([...VERIFY, target]);
  expect([plain.status, /^sound /.test(plain.stdout), plain.stdout.includes('replayed')]).toEqual([0, true, false]);
  const replay = [...VERIFY, target, '--replay', '--temp-dir', temp];
  const { status, stdout, stderr } = nokv(replay);
  expect(status).toBe(1);
  expect(stdout).toMatch(/^DIFFERENT {3}2 backups/);
  expect(stdout).toMatch(/^replayed backup 1 to 2, \S+Z to \S+Z: DIFFERENT$/m);
  expect(stdout).toContain('  5 of 6 rows missing, 0 changed, 0 surplus\n');
  expect(stdout).toContain('  missing in default: item:3\\n\\x1b[2J\n');
  expect(stderr).toContain('do not give the rows of backup 2');
  const key = { kind: 'missing', family: 'default', key: 'aXRlbTox', key_utf8: 'item:1' };
  const stretch = { from_id: 1, to_id: 2, is_equal: false, difference: { keys: [key, {}, {}] } };
  expect(JSON.parse(nokv([...replay, '--newest', '--json']).stdout)).toMatchObject({
    data: { is_sound: false, replay: { stretches: [stretch], unchecked: [] } },
    error: { code: 'NOKV_DIFFERENT' },
  });
  expect(readdirSync(temp)).toEqual([]);
  expect(nokv([...replay, '--id', '1']).status).toBe(3);
  expect(nokv([...VERIFY, target, '--newest']).stderr).toContain('without --replay');
});

it.runIf(hasS3Server())('replays a log in S3, and lists what it has not checked', async () => {
  const server = await startS3Server();
  onTestFinished(() => server.stop());
  const [target, s3] = [`s3://${BUCKET}/shop`, { endpoint: server.endpoint, ...CREDENTIALS }];
  const db = await open(temporaryDirectory());
  const follower = await db.followBackup(target, { s3 });
  await follower.checkpoint();
  await db.put('a', 'before the second backup');
  await db.backup(target, { s3 });
  await db.put('b', 'after it');
  await db.close();
  const { status, stdout } = nokv([...VERIFY, target, '--replay', '--s3-endpoint', s3.endpoint], {
    AWS_ACCESS_KEY_ID: s3.accessKeyId,
    AWS_SECRET_ACCESS_KEY: s3.secretAccessKey,
  });
  expect(stdout).toMatch(
    /^sound .*\nreplayed backup 1 to 2, [^\n]*: equal, 1 row\nnot replayed: [^\n]*no later full backup\n$/s,
  );
  expect(status).toBe(0);
});

it('replays the log of a cluster with expiring rows and a deleted range', async () => {
  const target = temporaryDirectory();
  const places = ['--cluster', address, '--to', target];
  const follower = await new NokvProcess(['backup', 'follow', ...places]).printed('can restore');
  const db = await connect(address);
  for (const key of ['a', 'b', 'c']) await db.put(key, 'v');
  await db.put('expired', 'v', { ttlMs: 1 });
  await db.put('expiring', 'v', { ttlMs: 3_600_000 });
  await db.clear({ gte: 'a', lt: 'c' });
  expect(nokv(['backup', 'create', ...places]).status).toBe(0);
  await db.put('later', 'v');
  await db.close();
  expect(await follower.end('SIGTERM')).toBe(0);
  const { status, stdout } = nokv([...VERIFY, target, '--replay']);
  expect(stdout).toMatch(/^replayed backup 1 to 2, .*: equal, 2 rows$/m);
  expect(status).toBe(0);
});
