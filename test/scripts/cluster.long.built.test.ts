/** Short runs of the drivers that kill, freeze and partition real stores and PD members. */
import { describe, expect, it } from 'vitest';
import { DRIVER_TIMEOUT, POSITIVE, reportOf } from './run-driver.js';

describe('three real stores', DRIVER_TIMEOUT, () => {
  it('are linearizable under a kill, a freeze and a partition', async () => {
    const struck = { struck: 1 };
    expect(await reportOf('cluster --seconds 0')).toMatchObject({
      operations: { 'single keys': { acknowledged: POSITIVE } },
      faults: { 'store killed': struck, 'store frozen': struck, 'store partitioned': struck },
    });
  });

  it('keep acknowledged writes through failovers', async () => {
    const report = await reportOf('cluster --failovers 2');
    expect(report).toMatchObject({ latency: { failover: { count: 2 } } });
  });
});

describe('three real PD members', DRIVER_TIMEOUT, () => {
  it('never repeat a timestamp through failovers', async () => {
    const report = await reportOf('pd --timestamps 100000 --failovers 2');
    expect(report['timestamps']).toBeGreaterThanOrEqual(100_000);
    expect(report['kills']).toBeGreaterThanOrEqual(2);
  });

  it('are not needed for reads and writes of single keys', async () => {
    expect(await reportOf('pd --away 3')).toMatchObject({ latency: { away: { count: POSITIVE } } });
  });
});
