/** The longest test. `.ci/run` runs this file beside the others at a low priority, so that it uses the time in which they wait. */
import { expect, it } from 'vitest';
import { runProgram } from './run-driver.js';

// From 100 seeds on, the command also fails if a rare branch was never taken. A second job would warm up a second JIT compiler.
// At its low priority, this test can last as long as all others together. The timeout only ends a hang, so it lies beyond that.
it('the simulator finds no violation in 100 clusters', { timeout: 4_500_000 }, async () => {
  expect(await runProgram('bin/run.js', 'sim', '--seeds', '100', '--jobs', '1')).toMatch(
    /^100 seeds, /m,
  );
});
