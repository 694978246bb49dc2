import { expect, it } from 'vitest';
import { repetitions } from '../support/depth.js';
import { reserveClusterPorts } from '../support/ports.js';
import { DRIVER_TIMEOUT, reportOf } from './run-driver.js';

reserveClusterPorts();

it('a migration that is killed ends with equal replicas', DRIVER_TIMEOUT, async () => {
  const kills = repetitions(4, 4);
  expect(await reportOf(`migrate --kills ${kills}`)).toMatchObject({ kills, problem: '' });
});
