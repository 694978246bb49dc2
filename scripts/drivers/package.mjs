/**
 * Installs nokv into projects outside the checkout, as its users do, and uses it there: from a tarball and from git
 * (what is committed), with webpack, rollup, Jest, vitest and examples/tracker. Needs the registry; takes some minutes.
 * Status 1 when something fails.
 *
 *   node scripts/drivers/package.mjs [--keep] [--without-git]
 *
 *   --keep          keeps the projects, and prints their folder
 *   --without-git   leaves out the installation from git, which installs all development packages and builds
 */

import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../lib/nokv.mjs';
import { flagsOf } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  keep: { type: 'boolean', default: false },
  'without-git': { type: 'boolean', default: false },
});

const base = mkdtempSync(join(tmpdir(), 'nokv-package-'));
const TOOLS = [
  '@rollup/plugin-node-resolve@16.1.0',
  'jest@30.5.2',
  'rollup@4.71.1',
  'vitest@4.1.12',
  'webpack@5.113.0',
];
const INSTALL = ['install', '--no-audit', '--no-fund', '--loglevel=error'];
let failures = 0;

/** Runs a command and returns its output. A failure is reported and counted. */
function run(what, cwd, command, args, env = {}) {
  const options = { cwd, encoding: 'utf8', env: { ...process.env, ...env } };
  const { status, stdout, stderr } = spawnSync(command, args, options);
  const isGood = status === 0;
  console.log(`${isGood ? 'passed' : 'FAILED'}  ${what}`);
  if (!isGood) console.log(`${stdout}${stderr}`.slice(-4000).replaceAll(/^/gm, '        '));
  if (!isGood) failures++;
  return stdout;
}

function newProject(name) {
  const project = join(base, name);
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "private": true }\n');
  cpSync(join(import.meta.dirname, 'package'), project, { recursive: true });
  return project;
}

/** Runs the checks that every installation must pass, with nothing else installed. */
function tryAlone(from, project) {
  const packages = readdirSync(join(project, 'node_modules')).filter((name) => !name.startsWith('.'));
  console.log(`        ${packages.length} packages: ${packages.join(' ')}`);
  run(`${from}: import`, project, process.execPath, ['app.mjs', 'imported']);
  const script = `require('nokv').open('required').then((db) => db.close())`;
  run(`${from}: require`, project, process.execPath, ['-e', script]);
  run(`${from}: npx nokv`, project, 'npx', ['nokv', 'stats', '--workdir', 'imported']);
}

function tryTools(project) {
  run('tools installed', project, 'npm', [...INSTALL, '--ignore-scripts', ...TOOLS]);
  const bundles = run('webpack and rollup bundle', project, process.execPath, ['bundle.mjs']);
  const alone = join(base, 'bundled');
  mkdirSync(alone);
  for (const file of bundles.split(/\s+/).filter(Boolean)) {
    // Run the file in an empty directory, so that it cannot use anything from the project.
    cpSync(join(project, file), join(alone, file));
    run(`${file} runs alone`, alone, process.execPath, [file, `data-${file}`]);
    // Webpack puts the code that is loaded on demand into files such as 123.webpack.cjs.
    for (const chunk of readdirSync(project).filter((name) => name.endsWith(`.${file}`))) {
      cpSync(join(project, chunk), join(alone, chunk));
    }
    const args = [file, `data-${file}`, 'multiProcess'];
    run(`${file} runs with multiProcess`, alone, process.execPath, args);
  }
  const test = readFileSync(join(project, 'store.test.cjs'), 'utf8');
  const asModule = test.replaceAll(/const (.*) = require\((.*)\);/g, 'import $1 from $2;');
  writeFileSync(join(project, 'store.test.mjs'), asModule);
  const jest = ['jest', '--testMatch'];
  run('Jest', project, 'npx', [...jest, '**/*.test.cjs']);
  const modules = { NODE_OPTIONS: '--experimental-vm-modules' };
  run('Jest with ES modules', project, 'npx', [...jest, '**/*.test.mjs'], modules);
  run('vitest', project, 'npx', ['vitest', 'run', '--globals', 'store.test.mjs']);
}

// The prepack script would always rebuild, and delete dist under other tests that are running from it.
run('build', ROOT, process.execPath, ['scripts/build.mjs', '--if-stale']);
run('npm pack', ROOT, 'npm', ['pack', '--ignore-scripts', '--pack-destination', base]);
const tarball = readdirSync(base).find((name) => name.endsWith('.tgz'));
const project = newProject('from-tarball');
run('tarball installed', project, 'npm', [...INSTALL, join(base, tarball)]);
tryAlone('tarball', project);
tryTools(project);
run('examples/tracker', project, process.execPath, ['tracker.mjs', ROOT]);
if (!flags['without-git']) {
  const clone = newProject('from-git');
  run('git address installed', clone, 'npm', [...INSTALL, `git+file://${ROOT}`]);
  tryAlone('git', clone);
}

if (flags.keep) console.log(base);
else rmSync(base, { recursive: true, force: true });
process.exitCode = failures === 0 ? 0 : 1;
