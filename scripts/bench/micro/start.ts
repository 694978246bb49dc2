/**
 * CPU time that the command line takes to start, beside that of bare Node: `nokv --help`, `--version`, and a command that reads one
 * row. In turns, and the least of each counts: noise only adds. TURNS=24
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const RUN = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));
const PRELOAD = ['--require', fileURLToPath(new URL('print-cpu.cjs', import.meta.url))];
const TURNS = Number(process.env['TURNS'] ?? 24);

const directory = mkdtempSync(join(tmpdir(), 'nokv-start-'));
const workdir = ['--workdir', join(directory, 'data')];
const COMMANDS = {
  'node -e 0': ['-e', '0'],
  'nokv --version': [RUN, '--version'],
  'nokv --help': [RUN, '--help'],
  'nokv get': [RUN, 'get', 'a', ...workdir],
};

/** Milliseconds of user and system time. */
function cpuMsOf(args: readonly string[]): number {
  const { status, stderr } = spawnSync(process.execPath, [...PRELOAD, ...args], {
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(stderr);
  return Number(stderr.trim().split('\n').at(-1)) / 1000;
}

try {
  cpuMsOf([RUN, 'put', 'a', '1', '--create', ...workdir]);
  const least = new Map<string, number>();
  for (let turn = 0; turn < TURNS; turn++) {
    for (const [name, args] of Object.entries(COMMANDS)) {
      least.set(name, Math.min(least.get(name) ?? Infinity, cpuMsOf(args)));
    }
  }
  const bare = least.get('node -e 0') ?? 0;
  for (const [name, ms] of least) {
    console.log(`${name.padEnd(16)}${ms.toFixed(0).padStart(6)} ms  ${(ms / bare).toFixed(2)}x`);
  }
} finally {
  rmSync(directory, { recursive: true, force: true });
}
