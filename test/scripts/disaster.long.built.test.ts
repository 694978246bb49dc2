import { expect, it } from 'vitest';
import { repetitions } from '../support/depth.js';
import { DRIVER_TIMEOUT, POSITIVE, reportOf } from './run-driver.js';

it('a real cluster is restored from its backup and its change log', DRIVER_TIMEOUT, async () => {
  const count = repetitions(1, 1);
  const report = await reportOf(`disaster --stores 3 --backups ${count} --points ${count} --majorities 0`);
  expect(report).toMatchObject({
    backups_restored: count,
    points_restored: count,
    operations: {
      'bank transfers': { acknowledged: POSITIVE },
      'Redis transfers': { acknowledged: POSITIVE },
    },
  });
});
