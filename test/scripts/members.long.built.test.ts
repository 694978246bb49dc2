/** Short runs of the drivers for several processes on one database. */
import { describe, expect, it } from 'vitest';
import { IS_FULL, repetitions } from '../depth.js';
import { hasLinux } from '../requires.js';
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

  // The driver installs PM2 from the npm registry.
  it.runIf(IS_FULL)('count every request during the reload of a PM2 cluster', async () => {
    expect(await reportOf('frameworks --only pm2')).toMatchObject({ pm2_requests: POSITIVE });
  });
});
