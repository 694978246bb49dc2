/**
 * A test file's name decides its project. docs/internals/testing.md describes the tiers.
 *
 *   `.long.` in the name    the tier `long` (npm run test:long); all other files are the tier `quick` (npm test)
 *   `.built.` in the name   the file spawns the command line or real workers, so the project first builds if a source has changed
 *
 * Loading the sources and warming up the JIT compiler for each file would cost more than most tests. Tests therefore share their
 * processes, except for the files that mock a module, or that change or measure their process.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { bindImports } from './test/bind-imports.js';
import { V8_FLAGS } from './test/v8-flags.js';

const LONG = 'test/**/*.long.*';
const BUILT = 'test/**/*.built.*';
const SEEDS = 'test/scripts/seeds.long.built.test.ts';
/** Spies are safe in a shared process, because test/setup.ts removes them after each file. */
const NEEDS_OWN_PROCESS =
  /\bvi\.(?!fn|spyOn|restoreAllMocks|waitUntil)|(?<![\w-])process\.(?!env\[\S+\](?! =\s)|execPath|pid|platform)\w|pprof|node:v8/;

const ISOLATED = readdirSync(join(import.meta.dirname, 'test'), {
  recursive: true,
  encoding: 'utf8',
})
  .map((name) => `test/${name.replaceAll('\\', '/')}`)
  .filter((file) => /(?<!\.built)\.test\.ts$/.test(file))
  .filter((file) => NEEDS_OWN_PROCESS.test(readFileSync(join(import.meta.dirname, file), 'utf8')));

/** Starts the simulations first within their project. They take longest, and at the end of a run they would leave the other cores idle. */
class SimulationsFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      moduleId.includes('/test/sim/') ? 0 : 1;
    return (await super.sort(files)).sort(
      (a, b) => a.project.name.localeCompare(b.project.name) || rank(a) - rank(b),
    );
  }
}

const shared = {
  env: { NOKV_INVARIANTS: '1' },
  pool: 'forks',
  setupFiles: ['test/cpu-time.ts', 'test/equal-bytes.ts', 'test/setup.ts'],
  // Without this cache, every project of every run would compile the sources again. An entry is named by the content of its source.
  experimental: { fsModuleCache: true },
  // The timeouts only end a test that hangs, so they are generous enough for a busy machine.
  testTimeout: 60_000,
  hookTimeout: 60_000,
  expect: { poll: { timeout: 30_000 } },
} satisfies TestProjectInlineConfiguration['test'];

function projectsOf(tier: 'quick' | 'long'): TestProjectInlineConfiguration[] {
  const [suffix, otherTier] = tier === 'long' ? ['.long', []] : ['', [LONG]];
  const kinds = [
    {
      name: `${tier}-built`,
      include: [`test/**/*${suffix}.built.test.ts`],
      exclude: [...otherTier, SEEDS],
      globalSetup: ['test/build.ts'],
      // One test may start dozens of processes.
      testTimeout: 180_000,
    },
    {
      name: `${tier}-unit`,
      include: [`test/**/*${suffix}.test.ts`],
      exclude: [...otherTier, BUILT, ...ISOLATED],
      isolate: false,
      execArgv: [...V8_FLAGS],
    },
    {
      name: `${tier}-isolated`,
      include: ISOLATED.filter((file) => file.includes('.long.') === (tier === 'long')),
    },
  ];
  // A simulation of the long tier computes for half a minute on a slow core, even when it has that core to itself.
  const timeouts = tier === 'long' ? { testTimeout: 300_000 } : {};
  return kinds.map((kind) => ({
    plugins: [bindImports],
    test: { ...shared, ...kind, ...timeouts },
  }));
}

export default defineConfig({
  test: {
    // By default vitest leaves one core free, which means a single worker on a machine with two.
    maxWorkers: '100%',
    sequence: { sequencer: SimulationsFirst },
    projects: [
      ...projectsOf('quick'),
      ...projectsOf('long'),
      // This part of the long tier is a project of its own, so that it starts first, and so that .ci/run can lower its priority.
      { test: { ...shared, name: '100-seeds', include: [SEEDS], globalSetup: ['test/build.ts'] } },
    ],
  },
});
