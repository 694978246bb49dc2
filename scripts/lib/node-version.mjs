/** The oldest Node that NoKV supports. Only `engines` in package.json states it, and scripts take it from here. */

import { readFileSync } from 'node:fs';

const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));

export const NODE_MAJOR = Number(/\d+/.exec(engines.node)[0]);

/** The `target` of esbuild. */
export const NODE_TARGET = `node${NODE_MAJOR}`;

/**
 * A statement that refuses an older Node. The build puts it before all other code, which could fail there with a syntax
 * error or a missing function. Bun, Deno and Electron are exempt, because the version of Node that they report does not
 * describe their JavaScript engine. They are refused if they lack the newest built-in that the code uses.
 */
export const NODE_CHECK = `if (parseInt(process.versions.node) < ${NODE_MAJOR} &&
  !(process.versions.bun || process.versions.deno || process.versions.electron))
  throw new Error("Cannot load nokv: it needs Node ${NODE_MAJOR} or later; this is " + process.version);
if (!Map.prototype.getOrInsertComputed)
  throw new Error("Cannot load nokv: this runtime lacks Map.prototype.getOrInsertComputed; update it");`;
