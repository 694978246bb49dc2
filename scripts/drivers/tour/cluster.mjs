/** The step of the tour that takes a local cluster through its life. */

import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

const HOME = 'nokv-cluster';
const TOPOLOGY = join(HOME, 'raft_config.json');
const STORES = [1, 2, 3];
const UP = 'cluster up --detach --wait 180s';

/** PD has one port, and each store has one for RPC and one for Redis. */
export const CLUSTER_PORTS = 1 + 2 * STORES.length;

const workdirOf = (node) => resolve(HOME, node, 'data');
const lockedStores = () => STORES.filter((id) => existsSync(join(workdirOf(`node-${id}`), 'LOCK')));

/** `cluster up` keeps a topology that it finds in its home. */
function writeTopology(ports) {
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const topology = {
    cluster_id: 'tour',
    pd: { addr: addresses.pop(), work_dir: workdirOf('pd') },
    stores: STORES.map((id) => ({
      store_id: id,
      addr: addresses.pop(),
      redis_addr: addresses.pop(),
      work_dir: workdirOf(`node-${id}`),
    })),
    regions: [{ id: 1, peers: STORES.map((id) => ({ store_id: id })) }],
  };
  mkdirSync(HOME);
  writeFileSync(TOPOLOGY, JSON.stringify(topology));
}

/** @type {(ports: string[] | undefined) => import('./step.mjs').Step[]} */
export const clusterSteps = (ports) => [
  {
    name: 'cluster: starts, splits, backs up, stops cleanly, restarts and is deleted',
    async run({ nokv, cleanups }) {
      if (ports !== undefined) writeTopology(ports);
      cleanups.push(async () => existsSync(TOPOLOGY) && nokv('cluster stop'));
      await nokv(UP);
      const cluster = `--cluster ${JSON.parse(readFileSync(TOPOLOGY, 'utf8')).stores[0].addr}`;
      await nokv(`put greeting hello ${cluster}`);
      await nokv(`regions split m ${cluster}`);
      await nokv(`backup create --to backups ${cluster}`);
      await nokv('cluster ps');
      assert.deepEqual(lockedStores(), STORES);
      await nokv('cluster stop');
      assert.deepEqual(lockedStores(), [], 'Only a killed store leaves its LOCK file');
      await nokv(UP);
      await nokv(`get greeting ${cluster}`, /hello/);
      await nokv('cluster down --yes');
      assert(!existsSync(HOME));
    },
  },
];
