/**
 * Keeps a copy of this checkout with the packages that `npm ci` installs on Windows. A build there leaves our own dist
 * alone.
 */

import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../lib/nokv.mjs';

/** The name has a space, as many home folders on Windows do. */
const COPY = join(ROOT, '.cache', 'windows checkout');
const NOT_COPIED = new Set(['.cache', '.git', 'dist', 'node_modules']);

const sourcesIn = (folder) => readdirSync(folder).filter((name) => !NOT_COPIED.has(name));

/** Brings the copy up to date, and returns its path. */
export function updateWindowsCheckout() {
  mkdirSync(COPY, { recursive: true });
  for (const name of sourcesIn(COPY)) rmSync(join(COPY, name), { recursive: true });
  // The build compares the times of the sources to decide whether it is stale.
  for (const name of sourcesIn(ROOT)) {
    cpSync(join(ROOT, name), join(COPY, name), { recursive: true, preserveTimestamps: true });
  }
  installPackages();
  return COPY;
}

function installPackages() {
  const lock = readFileSync(join(COPY, 'package-lock.json'), 'utf8');
  const installed = join(COPY, 'node_modules', '.installed-lock');
  if (existsSync(installed) && readFileSync(installed, 'utf8') === lock) return;
  const flags = '--os=win32 --cpu=x64 --ignore-scripts --prefer-offline --no-audit --loglevel=error';
  execFileSync('npm', ['ci', '--prefix', COPY, ...flags.split(' ')], {
    cwd: COPY,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  writeFileSync(installed, lock);
}
