/** Compares this build with the previous release, and the differences with the list of the accepted ones. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PACKAGE_VERSION } from '../../../src/base/version.js';
import { ACCEPTED } from './accepted.js';
import { commandDifferences, type Manifest } from './commands.js';
import { type AcceptedExample, missingSteps, unmatchedCommands } from './differences.js';
import { ALL_FILES, installBuild, runExamples, SHORT_FILES } from './released-examples.js';

interface Selection {
  readonly isShort: boolean;
  /** A regular expression for the titles of the tests to run. */
  readonly titles: string | undefined;
}

const EXAMPLES = ACCEPTED.filter((entry) => 'test' in entry);
const fileOf = (test: string): string => test.split(' > ')[0]!;
const manifestOf = (root: string): Manifest =>
  JSON.parse(readFileSync(join(root, 'oclif.manifest.json'), 'utf8')) as Manifest;

/** `root` is this checkout, and `folder` has the sources of the release. The check changes that folder. */
export function problemsOf(root: string, folder: string, selection: Selection): string[] {
  const commands = commandDifferences(manifestOf(folder), manifestOf(root));
  installBuild(root, folder);
  return [
    ...problemsOfExamples(folder, selection),
    ...unmatchedCommands(ACCEPTED, commands),
    ...missingSteps(ACCEPTED, readFileSync(join(root, 'CHANGELOG.md'), 'utf8'), PACKAGE_VERSION),
  ];
}

/** All tests must pass with the accepted edits, and the test of each entry must fail without its edit. */
function problemsOfExamples(folder: string, { isShort, titles }: Selection): string[] {
  const files = isShort ? SHORT_FILES : ALL_FILES;
  const { statuses, failure } = runExamples(folder, EXAMPLES, files, titles);
  const testsThat = (wanted: string): string[] => [...statuses.keys()].filter((test) => statuses.get(test) === wanted);
  console.log(
    `${testsThat('passed').length} tests of the release pass, and ${testsThat('skipped').length} are skipped`,
  );
  const problems = failure === undefined ? [] : [failure];
  problems.push(...testsThat('failed').map((test) => `Not accepted: ${test}`));
  if (testsThat('passed').length === 0) problems.push('No test has passed');
  for (const file of files) {
    if (![...statuses.keys()].some((test) => fileOf(test) === file)) problems.push(`${file} has no tests`);
  }
  for (const entry of EXAMPLES) {
    const file = fileOf(entry.test);
    if (!files.includes(file) && ALL_FILES.includes(file)) continue;
    const status = statuses.get(entry.test);
    if (status === undefined) {
      problems.push(`The release has no such test: ${entry.test}`);
    } else if (status === 'passed' && !failsWithout(folder, entry)) {
      problems.push(`Accepted, but does not occur: ${entry.test} passes without the edit of "${entry.from}"`);
    }
  }
  return problems;
}

function failsWithout(folder: string, entry: AcceptedExample): boolean {
  const [file, ...titles] = entry.test.split(' > ');
  const pattern = titles.map((title) => title.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')).join('.+');
  const others = EXAMPLES.filter((other) => other !== entry);
  return runExamples(folder, others, [file!], `${pattern}$`).statuses.get(entry.test) === 'failed';
}
