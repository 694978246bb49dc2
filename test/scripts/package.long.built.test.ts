import { expect, it } from 'vitest';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

// The driver installs these tools from the npm registry.
it('the tarball works with webpack, rollup, Jest and vitest', DRIVER_TIMEOUT, async () => {
  expect(await runDriver('package --without-git')).toContain('passed  vitest');
});
