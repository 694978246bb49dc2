import { expect, it } from 'vitest';
import { IS_FULL } from '../support/depth.js';
import { DRIVER_TIMEOUT, reportOf } from './run-driver.js';

it.runIf(IS_FULL)('a cluster that is filled splits its regions and spreads them', DRIVER_TIMEOUT, async () => {
  const report = await reportOf('spread --mib 24 --region-size 1MiB --nodes 4 --writers 4 --rate 20 --still 0');
  expect(report).toMatchObject({ problem: '' });
  expect(report['regions']).toBeGreaterThan(10);
});
