/**
 * Installs the packages and builds, as far as either is missing or out of date. `npm start` and `npm test` run it
 * first.
 *
 *   node scripts/setup.mjs
 */
// This script runs before any package is installed, so it and its imports may use only Node's own modules.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { NODE_MAJOR } from './lib/node-version.mjs';
import { ROOT } from './lib/nokv.mjs';
import { flagsOf } from './lib/usage.mjs';

/**
 * No package needs its install script. The build needs the development packages, which NODE_ENV=production would leave
 * out.
 */
const INSTALL = 'npm ci --ignore-scripts --include=dev --no-audit --no-fund --loglevel=error';

flagsOf(import.meta.url, {});

/**
 * npm writes its record of `node_modules` last, so an interrupted installation has none. Optional packages depend on
 * the platform.
 */
function isInstalled() {
  const jsonAt = (...path) =>
    existsSync(join(ROOT, ...path)) ? JSON.parse(readFileSync(join(ROOT, ...path), 'utf8')) : {};
  if (!existsSync(join(ROOT, 'node_modules/.package-lock.json'))) return false;
  return Object.entries(jsonAt('package-lock.json').packages).every(
    ([path, { version, optional }]) =>
      !path.includes('node_modules/') || optional || jsonAt(path, 'package.json').version === version,
  );
}

function exitUnlessDone({ status, error }) {
  if (error !== undefined) console.error(error.message);
  if (status !== 0) process.exit(status ?? 1);
}

if (Number.parseInt(process.versions.node) < NODE_MAJOR) {
  console.error(`NoKV needs Node ${NODE_MAJOR} or later, but this is ${process.version}.`);
  process.exit(1);
}
const options = { cwd: ROOT, stdio: 'inherit' };
if (!isInstalled()) {
  console.log(`$ ${INSTALL}`);
  // On Windows, npm is a batch file, which only a shell can start.
  exitUnlessDone(spawnSync(INSTALL, { shell: true, ...options }));
}
if (!existsSync(join(ROOT, 'dist'))) console.log('$ npm run build');
exitUnlessDone(spawnSync(process.execPath, ['scripts/build.mjs', '--if-stale'], options));
