/**
 * A child process that sends the reports of synthetic stores to PD, at the intervals of real stores, and polls the
 * cluster page. The last store reports only once. All stores advertise one local port that never answers, so PD's
 * operators keep running.
 */

import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { register } from 'tsx/esm/api';
import { prefixOf } from './costs.mjs';

register();
const { Prng } = await import('../../../src/base/prng.ts');
const { timestampOf } = await import('../../../src/base/time/timestamp.ts');
const { NO_REPLICA } = await import('../../../src/cluster/rpc/messages/status.ts');
const { linkTo } = await import('./pd-link.mjs');

const PAGE_MS = 3_000;
const { address, regions, stores } = JSON.parse(process.argv[2]);
const random = new Prng(1);
const counts = { replicas: 0, failures: 0 };
const link = linkTo(address);

const silent = createServer((socket) => socket.on('error', () => undefined).resume());
await once(silent.listen(0, '127.0.0.1'), 'listening');
const addresses = Array.from({ length: stores }, (_, i) => ({
  storeId: i + 1,
  address: `127.0.0.1:${silent.address().port}`,
}));

/** The replicas of each store. Stores with low ids get more of them, and more leaders. */
const replicas = addresses.map(() => []);
for (let i = 0; i < regions; i++) addRegion(i);

function addRegion(i) {
  const ids = new Set();
  while (ids.size < 3) ids.add(1 + random.below(random.chance(1, 10) ? stores >> 1 : stores));
  const members = [...ids].map((storeId) => ({
    storeId,
    peerId: 2 ** 50 + 3 * i + storeId,
    role: 'voter',
  }));
  const index = 100_000 + random.below(100_000);
  const rows = random.chance(1, 100) ? 5_000 : 0;
  const maxVersion = timestampOf(Date.now() - 60_000);
  const leader = {
    ...NO_REPLICA,
    regionId: i + 1,
    start: i === 0 ? undefined : Buffer.from(prefixOf(i)),
    end: i === regions - 1 ? undefined : Buffer.from(prefixOf(i + 1)),
    rangeVersion: 9,
    memberVersion: 9,
    members,
    role: 'leader',
    term: 9,
    leaderStore: members[0].storeId,
    firstIndex: index - 1_000,
    lastIndex: index,
    committed: index,
    applied: index,
    progress: members.map(({ storeId }) => ({ storeId, match: index, isActive: true })),
    maxVersion,
    safePoint: maxVersion,
    bytes: (48 + random.below(48)) * 2 ** 20,
    traffic: { reads: rows, writes: rows, readBytes: 100 * rows, writtenBytes: 100 * rows },
  };
  for (const { storeId, peerId } of members) {
    const follower = storeId === leader.leaderStore ? {} : { role: 'follower', progress: [] };
    replicas[storeId - 1].push({ ...leader, peerId, ...follower });
  }
}

const countFailure = () => void counts.failures++;

function statusOf(storeId, own) {
  const clock = { wallMs: Date.now(), offsetMs: 0, timeMs: 0 };
  return {
    clusterId: '',
    storeId,
    host: `host-${storeId}`,
    freeBytes: 2 ** 40,
    stores: addresses,
    regions: own,
    clock,
  };
}

async function report(storeId) {
  const own = replicas[storeId - 1];
  const intervalMs = Math.min(4_000, Math.max(1_000, own.length));
  await pause((intervalMs * storeId) / stores);
  do {
    const due = pause(intervalMs);
    await link.report(statusOf(storeId, own), 0).catch(countFailure);
    counts.replicas += own.length;
    await due;
  } while (storeId < stores);
}

async function pollPage() {
  for (;;) {
    await pause(PAGE_MS);
    for (const name of ['cluster', 'writtenBytes']) await link.view(name).catch(countFailure);
  }
}

for (const { storeId } of addresses) void report(storeId);
void pollPage();
process.on('message', () => process.send(counts));
process.on('disconnect', () => process.exit());
process.send(counts);
