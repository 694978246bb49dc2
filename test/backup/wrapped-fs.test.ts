/**
 * The threads of a backup directory use the real disk, so they must not pass by a file system that a program has
 * wrapped.
 */

import { expect, it } from 'vitest';
import { DirectoryStore } from '../../src/backup/target/directory-store.js';
import { type Fs, SILENT_LOG } from '../../src/base/env.js';
import { MemoryFs } from '../../src/env/memory/memory-fs.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { temporaryDirectory } from '../env/temp-directory.js';

const CONTENT = Uint8Array.of(7);
const readFile = (): Uint8Array => CONTENT;

function proxied(fs: Fs): Fs {
  return new Proxy(fs, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name);
      if (name === 'readFile') return readFile;
      return typeof member === 'function' ? (member.bind(target) as unknown) : member;
    },
  });
}

const { clock } = createNodeEnv({ log: SILENT_LOG });

it.each([
  ['a proxy', proxied],
  ['a replaced method', (fs: Fs): Fs => Object.assign(fs, { readFile })],
  ['a proxy below a database in memory', (fs: Fs): Fs => new MemoryFs('memory', proxied(fs), clock)],
])('reads a target through %s', async (_, wrap) => {
  const env = createNodeEnv({ log: SILENT_LOG });
  const store = new DirectoryStore({ ...env, fs: wrap(env.fs) }, temporaryDirectory());
  expect(store.disk.hasThreads).toBe(false);
  expect(await store.get('object')).toBe(CONTENT);
});

it('uses threads with the original file system, also below a database in memory', () => {
  const env = createNodeEnv({ log: SILENT_LOG });
  for (const fs of [env.fs, new MemoryFs('memory', env.fs, clock)]) {
    const store = new DirectoryStore({ ...env, fs }, temporaryDirectory());
    store.close();
    expect(store.disk.hasThreads).toBe(true);
  }
});
