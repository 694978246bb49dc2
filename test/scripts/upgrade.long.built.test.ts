import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../cli/spawn.js';
import { hasOptional } from '../requires.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

// The driver builds the previous release from the history, which a shallow clone or a source archive does not have.
const found = spawnSync('git', ['cat-file', '-e', '880dfc0^{commit}'], { cwd: ROOT });

it.runIf(hasOptional('commit 880dfc0', found.status === 0))(
  'a cluster of the previous release is upgraded under load',
  DRIVER_TIMEOUT,
  async () => {
    expect(await runDriver('upgrade')).toContain('upgrade: passed');
  },
);
