/** The commands and adapters that work on a workdir use its key, and leave no row unencrypted. */

import { copyFileSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { SpaceReport } from '../../../src/engine/inspect/space-report.js';
import { sumOfBytes } from '../../../src/engine/sst/table-meta.js';
import { open } from '../../../src/index.js';
import { KeyvNokv } from '../../../src/library/keyv/index.js';
import { Level } from '../../../src/library/level/index.js';
import { nokv } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const encryptionKey = 'a1'.repeat(32);
const ROW = 'a-secret-row';

const filesOf = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => join(directory, name))
    .filter((path) => statSync(path).isFile());

const leaksIn = (directory: string): string[] => filesOf(directory).filter((path) => readFileSync(path).includes(ROW));

async function made(): Promise<string> {
  const workdir = join(temporaryDirectory(), 'db');
  const db = await open(workdir, { encryptionKey, compression: 'none' });
  await db.put('flushed', ROW);
  await db.put('large', ROW.repeat(1000));
  await db.flush();
  await db.put('logged', ROW);
  await db.close();
  return workdir;
}

function succeed(...args: string[]): string {
  const { status, stdout, stderr } = nokv(args, { NOKV_ENCRYPTION_KEY: encryptionKey });
  expect(status, `${args.join(' ')}: ${stderr}`).toBe(0);
  return stdout;
}

describe('the commands', () => {
  it('inspect a workdir and its single files only with the key', async () => {
    const workdir = await made();
    const fileOf = (end: string): string => filesOf(workdir).find((path) => path.endsWith(end))!;
    for (const args of [
      ['scan', '--workdir', workdir],
      ['wal', 'dump', '--workdir', workdir],
      ['wal', 'dump', fileOf('.wal')],
      ['sst', 'dump', fileOf('.sst')],
    ]) {
      expect(succeed(...args)).toContain(ROW);
      expect(nokv(args).stderr).toContain('no key was given');
    }
    expect(succeed('find', 'flushed', '--workdir', workdir)).toContain('put 12 B');
    expect(succeed('stats', '--workdir', workdir, '--json')).toMatch(/"key_id":\s*"[0-9a-f]{16}"/);
    writeFileSync(join(workdir, 'NOKV-KEY.copy'), 'damaged');
    const doctor = nokv(['doctor', '--workdir', workdir, '--json'], {
      NOKV_ENCRYPTION_KEY: encryptionKey,
    });
    expect(doctor.stdout).toContain('key-files-differ');
  });

  it('ingest the tables of a collection with an index, and name a plain table that lies in the workdir', async () => {
    const source = await open(join(temporaryDirectory(), 'source'));
    const users = await source.define<string, { name: string }>('users');
    await users.index('name', { fields: ['name'] });
    await users.put('u1', { name: ROW });
    const tables = await source.exportTables({}, join(temporaryDirectory(), 'tables'));
    await source.close();
    const [workdir, files] = [await made(), tables.map(({ file }) => file)];
    succeed('sst', 'ingest', '--workdir', workdir, ...files);
    expect(succeed('get', 'u1', '--collection', 'users', '--workdir', workdir)).toContain(ROW);
    expect(leaksIn(workdir)).toEqual([]);
    const inside = join(workdir, 'plain.sst');
    copyFileSync(files[0]!, inside);
    const args = ['sst', 'ingest', '--workdir', workdir, inside];
    expect(nokv(args, { NOKV_ENCRYPTION_KEY: encryptionKey }).stderr).toContain('not encrypted');
  });

  it('count the headers of encrypted files in the size of a workdir', async () => {
    const workdir = await made();
    writeFileSync(join(workdir, 'notes.txt'), 'plain');
    const size = filesOf(workdir).reduce((sum, path) => sum + statSync(path).size, 0);
    const report = succeed('space', '--workdir', workdir, '--json');
    const space = (JSON.parse(report) as { data: SpaceReport }).data;
    expect([space.total_bytes, sumOfBytes(space.categories)]).toEqual([size, size]);
    expect(space.categories).toContainEqual(expect.objectContaining({ category: 'foreign', bytes: 5 }));
    const garbage = { category: 'value_log_garbage', bytes: 0 };
    expect(space.categories).toContainEqual(expect.objectContaining(garbage));
  });

  it('start no repair of a workdir that has lost its key files and its manifest', async () => {
    const [workdir, out] = [await made(), join(temporaryDirectory(), 'out')];
    for (const path of filesOf(workdir)) if (/NOKV-KEY|MANIFEST/.test(path)) rmSync(path);
    expect(nokv(['repair', '--workdir', workdir, '--out', out]).stderr).toContain('both key files');
    expect(existsSync(out)).toBe(false);
  });

  it('migrate a workdir to a store and back', async () => {
    const workdir = await made();
    // The nodes of a local cluster would store their replicas unencrypted.
    const run = ['migrate', 'run', '--workdir', workdir, '--dry-run'];
    expect(nokv(run, { NOKV_ENCRYPTION_KEY: encryptionKey }).stderr).toContain('Cannot use an encryption key');
    succeed('migrate', 'plan', '--workdir', workdir);
    succeed('migrate', 'init', '--workdir', workdir, '--store', '1', '--region', '1', '--peer', '1');
    for (const command of ['check', 'regions', 'doctor']) succeed(command, '--workdir', workdir);
    succeed('migrate', 'rollback', '--workdir', workdir);
    expect(succeed('get', 'logged', '--workdir', workdir)).toContain(ROW);
    expect(leaksIn(workdir)).toEqual([]);
  });
});

describe('the adapters', () => {
  it('Level refuses a misspelled key, and destroys an encrypted database with its key files', async () => {
    const workdir = await made();
    const misspelled = new Level(workdir, { encryptKey: encryptionKey } as object);
    await expect(misspelled.open()).rejects.toMatchObject({ cause: { code: 'NOKV_INVALID' } });
    await expect(Level.repair(workdir)).rejects.toThrow('no key was given');
    rmSync(join(workdir, 'NOKV-KEY'));
    const level = new Level(workdir, { encryptionKey });
    expect(await level.get('logged')).toBe(ROW);
    await level.close();
    await Level.destroy(workdir);
    expect(existsSync(workdir)).toBe(false);
  });

  it('Keyv proves the key of each adapter of a shared workdir, and refuses it for a cluster', async () => {
    const workdir = await made();
    const store = new KeyvNokv(workdir, { encryptionKey });
    await store.set('cached', ROW);
    const keyless = new KeyvNokv(workdir).on('error', () => undefined);
    await expect(keyless.get('cached')).rejects.toMatchObject({ code: 'NOKV_DENIED' });
    await store.disconnect();
    expect(leaksIn(workdir)).toEqual([]);
    const remote = new KeyvNokv('nokv://127.0.0.1:1', { encryptionKey }).on('error', () => undefined);
    await expect(remote.get('cached')).rejects.toThrow('encryptionKey');
  });
});
