/**
 * Runs before each test file. If TEST_CPU_LOG names a file, this appends a line to it with the CPU seconds and the path
 * of the test file. The time includes loading, threads, and on Linux the child processes that have ended.
 */

import { appendFileSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { afterAll, expect } from 'vitest';

const TICKS_PER_SECOND = 100;

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  if (process.platform !== 'linux') return (user + system) / 1e6;
  // The fields after the name of the program begin with the third. The 16th and 17th are cutime and cstime; see
  // proc(5).
  const stat = readFileSync('/proc/self/stat', 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (user + system) / 1e6 + (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
}

const log = process.env['TEST_CPU_LOG'] ?? '';
if (log !== '') {
  const [start, file] = [cpuSeconds(), relative('.', expect.getState().testPath ?? '')];
  afterAll(() => appendFileSync(log, `${(cpuSeconds() - start).toFixed(1)} ${file}\n`));
}
