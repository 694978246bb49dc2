/**
 * The command line of a driver that uses the chaos runner: it reads the flags, and then loads the test, which is
 * TypeScript.
 */

import { existsSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { register } from 'tsx/esm/api';
import { answerHelp, flagsOf, integerOf, orUsage } from '../../lib/usage.mjs';

/** Each of these functions declares a flag. A flag without a default is undefined when it is absent. */
export const text = (fallback, read = (value) => value) => ({ type: 'string', fallback, read });
export const toggle = () => ({ type: 'boolean', fallback: false, read: (value) => value });
export const integer = (fallback, min = 0, max = Number.MAX_SAFE_INTEGER) =>
  text(fallback, (value, name) => integerOf({ [name]: value }, name, min, max));
/** A comma-separated list, by default of all choices. */
export const list = (choices) =>
  text(choices.join(','), (value, name) => {
    if (value.split(',').every((one) => choices.includes(one))) return value.split(',');
    throw new RangeError(`--${name} must be a list of ${choices.join(', ')}`);
  });

/** Returns the absolute path of a checkout. Throws a RangeError unless it has been built. */
export function builtCheckout(path) {
  if (existsSync(join(path, 'dist/node/client/index.js'))) return resolve(path);
  throw new RangeError(`${path} is not a built checkout of nokv: run "npm run build" there`);
}

const COMMON_FLAGS = {
  seed: integer(1, 0, 2 ** 32 - 1),
  port: integer(undefined, 1024, 65_000),
  verbose: toggle(),
  json: toggle(),
};
const COMMON_HELP = `
  --seed N    selects the operations and the faults, default 1; the timing of the processes still varies
  --port N    the first port that a node may take, default any free one
  --verbose   prints each step and fault when it begins
  --json      prints the report as one line, and no progress

Build first. The exit status is 1 after a wrong result, and after a void run, in which too little happened to prove anything.
The logs and workdirs are then kept.`;

/**
 * Returns the values of the driver's flags and of the common ones. The key `killEvery` stands for the flag
 * --kill-every.
 */
export function settingsOf(url, ownFlags) {
  answerHelp(url, COMMON_HELP);
  const flags = Object.entries({ ...COMMON_FLAGS, ...ownFlags });
  const nameOf = (key) => key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  const options = Object.fromEntries(flags.map(([key, { type }]) => [nameOf(key), { type }]));
  const values = flagsOf(url, options);
  const settings = { name: basename(url, '.mjs') };
  for (const [key, { fallback, read }] of flags) {
    const value = values[nameOf(key)] ?? fallback;
    if (value !== undefined) settings[key] = orUsage(url, () => read(value, nameOf(key)));
  }
  return settings;
}

/** Runs the function `test` of a module in scripts/drivers, and exits. */
export async function runDriver(path, settings) {
  register();
  const { runTest } = await import('./harness.ts');
  const { test } = await import(`../${path}`);
  await runTest(settings, (run) => test(run, settings));
}
