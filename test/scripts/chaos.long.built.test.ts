import { expect, it } from 'vitest';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

// With --seconds 0, each kind of fault strikes once.
it('all results of a real cluster are exact under each fault', DRIVER_TIMEOUT, async () => {
  expect(await runDriver('chaos --seconds 0')).toContain('chaos: passed');
});
