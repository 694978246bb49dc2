/** On a shared disk, the asynchronous calls of a lock make their syncs off the thread. */

import { fdatasyncSync, fsyncSync, readdirSync, readFileSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import type { DirectoryLock, Fs } from '../../../src/base/env.js';
import { lockOffThread } from '../../../src/base/files/patient-lock.js';
import { NodeFs } from '../../../src/env/node-fs.js';
import { temporaryDirectory } from '../temp-directory.js';

vi.mock('node:fs', async (original) => ({
  ...(await original<object>()),
  fsyncSync: vi.fn(),
  fdatasyncSync: vi.fn(),
}));
afterEach(() => {
  vi.restoreAllMocks();
  vi.clearAllMocks();
});

const BEAT_MS = 3_600_000;
const sharedFs = (): NodeFs => new NodeFs({ lock: { isShared: true, beatMs: BEAT_MS } });
const blockingSyncs = (): number => vi.mocked(fsyncSync).mock.calls.length + vi.mocked(fdatasyncSync).mock.calls.length;
const passMs = (ms: number): unknown => vi.spyOn(Date, 'now').mockReturnValue(Date.now() + ms);

async function lock(fs: Fs, directory: string): Promise<DirectoryLock> {
  const held = await lockOffThread(fs, directory);
  onTestFinished(() => held.release());
  return held;
}

it('takes over a torn lock file under a guard', async () => {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'LOCK'), '');
  passMs(60_000);
  await lock(sharedFs(), directory);
  expect(readdirSync(directory)).toEqual(['LOCK']);
  expect(blockingSyncs()).toBe(0);
});

it('gives the lock to one of two overlapping attempts', async () => {
  const directory = temporaryDirectory();
  const results = await Promise.allSettled([lock(sharedFs(), directory), lock(sharedFs(), directory)]);
  expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  await expect(lock(sharedFs(), directory)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
});

it('does not bypass a program that has replaced lockDirectory', async () => {
  const own = { release: () => undefined };
  const fs = Object.assign(sharedFs(), { lockDirectory: () => own });
  expect(await lock(fs, temporaryDirectory())).toBe(own);
});

it.each(['kept', 'lost'])('checks a stale lease that is %s during a sync', async (fate) => {
  const [fs, directory] = [sharedFs(), temporaryDirectory()];
  await lock(fs, directory);
  const file = fs.open(join(directory, 'file'), 'create');
  onTestFinished(() => file.close());
  passMs(5 * BEAT_MS);
  const synced = file.sync();
  if (fate === 'lost') unlinkSync(join(directory, 'LOCK'));
  const outcome = await synced.then(() => readFileSync(join(directory, 'LOCK'), 'utf8'), String);
  expect(outcome).toContain(fate === 'lost' ? 'ESTALE' : '"beat":"0000000001"');
  expect(blockingSyncs()).toBe(0);
});
