import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hasLinux, hasProgram } from '../support/requires.js';

const ROOT = join(import.meta.dirname, '../..');
const FILES = readdirSync(join(ROOT, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.test.ts'))
  .map((name) => `test/${name.replaceAll('\\', '/')}`);
const FILTERS = readFileSync(join(ROOT, '.ci/areas'), 'utf8')
  .split('\n')
  .filter((line) => /^[a-z]/.test(line))
  .flatMap((line) => line.trim().split(/\s+/).slice(1));

it('every test file belongs to an area of .ci/areas', () => {
  expect(FILES.filter((file) => !FILTERS.some((filter) => file.includes(filter)))).toEqual([]);
});

it('every entry of .ci/areas selects a file', () => {
  expect(FILTERS.filter((filter) => !FILES.some((file) => file.includes(filter)))).toEqual([]);
});

it.runIf(hasProgram('actionlint'))('the GitHub workflow passes actionlint', () => {
  const result = spawnSync('actionlint', ['.github/workflows/ci.yml'], {
    cwd: ROOT,
    encoding: 'utf8',
  });
  expect(result).toMatchObject({ status: 0, stdout: '' });
});

it.runIf(hasLinux('.ci/run') && hasProgram('bash')).each(['--ful', 'engine', '--full engine engin', '--full #'])(
  '.ci/run %s is refused with the list of areas',
  (line) => {
    const result = spawnSync('bash', ['.ci/run', ...line.split(' ')], {
      cwd: ROOT,
      encoding: 'utf8',
    });
    expect(result).toMatchObject({ status: 2, stdout: '' });
    expect(result.stderr).toContain('Areas: engine members indexes cluster');
  },
);
