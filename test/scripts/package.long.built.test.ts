import { expect, it } from 'vitest';
import { IS_FULL } from '../depth.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

// The driver installs these tools from the npm registry.
it.runIf(IS_FULL)(
  'the tarball works with webpack, rollup, Jest and vitest',
  DRIVER_TIMEOUT,
  async () => {
    expect(await runDriver('package --without-git')).toContain('passed  vitest');
  },
);
