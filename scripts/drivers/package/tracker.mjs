/**
 * Follows examples/tracker/README.md in a project that has the tarball installed. The argument is the checkout, which
 * lends zod and the compiler. To save time, the cluster has one store.
 */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';

const [root] = process.argv.slice(2);
const NOKV = 'node_modules/nokv/bin/run.js';
const HOME = ['--home', 'demo/tracker-cluster'];

function node(...args) {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  assert.equal(status, 0, `${args.join(' ')}\n${stdout}${stderr}`);
  return stdout;
}

cpSync(join(root, 'examples/tracker'), 'tracker', { recursive: true });
mkdirSync('tracker/node_modules');
for (const name of ['zod', '@types']) {
  symlinkSync(join(root, 'node_modules', name), join('tracker/node_modules', name), 'junction');
}
node(join(root, 'node_modules/typescript7/bin/tsc'), '-p', 'tracker');

const page = readFileSync('tracker/README.md', 'utf8').replaceAll(/^ {3}/gm, '');
const [before, after] = Array.from(page.matchAll(/^```text\n(.*?)^```$/gms), ([, text]) => text);
assert.equal(node('tracker/dist/main.mjs'), before);
try {
  const flags = ['--workdir', 'demo/tracker', ...HOME, '--replicas', '1', '--detach', '--json'];
  const { data } = JSON.parse(node(NOKV, 'migrate', 'run', ...flags));
  assert.equal(node('tracker/dist/main.mjs', data.stores[0].addr), after);
} finally {
  spawnSync(process.execPath, [NOKV, 'cluster', 'down', '--yes', ...HOME]);
}
