/** A command that stays open and only looks never hinders the application, which is this process. */

import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { HAS_SIGNALS } from '../../../src/env/platform/processes.js';
import { type Db, open, type OpenOptions } from '../../../src/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasPosix } from '../../support/requires.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nokv, outputOf } from '../support/spawn.js';

const SHARED = { multiProcess: true };
const WAITING = 'waiting for the application';

async function start(workdir: string, options: OpenOptions = SHARED): Promise<Db> {
  const db = await open(workdir, options);
  onTestFinished(() => db.close());
  return db;
}

/** Runs the application for one write of each key. */
async function runOnce(workdir: string, keys: string[], options?: OpenOptions): Promise<void> {
  const db = await start(workdir, options);
  for (const key of keys) await db.put(key, '1');
  await db.close();
}

const keysOf = (watch: NokvProcess): string[] => watch.lines.map((line) => line.split('\t')[1]!);

async function tokenOf(db: Db): Promise<string> {
  const watch = db.watch();
  const change = watch.next();
  await db.put('mark', '1');
  await change;
  await watch.return();
  return watch.token!;
}

/** Each function starts a command, and resolves when it has read from the database. */
const ONLOOKERS: Record<string, (place: string[], token: string) => Promise<NokvProcess>> = {
  watch: (place, token) => new NokvProcess(['watch', '--after', token, ...place]).printed('row'),
  ui: (place) => new NokvProcess(['ui', '--write', '--no-open', ...place]).printed('Open '),
  shell: (place) => {
    // The note of the timer makes a script flush its output.
    const shell = new NokvProcess(['shell', ...place], {}, { stdio: 'pipe' });
    shell.child.stdin!.write('.timer on\nget mark\n');
    return shell.line('1').then(() => shell);
  },
  ...Object.fromEntries(['scan', 'export'].map((name) => [name, intoStalledPager(name)])),
};

function intoStalledPager(name: string) {
  return async (place: string[]): Promise<NokvProcess> => {
    const run = new NokvProcess([name, ...place], {}, { isReaderStalled: true });
    await new Promise((resolve) => run.child.stdout!.once('readable', resolve));
    onTestFinished(() => void run.child.stdout!.destroy());
    return run;
  };
}

describe.runIf(hasPosix('signals')).each(Object.entries(ONLOOKERS))('%s', (_name, look) => {
  it.each(['runs', 'does not run'])('is no obstacle if it starts while the application %s', async (state) => {
    const workdir = join(temporaryDirectory(), 'db');
    const first = await start(workdir);
    const token = await tokenOf(first);
    for (let i = 0; i < 40; i++) await first.put(`row${i}`, 'x'.repeat(50_000));
    if (state !== 'runs') await first.close();
    const onlooker = await look(['--workdir', workdir], token);
    await first.close();
    await runOnce(workdir, ['a'], {});
    const second = await start(workdir);
    onlooker.child.kill('SIGSTOP');
    await second.put('b', '1');
    await second.compact();
    await second.close();
    await runOnce(workdir, ['c']);
    await runOnce(workdir, ['d'], {});
    outputOf(nokv(['upgrade', '--workdir', workdir]));
    expect(onlooker.child.exitCode).toBeNull();
  });
});

