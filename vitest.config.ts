import { defineConfig } from 'vitest/config';

/**
 * Two projects: `unit` runs from the sources; `built` spawns the command line or real workers, and
 * builds first when a source changed (test/build.ts).
 */
const BUILT = ['test/**/*.built.test.ts'];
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
      { test: { ...shared, name: 'unit', include: ['test/**/*.test.ts'], exclude: BUILT } },
      { test: { ...shared, name: 'built', include: BUILT, globalSetup: ['test/build.ts'] } },
    ],
  },
});
