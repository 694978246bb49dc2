/**
 * Measures the cost of idle regions on three stores in this process, over loopback and with the production tick
 * interval.
 *
 *   npx tsx scripts/bench/micro/idle-regions.ts [REGIONS] [SECONDS]
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { startNode } from '../../../src/server/store/node.js';

const [count = 1000, seconds = 10] = process.argv.slice(2).map(Number);
const base = mkdtempSync(join(tmpdir(), 'nokv-idle-'));
const bound = (i: number): Uint8Array | undefined =>
  i === 0 || i === count ? undefined : Buffer.from(String(i).padStart(9, '0'));
const regions = Array.from({ length: count }, (_, i) => {
  return { regionId: i + 1, start: bound(i), end: bound(i + 1), storeIds: [1, 2, 3] };
});
const stores = [1, 2, 3].map((storeId) => ({ storeId, address: `127.0.0.1:${25_770 + storeId}` }));
const pause = (ms: number): Promise<void> => new Promise((done) => setTimeout(done, ms));

const nodes = await Promise.all(
  stores.map(({ storeId }) =>
    startNode(createNodeEnv(), {
      workdir: join(base, String(storeId)),
      clusterId: 'idle',
      storeId,
      listen: { host: '127.0.0.1', port: 25_770 + storeId },
      stores,
      isFirstStart: true,
      regions,
    }),
  ),
);
const leaders = (): number => nodes.flatMap(({ store }) => [...store.peers]).filter((peer) => peer.isLeader).length;
for (let i = 0; i < 600 && leaders() < count; i++) await pause(100);
// Regions hibernate after ten idle seconds.
await pause(15_000);
const before = process.cpuUsage();
await pause(seconds * 1000);
const { user, system } = process.cpuUsage(before);
const percent = (user + system) / 10_000 / seconds / nodes.length;
const mib = process.memoryUsage().rss / nodes.length / 2 ** 20;
console.log(`${count} regions, ${leaders()} leaders: ${percent.toFixed(1)} % CPU and ${mib.toFixed(0)} MiB a store`);
await Promise.all(nodes.map((node) => node.close()));
rmSync(base, { recursive: true, force: true });
