/**
 * A test file's name decides its project. docs/internals/testing.md describes the tiers.
 *
 *   `.long.` in the name    the tier `long` (npm run test:long); all other files are the tier `quick` (npm test)
 *   `.built.` in the name   the file spawns the command line or real workers, so the project first builds if a source
 *                           has changed
 *
 * Loading the sources and warming up the JIT compiler for each file would cost more than most tests. Tests therefore
 * share their processes, except for the files that mock a module, or that change or measure their process.
 * The many seeds of `nokv sim` are a project of their own, so that .ci/run can run them with the other simulations.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { bindImports } from './test/support/bind-imports.js';
import { timeoutOf } from './test/support/depth.js';
import { V8_FLAGS } from './test/support/v8-flags.js';

/**
 * The listed members are safe in a shared process. They change nothing in it, or test/support/setup.ts undoes the
 * change after each file. A test can use `process.exit` and `process.stdin` only in the text of a program that it
 * spawns.
 */
const NEEDS_OWN_PROCESS = [
  /\bvi\.(?!fn|spyOn|restoreAllMocks|waitUntil|waitFor|stubEnv|unstubAllEnvs)/,
  /(?<![\w-])process\.(?!env\[\S+\](?! =\s)|execPath|pid|platform|arch|version|argv|kill|gete?uid|exit\(|stdin)\w/,
  /pprof|node:v8/,
];

function projectOf(file: string): string {
  if (file.startsWith('test/scripts/seeds-')) return 'long-seeds';
  const text = readFileSync(join(import.meta.dirname, file), 'utf8');
  const isIsolated = NEEDS_OWN_PROCESS.some((pattern) => pattern.test(text));
  const tier = file.includes('.long.') ? 'long' : 'quick';
  if (file.includes('.built.')) return isIsolated ? `${tier}-built-isolated` : `${tier}-built`;
  return isIsolated ? `${tier}-isolated` : `${tier}-unit`;
}

const filesByProject = new Map<string, string[]>();
for (const name of readdirSync(join(import.meta.dirname, 'test'), {
  recursive: true,
  encoding: 'utf8',
})) {
  if (!name.endsWith('.test.ts')) continue;
  const file = `test/${name.replaceAll('\\', '/')}`;
  const project = projectOf(file);
  filesByProject.set(project, [...(filesByProject.get(project) ?? []), file]);
}

/** Starts the longest files first within their project. At the end of a run, they would leave the other cores idle. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      /\/test\/(tools\/sim|scripts|crash)\//.test(moduleId) ? 0 : 1;
    return (await super.sort(files)).sort((a, b) => a.project.name.localeCompare(b.project.name) || rank(a) - rank(b));
  }
}

function configOf([name, include]: [string, string[]]): TestProjectInlineConfiguration {
  const isBuilt = /built|seeds/.test(name);
  // The timeouts only end a test that hangs, so they are generous enough for a busy machine. A built test may start
  // dozens of processes, and a long one may compute for a minute at a low priority.
  const timeout = timeoutOf(name.startsWith('long') ? 600_000 : isBuilt ? 180_000 : 60_000);
  return {
    plugins: [bindImports],
    test: {
      name,
      include,
      env: { NOKV_INVARIANTS: '1' },
      pool: 'forks',
      isolate: name.endsWith('isolated'),
      // The flags would override the heap limits of real worker threads.
      execArgv: name.endsWith('unit') ? [...V8_FLAGS] : [],
      globalSetup: isBuilt ? ['test/support/build.ts'] : [],
      setupFiles: ['test/support/cpu-time.ts', 'test/support/equal-bytes.ts', 'test/support/setup.ts'],
      // Without this cache, every project of every run would compile the sources again. An entry is named by the
      // content of its source.
      fsModuleCache: true,
      testTimeout: timeout,
      hookTimeout: timeout,
      expect: { poll: { timeout: 30_000 } },
    },
  };
}

export default defineConfig({
  test: {
    // By default vitest leaves one core free, which means a single worker on a machine with two.
    maxWorkers: '100%',
    sequence: { sequencer: LongestFirst },
    projects: [...filesByProject].map(configOf),
  },
});
