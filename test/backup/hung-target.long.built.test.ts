/**
 * Real threads on targets that hang. The marker of each target is a named pipe, whose opening blocks until it has a
 * writer.
 */

import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdirSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { verifyWith } from '../../src/backup/verify-backups.js';
import { SILENT_LOG } from '../../src/base/env.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { openDb } from '../../src/library/embedded/open.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { hasLinux } from '../support/requires.js';

it.runIf(hasLinux())('more hung targets than pool threads delay no write and no other backup', async () => {
  const root = temporaryDirectory();
  const env = createNodeEnv({ log: SILENT_LOG });
  const targets = Array.from({ length: 5 }, (_, i) => join(root, `hung-${i}`));
  const pipes = targets.map((target) => join(target, 'NOKV-BACKUPS'));
  for (const target of targets) mkdirSync(target);
  execFileSync('mkfifo', pipes);
  const db = await openDb(env, join(root, 'db'));
  const hung = Promise.allSettled([...targets, ...targets].map((target) => db.backup(target)));
  try {
    await db.put('k', 'v');
    await db.sync();
    await db.backup(join(root, 'sound'), { link: false });
    expect(await verifyWith(env, join(root, 'sound'))).toMatchObject({ isSound: true });
    await db.close();
  } finally {
    for (const pipe of pipes) {
      const descriptor = openSync(pipe, constants.O_RDWR);
      rmSync(pipe);
      closeSync(descriptor);
    }
  }
  expect(new Set((await hung).map(({ status }) => status))).toEqual(new Set(['rejected']));
});
