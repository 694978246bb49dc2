/** Takes released commits from the git history: their sources, or a build, which is kept in the ignored folder `.cache/builds`. */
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
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const BUILDS = join(ROOT, '.cache/builds');

function requireCommit(commit) {
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0)
    return;
  throw new RangeError(
    `commit ${commit} is not in this clone: fetch the history with "git fetch --unshallow"`,
  );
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
    const run = (program, ...args) =>
      execFileSync(program, args, { cwd: draft, stdio: ['ignore', 2, 2] });
    extractSources(commit, draft);
    // The build of 0.6.0 fails if node_modules is a symbolic link.
    if (hasSamePackages(draft)) linkTree(join(ROOT, 'node_modules'), join(draft, 'node_modules'));
    else run('npm', 'ci', '--ignore-scripts', '--loglevel=error');
    run(process.execPath, 'scripts/build.mjs');
    for (const name of ['src', 'test', 'scripts', 'docs'])
      rmSync(join(draft, name), { recursive: true });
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

/** True if this checkout locks every package of the other one at the same version. An optional package may also be absent. */
function hasSamePackages(other) {
  const packagesOf = (root) =>
    JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages;
  const own = packagesOf(ROOT);
  return Object.entries(packagesOf(other)).every(
    ([path, { version, optional }]) =>
      !path.includes('node_modules/') || (path in own ? own[path].version === version : optional),
  );
}
