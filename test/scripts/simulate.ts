/** Runs many seeds of `nokv sim`. The build simulates faster than the sources do under vitest. */

import { expect } from 'vitest';
import { timeoutOf } from '../support/depth.js';
import { runProgram } from './run-driver.js';

/**
 * `.ci/run` gives simulations a low priority, so one of them can last as long as all tests of real processes together.
 */
export const SEEDS_TIMEOUT = { timeout: timeoutOf(4_500_000) };

/** Requires that all seeds pass, and returns the report. A second job would warm up a second JIT compiler. */
export async function expectNoViolation(scenario: string, first: number, seeds: number, ...flags: string[]) {
  const line = `sim --scenario ${scenario} --seed ${first} --seeds ${seeds} --jobs 1 --json`;
  const output = await runProgram('bin/run.js', ...line.split(' '), ...flags);
  const { data } = JSON.parse(output) as { data: Record<string, unknown> };
  expect(data).toMatchObject({ seeds, failure: null, too_quiet: [] });
  return data;
}
