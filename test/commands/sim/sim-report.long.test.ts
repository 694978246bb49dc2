/** The report of `nokv sim` on a terminal. */

import { expect, it, vi } from 'vitest';
import Sim from '../../../src/commands/sim.js';
import { runInProcess } from '../support/in-process.js';

it('fits 80 columns, and counts one seed in the singular', async () => {
  vi.stubEnv('NOKV_QUIET', '1');
  const argv = ['--scenario', 'storage', '--seeds', '1', '--seconds', '1'];
  const { stdout } = await runInProcess(Sim, argv, true);
  expect(stdout).toMatch(/^1 seed, /);
  expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
});
