/**
 * Lets a release write its golden files: a workdir, a killed cluster and their backup targets, as far as the release
 * has them.
 *
 *   node scripts/drivers/golden.mjs --from 0.8.0
 *
 * It builds the release from the git history into .cache/builds, and writes test/engine/golden/releases/VERSION.br. Run
 * it once for each release, and commit that file. test/engine/golden/releases.long.test.ts opens it with this build.
 *
 *   --from NAME     the version or commit of a release in scripts/lib/releases.mjs, default the latest one
 */

import { buildOf, releaseOf, RELEASES } from '../lib/releases.mjs';
import { orUsage } from '../lib/usage.mjs';
import { runDriver, settingsOf, text } from './chaos/flags.mjs';

const { from, ...settings } = settingsOf(import.meta.url, { from: text(RELEASES[0].version) });
const release = orUsage(import.meta.url, () => releaseOf(from));
const build = orUsage(import.meta.url, () => buildOf(release.commit));
await runDriver('upgrade/write-golden.ts', { release, build, ...settings });
