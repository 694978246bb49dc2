/** Runs a driver of scripts/drivers, or another program of this checkout, for a test of the long tier. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { cleanEnv, ROOT } from '../commands/support/spawn.js';
import { timeoutOf } from '../support/depth.js';
import { V8_FLAGS } from '../support/v8-flags.js';

/** Only ends a driver that hangs. */
export const DRIVER_TIMEOUT = { timeout: timeoutOf(900_000) };

/** The drivers that may install packages. The registry may need the machine's extra certificates. */
const INSTALLS = /\b(package|upgrade|compat|frameworks|wine)\.mjs$/;
const extraCertificates = process.env['NODE_EXTRA_CA_CERTS'];

/**
 * Requires the exit status 0, which a driver withholds after a violation and after a run in which too little happened.
 */
export async function runProgram(file: string, ...args: readonly string[]): Promise<string> {
  const flags = args[0] === 'sim' || file.includes('sim-bugs') ? V8_FLAGS : [];
  const child = spawn(process.execPath, [...flags, join(ROOT, file), ...args], {
    cwd: ROOT,
    env: {
      ...cleanEnv(),
      NODE_EXTRA_CA_CERTS: INSTALLS.test(file) ? extraCertificates : undefined,
    },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  onTestFinished(() => void child.kill());
  let [stdout, stderr] = ['', ''];
  child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
  await once(child, 'close');
  expect(child.exitCode, `${file} ${args.join(' ')}\n${stdout}${stderr}`).toBe(0);
  return stdout;
}

/**
 * Returns the output. `line` is the name of the driver and its flags; `more` holds arguments that may contain spaces.
 */
export function runDriver(line: string, ...more: readonly string[]): Promise<string> {
  const [name, ...flags] = line.split(' ');
  return runProgram(`scripts/drivers/${name}.mjs`, ...flags, ...more);
}

/** Runs the driver with --json, and returns its report. */
export async function reportOf(line: string): Promise<Record<string, unknown>> {
  return JSON.parse(await runDriver(line, '--json')) as Record<string, unknown>;
}

/** Matches a count in a report. */
export const POSITIVE: unknown = expect.toSatisfy((count: number) => count > 0, 'a positive count');
