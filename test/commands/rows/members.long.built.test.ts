/** The command line on a database that several processes share. This process is the application. */

import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { claimDirectory, emptyDirectory } from '../../../src/env/claimed-directory.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { type Db, open } from '../../../src/index.js';
import { KeyvNokv } from '../../../src/library/keyv/index.js';
import { Level } from '../../../src/library/level/index.js';
import { initWorkdir } from '../../../src/tools/migrate/migrate-workdir.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { MEMBER } from '../../tools/migrate/standalone-db.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nokv, nokvData, outputOf } from '../support/spawn.js';

const OPTIONS = { multiProcess: true, keyEncoding: 'utf8', valueEncoding: 'utf8' } as const;
const THIS_PROCESS = `pid ${process.pid}`;
const NEEDS_IT_ALONE = 'this command needs it alone';

async function startApplication(workdir: string): Promise<Db<string, string>> {
  const db = await open(workdir, OPTIONS);
  onTestFinished(() => db.close());
  return db;
}

/** Returns a workdir that members have used and left. */
async function usedWorkdir(workdir = join(temporaryDirectory(), 'db')): Promise<string> {
  await using db = await open(workdir, OPTIONS);
  await db.put('a', '1');
  return workdir;
}

/** Leaves the workdir as it is between two owners: a member lives, and no process holds the lock. */
async function awaitTakeover(workdir: string): Promise<void> {
  const env = createNodeEnv();
  const site = await env.memberSite!(workdir, env);
  const presence = await site.announce();
  onTestFinished(() => presence.close().finally(() => site.close()));
}

function fileWith(text: string): string {
  const path = join(temporaryDirectory(), 'file');
  writeFileSync(path, text);
  return path;
}

describe('beside a running application', () => {
  it('the commands that write join it, and the others see only its rows', async () => {
    const workdir = join(temporaryDirectory(), 'db');
    const db = await startApplication(workdir);
    const run = (...args: string[]): string => outputOf(nokv([...args, '--workdir', workdir]));
    await db.batch(['a', 'old:1'].map((key) => ({ type: 'put', key, value: '1' })));
    run('put', 'b', '2');
    run('del', '--prefix', 'old:', '--yes');
    run('import', fileWith('{"key":"c","value":"3"}\n'));
    expect(run('shell', '-e', 'begin', '-e', 'get b', '-e', 'del a', '-e', 'commit')).toBe('2\n');
    expect([...db.scan()].map(({ key, value }) => key + value)).toEqual(['b2', 'c3']);
    expect(nokvData('compact', '--workdir', workdir)).toMatchObject({
      after: { tables: 1, tombstones: 0 },
    });
    run('vlog', 'gc');
    expect(run('export')).toBe('{"key":"b","value":"2"}\n{"key":"c","value":"3"}\n');
    expect(nokvData('check', '--workdir', workdir)).toMatchObject({ is_sound: true, findings: [] });
  });

  it('compact reports its own work, and sst ingest adds rows', async () => {
    const home = temporaryDirectory();
    const db = await startApplication(join(home, 'db'));
    for (const value of ['1', '2', '3']) {
      await db.put('a', value);
      await (value === '3' ? db.flush() : db.compact());
    }
    const compact = (): unknown => nokvData('compact', '--workdir', db.workdir);
    expect(compact()).toMatchObject({ before: { tables: 2 }, after: { tables: 1 } });
    expect(compact()).toMatchObject({ bytes_read: 0, dropped: { shadowed: 0 } });
    const [table] = await db.exportTables({}, join(home, 'tables'));
    await db.del('a');
    const ingest = ['sst', 'ingest', relative(home, table!.file), '--workdir', 'db'];
    outputOf(nokv(ingest, {}, { cwd: home }));
    expect(db.get('a')).toBe('3');
  });

  it('a command that needs the workdir alone names the holder', async () => {
    const workdir = join(temporaryDirectory(), 'db');
    await startApplication(workdir);
    const { status, stderr } = nokv(['compact', '--rewrite', '--workdir', workdir]);
    expect([status, stderr]).toEqual([5, expect.stringContaining(THIS_PROCESS)]);
    expect(stderr).toContain(NEEDS_IT_ALONE);
  });
});

