/**
 * Runs the YCSB workloads in a build of NoKV, or in the Go program for Pebble and Badger (scripts/bench/rivals/ycsb).
 */

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ROOT } from './nokv.mjs';
import { outputOf } from './rounds.mjs';

/** Returns the absolute path of a built checkout. Throws a RangeError, which `orUsage` reports. */
export function mustBeBuilt(checkout) {
  if (existsSync(join(checkout, 'dist/index.js'))) return resolve(checkout);
  throw new RangeError(`${checkout} is not a built checkout: run "npm run build" in it`);
}

/** Throws a RangeError, which `orUsage` reports, unless Go is installed. */
export function mustHaveGo() {
  if (spawnSync('go', ['version']).status === 0) return;
  throw new RangeError('there is no "go" on the PATH: install Go, or give --without-go');
}

/**
 * Returns the absolute path of the package that --rocksdb-js names, or undefined without that flag. Throws a
 * RangeError.
 */
export function rocksDbJsOf({ 'rocksdb-js': path }) {
  if (path === undefined) return undefined;
  if (existsSync(join(path, 'package.json')) && existsSync(join(path, 'dist/index.cjs'))) return resolve(path);
  throw new RangeError(
    `${path} is not the package: run "npm install @harperfast/rocksdb-js" in another directory, ` +
      'and give the path of its node_modules/@harperfast/rocksdb-js',
  );
}

/** Builds the Go program into `directory` and returns its path. The first build downloads and compiles both engines. */
export async function buildGoProgram(directory) {
  const program = join(directory, 'ycsb');
  console.error('Building the Go program');
  await outputOf('go', ['build', '-o', program, '.'], {
    cwd: join(ROOT, 'scripts/bench/rivals/ycsb'),
  });
  return program;
}

/**
 * Returns the rows of `nokv bench ycsb`: one for the load, and one for each workload. It also looks for engines from
 * `cwd`.
 */
export async function runNokv(checkout, directory, args, cwd) {
  const command = [join(checkout, 'bin/run.js'), 'bench', 'ycsb', '--json', '--workdir', directory];
  return JSON.parse(await outputOf(process.execPath, [...command, ...args], { cwd })).data.rows;
}

/** Returns the JSON lines that the Go program prints. */
export async function runGo(program, directory, args) {
  const lines = (await outputOf(program, ['--dir', directory, ...args])).trim().split('\n');
  return lines.map((line) => JSON.parse(line));
}
