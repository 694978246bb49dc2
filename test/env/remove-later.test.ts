/** A removal in the background must not reach a directory that has taken the place of the workdir. */

import { pbkdf2 } from 'node:crypto';
import { mkdirSync, readdirSync, realpathSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { createNodeEnv } from '../../src/env/node-env.js';
import { hasPosix } from '../support/requires.js';
import { temporaryDirectory } from './temp-directory.js';

it.runIf(hasPosix('renaming a folder with open files'))(
  'removes no file of a restored copy, while the thread pool is busy',
  async () => {
    const base = realpathSync(temporaryDirectory());
    const [workdir, copy] = [join(base, 'db'), join(base, 'copy')];
    const names = ['00007.sst', '00008.sst'];
    for (const directory of [workdir, copy]) {
      mkdirSync(directory);
      for (const name of names) writeFileSync(join(directory, name), 'rows');
    }
    const { fs } = createNodeEnv();
    const lock = fs.lockDirectory(workdir);
    const busy = Array.from({ length: 8 }, () => promisify(pbkdf2)('a', 'b', 50_000, 32, 'sha256'));
    const removals = names.map((name) => fs.removeLater(join(workdir, name)));
    await Promise.resolve();
    renameSync(workdir, join(base, 'away'));
    renameSync(copy, workdir);
    await Promise.allSettled([...busy, ...removals]);
    lock.release();
    expect(readdirSync(workdir).sort()).toEqual(names);
  },
);