describe('between two owners', () => {
  it('a command that writes takes over', async () => {
    const workdir = await usedWorkdir();
    await awaitTakeover(workdir);
    outputOf(nokv(['put', 'b', '2', '--workdir', workdir]));
    expect((await startApplication(workdir)).get('b')).toBe('2');
  });

  it.each([
    ['upgrade', 5, NEEDS_IT_ALONE],
    ['role add reader', 5, NEEDS_IT_ALONE],
    ['redis --addr 127.0.0.1:0 --options FILE', 5, NEEDS_IT_ALONE],
    ['migrate init', 10, 'stop each of these processes'],
  ])('%s is refused', async (command, expected, advice) => {
    const workdir = await usedWorkdir();
    await awaitTakeover(workdir);
    const args = command.replace('FILE', fileWith('multi_process = true')).split(' ');
    const { status, stderr } = nokv([...args, '--workdir', workdir], {}, { timeout: 120_000 });
    expect([status, stderr]).toEqual([expected, expect.stringContaining(THIS_PROCESS)]);
    expect(stderr.replaceAll(/\s+/g, ' ')).toContain(advice);
  });

  it('nothing migrates, deletes or replaces the workdir', async () => {
    const workdir = join(temporaryDirectory(), 'db');
    await claimDirectory(workdir, false);
    await awaitTakeover(await usedWorkdir(workdir));
    const locked = { code: 'NOKV_LOCKED', details: { holder: THIS_PROCESS } };
    await expect(initWorkdir(createNodeEnv, workdir, MEMBER)).rejects.toMatchObject(locked);
    await expect(emptyDirectory(workdir)).rejects.toMatchObject(locked);
    await expect(Level.destroy(workdir)).rejects.toMatchObject({ cause: locked });
    await expect(Level.repair(workdir)).rejects.toMatchObject({ cause: locked });
    expect((await startApplication(workdir)).get('a')).toBe('1');
  });
});

describe('without a running application', () => {
  it.each([
    ['members have used the workdir', true],
    ['the options file says so', false],
  ])('a shell lets the application start if %s', async (_what, isUsed) => {
    const workdir = isUsed ? await usedWorkdir() : join(temporaryDirectory(), 'db');
    const flags = isUsed ? [] : ['--create', '--options', fileWith('multiProcess = true')];
    const shell = new NokvProcess(['shell', '--workdir', workdir, ...flags], {}, { stdio: 'pipe' });
    // The note of the timer makes a script flush its output.
    shell.child.stdin!.write('.timer on\nput b early\nget b\n');
    await shell.line('early');
    const db = await startApplication(workdir);
    await db.put('c', 'late');
    shell.child.stdin!.end('get c\n');
    expect([await shell.ended, shell.stdout]).toEqual([0, 'early\nlate\n']);
    await db.put('d', 'after the takeover');
    expect(db.get('b')).toBe('early');
  });

  it('a command does not share a workdir that members have never used', () => {
    const workdir = join(temporaryDirectory(), 'db');
    outputOf(nokv(['put', 'a', '1', '--create', '--workdir', workdir]));
    expect(readdirSync(workdir).filter((name) => name.startsWith('LOCK.'))).toEqual([]);
  });

  it('the workdir can be migrated, and then refuses a command that writes', async () => {
    const workdir = await usedWorkdir();
    outputOf(nokv(['migrate', 'init', '--workdir', workdir]));
    expect(nokv(['put', 'b', '2', '--workdir', workdir]).status).toBe(10);
  });

  it('Level.destroy removes the files of members', async () => {
    const workdir = await usedWorkdir();
    await Level.destroy(workdir);
    expect(existsSync(workdir)).toBe(false);
  });
});

it('the keyv adapter shares its directory, and refuses an adapter that disagrees', async () => {
  const workdir = join(temporaryDirectory(), 'db');
  const store = new KeyvNokv(workdir, { multiProcess: true });
  onTestFinished(() => store.disconnect());
  await store.set('a', '1');
  outputOf(nokv(['put', 'a', '2', '--workdir', workdir]));
  expect(await store.get('a')).toBe('2');
  const other = new KeyvNokv(workdir, { multiProcess: true, durability: 'os' });
  await expect(other.set('a', '3')).rejects.toMatchObject({ details: { option: 'durability' } });
});
