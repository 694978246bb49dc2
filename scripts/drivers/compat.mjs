/**
 * Checks that a program which follows the user documentation of the previous release works with this build.
 *
 *   npm run test:compat
 *
 * It takes that release from the git history, and runs the examples of its manual and of its folder `examples` with
 * this build. It also compares the commands, arguments and flags in the two oclif manifests.
 *
 * compat/accepted.ts lists the accepted differences. The check fails if the changelog lacks the step that an entry
 * names, and if an accepted difference does not occur.
 *
 *   --short        runs only the examples of the embedded guides and the API reference, as the short depth does
 *   --test REGEX   runs only the tests whose titles match
 *   --keep         keeps the extracted release, and prints its directory
 *
 * Build first. The exit status is 1 if the check fails.
 */

import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { tsImport } from 'tsx/esm/api';
import { ROOT } from '../lib/nokv.mjs';
import { extractSources, RELEASES } from '../lib/releases.mjs';
import { flagsOf, orUsage } from '../lib/usage.mjs';
import { builtCheckout } from './chaos/flags.mjs';

const flags = flagsOf(import.meta.url, {
  short: { type: 'boolean' },
  test: { type: 'string' },
  keep: { type: 'boolean' },
});
const folder = realpathSync(mkdtempSync(join(tmpdir(), 'nokv-compat-')));
process.on('exit', () => {
  if (flags.keep) console.log(`kept ${folder}`);
  else rmSync(folder, { recursive: true, force: true });
});
orUsage(import.meta.url, () => {
  builtCheckout(ROOT);
  extractSources(RELEASES[0].commit, folder);
});

const { problemsOf } = await tsImport('./compat/check.ts', import.meta.url);
const problems = problemsOf(ROOT, folder, { isShort: flags.short === true, titles: flags.test });
for (const text of problems) console.log(`\n${text}`);
console.log(problems.length === 0 ? 'compat: passed' : '\ncompat: failed');
process.exitCode = problems.length === 0 ? 0 : 1;
