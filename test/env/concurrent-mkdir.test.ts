/**
 * Another process creates the same directories between two system calls, as when several programs first open one path
 * together.
 */

import { chownSync, readdirSync, writeFileSync } from 'node:fs';
import type * as Calls from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { NodeFs } from '../../src/env/node-fs.js';
import { hasOptional } from '../support/requires.js';
import { temporaryDirectory } from './temp-directory.js';

/** The other process creates `path` after `calls` more calls of mkdir, whether they succeed or not. */
const rival = vi.hoisted(() => ({ calls: Infinity, path: '' }));

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof Calls>();
  return {
    ...fs,
    mkdirSync: (...args: Parameters<typeof fs.mkdirSync>) => {
      try {
        return fs.mkdirSync(...args);
      } finally {
        if (--rival.calls === 0) fs.mkdirSync(rival.path, { recursive: true });
      }
    },
  };
});

const CASES = ['a', 'a/b', 'a/b/c'].flatMap((path) => [1, 2, 3, 4].map((calls) => ({ path, calls })));

it.each(CASES)('creates a/b/c if another process creates $path after call $calls', ({ path, calls }) => {
  const [fs, root] = [new NodeFs(), temporaryDirectory()];
  Object.assign(rival, { calls, path: join(root, path) });
  fs.makeDirectory(join(root, 'a/b/c'));
  expect(rival.calls).toBeLessThanOrEqual(0);
  expect(fs.stat(join(root, 'a/b/c'))?.isDirectory).toBe(true);
});

it.runIf(hasOptional('root', process.getuid?.() === 0))(
  "lets root create a directory in a user's workdir, if another process creates and fills it before the draft is renamed",
  () => {
    const workdir = temporaryDirectory();
    writeFileSync(join(workdir, 'CURRENT'), '');
    chownSync(workdir, 1234, 1234);
    Object.assign(rival, { calls: 1, path: join(workdir, 'a/b') });
    new NodeFs().makeDirectory(join(workdir, 'a'));
    expect(readdirSync(workdir).sort()).toEqual(['CURRENT', 'a']);
    expect(readdirSync(join(workdir, 'a'))).toEqual(['b']);
  },
);
