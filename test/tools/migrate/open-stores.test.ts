/** Neither a migration nor the commands that it suggests open the rows to other users without being told to. */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { open } from '../../../src/index.js';
import { nextSteps } from '../../../src/tools/migrate/next-steps.js';
import { dryRun, runOnto, type RunOptions } from '../../../src/tools/migrate/run.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { LoopbackStores } from '../../server/loopback-stores.js';
import { freePorts } from '../../support/ports.js';

it('refuses stores without a secret before it changes the workdir, unless all users may read the rows', async () => {
  const base = temporaryDirectory();
  const [first, second] = (await freePorts(2)) as [number, number];
  const [addr, nodes, workdir] = [`127.0.0.1:${first}`, [`127.0.0.1:${second}`], join(base, 'data')];
  const stores = new LoopbackStores(base);
  onTestFinished(() => stores.close());
  await stores.add(2, second, { clusterId: '', isFirstStart: false, isJoining: true });
  await (await open(workdir)).close();
  const files = readdirSync(workdir);
  const options: RunOptions = {
    workdir,
    recovers: false,
    secret: undefined,
    'secret-file': undefined,
    'tls-ca': undefined,
    'tls-cert': undefined,
    'tls-key': undefined,
    waitMs: undefined,
    signal: new AbortController().signal,
    onStep: () => undefined,
  };
  const refusal = { code: 'NOKV_INVALID', hint: expect.stringMatching(/--secret-file.*--let-everybody-in/) as string };
  await expect(dryRun(options, addr, nodes, 0, '')).rejects.toMatchObject(refusal);
  await expect(runOnto(options, addr, nodes)).rejects.toMatchObject(refusal);
  expect(readdirSync(workdir)).toEqual(files);
  expect(await dryRun({ ...options, allowEverybody: true }, addr, nodes, 0, '')).toHaveLength(3);
  // A secret that only this command has protects nothing.
  await expect(dryRun({ ...options, secret: 'word' }, addr, nodes, 0, '')).rejects.toThrow('secret');
});

it('suggests stores that serve only their own user, unless the environment gives them a secret', () => {
  const restricted = (): boolean[] =>
    nextSteps(temporaryDirectory(), { mode: 'seeded', storeId: 1 })
      .steps.filter((step) => step.startsWith('nokv serve'))
      .map((step) => step.endsWith(' --own-user-only'));
  expect(restricted()).toEqual([true, true]);
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('NOKV_LET_EVERYBODY_IN', 'false');
  expect(restricted()).toEqual([true, true]);
  vi.stubEnv('NOKV_SECRET_FILE', 'nokv.secret');
  expect(restricted()).toEqual([false, false]);
});
