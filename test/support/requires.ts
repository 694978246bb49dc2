/**
 * Conditions for `it.runIf` and `describe.runIf`, for tests that need more than Node. If a requirement is missing, the
 * tests are reported as skipped, with the reason. On Linux with the variable CI set, a missing requirement fails
 * instead, so CI cannot lose coverage unnoticed. Windows and macOS always skip, because only .ci/run installs the
 * programs, and it runs on Linux. Call these functions while tests are collected, not inside a test.
 */

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { it } from 'vitest';

const MUST_NOT_SKIP = process.platform === 'linux' && (process.env['CI'] ?? '') !== '';

/** Returns `isPresent`. If it is false, also adds a test that names the missing requirement. */
export function has(requirement: string, isPresent: boolean): boolean {
  if (!MUST_NOT_SKIP || isPresent) return hasOptional(requirement, isPresent);
  it(`requires ${requirement}`, () => {
    throw new Error(`${requirement} is not available, and CI must not skip tests`);
  });
  return false;
}

/** Like `has`, but skips in CI too. It is for inputs that CI cannot always provide, such as the git history. */
export function hasOptional(requirement: string, isPresent: boolean): boolean {
  if (isPresent) return true;
  it(`requires ${requirement}`, ({ skip }) => {
    const reason = `${requirement} is not available`;
    console.warn(`Skipping tests: ${reason}`);
    skip(reason);
  });
  return false;
}

/** Returns the path of the first of these programs that is on PATH. */
export function findProgram(...names: readonly string[]): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  return names.flatMap((name) => folders.map((folder) => join(folder, name))).find(existsSync);
}

export const hasProgram = (name: string): boolean => has(name, findProgram(name) !== undefined);

/** The command `serve s3` exists since rclone 1.65. */
export function hasS3Server(): boolean {
  const { stdout } = spawnSync('rclone', ['serve', '--help'], { encoding: 'utf8' });
  return has('rclone with "serve s3"', /^ +s3 /m.test(stdout ?? ''));
}

export const hasFile = (path: string): boolean => has(path, existsSync(path));

const hasSystem = (system: string, feature: string | undefined, isPresent: boolean): boolean =>
  has(feature === undefined ? system : `${system} (for ${feature})`, isPresent);

/**
 * Skips on Windows and macOS. `feature` is what the test needs of Linux, such as "/proc", and becomes part of the
 * reason.
 */
export const hasLinux = (feature?: string): boolean => hasSystem('Linux', feature, process.platform === 'linux');

/**
 * Skips on Windows. `feature` is what the test needs of POSIX, such as "file modes", and becomes part of the reason.
 */
export const hasPosix = (feature?: string): boolean =>
  hasSystem('a POSIX system', feature, process.platform !== 'win32');
