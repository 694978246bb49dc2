/**
 * Reads the JSON reports of vitest for .ci/run.
 *
 *   node .ci/vitest-report.mjs counts REPORT       prints the numbers of passed and failed tests
 *   node .ci/vitest-report.mjs slowest REPORT...   prints the slowest files of each report
 */
import { existsSync, readFileSync } from 'node:fs';
import { basename, relative } from 'node:path';

const SLOWEST_FILES = 15;

const [command, ...paths] = process.argv.slice(2);
const read = (path) => JSON.parse(readFileSync(path, 'utf8'));

if (command === 'counts') {
  const { numPassedTests, numFailedTests } = read(paths[0]);
  console.log(`${numPassedTests} ${numFailedTests}`);
} else {
  for (const path of paths.filter(existsSync)) {
    const files = read(path).testResults.map(({ name, startTime, endTime }) => ({
      name: relative('.', name),
      seconds: (endTime - startTime) / 1000,
    }));
    files.sort((a, b) => b.seconds - a.seconds);
    console.log(`${basename(path, '.json')}:`);
    for (const { name, seconds } of files.slice(0, SLOWEST_FILES)) {
      console.log(`${seconds.toFixed(1).padStart(8)} s  ${name}`);
    }
  }
}
