import { expect, it } from 'vitest';
import { reserveClusterPorts } from '../ports.js';
import { DRIVER_TIMEOUT, reportOf } from './run-driver.js';

reserveClusterPorts();

it('a migration that is killed ends with equal replicas', DRIVER_TIMEOUT, async () => {
  expect(await reportOf('migrate --kills 4')).toMatchObject({ kills: 4, problem: '' });
});
