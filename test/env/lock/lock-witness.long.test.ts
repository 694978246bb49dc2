/**
 * Tests locks whose holder cannot be checked by pid, because it runs in another container or on another machine.
 * Containers are imitated by editing the LOCK file, but the processes and their exits are real.
 */

import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type DirectoryLock, SILENT_LOG } from '../../../src/base/env.js';
import { LockedError } from '../../../src/base/errors.js';
import { lockPatiently } from '../../../src/base/files/patient-lock.js';
import { HolderWitness } from '../../../src/env/lock/holder-witness.js';
import type { LockSite } from '../../../src/env/lock/lock-file.js';
import { LockLease } from '../../../src/env/lock/lock-lease.js';
import { WorkdirSocket } from '../../../src/env/lock/workdir-socket.js';
import { NodeClock } from '../../../src/env/node-clock.js';
import { NodeFs } from '../../../src/env/node-fs.js';
import { hasLinux } from '../../support/requires.js';
import { bundleFixture } from '../fixtures/bundle.js';
import { lockSite, takeLockFile } from '../fixtures/lock-site.js';
import { temporaryDirectory } from '../temp-directory.js';

/** Starts a holder in its own process, without the native package unless `flags` say otherwise. */
async function startHolder(directory: string, how = 'all', flags: readonly string[] = []): Promise<ChildProcess> {
  const module = bundleFixture('lock-holder', temporaryDirectory(), flags.length > 0);
  const child = spawn(process.execPath, [...flags, module, directory, how], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [line] = (await once(child.stdout, 'data')) as [Buffer];
  expect(line.toString()).toBe('locked\n');
  return child;
}

async function end(child: ChildProcess, how: 'SIGKILL' | 'leave'): Promise<void> {
  const exited = once(child, 'exit');
  if (how === 'leave') child.stdin?.write(how);
  else child.kill(how);
  await exited;
}

function recordIn(directory: string): Record<string, unknown> {
  return JSON.parse(readFileSync(join(directory, 'LOCK'), 'utf8')) as Record<string, unknown>;
}

/** Edits the LOCK file in place, which normally only the holder does. */
function changeRecord(directory: string, change: Record<string, unknown>): void {
  writeFileSync(join(directory, 'LOCK'), JSON.stringify({ ...recordIn(directory), ...change }));
}

/** Takes the lock as an open does, but with the LOCK file as the only mechanism. */
function take(directory: string, changes: Partial<LockSite> = {}): Promise<DirectoryLock> {
  const clock = new NodeClock();
  const site = lockSite({ witness: new HolderWitness(() => clock.monotonicMs()), ...changes });
  return lockPatiently(() => takeLockFile(join(directory, 'LOCK'), directory, site), clock, SILENT_LOG);
}

describe.runIf(hasLinux())('a holder in another container of the machine', () => {
  it.each(['SIGKILL', 'leave'] as const)(
    'is refused while it lives, and replaced at once when it ended by %s',
    async (how) => {
      const directory = temporaryDirectory();
      const child = await startHolder(directory);
      // Some containers have boot ids of their own.
      changeRecord(directory, { pidSpace: 'pid:[1]', pid: 1, bootId: 'of-the-container' });
      await expect(take(directory)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
      await end(child, how);
      expect(readdirSync(directory).length).toBe(2);
      const lock = await take(directory);
      expect(readdirSync(directory)).toEqual(['LOCK']);
      lock.release();
    },
  );

  it('is replaced if its thread was terminated in a process that keeps running', async () => {
    const directory = temporaryDirectory();
    const module = bundleFixture('lock-holder', temporaryDirectory());
    const worker = new Worker(module, { argv: [directory, 'all'], stdout: true, stdin: true });
    await once(worker.stdout, 'data');
    await expect(take(directory)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
    await worker.terminate();
    (await take(directory)).release();
  });

  it('is found by a path that is too long for a socket', async () => {
    const directory = join(temporaryDirectory(), 'x'.repeat(120));
    mkdirSync(directory);
    const child = await startHolder(directory);
    changeRecord(directory, { pidSpace: 'pid:[1]', pid: 1 });
    await expect(take(directory)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
    await end(child, 'SIGKILL');
    (await take(directory)).release();
  });

  it('is not presumed dead if its socket is gone, and the error says what to do', async () => {
    const directory = temporaryDirectory();
    await startHolder(directory);
    changeRecord(directory, { pidSpace: 'pid:[1]', pid: 1 });
    unlinkSync(join(directory, String(recordIn(directory)['socket'])));
    const error: unknown = await take(directory).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(LockedError);
    expect((error as LockedError).hint).toContain(`delete the file ${join(directory, 'LOCK')}`);
  });

  it('is found by its socket when its LOCK file was deleted', async () => {
    const directory = temporaryDirectory();
    const open = (): Promise<DirectoryLock> =>
      lockPatiently(() => new NodeFs().lockDirectory(directory), new NodeClock(), SILENT_LOG);
    const socket = WorkdirSocket.open(directory) as WorkdirSocket;
    // A recent socket may belong to a process that is about to be refused.
    (await open()).release();
    const path = join(directory, socket.name);
    utimesSync(path, 1, 1);
    await expect(open()).rejects.toThrow('held by a process whose LOCK file was deleted');
    expect(readdirSync(directory)).toEqual([socket.name]);
    // Leave the socket file without its server, as a kill would.
    renameSync(path, `${path}.kept`);
    socket.close();
    renameSync(`${path}.kept`, path);
    const lock = await open();
    expect(readdirSync(directory)).toEqual(['LOCK']);
    lock.release();
  });
});

describe('a lock that was taken on a full disk', () => {
  it('is held by the kernel alone, and replaced after a kill', async () => {
    const directory = temporaryDirectory();
    const preload = join(temporaryDirectory(), 'full-disk.cjs');
    writeFileSync(
      preload,
      `const fs = require('node:fs');
      fs.writeSync = () => { throw Object.assign(new Error('full'), { code: 'ENOSPC', errno: -28 }); };
      require('node:module').syncBuiltinESMExports();`,
    );
    const child = await startHolder(directory, 'all', ['--require', preload]);
    expect(readFileSync(join(directory, 'LOCK'), 'utf8')).toBe('');
    await expect(take(directory)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
    await end(child, 'SIGKILL');
    (await take(directory)).release();
  });
});

describe.runIf(hasLinux())('a copy of a workdir that is open', () => {
  it('is free without kernel locks, too', async () => {
    const [directory, copy] = [temporaryDirectory(), temporaryDirectory()];
    await startHolder(directory);
    await expect(take(directory)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
    copyFileSync(join(directory, 'LOCK'), join(copy, 'LOCK'));
    (await take(copy)).release();
  });
});

describe('a holder on another machine', () => {
  it('is refused while its file changes, also under a kernel lock, and replaced once the changes stop', async () => {
    const directory = temporaryDirectory();
    const child = await startHolder(directory, 'elsewhere');
    const site = { isShared: true, beatMs: 10 };
    await expect(take(directory, site)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
    // This also holds for a process to which the disk is local, such as the file server or the host of a virtual
    // machine.
    await expect(take(directory)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
    await end(child, 'SIGKILL');
    (await take(directory, site)).release();
  });

  it('is refused if it writes no heartbeats, like older versions, and the error says what to do', () => {
    const path = join(temporaryDirectory(), 'LOCK');
    const lock = takeLockFile(path, 'db', lockSite());
    const text = readFileSync(path, 'utf8');
    lock.release();
    const record = JSON.parse(text) as Record<string, unknown>;
    writeFileSync(path, JSON.stringify({ ...record, bootId: 'another', host: 'elsewhere' }));
    const call = (): unknown => takeLockFile(path, 'db', lockSite({ isShared: true }));
    expect(call).toThrow(LockedError);
    expect(() => {
      try {
        call();
      } catch (error) {
        throw new Error((error as LockedError).hint);
      }
    }).toThrow('If you are sure that it does not, delete the file');
  });
});

describe('HolderWitness.watch', () => {
  it('declares a holder dead after ten missed heartbeats, by the clock of the observer', () => {
    let now = 0;
    const witness = new HolderWitness(() => now);
    const look = (text: string): string => witness.watch('/db/LOCK', text, 100).state;
    expect(look('1')).toBe('unsure');
    now = 999;
    expect(look('1')).toBe('unsure');
    expect(look('2')).toBe('alive');
    expect(look('2')).toBe('unsure');
    now = 1998;
    expect(look('2')).toBe('unsure');
    now = 1999;
    expect(look('2')).toBe('dead');
    witness.forget('/db');
    expect(look('2')).toBe('unsure');
  });
});

describe('LockLease', () => {
  /** Returns a lease on a file, with a function that advances its clock. */
  function lease(): {
    path: string;
    lease: LockLease;
    pass: (ms: number, wallMs?: number) => void;
  } {
    const path = join(temporaryDirectory(), 'LOCK');
    const held = takeLockFile(path, 'db', lockSite({ isShared: true, beatMs: 100 }));
    let [monotonic, wall] = [0, 5000];
    const clock = { monotonicMs: () => monotonic, nowMs: () => wall, every: () => () => undefined };
    const made = new LockLease(path, held.record, clock);
    onTestFinished(() => {
      made.end();
      held.release();
    });
    const pass = (ms: number, wallMs = ms): void => {
      monotonic += ms;
      wall += wallMs;
    };
    return { path, lease: made, pass };
  }
  const beatIn = (path: string): unknown => recordIn(join(path, '..'))['beat'];

  it('writes heartbeats without changing the length of the file', async () => {
    const { path, lease: one } = lease();
    const { length } = readFileSync(path);
    await one.beat();
    await one.beat();
    expect([beatIn(path), readFileSync(path).length]).toEqual(['0000000002', length]);
  });

  it.each([
    ['the process was stopped', 400, 400],
    ['the machine slept', 0, 3_600_000],
  ])('writes a heartbeat before the next change when %s', (_what, ms, wallMs) => {
    const { path, lease: one, pass } = lease();
    pass(399);
    one.mustHold('/db/1.wal');
    expect(beatIn(path)).toBe('0000000000');
    pass(ms - 399 > 0 ? ms - 399 : 0, wallMs);
    one.mustHold('/db/1.wal');
    expect(beatIn(path)).toBe('0000000001');
  });

  it.each(['beat', 'change'])('refuses all writes once a %s finds that the lease is lost', async (by) => {
    const { path, lease: one, pass } = lease();
    unlinkSync(path);
    if (by === 'beat') await one.beat();
    else pass(400);
    expect(() => {
      one.mustHold('/db/1.wal');
    }).toThrow('Cannot write /db/1.wal: ESTALE');
    expect(readdirSync(join(path, '..'))).toEqual([]);
  });
});

describe('NodeFs on a disk that other machines may have open', () => {
  it('refuses changes in the workdir once the lock is lost, but allows them elsewhere', async () => {
    const directory = temporaryDirectory();
    const fs = new NodeFs({ lock: { isShared: true, beatMs: 1 } });
    const lock = fs.lockDirectory(directory);
    const path = join(directory, 'a');
    const file = fs.open(path, 'create');
    const bytes = new Uint8Array(1);
    expect(file.write(bytes, 0, 1, 0)).toBe(1);
    await file.sync();
    unlinkSync(join(directory, 'LOCK'));
    const clock = new NodeClock();
    while (isWorking(() => file.write(bytes, 0, 1, 0))) await clock.nextTurn();
    const refused = [
      () => fs.open(join(directory, 'b'), 'create'),
      () => fs.open(path, 'update'),
      () => {
        fs.rename(path, `${path}2`);
      },
      () => {
        fs.remove(path);
      },
      () => {
        fs.makeDirectory(join(directory, 'c'));
      },
      () => {
        file.truncate(0);
      },
      () => {
        file.syncBlocking();
      },
    ];
    for (const call of refused) expect(call).toThrow('ESTALE');
    await expect(fs.removeLater(path)).rejects.toThrow('ESTALE');
    await expect(file.sync()).rejects.toThrow('ESTALE');
    expect(file.read(bytes, 0, 1, 0)).toBe(1);
    fs.open(join(temporaryDirectory(), 'd'), 'create').close();
    file.close();
    lock.release();
    expect(readdirSync(directory)).toEqual(['a']);
    fs.remove(path);
  });
});

function isWorking(call: () => unknown): boolean {
  try {
    call();
    return true;
  } catch {
    return false;
  }
}
