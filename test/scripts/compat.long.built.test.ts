import { expect, it } from 'vitest';
import { IS_FULL } from '../depth.js';
import { hasRelease } from './has-release.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

it.runIf(hasRelease('0.3'))(
  'programs for the releases compile and run with this build',
  DRIVER_TIMEOUT,
  async () => {
    expect(await runDriver(IS_FULL ? 'compat' : 'compat --short')).toContain('compat: passed');
  },
);
