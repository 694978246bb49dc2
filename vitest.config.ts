/**
 * A test file's name decides its project. docs/internals/testing.md describes the tiers.
 *
 *   `.long.` in the name    the tier `long` (npm run test:long); all other files are the tier `quick` (npm test)
 *   `.built.` in the name   the file spawns the command line or real workers, so the project first builds if a source has changed
 *
 * Projects start in the order of their names. The simulations are a project of their own so that they start before the many short
 * unit tests; at the end of a run they would leave the other cores idle.
 *
 * Starting a process and loading the sources for each file would take half of the quick tier's time. Unit tests therefore share their
 * processes, except for the files that mock, or that change or measure their process.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';

const LONG = 'test/**/*.long.*';
const BUILT = 'test/**/*.built.*';
const SIM = 'test/sim/**';

const ISOLATED = readdirSync(join(import.meta.dirname, 'test'), {
  recursive: true,
  encoding: 'utf8',
})
  .map((name) => `test/${name.replaceAll('\\', '/')}`)
  .filter((file) => /(?<!\.built)\.test\.ts$/.test(file) && !file.startsWith('test/sim/'))
  .filter((file) =>
    /\b(vi|process)\.|pprof|node:v8/.test(readFileSync(join(import.meta.dirname, file), 'utf8')),
  );

const shared = {
  env: { NOKV_INVARIANTS: '1' },
  pool: 'forks',
  setupFiles: 'test/equal-bytes.ts',
  // The timeouts only end a test that hangs, so they are generous enough for a busy machine.
  testTimeout: 60_000,
  hookTimeout: 60_000,
  expect: { poll: { timeout: 30_000 } },
} as const;

function projectsOf(tier: 'quick' | 'long'): TestProjectInlineConfiguration[] {
  const [suffix, otherTier] = tier === 'long' ? ['.long', []] : ['', [LONG]];
  const kinds = [
    {
      name: `${tier}-built`,
      include: [`test/**/*${suffix}.built.test.ts`],
      exclude: otherTier,
      globalSetup: ['test/build.ts'],
      // One test may start dozens of processes.
      testTimeout: 180_000,
    },
    { name: `${tier}-sim`, include: [`${SIM}/*${suffix}.test.ts`], exclude: [...otherTier, BUILT] },
    {
      name: `${tier}-unit`,
      include: [`test/**/*${suffix}.test.ts`],
      exclude: [...otherTier, BUILT, SIM, ...ISOLATED],
      isolate: false,
    },
    {
      name: `${tier}-isolated`,
      include: ISOLATED.filter((file) => file.includes('.long.') === (tier === 'long')),
    },
  ];
  return kinds.map((kind) => ({ test: { ...shared, ...kind } }));
}

export default defineConfig({
  test: {
    // By default vitest leaves one core free, which means a single worker on a machine with two.
    maxWorkers: '100%',
    projects: [...projectsOf('quick'), ...projectsOf('long')],
  },
});
