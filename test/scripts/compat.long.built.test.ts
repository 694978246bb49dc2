import { expect, it } from 'vitest';
import { IS_FULL } from '../support/depth.js';
import { hasPreviousRelease } from './has-release.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

it.runIf(hasPreviousRelease())(
  'the examples of the previous release work with this build',
  DRIVER_TIMEOUT,
  async () => {
    expect(await runDriver(IS_FULL ? 'compat' : 'compat --short')).toContain('compat: passed');
  },
);
