import { expect, it } from 'vitest';
import { IS_FULL } from '../support/depth.js';
import { reserveClusterPorts } from '../support/ports.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

reserveClusterPorts();

// The driver installs these tools from the npm registry.
it.runIf(IS_FULL)('the tarball works with bundlers, test runners and the tracker', DRIVER_TIMEOUT, async () => {
  expect(await runDriver('package --without-git')).toContain('passed  vitest\npassed  examples/tracker');
});
