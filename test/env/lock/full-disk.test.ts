/**
 * The lock of a directory in which no file can be created. A prune relies on its error to show that the lock has no
 * holder.
 */

import type * as NodeFs from 'node:fs';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { lockSite, takeLockFile } from '../fixtures/lock-site.js';
import { temporaryDirectory } from '../temp-directory.js';

const disk = vi.hoisted(() => ({ isFull: false }));

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof NodeFs>();
  const openSync: typeof fs.openSync = (path, ...rest) => {
    if (disk.isFull && String(path).includes('.new-')) {
      throw Object.assign(new Error('full'), { code: 'ENOSPC', errno: -28 });
    }
    return fs.openSync(path, ...rest);
  };
  return { ...fs, openSync };
});

it('reports a living holder instead of the full disk, but not a dead one', () => {
  onTestFinished(() => void (disk.isFull = false));
  const directory = temporaryDirectory();
  const path = join(directory, 'LOCK');
  const take = () => takeLockFile(path, directory, lockSite());
  const held = take();
  const record = JSON.parse(readFileSync(path, 'utf8')) as object;
  disk.isFull = true;
  expect(take).toThrow(expect.objectContaining({ code: 'NOKV_LOCKED' }));
  held.release();
  expect(take).toThrow(expect.objectContaining({ code: 'NOKV_NO_SPACE' }));
  writeFileSync(path, `${JSON.stringify({ ...record, pid: 2 ** 30 })}\n`);
  expect(take).toThrow(expect.objectContaining({ code: 'NOKV_NO_SPACE' }));
});
