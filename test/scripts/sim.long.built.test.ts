import { describe, expect, it } from 'vitest';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

describe('the simulator', DRIVER_TIMEOUT, () => {
  it('finds a known bug that is put back into the source', async () => {
    const output = await runDriver('sim-bugs --no-baseline --seed 5 --only', 'an expired transaction');
    expect(output).toContain('1 of 1 bugs were found');
  });
});
