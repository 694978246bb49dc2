/** Builds a released commit from the git history, and keeps the build in the ignored folder `.cache/builds`. */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const BUILDS = join(ROOT, '.cache/builds');

/** Returns the folder of the build. Throws a RangeError if the commit is not in this clone. */
export function buildOf(commit) {
  const build = join(BUILDS, commit);
  if (existsSync(build)) return build;
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status !== 0) {
    throw new RangeError(
      `commit ${commit} is not in this clone: fetch the history with "git fetch --unshallow", or name a build of it with --old`,
    );
  }
  console.error(`Building ${commit} in ${build}`);
  mkdirSync(BUILDS, { recursive: true });
  // The folder gets its final name only when the build is complete.
  const draft = mkdtempSync(`${build}-`);
  try {
    const run = (program, ...args) =>
      execFileSync(program, args, { cwd: draft, stdio: ['ignore', 2, 2] });
    const archive = join(draft, 'sources.tar');
    execFileSync('git', ['archive', '--output', archive, commit], { cwd: ROOT });
    run('tar', '-xf', archive);
    if (hasSamePackages(draft)) symlinkSync('../../../node_modules', join(draft, 'node_modules'));
    else run('npm', 'ci', '--ignore-scripts', '--loglevel=error');
    run(process.execPath, 'scripts/build.mjs');
    for (const name of ['sources.tar', 'src', 'test', 'scripts', 'docs'])
      rmSync(join(draft, name), { recursive: true });
    if (!existsSync(build)) renameSync(draft, build);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return build;
}

/** True if this checkout locks every package of the other one at the same version. */
function hasSamePackages(other) {
  const packagesOf = (root) =>
    JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages;
  const own = packagesOf(ROOT);
  return Object.entries(packagesOf(other)).every(
    ([path, { version }]) =>
      !path.includes('node_modules/') || (path in own && own[path].version === version),
  );
}
