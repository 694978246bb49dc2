import { defineConfig } from 'vitest/config';

/**
 * Projects start in the order of their names. `built` spawns the command line or real workers, and builds
 * first when a source changed (test/build.ts). `sim` and `unit` run from the sources. `sim` has the longest
 * files; at the end they would leave the other cores idle.
 */
const BUILT = ['test/**/*.built.test.ts'];
const SIM = ['test/sim/**/*.test.ts'];
const shared = {
  env: { NOKV_INVARIANTS: '1' },
  pool: 'forks',
  setupFiles: 'test/equal-bytes.ts',
  // These only end a test that hangs. They must be ample on a busy machine.
  testTimeout: 60_000,
  hookTimeout: 60_000,
  expect: { poll: { timeout: 30_000 } },
} as const;

export default defineConfig({
  test: {
    // By default one core stays free, which leaves one worker on a machine with two.
    maxWorkers: '100%',
    projects: [
      {
        test: {
          ...shared,
          name: 'unit',
          include: ['test/**/*.test.ts'],
          exclude: [...BUILT, ...SIM],
        },
      },
      { test: { ...shared, name: 'sim', include: SIM, exclude: BUILT } },
      {
        test: {
          ...shared,
          name: 'built',
          include: BUILT,
          globalSetup: ['test/build.ts'],
          // One test may start dozens of processes.
          testTimeout: 180_000,
        },
      },
    ],
  },
});
