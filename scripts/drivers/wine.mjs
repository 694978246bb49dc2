/**
 * Runs the Windows build of Node under Wine, on Linux. The arguments are those of Node, and so are the output and the
 * exit status.
 *
 *   node scripts/drivers/wine.mjs scripts/drivers/tour.mjs
 *   node scripts/drivers/wine.mjs --copy scripts/build.mjs
 *   node scripts/drivers/wine.mjs --copy node_modules/vitest/vitest.mjs run test/env
 *
 * The variable WINDOWS_NODE is the path of node.exe; docs/internals/testing.md says how to install it. Each run has its
 * own Wine prefix, and ends all processes in it.
 *
 * --copy runs in a copy of this checkout in .cache, which has the native packages of Windows and its own build. Every
 * program that uses esbuild, TypeScript or vitest needs it. Only one such run may be active at a time.
 */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { ROOT } from '../lib/nokv.mjs';
import { answerHelp } from '../lib/usage.mjs';
import { updateWindowsCheckout } from './platforms/windows-checkout.mjs';
import { WinePrefix } from './platforms/wine-prefix.mjs';

// A later --help belongs to the program.
if (process.argv[2] === '--help') answerHelp(import.meta.url);

const isInCopy = process.argv[2] === '--copy';
const args = process.argv.slice(isInCopy ? 3 : 2);
const node = process.env['WINDOWS_NODE'] ?? '';
if (args.length === 0 || !existsSync(node)) {
  console.error('Cannot run: name a program, and set WINDOWS_NODE to the path of node.exe');
  process.exit(2);
}

const cwd = isInCopy ? updateWindowsCheckout() : ROOT;
const prefix = new WinePrefix();
process.on('exit', () => prefix.remove());
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));
prefix.boot();
process.exitCode = await prefix.run(resolve(node), args, cwd);
