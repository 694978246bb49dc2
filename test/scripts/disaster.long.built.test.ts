import { expect, it } from 'vitest';
import { DRIVER_TIMEOUT, POSITIVE, reportOf } from './run-driver.js';

it('a real cluster is restored from its backup and its change log', DRIVER_TIMEOUT, async () => {
  const report = await reportOf('disaster --stores 3 --backups 1 --points 1 --majorities 0');
  expect(report).toMatchObject({
    backups_restored: 1,
    points_restored: 1,
    operations: {
      'bank transfers': { acknowledged: POSITIVE },
      'Redis transfers': { acknowledged: POSITIVE },
    },
  });
});
