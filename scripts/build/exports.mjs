/**
 * Checks the result of the build against package.json. Neither npm nor Node notices a missing file before a program
 * imports it.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** @typedef {string | { [condition: string]: Target }} Target */

/** @type {(target: Target) => string[]} */
const pathsOf = (target) => (typeof target === 'string' ? [target] : Object.values(target).flatMap(pathsOf));

/**
 * @param {string} root
 * @param {{ exports: Target, imports?: Target }} pjson
 * @throws Error if a path in `exports` or `imports` does not exist, under any condition
 */
export function checkExports(root, pjson) {
  const missing = [pjson.exports, pjson.imports ?? {}].flatMap(pathsOf).filter((path) => !existsSync(join(root, path)));
  if (missing.length > 0) throw new Error(`The build lacks files that package.json exports: ${missing.join(', ')}`);
}
