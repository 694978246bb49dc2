/**
 * Runs the deployment kit and the commands of its pages in network namespaces:
 *
 *   npm run test:deploy -- --only systemd,rotation,migration,kubernetes,compose
 *
 *   systemd     follows docs/operations/deployment.md, adds a store, and replaces a lost disk
 *   rotation    replaces the CA, all certificates, a password and the secret under load, as docs/operations says
 *   migration   migrates an embedded database onto the units, as docs/operations/migration.md says
 *   kubernetes  runs the pods of deploy/kubernetes with their probes, restarts them, and adds one
 *   compose     runs the services of deploy/compose, and uses them through their published ports
 *
 * No service manager or container engine takes part: the driver reads their files and starts the processes itself. It
 * needs a build, root, overlayfs, a Node that all users may run, iproute2, util-linux, openssl, curl, redis-cli and
 * prometheus. Exit status 1 on a failure.
 */

import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { flagsOf, orUsage } from '../lib/usage.mjs';
import { runCompose } from './deploy/compose.mjs';
import { runKubernetes } from './deploy/kubernetes.mjs';
import { runMigration } from './deploy/migration.mjs';
import { runRotation } from './deploy/rotation.mjs';
import { runSystemd } from './deploy/systemd.mjs';
import { Testbed } from './deploy/testbed.mjs';

const RUNS = {
  systemd: runSystemd,
  rotation: runRotation,
  migration: runMigration,
  kubernetes: runKubernetes,
  compose: runCompose,
};
const flags = flagsOf(import.meta.url, {
  only: { type: 'string', default: Object.keys(RUNS).join(',') },
});
const names = flags.only.split(',');
orUsage(import.meta.url, () => {
  if (!names.every((name) => Object.hasOwn(RUNS, name))) {
    throw new RangeError(`--only takes ${Object.keys(RUNS).join(', ')}`);
  }
});

/**
 * Each run has its own network, mounts and process ids. It can reach no real machine, and its processes end with it.
 */
const ISOLATION = '--net --mount --pid --fork --kill-child --mount-proc'.split(' ');
const isIsolated = process.pid === 1 && process.env.DEPLOY_DRIVER_ISOLATED !== undefined;

if (isIsolated) {
  const testbed = new Testbed();
  try {
    await testbed.installPackage();
    await RUNS[flags.only](testbed);
    await testbed.close();
    process.exit(0);
  } catch (error) {
    console.error(`${error.stack}\nThe files and logs are in ${testbed.home}`);
    process.exit(1);
  }
}
for (const name of names) {
  const command = [process.execPath, fileURLToPath(import.meta.url), '--only', name];
  const env = { ...process.env, DEPLOY_DRIVER_ISOLATED: '1' };
  const { status, error } = spawnSync('unshare', [...ISOLATION, ...command], {
    stdio: 'inherit',
    env,
  });
  console.log(`${name}: ${status === 0 ? 'passed' : `FAILED ${error?.message ?? ''}`}`);
  if (status !== 0) process.exitCode = 1;
}
