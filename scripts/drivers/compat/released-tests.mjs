/**
 * Runs the tests and examples of releases against this build. Each release keeps its docs, and its package becomes this
 * build.
 */

import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { tsImport } from 'tsx/esm/api';
import { bundleTests, replacementsOf } from './bundle-tests.mjs';
import { SKIPPED } from './selected-tests.mjs';

const VITEST_OPTIONS = {
  maxWorkers: 1,
  isolate: false,
  server: { deps: { external: ['/test/bundles/'] } },
  testNamePattern: `^(?!.*(${SKIPPED.join('|')}))`,
  testTimeout: 180_000,
  hookTimeout: 180_000,
  expect: { poll: { timeout: 30_000 } },
};

/** Puts this build where the tests of the release spawn the command line and install the package. */
function installBuild(root, folder) {
  for (const name of ['bin', 'dist', 'entry', 'oclif.manifest.json']) {
    rmSync(join(folder, name), { recursive: true, force: true });
    symlinkSync(join(root, name), join(folder, name));
  }
  copyFileSync(join(root, 'package.json'), join(folder, 'package.json'));
}

/** Returns the breaks in vitest's results for the files of one release. */
function breaksOf(release, files) {
  const { version, tests, clientTests = [] } = release;
  const excused = { ...release.excused, ...release.excusedClientTests };
  const breaks = [];
  const unused = new Set(Object.keys(excused));
  const wanted = tests.length + clientTests.length;
  const ran = files.filter((file) => file.assertionResults.some(({ status }) => status === 'passed'));
  if (ran.length !== wanted) breaks.push(`${version}: only ${ran.length} of ${wanted} files have a test that passes`);
  for (const { name, message, assertionResults } of files) {
    if (message) breaks.push(`${version}: ${name}: ${message}`);
    for (const { status, title, fullName, failureMessages } of assertionResults) {
      if (status !== 'failed') continue;
      if (title in excused) unused.delete(title);
      else breaks.push(`${version}: ${fullName}\n${failureMessages.join('\n').slice(0, 1500)}`);
    }
  }
  const passed = files.flatMap((file) => file.assertionResults).filter(({ status }) => status === 'passed');
  console.log(`${version}: ${passed.length} tests pass`);
  return [...breaks, ...[...unused].map((title) => `${version}: the excused test does not fail: ${title}`)];
}

function breaksOfPrograms({ version, folder, programs = [] }) {
  return programs.flatMap((program) => {
    const cwd = join(folder, dirname(program));
    const { status, stdout, stderr } = spawnSync(process.execPath, [join(folder, program)], {
      cwd,
      encoding: 'utf8',
    });
    const page = readFileSync(join(cwd, 'README.md'), 'utf8').replaceAll(/^ +/gm, '');
    const isShown = page.includes(`\`\`\`text\n${stdout.replaceAll(/^ +/gm, '')}\`\`\``);
    return status === 0 && isShown
      ? []
      : [`${version}: ${program} does not print what its README shows\n${stdout}${stderr}`];
  });
}

/** Returns a description of each break. One run of vitest serves all releases. */
export async function runReleasedTests(root, scratch, releases) {
  const replacements = await replacementsOf(root, scratch);
  const include = [];
  for (const { folder, tests, clientTests = [] } of releases) {
    include.push(
      ...(await bundleTests(folder, tests, replacements.all)),
      ...(await bundleTests(folder, clientTests, replacements.client)),
    );
    installBuild(root, folder);
  }
  const { V8_FLAGS } = await tsImport(join(root, 'test/support/v8-flags.ts'), import.meta.url);
  const config = {
    test: {
      include,
      setupFiles: [join(root, 'test/support/equal-bytes.ts')],
      execArgv: V8_FLAGS,
      ...VITEST_OPTIONS,
    },
  };
  writeFileSync(join(scratch, 'vitest.config.mjs'), `export default ${JSON.stringify(config)};\n`);
  const report = join(scratch, 'report.json');
  const args = [
    join(root, 'node_modules/vitest/vitest.mjs'),
    'run',
    '--reporter=dot',
    '--reporter=json',
    `--outputFile.json=${report}`,
  ];
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: scratch,
    encoding: 'utf8',
    maxBuffer: 1 << 28,
  });
  if (!existsSync(report)) return [`vitest wrote no report:\n${stdout}${stderr}`];
  const { testResults } = JSON.parse(readFileSync(report, 'utf8'));
  // The JSON report leaves out errors that are thrown outside of all tests, such as those of a `beforeAll`.
  const unhandled = stderr.match(/(?:Failed Suites|Unhandled Errors)[^]*/) ?? [];
  const filesOf = ({ folder }) => testResults.filter(({ name }) => name.startsWith(folder));
  return [
    ...releases.flatMap((release) => [...breaksOf(release, filesOf(release)), ...breaksOfPrograms(release)]),
    ...unhandled,
  ];
}
