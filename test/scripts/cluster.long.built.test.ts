/** Short runs of the drivers that kill, freeze and partition real stores and PD members. */

import { describe, expect, it } from 'vitest';
import { IS_FULL, repetitions } from '../support/depth.js';
import { DRIVER_TIMEOUT, POSITIVE, reportOf } from './run-driver.js';

const FAILOVERS = repetitions(1, 2);
const TIMESTAMPS = repetitions(20_000, 100_000);

describe('three real stores', DRIVER_TIMEOUT, () => {
  it('are linearizable under a kill, a freeze and a partition', async () => {
    const struck = { struck: 1 };
    expect(await reportOf('cluster --seconds 0')).toMatchObject({
      operations: { 'single keys': { acknowledged: POSITIVE } },
      faults: { 'store killed': struck, 'store frozen': struck, 'store partitioned': struck },
    });
  });

  it.runIf(IS_FULL)('keep acknowledged writes through failovers', async () => {
    const report = await reportOf(`cluster --failovers ${FAILOVERS}`);
    expect(report).toMatchObject({ latency: { failover: { count: FAILOVERS } } });
  });
});

describe('three real PD members', DRIVER_TIMEOUT, () => {
  it('never repeat a timestamp through failovers', async () => {
    const report = await reportOf(`pd --timestamps ${TIMESTAMPS} --failovers ${FAILOVERS}`);
    expect(report['timestamps']).toBeGreaterThanOrEqual(TIMESTAMPS);
    expect(report['kills']).toBeGreaterThanOrEqual(FAILOVERS);
  });

  it('are not needed for reads and writes of single keys', async () => {
    expect(await reportOf('pd --away 3')).toMatchObject({ latency: { away: { count: POSITIVE } } });
  });
});