describe('a watch', () => {
  it('delivers the stored changes, and then every change of each later run once', async () => {
    const home = temporaryDirectory();
    const workdir = join(home, 'db');
    const db = await start(workdir);
    const token = await tokenOf(db);
    await db.put('flushed', 'x'.repeat(100_000));
    await db.flush();
    const tables = await db.exportTables({}, join(home, 'tables'));
    await db.ingest(tables.map(({ file }) => file));
    await db.put('logged', '1');
    await db.close();
    const watch = new NokvProcess(['watch', '--after', token, '--workdir', workdir]);
    await watch.printed(WAITING);
    await runOnce(workdir, ['short']);
    const shared = await start(workdir);
    await shared.put('shared', '1');
    await watch.line('shared');
    await shared.close();
    const alone = await start(workdir, {});
    await alone.put('alone', '1');
    await watch.printed('without multiProcess');
    await alone.close();
    await runOnce(workdir, ['last']);
    await watch.line('last');
    const stored = ['flushed', 'flushed', 'mark', 'logged'];
    expect(keysOf(watch)).toEqual([...stored, 'short', 'shared', 'alone', 'last']);
  });

  it.each([
    ['has kept a history', SHARED],
    ['has kept no history', {}],
  ])('that starts now misses no first write if the last writer %s', async (_what, options) => {
    const workdir = join(temporaryDirectory(), 'db');
    await runOnce(workdir, ['old']);
    await runOnce(workdir, ['older'], options);
    const watches = [0, 1].map(() => new NokvProcess(['watch', '--workdir', workdir]));
    for (const watch of watches) await watch.printed(WAITING);
    // This watch finds the changes only in the files, and the other one gets them from the owner.
    if (HAS_SIGNALS) watches[1]!.child.kill('SIGSTOP');
    const db = await start(workdir);
    await db.put('first', '1');
    await watches[0]!.line('first');
    await db.close();
    if (HAS_SIGNALS) watches[1]!.child.kill('SIGCONT');
    await watches[1]!.line('first');
    expect(watches.map(keysOf)).toEqual([['first'], ['first']]);
  });

  it('fails instead of skipping the changes that a writer has not kept', async () => {
    const workdir = join(temporaryDirectory(), 'db');
    await runOnce(workdir, ['old']);
    const watch = await new NokvProcess(['watch', '--workdir', workdir]).printed(WAITING);
    await runOnce(workdir, ['lost'], {});
    await watch.ended;
    expect([watch.stdout, watch.stderr]).toEqual(['', expect.stringContaining('HISTORY_GONE')]);
  });

  it.runIf(hasPosix('signals'))('that waits ends at Ctrl-C with a token from which to go on', async () => {
    const workdir = join(temporaryDirectory(), 'db');
    await runOnce(workdir, ['old']);
    const watch = await new NokvProcess(['watch', '--workdir', workdir]).printed(WAITING);
    expect(await watch.end('SIGINT')).toBe(0);
    await runOnce(workdir, ['new']);
    const [, token = ''] = /--after (\S+)/.exec(watch.stderr) ?? [];
    const again = nokv(['watch', '--after', token, '--limit', '1', '--workdir', workdir]);
    expect(outputOf(again)).toBe('put\tnew\t1\n');
  });
});

it('a script lets go of the workdir while it waits for input, even if it polls', async () => {
  const workdir = join(temporaryDirectory(), 'db');
  const shell = new NokvProcess(['shell', '--create', '--workdir', workdir], {}, { stdio: 'pipe' });
  shell.child.stdin!.write('.timer on\nput a early\nget a\n');
  await shell.line('early');
  const polling = setInterval(() => shell.child.stdin!.write('# poll\n'), 10);
  onTestFinished(() => clearInterval(polling));
  await runOnce(workdir, ['b'], { lockTimeoutMs: 60_000 });
  clearInterval(polling);
  shell.child.stdin!.end('put c 1\ncount\n');
  expect([await shell.ended, shell.stdout]).toEqual([0, 'early\n3\n']);
});

it('a script lets go of the workdir while its pager has paused', async () => {
  const workdir = join(temporaryDirectory(), 'db');
  const first = await start(workdir);
  for (let i = 0; i < 40; i++) await first.put(`row${i}`, 'x'.repeat(50_000));
  await first.close();
  const script = ['put a 1', 'scan', 'get a'].flatMap((line) => ['--exec', line]);
  const shell = await intoStalledPager('shell')(['--workdir', workdir, ...script]);
  await runOnce(workdir, ['b'], { lockTimeoutMs: 60_000 });
  expect(shell.child.exitCode).toBe(null);
});
