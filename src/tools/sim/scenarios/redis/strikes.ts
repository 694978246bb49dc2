/**
 * The faults of the scenario `redis`. Each is aimed at the leaders, or at the replies to the gateways, and ends by
 * itself.
 */

import type { Store } from '../../cluster.js';
import { pick } from '../../pick.js';
import { attempt } from '../../retry.js';
import { type Site } from './site.js';

export type Strike = (site: Site, leader: Store) => Promise<void>;

/** Longer than an election. */
const OUTAGE_MS = 1500;
/** The pause before and after each fault. */
const CALM_MS = 200;

export function linksBetween({ run }: Site, from: readonly Store[], to: readonly string[]) {
  return from.flatMap(({ machine }) =>
    to.filter((one) => one !== machine.address).map((one) => run.cluster.net.link(machine.address, one)),
  );
}

export const storeAddresses = ({ run }: Site): string[] => run.cluster.stores.map(({ machine }) => machine.address);

/** Delays the messages between the stores, but not so much that an election times out. */
export function slowStoreLinks(site: Site): void {
  for (const link of linksBetween(site, site.run.cluster.stores, storeAddresses(site))) {
    link.options = { ...link.options, delayUs: 35_000 };
  }
}

/** Breaks the connections between the gateways and the stores, but not those of the gateways' own clients. */
function resetGateways({ run, gateways }: Site): void {
  run.cluster.net.breakConnections(
    (from, to) => from !== to && gateways.some(({ machine }) => [from, to].includes(machine.address)),
  );
}

/**
 * Slow links between the survivors keep the next leader from applying its first entry, while the gateways already find
 * it.
 */
const killLeader: Strike = async (site, leader) => {
  const { cluster, counts } = site.run;
  counts.kills++;
  cluster.kill(leader, { kind: 'kill' }, OUTAGE_MS);
  slowStoreLinks(site);
  await site.sleep(OUTAGE_MS);
};

/** The gateways still reach the leader, whose entries are then overwritten. */
const isolateLeader: Strike = async (site, leader) => {
  const { cluster, counts } = site.run;
  counts.cuts++;
  for (const link of linksBetween(site, [leader], storeAddresses(site))) link.cut();
  for (const link of linksBetween(site, cluster.stores, [leader.machine.address])) link.cut();
  await site.sleep(OUTAGE_MS);
};

/**
 * The leader's messages are lost until another store leads. Its entries are then overwritten while their callers are
 * still waiting.
 */
export const muteLeader: Strike = async (site, leader) => {
  const { cluster, counts } = site.run;
  counts.cuts++;
  const others = cluster.stores.filter((store) => store !== leader);
  const addresses = others.map(({ machine }) => machine.address);
  for (const link of linksBetween(site, [leader], addresses)) link.cut();
  const { elections } = counts;
  for (let ms = 0; ms < OUTAGE_MS && counts.elections === elections; ms += 10) await site.sleep(10);
  cluster.net.breakConnections((from, to) => from === leader.machine.address && addresses.includes(to));
};

/** The engines stall while responses are lost, so that calls are repeated between their commit and their apply. */
export const stallEngines: Strike = async (site) => {
  const { cluster, counts, hooks } = site.run;
  const gateways = site.gateways.map(({ machine }) => machine.address);
  counts.replyLosses++;
  hooks.isApplySlow = true;
  for (const link of linksBetween(site, cluster.stores, gateways)) link.cut();
  await site.sleep(30 + site.random.below(100));
  resetGateways(site);
  cluster.net.healAll();
  await site.sleep(OUTAGE_MS / 2);
  hooks.isApplySlow = false;
};

/** Splits a region between the keys of the workloads, or merges two. */
async function changeRange(site: Site): Promise<void> {
  const { operator, random, run } = site;
  await attempt(site.env, async () => {
    const regions = await operator.regions();
    if (regions.length > 1 && random.chance(1, 2)) {
      await operator.merge(pick(random, ...regions));
      run.counts.merges++;
    } else {
      await operator.split(pick(random, 'a2', 'z2'));
      run.counts.splits++;
    }
  });
}

/** Calls are executed, but their responses are lost. The gateways repeat them after the cluster has changed. */
const loseReplies: Strike = async (site, leader) => {
  const { cluster, counts } = site.run;
  const gateways = site.gateways.map(({ machine }) => machine.address);
  counts.replyLosses++;
  for (const link of linksBetween(site, cluster.stores, gateways)) link.cut();
  await site.sleep(300);
  const next = pick(site.random, 'nothing', 'kill', 'restart all', 'range', 'range');
  if (next === 'kill') cluster.kill(leader, { kind: 'kill' }, 200);
  if (next === 'restart all') for (const store of cluster.stores) cluster.kill(store, { kind: 'kill' }, 200);
  if (next === 'range' && site.hasPd) await changeRange(site);
  resetGateways(site);
};

/**
 * Calls wait in the leader's queue while its range changes, or while the regions assign their own versions without PD.
 */
const disturbRegions: Strike = async (site) => {
  const { cluster, counts } = site.run;
  const [pd] = cluster.pdMembers;
  if (pd === undefined) return;
  for (let i = 0; i < 2; i++) await changeRange(site);
  if (site.random.chance(1, 2)) return;
  counts.pdFaults++;
  cluster.kill(pd, { kind: 'kill' }, OUTAGE_MS);
  await site.sleep(OUTAGE_MS);
};

/** Requests are under way for long, so that a first attempt may arrive after a repeated one. */
const delayRequests: Strike = async (site, leader) => {
  site.run.counts.freezes++;
  leader.machine.process?.stall(OUTAGE_MS * 1000);
  await site.sleep(300);
  resetGateways(site);
  await site.sleep(OUTAGE_MS);
};

/** Commands that miss the caches take the general path, beside those that run at the leader. */
const slowDisk: Strike = async (site, { machine }) => {
  site.run.counts.slowDisks++;
  machine.delaySyncs(20);
  await site.sleep(OUTAGE_MS / 2);
  machine.delaySyncs(0);
};

export const STRIKES: readonly Strike[] = [
  killLeader,
  isolateLeader,
  loseReplies,
  delayRequests,
  slowDisk,
  loseReplies,
  disturbRegions,
];

/** Strikes one fault after another, one for every `strikeMs` of the plan's storm. */
export async function strikeRepeatedly(site: Site, strikeMs = 3_000, strikes = STRIKES): Promise<void> {
  const { cluster, plan } = site.run;
  const first = site.random.below(strikes.length);
  for (let i = 0; i < Math.ceil(plan.stormMs / strikeMs); i++) {
    const leader = await site.gatherLeaders();
    await site.sleep(CALM_MS);
    await (strikes[(first + i) % strikes.length] as Strike)(site, leader);
    cluster.net.healAll();
    await site.sleep(CALM_MS);
  }
}
