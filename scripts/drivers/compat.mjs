/**
 * Checks that programs for the released commits work with this build.
 *
 *   npm run test:compat
 *
 * It takes each release from the git history. It compares the commands, flags and variables, compiles programs that it
 * generates from the release's declarations, and runs the release's own tests and examples. It also runs bursts of
 * calls with the old and the new client, and calls the handles of both through a Proxy.
 *
 * A break is accepted only if another release conflicts with it, or if it concerns a private member.
 * compat/selected-tests.mjs and compat/known-programs.mjs give the reason for each, and the driver fails when one no
 * longer occurs.
 *
 *   --release NAME     checks only the release with this version or commit
 *   --only PART        runs only "commands", "types", "bursts", "proxies" or "tests"
 *   --short            leaves out the client's tests on a released cluster, as the short depth of the tests does
 *   --keep             keeps the extracted releases and the generated programs, and prints their directory
 *
 * The exit status is 1 after a break.
 */

import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { extractSources, isAtLeast, releaseOf, RELEASES } from '../lib/releases.mjs';
import { flagsOf, orUsage } from '../lib/usage.mjs';
import { builtCheckout } from './chaos/flags.mjs';
import { checkBursts } from './compat/check-bursts.mjs';
import { checkCommands } from './compat/check-commands.mjs';
import { checkProxies } from './compat/check-proxies.mjs';
import { runReleasedTests } from './compat/released-tests.mjs';
import { SELECTED_TESTS } from './compat/selected-tests.mjs';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

const flags = flagsOf(import.meta.url, {
  release: { type: 'string' },
  only: { type: 'string' },
  short: { type: 'boolean' },
  keep: { type: 'boolean' },
});
const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'nokv-compat-')));
process.on('exit', () => {
  if (flags.keep) console.log(`kept ${scratch}`);
  else rmSync(scratch, { recursive: true, force: true });
});

const releases = orUsage(import.meta.url, () => {
  builtCheckout(ROOT);
  if (![undefined, 'commands', 'types', 'bursts', 'proxies', 'tests'].includes(flags.only)) {
    throw new RangeError('--only must be commands, types, bursts, proxies or tests');
  }
  const promised = RELEASES.filter((release) => isAtLeast(release, '0.3')).reverse();
  const chosen = flags.release === undefined ? promised : [releaseOf(flags.release, promised)];
  symlinkSync(join(ROOT, 'node_modules'), join(scratch, 'node_modules'));
  return chosen.map((release) => {
    const tests = SELECTED_TESTS.find(({ version }) => version === release.version);
    if (tests === undefined) throw new RangeError(`compat/selected-tests.mjs has no entry for ${release.version}`);
    const folder = join(scratch, release.commit);
    mkdirSync(folder);
    extractSources(release.commit, folder);
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
    return {
      folder,
      ...release,
      ...tests,
      ...(flags.short && { clientTests: [], excusedClientTests: {} }),
    };
  });
});

const breaks = [];
const runs = (part) => (flags.only ?? part) === part;
// The tests come last, because they replace the package.json and the oclif manifest of each release.
if (runs('commands')) breaks.push(...(await checkCommands(ROOT, releases)));
if (runs('types')) {
  const { checkTypes } = await import('./compat/check-types.mjs');
  breaks.push(...checkTypes(ROOT, scratch, releases));
}
if (runs('bursts')) breaks.push(...(await checkBursts(ROOT, scratch, releases)));
if (runs('proxies')) breaks.push(...(await checkProxies(ROOT, scratch, releases)));
if (runs('tests')) breaks.push(...(await runReleasedTests(ROOT, scratch, releases)));
for (const text of breaks) console.log(`\n${text}`);
console.log(breaks.length === 0 ? 'compat: passed' : `\ncompat: ${breaks.length} breaks`);
process.exitCode = breaks.length === 0 ? 0 : 1;
