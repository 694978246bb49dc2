/** The advice of `nokv migrate status` after a crash. */

import { expect, it } from 'vitest';
import { PREPARING, SEEDED, writeMode } from '../../../src/engine/files/mode-file.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { writeProgress } from '../../../src/tools/migrate/progress-file.js';
import { statusOf } from '../../../src/tools/migrate/status.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

it.each([
  [SEEDED, 'nokv serve'],
  // A crash while a seeded workdir takes the cluster id of PD leaves this state, in which no store starts.
  [PREPARING, 'nokv migrate init'],
])('a workdir that has been seeded and is %s goes on with "%s"', async (mode, command) => {
  const [env, workdir] = [createNodeEnv(), temporaryDirectory()];
  writeMode(env.fs, workdir, { mode, clusterId: 'test', storeId: 1, regionId: 1, peerId: 1 });
  writeProgress(env, workdir, { stage: 'seeded-finalized' });
  const status = await statusOf(workdir, {
    address: undefined,
    region: 0,
    timeoutMs: 0,
    credentials: {},
  });
  expect(status.next).toContain(command);
  expect(status.resume_hint).toContain(command);
});
