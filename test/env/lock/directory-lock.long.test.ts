/**
 * The lock of a workdir, with real processes. The cases between processes run with the native
 * package and without, with all mechanisms and with the LOCK file alone: each must do by itself.
 */

import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { LockedError } from '../../../src/base/errors.js';
import { readLockRecord } from '../../../src/env/lock/lock-file.js';
import { holderState, ownLockRecord, processStartTime } from '../../../src/env/lock/lock-record.js';
import { trySocketLock } from '../../../src/env/lock/socket-lock.js';
import { NodeFs } from '../../../src/env/node-fs.js';
import { createNodeHost } from '../../../src/env/node-host.js';
import { expectError, thrownBy } from '../../support/outcomes.js';
import { hasLinux } from '../../support/requires.js';
import { bundleFixture } from '../fixtures/bundle.js';
import { lockSite, takeLockFile } from '../fixtures/lock-site.js';
import { temporaryDirectory } from '../temp-directory.js';

/** Starts a lock holder and returns it with the first line it says. */
async function startHolder(
  directory: string,
  module: string,
  mechanisms: 'all' | 'file' = 'all',
): Promise<{ child: ChildProcess; said: string }> {
  const child = spawn(process.execPath, [module, directory, mechanisms], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [line] = (await once(child.stdout, 'data')) as [Buffer];
  return { child, said: line.toString().trim() };
}

async function kill(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  const exited = once(child, 'exit');
  child.kill(signal);
  await exited;
}

function holderOf(directory: string): Record<string, unknown> {
  return JSON.parse(readFileSync(join(directory, 'LOCK'), 'utf8')) as Record<string, unknown>;
}

const lockError = (call: () => unknown): LockedError => expectError(thrownBy(call), LockedError);

describe('NodeFs.lockDirectory', () => {
  it('records the holder of the lock, and removes the file at release', () => {
    const directory = temporaryDirectory();
    const lock = new NodeFs().lockDirectory(directory);
    expect(holderOf(directory)).toMatchObject({ pid: process.pid, host: hostname() });
    expect(holderOf(directory)['startTime']).toMatch(/^\d+$/);
    lock.release();
    lock.release();
    expect(readdirSync(directory)).toEqual([]);
    new NodeFs().lockDirectory(directory).release();
  });

  it('refuses a second open in the process, also by another path', () => {
    const parent = temporaryDirectory();
    const directory = join(parent, 'db');
    mkdirSync(directory);
    symlinkSync(directory, join(parent, 'link'));
    const lock = new NodeFs().lockDirectory(directory);
    const error = lockError(() => new NodeFs().lockDirectory(join(parent, 'link')));
    expect(error.details['holder']).toContain(`pid ${process.pid} `);
    lock.release();
    new NodeFs().lockDirectory(join(parent, 'link')).release();
  });

  it('reports a directory that is not there as an I/O error', () => {
    expect(() => new NodeFs().lockDirectory('/nonexistent/db')).toThrow('Cannot lock /nonexistent/db: ENOENT');
  });
});

const VARIANTS = [
  { mechanisms: 'all', native: true },
  { mechanisms: 'all', native: false },
  { mechanisms: 'file', native: true },
  { mechanisms: 'file', native: false },
] as const;

describe.each(VARIANTS)('The lock between processes ($mechanisms, native $native)', ({ mechanisms, native }) => {
  const bundle = (): string => bundleFixture('lock-holder', temporaryDirectory(), native);

  /** Takes the lock in this process by the same mechanisms, except that the native package is always loaded. */
  function take(directory: string): { release(): void } {
    if (mechanisms === 'all') return new NodeFs().lockDirectory(directory);
    return takeLockFile(join(directory, 'LOCK'), directory, lockSite());
  }

  it('refuses while another process holds it, names that process, and works once it was released', async () => {
    const directory = temporaryDirectory();
    const { child, said } = await startHolder(directory, bundle(), mechanisms);
    expect(said).toBe('locked');
    expect(holderOf(directory)['kernelLock']).toBe(native);
    const error = lockError(() => take(directory));
    expect(error.details['holder']).toMatch(
      new RegExp(`^pid ${child.pid} \\(.*lock-holder.*\\) on ${hostname()} since \\d{4}-`),
    );
    const exited = once(child, 'exit');
    child.stdin?.write('release');
    await exited;
    expect(existsSync(join(directory, 'LOCK'))).toBe(false);
    take(directory).release();
  });

  it('refuses another process while this one holds it', async () => {
    const directory = temporaryDirectory();
    const lock = take(directory);
    const { said } = await startHolder(directory, bundle(), mechanisms);
    expect(said).toContain('refused NOKV_LOCKED');
    expect(said).toContain(`pid ${process.pid} `);
    lock.release();
  });

  it('is free at once after kill -9 of the holder, twice in a row', async () => {
    const directory = temporaryDirectory();
    const module = bundle();
    for (let round = 0; round < 2; round++) {
      const { child, said } = await startHolder(directory, module, mechanisms);
      expect(said).toBe('locked');
      await kill(child, 'SIGKILL');
      expect(existsSync(join(directory, 'LOCK'))).toBe(true);
    }
    const lock = take(directory);
    expect(readdirSync(directory)).toEqual(['LOCK']);
    lock.release();
  });

  it('is given to exactly one of several processes that start together on a dead lock', async () => {
    const directory = temporaryDirectory();
    const module = bundle();
    const first = await startHolder(directory, module, mechanisms);
    await kill(first.child, 'SIGKILL');
    const started = await Promise.all([1, 2, 3].map(() => startHolder(directory, module, mechanisms)));
    const winners = started.filter(({ said }) => said === 'locked');
    expect(winners.length).toBe(1);
    expect(holderOf(directory)['pid']).toBe(winners[0]?.child.pid);
    for (const { said } of started) expect(said).toMatch(/^locked$|^refused NOKV_LOCKED/);
  });
});

describe('holderState', () => {
  it.runIf(hasLinux())('considers a zombie process dead', async () => {
    const host = createNodeHost();
    // The shell turns into a program that never waits for its child; only then the child is killed.
    const parent = spawn('sh', ['-c', 'sleep 60 & echo $!; exec sleep 60'], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    onTestFinished(() => void parent.kill('SIGKILL'));
    const [line] = (await once(parent.stdout, 'data')) as [Buffer];
    const pid = Number(line.toString());
    const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
    while (readFileSync(`/proc/${parent.pid}/comm`, 'utf8') !== 'sleep\n') await turn();
    process.kill(pid, 'SIGKILL');
    while (processStartTime(pid) !== 'dead') await turn();
    const record = { ...ownLockRecord(host), pid };
    expect(holderState({ ...record, startTime: '' }, host)).toBe('dead');
    expect(holderState({ ...record, startTime: '77' }, host)).toBe('dead');
    expect(holderState(ownLockRecord(host), host)).toBe('alive');
  });
});

describe('NodeFs.lockDirectory within a process', () => {
  it('reports when the holder took the lock, not the time of the failed attempt', () => {
    const directory = temporaryDirectory();
    const lock = new NodeFs().lockDirectory(directory);
    const since = '2001-02-03T04:05:06.000Z';
    writeFileSync(join(directory, 'LOCK'), JSON.stringify({ ...holderOf(directory), since }));
    const error = lockError(() => new NodeFs().lockDirectory(directory));
    expect(error.message).toContain(`since ${since}`);
    lock.release();
  });
});

describe.runIf(hasLinux())('trySocketLock', () => {
  it('is held by one at a time, and free again as soon as it was closed', () => {
    const first = trySocketLock('/some/where');
    expect(typeof first).toBe('object');
    expect(trySocketLock('/some/where')).toBe('held');
    if (typeof first !== 'string') first.close();
    const again = trySocketLock('/some/where');
    expect(typeof again).toBe('object');
    if (typeof again !== 'string') again.close();
  });
});

describe('takeLockFile', () => {
  function withRecord(change: Record<string, unknown>): string {
    const path = join(temporaryDirectory(), 'LOCK');
    const lock = takeLockFile(path, 'db', lockSite());
    const record = JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>;
    lock.release();
    // The new file may get another inode, and a record with the wrong one counts as a copy, whose holder is dead.
    writeFileSync(path, '');
    const inode = String(statSync(path, { bigint: true }).ino);
    writeFileSync(path, JSON.stringify({ ...record, inode, kernelLock: false, ...change }));
    return path;
  }

  /**
   * Checks that taking the lock replaces a stale record with that of this process, and that the release removes the
   * file.
   */
  function expectReplaced(change: Record<string, unknown>): void {
    const since = '2001-02-03T04:05:06.000Z';
    const path = withRecord({ ...change, since });
    const site = lockSite();
    const lock = takeLockFile(path, 'db', site);
    const record = readLockRecord(path);
    expect(record).toMatchObject({ pid: process.pid, bootId: site.host.bootId });
    expect(record?.startTime).toBe(processStartTime(process.pid));
    expect(record?.since).not.toBe(since);
    lock.release();
    expect(existsSync(path)).toBe(false);
  }

  it('replaces the file of a process that is gone', () => {
    expectReplaced({ pid: 2 ** 22 + 1 });
  });

  it('replaces the file of an earlier process with the same pid', () => {
    expectReplaced({ startTime: '1' });
  });

  it('replaces the file of an earlier boot', () => {
    expectReplaced({ bootId: 'another' });
  });

  it.each([true, false])(
    'replaces the file of an older version on another host only when both had the kernel lock (holder: %s)',
    async (kernelLock) => {
      const path = withRecord({ host: 'elsewhere', pidSpace: undefined, kernelLock });
      const withoutNative = bundleFixture('lock-holder', temporaryDirectory());
      const { said } = await startHolder(join(path, '..'), withoutNative, 'file');
      expect(said).toMatch(/^refused NOKV_LOCKED .* on elsewhere since/);
      const take = (): void => {
        takeLockFile(path, 'db', lockSite()).release();
      };
      if (kernelLock) take();
      else expect(lockError(take).hint).toContain(`delete the file ${path}`);
      expect(existsSync(path)).toBe(!kernelLock);
    },
  );

  it('replaces the file of a living process that lost its kernel lock (a copied workdir)', () => {
    expectReplaced({ kernelLock: true });
  });

  it('refuses the file of a living process that has no kernel lock', () => {
    const error = lockError(() => takeLockFile(withRecord({}), 'db', lockSite()));
    expect(error.details['holder']).toContain(`pid ${process.pid}`);
  });

  it.each(['', '{"pid": 12', '\0'.repeat(300)])('replaces a file that a power loss has torn at once: %j', (left) => {
    const path = withRecord({});
    writeFileSync(path, left);
    writeFileSync(`${path}.takeover`, left);
    takeLockFile(path, 'db', lockSite()).release();
    expect(readdirSync(join(path, '..'))).toEqual([]);
  });

  it('waits for a torn file that another machine may be writing, unless it is old', () => {
    const path = withRecord({});
    writeFileSync(path, '');
    const site = lockSite({ isShared: true });
    expect(lockError(() => takeLockFile(path, 'db', site)).details['retryMs']).toBe(250);
    const past = Date.now() / 1000 - 60;
    utimesSync(path, past, past);
    takeLockFile(path, 'db', site).release();
  });

  it('leaves a file alone at release that is no longer its own', () => {
    const path = join(temporaryDirectory(), 'LOCK');
    const lock = takeLockFile(path, 'db', lockSite());
    const other = `${path}.other`;
    writeFileSync(other, 'x');
    new NodeFs().rename(other, path);
    lock.release();
    expect(readFileSync(path, 'utf8')).toBe('x');
  });

  it('takes over from a process that died in the middle of a take-over', () => {
    const path = withRecord({ pid: 2 ** 22 + 1 });
    writeFileSync(`${path}.takeover`, readFileSync(path));
    takeLockFile(path, 'db', lockSite()).release();
    expect(readdirSync(join(path, '..'))).toEqual([]);
  });
});
