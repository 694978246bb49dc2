/** A short run of the driver for several processes on one database. */

import { describe, expect, it } from 'vitest';
import { repetitions } from '../support/depth.js';
import { hasLinux } from '../support/requires.js';
import { DRIVER_TIMEOUT, POSITIVE, reportOf } from './run-driver.js';

describe.runIf(hasLinux())('several processes', DRIVER_TIMEOUT, () => {
  it('keep exact totals while they are killed and stopped', async () => {
    expect(await reportOf(`members --seconds ${repetitions(1, 10)} --every 1`)).toMatchObject({
      problem: '',
      transfers: POSITIVE,
      defined_writes: POSITIVE,
      pauses: { 'kill owner': { count: POSITIVE } },
    });
  });
});
