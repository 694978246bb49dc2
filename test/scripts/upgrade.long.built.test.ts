import { expect, it } from 'vitest';
import { IS_FULL } from '../support/depth.js';
import { hasPreviousRelease } from './has-release.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

// The full depth upgrades every node. The short depth ends while the cluster is mixed.
it.runIf(hasPreviousRelease())('a cluster of the previous release is upgraded', DRIVER_TIMEOUT, async () => {
  expect(await runDriver(IS_FULL ? 'upgrade' : 'upgrade --short')).toContain('upgrade: passed');
});

it.runIf(hasPreviousRelease() && IS_FULL)(
  'an encrypted cluster of the previous release is upgraded, and then refuses a store without a key',
  DRIVER_TIMEOUT,
  async () => {
    expect(await runDriver('upgrade --encrypted')).toContain('upgrade: passed');
  },
);
