import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../cli/spawn.js';
import { hasOptional } from '../requires.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

// The driver takes the releases from the history, which a shallow clone or a source archive does not have. This is the oldest one.
const found = spawnSync('git', ['cat-file', '-e', 'a603e5d^{commit}'], { cwd: ROOT });

it.runIf(hasOptional('commit a603e5d', found.status === 0))(
  'programs for the releases compile and run with this build',
  DRIVER_TIMEOUT,
  async () => {
    expect(await runDriver('compat --short')).toContain('compat: passed');
  },
);
