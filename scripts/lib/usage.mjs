/**
 * Argument handling for all scripts: --help prints the comment at the top of the script, and an unknown flag exits with
 * status 2.
 */

import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

/**
 * Ends the process when --help is among the arguments. `url` is import.meta.url of the script, and `more` follows its
 * comment.
 */
export function answerHelp(url, more) {
  if (!process.argv.includes('--help')) return;
  const [, comment] = /^\/\*\*\n(.*?)\n \*\/\n/s.exec(readFileSync(fileURLToPath(url), 'utf8'));
  console.log(comment.replaceAll(/^ \* ?/gm, ''));
  if (more !== undefined) console.log(more);
  process.exit(0);
}

/** Returns the result of `read`, or exits the process if `read` rejects the arguments. */
export function orUsage(url, read) {
  answerHelp(url);
  try {
    return read();
  } catch (error) {
    const isOurs = error instanceof RangeError || error.code?.startsWith('ERR_PARSE_ARGS');
    if (!isOurs) throw error;
    console.error(`Cannot run: ${error.message}`);
    console.error(`For the flags, run: node ${relative('.', fileURLToPath(url))} --help`);
    process.exit(2);
  }
}

/** The values of the flags, `options` being as of util.parseArgs. */
export function flagsOf(url, options) {
  return orUsage(url, () => parseArgs({ options }).values);
}

/** The value of a flag as an integer from `min` to `max`. Throws a RangeError, which `orUsage` reports. */
export function integerOf(flags, name, min, max) {
  const value = /^\d+$/.test(flags[name]) ? Number(flags[name]) : NaN;
  if (value >= min && value <= max) return value;
  throw new RangeError(`--${name} must be a whole number from ${min} to ${max}`);
}

/**
 * The names in a comma-separated flag, or all of `known` if the flag is absent. Throws a RangeError for another name.
 */
export function namesOf(flags, name, known) {
  const names = [...new Set(flags[name]?.split(',') ?? known)];
  if (names.every((one) => known.includes(one))) return names;
  throw new RangeError(`--${name} takes ${known.join(', ')}`);
}
