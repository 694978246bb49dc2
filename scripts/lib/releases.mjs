/**
 * Lists the releases, and takes them from the git history: their sources, or a build, which is kept in the ignored
 * folder `.cache/builds`. Drivers and tests name a release by its version, and get its commit here. releases.d.mts
 * describes the fields.
 */

import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const BUILDS = join(ROOT, '.cache/builds');
/** Replaces the step of a release's build that writes the declarations. The later steps need only its folder. */
const NO_TYPES = `import { mkdirSync } from 'node:fs';
export const buildTypes = (root) => mkdirSync(root + '/dist/types', { recursive: true });`;
/** Replaces the step with which a build after 0.7.0 would report the missing declarations. */
const NO_CHECK_OF_EXPORTS = 'export const checkExports = () => {};';

/**
 * The latest release comes first. A test compares the table of versions in docs/operations/upgrading.md with this list.
 */
export const RELEASES = [
  { version: '0.10.0', commit: '05ef54dd', reports: '0.10.0', clusterVersion: 4 },
  { version: '0.9.0', commit: '3a45eaf3', reports: '0.9.0', clusterVersion: 3 },
  { version: '0.8.0', commit: '03c01f11', reports: '0.8.0', clusterVersion: 3 },
  { version: '0.7.0', commit: '6d7a771e', reports: '0.6.0', clusterVersion: 3 },
  { version: '0.6.0', commit: '435c568f', reports: '0.6.0', clusterVersion: 3 },
  { version: '0.5.0', commit: '70023639', reports: '0.5.0', clusterVersion: 2 },
  { version: '0.4', commit: '880dfc0', reports: '0.0.0', clusterVersion: 1 },
  { version: '0.3', commit: 'a603e5d', reports: '0.0.0', clusterVersion: 0 },
  { version: '0.2', commit: '0b45438', reports: '0.0.0', clusterVersion: 0 },
  { version: '0.1', commit: '1a77a8e', reports: '0.0.0', clusterVersion: 0 },
];

/** Returns the release with this version or commit. Throws a RangeError if there is none. */
export function releaseOf(name) {
  const release = RELEASES.find(({ version, commit }) => name === version || name === commit);
  if (release !== undefined) return release;
  const versions = RELEASES.map(({ version }) => version).join(', ');
  throw new RangeError(`the release must be one of ${versions}, not ${name}`);
}

/** True if `release` is the release `version` or a later one. */
export const isAtLeast = (release, version) =>
  RELEASES.indexOf(releaseOf(release.version)) <= RELEASES.indexOf(releaseOf(version));

/** False in a shallow clone or a source archive, which lack the history. */
export const isInClone = (commit) =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0;

function requireCommit(commit) {
  if (isInClone(commit)) return;
  throw new RangeError(`commit ${commit} is not in this clone: fetch the history with "git fetch --unshallow"`);
}

/** Writes the files of a commit into an existing folder. Throws a RangeError if the commit is not in this clone. */
export function extractSources(commit, folder) {
  requireCommit(commit);
  const archive = join(folder, 'sources.tar');
  execFileSync('git', ['archive', '--output', archive, commit], { cwd: ROOT });
  execFileSync('tar', ['-xf', archive], { cwd: folder });
  rmSync(archive);
}

/** Returns the folder of the build. Throws a RangeError if the commit is not in this clone. */
export function buildOf(commit) {
  const build = join(BUILDS, commit);
  if (existsSync(build)) return build;
  requireCommit(commit);
  console.error(`Building ${commit} in ${build}`);
  mkdirSync(BUILDS, { recursive: true });
  // The folder gets its final name only when the build is complete.
  const draft = mkdtempSync(`${build}-`);
  try {
    const run = (program, ...args) => execFileSync(program, args, { cwd: draft, stdio: ['ignore', 2, 2] });
    extractSources(commit, draft);
    // The build of 0.6.0 fails if node_modules is a symbolic link.
    if (hasSamePackages(draft)) linkTree(join(ROOT, 'node_modules'), join(draft, 'node_modules'));
    else run('npm', 'ci', '--ignore-scripts', '--loglevel=error');
    // No user of these builds needs the declarations, which take much of the time. The builds before 0.4 have no such
    // steps.
    mkdirSync(join(draft, 'scripts/build'), { recursive: true });
    writeFileSync(join(draft, 'scripts/build/types.mjs'), NO_TYPES);
    writeFileSync(join(draft, 'scripts/build/exports.mjs'), NO_CHECK_OF_EXPORTS);
    run(process.execPath, 'scripts/build.mjs');
    for (const name of ['src', 'test', 'scripts', 'docs']) rmSync(join(draft, name), { recursive: true });
    if (!existsSync(build)) renameSync(draft, build);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return build;
}

/** Copies a folder by hard links, without the caches that vitest may be changing. */
function linkTree(from, to) {
  mkdirSync(to);
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    if (/^\.(cache|vite|experimental-vitest)/.test(entry.name)) continue;
    const [source, copy] = [join(from, entry.name), join(to, entry.name)];
    if (entry.isDirectory()) linkTree(source, copy);
    else if (entry.isSymbolicLink()) symlinkSync(readlinkSync(source), copy);
    else linkSync(source, copy);
  }
}

/**
 * True if this checkout locks every package of the other one at the same version. An optional package may also be
 * absent, and so may the formatter of the releases, which no build uses.
 */
function hasSamePackages(other) {
  const packagesOf = (root) => JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages;
  const own = packagesOf(ROOT);
  return Object.entries(packagesOf(other)).every(
    ([path, { version, optional }]) =>
      !path.includes('node_modules/') ||
      (path in own ? own[path].version === version : optional || path === 'node_modules/prettier'),
  );
}
