import { expect, it } from 'vitest';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

it('a real cluster is restored from its backup and its change log', DRIVER_TIMEOUT, async () => {
  const output = await runDriver('disaster --stores 3 --backups 1 --points 1 --majorities 0');
  expect(output).toMatch(/^1 backups and 1 points in time of \d+ transfers are exact$/m);
});
