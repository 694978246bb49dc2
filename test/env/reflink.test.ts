/** Reflinks on the real disk. Few test machines have them, so an ordinary copy stands in for the system call. */

import { chmodSync, copyFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { OWNER_ONLY } from '../../src/base/files/file-access.js';
import { NodeFs } from '../../src/env/node-fs.js';
import { hasLinux } from '../support/requires.js';
import { temporaryDirectory } from './temp-directory.js';

vi.mock('node:fs', async (original) => {
  const fs = await original<{ copyFileSync: typeof copyFileSync }>();
  return { ...fs, copyFileSync: vi.fn((from: string, to: string) => fs.copyFileSync(from, to)) };
});

function source(): { directory: string; from: string; to: string } {
  const directory = temporaryDirectory();
  const [from, to] = [join(directory, 'from'), join(directory, 'to')];
  writeFileSync(from, 'rows');
  chmodSync(from, 0o444);
  return { directory, from, to };
}

describe.runIf(hasLinux('/proc/self/fd'))('a reflink', () => {
  it('has the access of a copy, and not that of its source', () => {
    const { from, to } = source();
    expect(new NodeFs().reflink(from, to, OWNER_ONLY)).toBe(true);
    expect([readFileSync(to, 'utf8'), statSync(to).mode & 0o777, statSync(to).nlink]).toEqual(['rows', 0o600, 1]);
  });

  it('leaves no file if the file system refuses it', () => {
    const { directory, from, to } = source();
    vi.mocked(copyFileSync).mockImplementationOnce(() => {
      throw Object.assign(new Error('unsupported'), { code: 'ENOTSUP' });
    });
    expect(new NodeFs().reflink(from, to)).toBe(false);
    expect(readdirSync(directory)).toEqual(['from']);
  });
});
