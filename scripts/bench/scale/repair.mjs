/** Times the re-replication of the replicas of a dead store. */

import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '../../../dist/client/index.js';
import { createNodeEnv } from '../../../src/env/node-env.ts';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.ts';
import { withCluster } from '../../lib/cluster.ts';
import { prefixOf, rounded, splitKeysOf } from './costs.mjs';

const ROW_BYTES = 1024;
const BATCH_ROWS = 256;
const POLL_MS = 100;
const REPAIR_MS_MAX = 3_600_000;

/** `build` is the checkout from which the nodes run. */
export function measureRepair({ regions, mib, build }) {
  const pdFlags = ['--no-balance', '--dead-after', '4s'];
  const options = { stores: 4, splitKeys: splitKeysOf(regions), pdFlags, ...(build && { build }) };
  return withCluster(options, async (cluster) => {
    await fill(cluster.addresses, regions, mib);
    const victim = cluster.stores.at(-1);
    const admin = new ClusterAdmin(cluster.addresses.slice(0, -1), { env: createNodeEnv() });
    const until = async (holds) => {
      for (const endMs = performance.now() + REPAIR_MS_MAX; performance.now() < endMs; await pause(POLL_MS)) {
        if (cluster.problem !== undefined) throw new Error(cluster.problem);
        const { stores } = await admin.stores();
        const store = stores.find(({ storeId }) => storeId === victim.storeId);
        if (store !== undefined && holds(store, stores)) return store;
      }
      throw new Error('the repair does not end');
    };
    const { replicas } = await until((_, all) => all.reduce((sum, { leaders }) => sum + leaders, 0) === regions);
    await cluster.end(victim, 'SIGKILL');
    await until(({ state }) => state === 'dead');
    const beganMs = performance.now();
    await until((store) => store.replicas === 0);
    const seconds = (performance.now() - beganMs) / 1000;
    const copied = (mib * replicas) / regions;
    return {
      replicas,
      mib: rounded(copied),
      seconds: rounded(seconds),
      replicas_per_s: rounded(replicas / seconds),
      mib_per_s: rounded(copied / seconds),
    };
  });
}

/** Writes incompressible rows, with one writer per region. */
async function fill(addresses, regions, mib) {
  if (mib === 0) return;
  const db = await connect(addresses.join(','), { timeoutMs: 120_000 });
  const rows = (mib * 2 ** 20) / ROW_BYTES / regions;
  const write = async (region) => {
    for (let from = 0; from < rows; from += BATCH_ROWS) {
      const put = (_, i) => ({
        type: 'put',
        key: `${prefixOf(region)}/${from + i}`,
        value: randomBytes(ROW_BYTES),
      });
      await db.batch(Array.from({ length: Math.min(BATCH_ROWS, rows - from) }, put));
    }
  };
  await Promise.all(Array.from({ length: regions }, (_, region) => write(region)));
  await db.close();
}
