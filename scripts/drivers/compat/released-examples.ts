/**
 * Runs the examples of a release with this build. The release keeps its pages, its examples and the tests that run
 * them, and its package becomes this build.
 */

import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { RELEASES } from '../../lib/releases.mjs';
import type { Edit } from './differences.js';

export const SHORT_FILES = [
  'test/docs/api-examples.long.built.test.ts',
  'test/docs/embedded-guides.long.built.test.ts',
  'test/package/examples.long.built.test.ts',
];
/**
 * The tests in test/docs/recipes are absent, because they use the release's own engine. The tests of the guides run the
 * same pages as programs.
 */
export const ALL_FILES = [
  ...SHORT_FILES,
  'test/docs/guides.long.built.test.ts',
  'test/docs/nightly-job.long.built.test.ts',
  'test/docs/start-script.long.built.test.ts',
  'test/docs/tutorials.long.built.test.ts',
  'test/examples/frameworks.long.built.test.ts',
  'test/examples/shop.long.built.test.ts',
  'test/package/coming-from.long.built.test.ts',
  'test/package/level-page.long.built.test.ts',
];

const entryInPlaceOfSource = (file: string, name: string): Edit => ({
  file,
  from: `../../src/${name}/index.js`,
  to: `../../entry/${name}.cjs`,
});

const FIXTURE_EDITS: readonly Edit[] = [
  // The examples of the API reference get this build's client, on a simulated cluster of the release.
  entryInPlaceOfSource('test/docs/api-examples.long.built.test.ts', 'client'),
  entryInPlaceOfSource('test/docs/api-examples.long.built.test.ts', 'level'),
  entryInPlaceOfSource('test/support/simulated-cluster.ts', 'client'),
  // The install commands of the pages name the release.
  { file: 'test/docs/tutorials.long.built.test.ts', from: '${manifest.version}', to: RELEASES[0].version },
];

const VITEST_OPTIONS = {
  cache: false,
  server: { deps: { external: ['/entry/'] } },
  testTimeout: 600_000,
  hookTimeout: 600_000,
  expect: { poll: { timeout: 30_000 } },
};

interface Report {
  readonly testResults: readonly {
    readonly name: string;
    readonly assertionResults: readonly { ancestorTitles: string[]; title: string; status: string }[];
  }[];
}

export interface Outcome {
  /** The status of each test, such as `passed`, `failed` or `skipped`, by its name: `FILE > TITLE`. */
  readonly statuses: ReadonlyMap<string, string>;
  /** The output of vitest if anything has failed, also outside of the tests. */
  readonly failure: string | undefined;
}

/** Puts the build in `root` where the tests in `folder` spawn the command line and install the package. */
export function installBuild(root: string, folder: string): void {
  for (const name of ['bin', 'dist', 'entry', 'node_modules', 'oclif.manifest.json']) {
    rmSync(join(folder, name), { recursive: true, force: true });
    symlinkSync(join(root, name), join(folder, name));
  }
  copyFileSync(join(root, 'package.json'), join(folder, 'package.json'));
  // The release's own configuration would build the release.
  writeFileSync(join(folder, 'vitest.config.ts'), `export default ${JSON.stringify({ test: VITEST_OPTIONS })};\n`);
}

/** Runs the tests of `files` whose titles match. The edits are undone afterwards. Throws if one finds no text. */
export function runExamples(folder: string, edits: readonly Edit[], files: readonly string[], titles = '.'): Outcome {
  const originals = new Map<string, string>();
  try {
    for (const { file, from, to } of [...FIXTURE_EDITS, ...edits]) {
      const path = join(folder, file);
      const text = readFileSync(path, 'utf8');
      if (!text.includes(from)) throw new Error(`${file} of the release lacks the text to replace: ${from}`);
      if (!originals.has(path)) originals.set(path, text);
      writeFileSync(path, text.split(from).join(to));
    }
    return runVitest(folder, files, titles);
  } finally {
    for (const [path, text] of originals) writeFileSync(path, text);
  }
}

function runVitest(folder: string, files: readonly string[], titles: string): Outcome {
  const report = join(folder, 'report.json');
  rmSync(report, { force: true });
  const flags = ['--reporter=dot', '--reporter=json', `--outputFile.json=${report}`, `--testNamePattern=${titles}`];
  const args = [join(folder, 'node_modules/vitest/vitest.mjs'), 'run', ...flags, ...files];
  const options = { cwd: folder, encoding: 'utf8', maxBuffer: 1 << 28 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
  if (!existsSync(report)) throw new Error(`vitest wrote no report:\n${stdout}${stderr}`);
  const statuses = new Map<string, string>();
  for (const { name, assertionResults } of (JSON.parse(readFileSync(report, 'utf8')) as Report).testResults) {
    for (const test of assertionResults) {
      const fullName = [relative(folder, name), ...test.ancestorTitles, test.title].join(' > ');
      // A page can have two tests with the same title.
      if (statuses.get(fullName) !== 'failed') statuses.set(fullName, test.status);
    }
  }
  return { statuses, failure: status === 0 ? undefined : `${stdout}${stderr}` };
}
