import { expect, it } from 'vitest';
import { RELEASES } from '../../scripts/lib/releases.mjs';
import { IS_FULL } from '../support/depth.js';
import { hasReleaseToRun } from './has-release.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

const LATEST = RELEASES[0].version;

it.runIf(hasReleaseToRun(IS_FULL ? '0.3' : LATEST))(
  'programs for the releases compile and run with this build',
  DRIVER_TIMEOUT,
  async () => {
    const line = IS_FULL ? 'compat' : `compat --short --release ${LATEST}`;
    expect(await runDriver(line)).toContain('compat: passed');
  },
);
