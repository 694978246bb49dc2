/** The real file system and the lock, with system calls that fail as they do on Windows. */

import type * as Calls from 'node:fs';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, vi } from 'vitest';
import { NodeFs } from '../../../src/env/node-fs.js';
import { OutputFile } from '../../../src/env/output-file.js';
import { lockSite, takeDirectoryLock, takeLockFile } from '../fixtures/lock-site.js';
import { temporaryDirectory } from '../temp-directory.js';

const disk = await vi.hoisted(async () => {
  // This module must learn the real platform, to find the temporary directory.
  await import('node:os');
  const { platform } = process;
  Object.defineProperty(process, 'platform', { value: 'win32' });
  return { platform, hasLinks: true, refusedRenames: 0, realPathError: '' };
});
// The imported modules have chosen their rules by now.
Object.defineProperty(process, 'platform', { value: disk.platform });

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof Calls>();
  const fail = (code: string): never => {
    throw Object.assign(new Error(code), { code, errno: -1 });
  };
  return {
    ...fs,
    fsync: () => fail('EPERM'),
    linkSync: (from: string, to: string) => (disk.hasLinks ? fs.linkSync(from, to) : fail('EISDIR')),
    realpathSync: Object.assign((path: string) => fs.realpathSync(path), {
      native: (path: string) => (disk.realPathError === '' ? fs.realpathSync.native(path) : fail(disk.realPathError)),
    }),
    renameSync: (from: string, to: string) =>
      fs.existsSync(to) && disk.refusedRenames-- > 0 ? fail('EPERM') : fs.renameSync(from, to),
    statSync: (path: string, options?: Calls.StatOptions) => {
      const found = fs.statSync(path, options);
      return found && Object.assign(found, { dev: -1 });
    },
  };
});

let directory: string;
const at = (name: string): string => join(directory, name);
const take = () => takeLockFile(at('LOCK'), directory, lockSite());

beforeEach(() => {
  Object.assign(disk, { hasLinks: true, refusedRenames: 0, realPathError: '' });
  vi.spyOn(Atomics, 'wait').mockReturnValue('timed-out');
  directory = temporaryDirectory();
});

it.each([true, false])(
  'holds and releases a lock although stat reports another device (hard links: %s)',
  (hasLinks) => {
    disk.hasLinks = hasLinks;
    const held = take();
    expect(take).toThrow(expect.objectContaining({ code: 'NOKV_LOCKED' }));
    held.release();
    expect(readdirSync(directory)).toEqual([]);
  },
);

it.each(['EISDIR', 'UNKNOWN'])('locks a directory on a drive whose realpath fails with %s', (code) => {
  disk.realPathError = code;
  const lock = () => takeDirectoryLock(directory, lockSite().host);
  const held = lock();
  expect(lock).toThrow(expect.objectContaining({ code: 'NOKV_LOCKED' }));
  held.release();
  expect(readdirSync(directory)).toEqual([]);
});

it('waits briefly for the reader of a stale lock file, and then reports a held lock', () => {
  writeFileSync(at('LOCK'), '');
  disk.refusedRenames = Infinity;
  // With a retryMs, the caller would wait beyond its timeout.
  const details: unknown = expect.not.objectContaining({ retryMs: expect.anything() as unknown });
  expect(take).toThrow(expect.objectContaining({ code: 'NOKV_LOCKED', details }));
  disk.refusedRenames = 3;
  take().release();
  expect(readdirSync(directory)).toEqual([]);
});

it('repeats a rename over a file that is in use, but not forever', () => {
  const fs = new NodeFs();
  for (const name of ['new', 'old']) writeFileSync(at(name), name);
  disk.refusedRenames = Infinity;
  expect(() => fs.rename(at('new'), at('old'))).toThrow(expect.objectContaining({ errno: 'EPERM' }));
  disk.refusedRenames = 3;
  fs.rename(at('new'), at('old'));
  expect(readFileSync(at('old'), 'utf8')).toBe('new');
});

it('hides and completes an interrupted deletion, and removes no directory as a file', () => {
  const fs = new NodeFs();
  fs.makeDirectory(at('folder'));
  writeFileSync(at('folder/.nokv-deleted-12'), '');
  expect(() => fs.remove(at('folder'))).toThrow();
  expect(fs.list(at('folder'))).toEqual([]);
  fs.removeDirectory(at('folder'));
});

it('completes the deletion of a process that has crashed since its own last sweep', () => {
  const fs = new NodeFs();
  fs.makeDirectory(at('folder'));
  for (const name of ['a', 'b']) writeFileSync(at(`folder/${name}`), '');
  fs.remove(at('folder/a'));
  writeFileSync(at('folder/.nokv-deleted-12'), '');
  expect(fs.list(at('folder'))).toEqual(['b']);
  fs.remove(at('folder/b'));
  expect(readdirSync(at('folder'))).toEqual([]);
});

it('publishes an output file over one that is being read, without a sync of the directory', async () => {
  writeFileSync(at('out'), 'old');
  disk.refusedRenames = 3;
  const file = await OutputFile.create(at('out'));
  await file.line('new');
  await file.commit().finally(() => file.dispose());
  expect(readFileSync(at('out'), 'utf8')).toBe('new\n');
});
