/** The boot id on imitated platforms, and what the lock concludes from it. */

import childProcess from 'node:child_process';
import { setEnvironmentData } from 'node:worker_threads';
import { afterEach, expect, it, vi } from 'vitest';
import { holderState, ownLockRecord } from '../../../src/env/lock/lock-record.js';
import { createNodeHost } from '../../../src/env/node-host.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';

const PLATFORM = process.platform;

function setPlatform(value: string): void {
  Object.defineProperty(process, 'platform', { value });
  setEnvironmentData('nokv.bootId', undefined);
}

function imitate(platform: string) {
  setPlatform(platform);
  return vi.spyOn(childProcess, 'execFileSync').mockReturnValue('SESSION\n');
}

afterEach(() => {
  setPlatform(PLATFORM);
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
});

it('runs sysctl once on macOS, and only when the id is needed', async () => {
  const sysctl = imitate('darwin');
  const host = createNodeHost();
  await (await openBytes({ ...createSimEnv(1), host }, ':memory:', {})).close();
  expect(sysctl).not.toHaveBeenCalled();
  expect([host.bootId, createNodeHost().bootId]).toEqual(['SESSION', 'SESSION']);
  expect(sysctl).toHaveBeenCalledOnce();
});

it('stays empty after a sandbox has refused sysctl', () => {
  imitate('darwin').mockImplementationOnce(() => {
    throw new Error('EPERM');
  });
  expect([createNodeHost().bootId, createNodeHost().bootId]).toEqual(['', '']);
});

it('does not make Deno prompt for a permission', () => {
  imitate('darwin');
  vi.stubGlobal('Deno', { permissions: { querySync: () => ({ state: 'prompt' }) } });
  expect(createNodeHost().bootId).toBe('');
});

it('is empty on Windows', () => {
  imitate('win32');
  expect(createNodeHost().bootId).toBe('');
});

it.each([
  ['darwin', 'SESSION', 'renamed', 'alive'],
  ['darwin', 'EARLIER', 'laptop', 'dead'],
  ['darwin', 'EARLIER', 'renamed', 'unknown'],
  ['darwin', '', 'laptop', 'alive'],
  ['darwin', '', 'renamed', 'unknown'],
  ['linux', 'SESSION', 'renamed', 'unknown'],
])('on %s, a holder with the boot id "%s" on the host %s is %s', (platform, bootId, name, state) => {
  const host = { bootId: 'SESSION', pid: process.pid, name: 'laptop' };
  const record = { ...ownLockRecord({ ...host, bootId, name }), pidSpace: '' };
  imitate(platform);
  expect(holderState(record, host)).toBe(state);
});
