import { expect, it } from 'vitest';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

it('a real cluster repairs a lost disk, and loses no write', DRIVER_TIMEOUT, async () => {
  const output = await runDriver('healing --faults lost-disk --roles follower --seconds 1 --limit 3600');
  expect(output).toMatch(/^lost-disk on a follower .* ok$/m);
});
