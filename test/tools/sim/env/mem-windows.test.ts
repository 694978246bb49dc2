import { describe, expect, it } from 'vitest';
import { createFileSteps } from '../../../../src/base/files/replace-file.js';
import { runBlocking } from '../../../../src/base/files/sync-steps.js';
import { LOSE_UNSYNCED } from '../../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../../src/tools/sim/env/mem-fs.js';
import { type PlatformName, PLATFORMS } from '../../../support/platforms.js';

function diskWithFiles(platform: PlatformName = 'Windows'): MemFs {
  const fs = new MemFs(PLATFORMS[platform]);
  fs.makeDirectory('/d');
  for (const path of ['/d/a', '/d/b']) runBlocking(createFileSteps(fs, path, Uint8Array.of(1)));
  return fs;
}

const expectErrno = (errno: string, call: () => unknown): void =>
  expect(call).toThrow(expect.objectContaining({ errno }));

it.each(['Linux', 'Windows'] as const)('a simulated %s refuses to sync in read mode', async (platform) => {
  const file = diskWithFiles(platform).open('/d/a', 'read');
  expectErrno('EPERM', () => file.syncBlocking());
  await expect(file.sync()).rejects.toMatchObject({ errno: 'EPERM' });
});

describe('a simulated Windows', () => {
  it('neither truncates nor replaces a file that is being read, nor moves its directory', () => {
    const fs = diskWithFiles().killClone();
    const file = fs.open('/d/a', 'read');
    expectErrno('EPERM', () => file.truncate(0));
    expectErrno('EPERM', () => fs.rename('/d/b', '/d/a'));
    expectErrno('EPERM', () => fs.rename('/d', '/e'));
    file.close();
    fs.rename('/d/b', '/d/a');
    fs.rename('/d', '/e');
    expect(fs.paths()).toEqual(['/e/a']);
  });

  it('keeps the name of an unlinked file until the file is closed', () => {
    const fs = diskWithFiles();
    const file = fs.open('/d/a', 'read');
    fs.unlink('/d/a');
    expect(fs.list('/d')).toEqual(['a', 'b']);
    expectErrno('EPERM', () => fs.stat('/d/a'));
    for (const mode of ['read', 'create'] as const) expectErrno('EPERM', () => fs.open('/d/a', mode));
    file.close();
    expect(fs.list('/d')).toEqual(['b']);
  });

  it('frees the name of a removed file at once, but not its directory', () => {
    const fs = diskWithFiles();
    const file = fs.open('/d/a', 'read');
    for (const path of fs.paths()) fs.remove(path);
    expect([fs.list('/d'), fs.stat('/d/a')]).toEqual([[], undefined]);
    expectErrno('ENOTEMPTY', () => fs.removeDirectory('/d'));
    file.close();
    fs.removeDirectory('/d');
  });

  it('completes the removal of a killed process', () => {
    const fs = diskWithFiles();
    let killed = fs;
    fs.onOperation = ({ op }) => {
      if (op === 'rename') killed = fs.killClone();
    };
    fs.remove('/d/a');
    expect([killed.list('/d'), killed.paths().length]).toEqual([['b'], 2]);
    killed.remove('/d/b');
    expect(killed.paths()).toEqual([]);
  });

  it('makes a rename durable with the next sync of a file, and not of the directory', () => {
    const fs = diskWithFiles();
    fs.rename('/d/a', '/d/c');
    fs.syncDirectory('/d');
    expect(fs.crashClone(LOSE_UNSYNCED).list('/d')).toEqual(['a', 'b']);
    runBlocking(createFileSteps(fs, '/other', Uint8Array.of(1)));
    expect(fs.crashClone(LOSE_UNSYNCED).list('/d')).toEqual(['b', 'c']);
  });

  it('ignores case, forbids some names, and may lack hard links', () => {
    const fs = diskWithFiles('Windows without hard links');
    expectErrno('EEXIST', () => fs.open('/D/A', 'create'));
    for (const name of ['12:00', 'nul.txt', 'a.']) expectErrno('ENOENT', () => fs.open(name, 'create'));
    expectErrno('EISDIR', () => fs.link('/d/a', '/d/c'));
  });
});
