import { expect, it } from 'vitest';
import { reserveDefaultPorts } from '../ports.js';
import { DRIVER_TIMEOUT, reportOf } from './run-driver.js';

reserveDefaultPorts();

it('a migration that is killed ends with equal replicas', DRIVER_TIMEOUT, async () => {
  expect(await reportOf('migrate --kills 4')).toMatchObject({ kills: 4, problem: '' });
});
