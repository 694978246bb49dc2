/**
 * Runs programs with the installed package on Bun and Deno. docs/reference/platforms.md says what is supported there.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runAsync } from '../commands/support/spawn.js';
import { blocksOf } from '../docs/markdown.js';
import { GOLDEN_KEYS, goldenFilesOf, LOGGED_ROWS, WORKDIR_ROWS } from '../engine/golden/encrypted-files.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { OneNodeCluster } from '../redis/backend/cluster/cluster-fixture.js';
import { hasProgram } from '../support/requires.js';
import { Project } from './project.js';

/** The calls that both forms have. The keys `ada` and `tim` are in different regions of the cluster. */
const COMMON_CALLS = `
  const changes = db.watch({ prefix: 'ada' });
  await db.put('ada', 100);
  await db.put('tim', 50, { ttlMs: 3_600_000 });
  for await (const change of changes) {
    console.log(change.key, change.value);
    break;
  }
  await db.transaction(async (txn) => {
    txn.put('ada', (await txn.get('ada')) - 30);
    txn.put('tim', (await txn.get('tim')) + 30);
  });
  for await (const { key, value } of db.scan({ reverse: true })) console.log(key, value);
  await (await db.lock('job')).unlock();
  await db.deleteRange('a', 'z');
  console.log(await db.get('ada'));
`;
const COMMON_OUTPUT = 'ada 100\ntim 80\nada 70\nundefined\n';

const EMBEDDED = `
  import { open, restoreBackup } from 'nokv';
  const options = { keyEncoding: 'utf8', valueEncoding: 'json', memtableBytes: 1 << 20 };
  const db = await open('./data', options);
  ${COMMON_CALLS}
  console.log(await open('./data').catch((error) => error.code));
  for (let i = 0; i < 5000; i++) await db.put('row:' + i, 'x'.repeat(i % 50 === 0 ? 100_000 : 500));
  await db.compact();
  console.log((await db.getAsync('row:50')).length);
  await db.backup('./backups', { link: false });
  await db.close();
  await restoreBackup('./backups', './restored');
  const restored = await open('./restored', options);
  console.log([...restored.scan()].length);
  await restored.close();
`;

const ENCRYPTED = `
  import { open, restoreBackup } from 'nokv';
  const { encryptionKey, backupKey } = ${JSON.stringify(GOLDEN_KEYS)};
  const base = process.argv[2];
  await restoreBackup(base + '/backups', './restored', { encryptionKey, backupKey, at: 'latest' });
  const results = [];
  for (const workdir of [base + '/db', './restored']) {
    const db = await open(workdir, { encryptionKey, keyEncoding: 'utf8', valueEncoding: 'utf8' });
    await db.compact();
    results.push(Object.fromEntries(Array.from(db.scan(), ({ key, value }) => [key, value])));
    await db.close();
  }
  console.log(JSON.stringify(results));
`;

const CLIENT = `
  import { connect } from 'nokv/client';
  const db = await connect(process.argv[2], { keyEncoding: 'utf8', valueEncoding: 'json' });
  ${COMMON_CALLS}
  await db.close();
`;

const ATTACH = `
  import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
  import { attach, open } from 'nokv';
  if (isMainThread) {
    const db = await open('./data');
    await db.put('key', 'value');
    const worker = new Worker(new URL(import.meta.url), { workerData: db.handle });
    console.log(await new Promise((resolve, reject) => worker.once('message', resolve).once('error', reject)));
    await db.close();
  } else {
    try {
      attach(workerData);
    } catch (error) {
      const db = await open('./data', { readOnly: true, valueEncoding: 'utf8' });
      const lines = [error.code, error.message, error.hint, db.get('key')];
      await db.close();
      parentPort.postMessage(lines.join('\\n'));
    }
  }
`;

const project = new Project();
const cluster = OneNodeCluster.forTests(undefined, ['m']);

describe.each([
  { runtime: 'bun', flags: ['--no-install'] },
  { runtime: 'deno', flags: ['run', '--allow-all', '--cached-only'] },
])('on $runtime', ({ runtime, flags }) => {
  if (!hasProgram(runtime)) return;
  project.write('package.json', '{ "dependencies": { "nokv": "*" } }');

  /**
   * Runs a program in a directory of its own, and returns its output. The program must exit by itself, without a
   * warning.
   */
  async function run(name: string, code: string, ...args: string[]): Promise<string> {
    const folder = `${runtime}-${name}`;
    const cwd = join(project.path, folder);
    mkdirSync(cwd);
    const file = project.write(join(folder, 'app.mjs'), code);
    const env = { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };
    const result = await runAsync(runtime, [...flags, file, ...args], env, cwd);
    expect([result.status, result.stderr]).toEqual([0, '']);
    return result.stdout;
  }

  it('runs the first program of the embedded tutorial', async () => {
    const { code } = blocksOf('docs/start/embedded.md').find(({ language }) => language === 'js')!;
    expect(await run('tutorial', code)).toBe('account:ada 100\naccount:grace 50\n');
  });

  it('locks, compacts, backs up and restores a workdir', async () => {
    expect(await run('embedded', EMBEDDED)).toBe(`${COMMON_OUTPUT}NOKV_LOCKED\n100000\n5000\n`);
  });

  it('opens the encrypted golden workdir, and restores the encrypted golden target', async () => {
    const base = temporaryDirectory();
    for (const place of ['db', 'backups'] as const) {
      for (const [name, content] of goldenFilesOf(place)) {
        mkdirSync(dirname(join(base, place, name)), { recursive: true });
        writeFileSync(join(base, place, name), content);
      }
    }
    expect(JSON.parse(await run('encrypted', ENCRYPTED, base))).toEqual([WORKDIR_ROWS, LOGGED_ROWS]);
  });

  it('runs the cluster client', async () => {
    expect(await run('client', CLIENT, cluster.address)).toBe(COMMON_OUTPUT);
  });

  it('refuses attach at once, with a hint that works', async () => {
    expect((await run('attach', ATTACH)).split('\n')).toEqual([
      'NOKV_INVALID',
      'Cannot attach: this runtime cannot read a BroadcastChannel synchronously',
      'Use Node.js, or open the workdir in this thread with readOnly: true',
      'value',
      '',
    ]);
  });
});
