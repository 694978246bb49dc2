/** Measures the timestamp latency and the costs of a real PD that gets the reports of synthetic stores. */

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { constants, setPriority } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { withCluster } from '../../lib/cluster.ts';
import { addressOf } from '../../lib/proxy.ts';
import { costsOf, rateOf, rounded } from './costs.mjs';
import { linkTo } from './pd-link.mjs';

/** In this time the empty PD learns the routes, in no particular order, and persists them. */
const COLD_START_MS = 20_000;

export function measurePd({ regions, stores, seconds }) {
  const pdFlags = ['--serve-without-reports', '--dead-after', '11s'];
  return withCluster({ stores: 0, pdFlags }, async ({ pds: [pd] }) => {
    const link = linkTo(addressOf(pd));
    await pause(500);
    await link.timestamps(1, 0);
    const empty = costsOf(pd);
    // The reports are encoded in another process, so that they do not delay the timestamp requests of this one.
    const plan = JSON.stringify({ address: addressOf(pd), regions, stores });
    const reporters = fork(new URL('reporters.mjs', import.meta.url), [plan]);
    // Real stores have their own machines. Here they must at least not take a core away from PD or from this process.
    setPriority(reporters.pid, constants.priority.PRIORITY_LOW);
    const reportsSoFar = async () => {
      reporters.send('count');
      return (await once(reporters, 'message'))[0];
    };
    try {
      await once(reporters, 'message');
      const coldWaits = await waitsDuring(link, COLD_START_MS);
      const [sentBefore, before] = [await reportsSoFar(), costsOf(pd)];
      const waits = await waitsDuring(link, 1000 * seconds);
      const [sent, after] = [await reportsSoFar(), costsOf(pd)];
      // On a slow machine PD has a backlog of reports, behind which the next request would time out.
      reporters.kill();
      await link.timestamps(1, 0);
      const { stores: known, operators } = await link.stores({
        kind: 'stores',
        step: 'look',
        storeId: 0,
      });
      const replicas = sent.replicas - sentBefore.replicas;
      return {
        regions: known.reduce((sum, { leaders }) => sum + leaders, 0),
        stores: known.length,
        running_operators: operators.filter(({ state }) => state === 'running').length,
        reported_replicas_per_s: rounded((1000 * replicas) / (after.ms - before.ms)),
        failed_requests: sent.failures - sentBefore.failures,
        cold_wait_p999_ms: rounded(coldWaits[Math.floor(coldWaits.length * 0.999)]),
        cold_wait_max_ms: rounded(coldWaits.at(-1)),
        timestamps: waits.length,
        wait_p50_ms: rounded(waits[waits.length >> 1]),
        wait_p99_ms: rounded(waits[Math.floor(waits.length * 0.99)]),
        wait_p999_ms: rounded(waits[Math.floor(waits.length * 0.999)]),
        wait_max_ms: rounded(waits.at(-1)),
        waits_over_20_ms: waits.filter((ms) => ms > 20).length,
        cpu_ms_per_s: rounded(rateOf('cpuMs', before, after)),
        kib_per_region: rounded((after.residentBytes - empty.residentBytes) / 1024 / regions),
        report_bytes_per_replica: rounded((after.readBytes - before.readBytes) / replicas),
        report_kib_per_store_and_s: rounded(rateOf('readBytes', before, after) / 1024 / stores),
      };
    } finally {
      link.close();
      reporters.kill();
    }
  });
}

/** Requests one timestamp after the other, a millisecond apart, and returns the waits in ascending order. */
async function waitsDuring(link, ms) {
  const waits = [];
  for (const endMs = performance.now() + ms; performance.now() < endMs; await pause(1)) {
    const beganMs = performance.now();
    await link.timestamps(1, 0);
    waits.push(performance.now() - beganMs);
  }
  return waits.sort((a, b) => a - b);
}
