import { describe, expect, it } from 'vitest';
import { DRIVER_TIMEOUT, runDriver, runProgram } from './run-driver.js';

describe('the simulator', DRIVER_TIMEOUT, () => {
  // From 100 seeds on, the command also fails if a rare branch was never taken. One job leaves the other cores to other files.
  it('finds no violation in 100 clusters', async () => {
    expect(await runProgram('bin/run.js', 'sim', '--seeds', '100', '--jobs', '1')).toMatch(
      /^100 seeds, /m,
    );
  });

  it('finds a known bug that is put back into the source', async () => {
    const output = await runDriver('sim-bugs --no-baseline --only', 'an expired transaction');
    expect(output).toContain('1 of 1 bugs were found');
  });
});
