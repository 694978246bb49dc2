/**
 * Scenarios that tempt PD or an operator into an unsafe membership change; membership-watch.ts judges the outcome. They need faults that
 * outlast PD's patience, which a storm does not have. A drill therefore runs after the storm, on an idle cluster of its own, where
 * simulated time is cheap. The seed chooses the drill and its details.
 */
import type { Prng } from '../../base/prng.js';
import { DrillCluster, type DrillSetup } from './drill-cluster.js';
import type { FaultKind } from '../plan.js';
import type { ClusterProgram, SimRegion } from '../program.js';
import { World } from '../world/world.js';

type Drill = (random: Prng, start: (setup: DrillSetup) => Promise<DrillCluster>) => Promise<void>;

/** Each drill runs in one of this many consecutive seeds. */
const SEEDS_PER_ROUND = 6;
/** By then the regions have leaders and all stores have reported. */
const START_MS = 2_500;
/** Longer than PD waits before it acts on a missing replica. */
const OUTAGE_MS = 24_000;
const MERGING_MS = 12_000;
const NEVER_MS = 3_600_000;

/** Runs the drill of this seed, if it has one and the faults allow it. `storm` is the finished world of the seed. @throws Violation */
export async function runMembershipDrill(
  storm: World,
  program: ClusterProgram,
  faults: readonly FaultKind[],
): Promise<void> {
  const drill = DRILLS[storm.seed % SEEDS_PER_ROUND];
  if (drill === undefined || !faults.includes('members') || !faults.includes('pd')) return;
  storm.note('a membership drill begins on a new cluster');
  const world = new World(storm.seed, storm.trace);
  let cluster: DrillCluster | undefined;
  try {
    await drill(world.random('drill'), async (setup) => {
      cluster = new DrillCluster(world, program, setup);
      await cluster.pass(START_MS);
      return cluster;
    });
  } finally {
    cluster?.close();
  }
}

/** Stores lose PD but keep working, and a region splits. PD's last reports from those stores lack the new region. */
const splitWithoutPd: Drill = async (random, start) => {
  // The spare store shares a host with the first one.
  const hosts = random.chance(1, 2) ? ['a', 'b', 'c'] : ['a', 'b', 'c', 'a'];
  const schedule = { isBalancing: false, deadMs: random.chance(1, 4) ? 12_000 : NEVER_MS };
  const cluster = await start({ hosts, regions: regionsOn([[1, 2, 3]]), schedule });
  await cluster.insist('let store 1 lead', (operator) => operator.lead(1, 1));
  for (const id of shuffled(random, [2, 3]).slice(random.below(2))) cluster.cutOffFromPd(id);
  await cluster.pass(random.below(1_000));
  await cluster.insist('split the region', (operator) => operator.split('m'));
  await cluster.pass(OUTAGE_MS);
};

/** Stores run again with empty disks, and the operator removes a healthy replica by mistake before following the documented steps. */
const removalBesideEmptyDisks: Drill = async (random, start) => {
  const hosts = random.chance(2, 3) ? ['a', 'b', 'c'] : ['a', 'b', 'c', 'd', 'e'];
  const members = hosts.map((_, i) => i + 1);
  const schedule = { isBalancing: false, deadMs: NEVER_MS };
  const cluster = await start({ hosts, regions: regionsOn([members]), schedule });
  const [leader = 0, healthy = 0, ...others] = shuffled(random, members);
  const lost = others.slice(0, (members.length - 1) / 2);
  await cluster.insist(`let store ${leader} lead`, (operator) => operator.lead(1, leader));
  // In some seeds the region hibernates first.
  await cluster.pass(random.below(4_000));
  for (const id of lost) cluster.loseDisk(id);
  // The leader replaces a lost replica within about a second, so most seeds make the mistake before that.
  await cluster.pass(random.below(random.chance(3, 4) ? 400 : 4_000));
  await cluster.attempt(`remove store ${healthy}`, (operator) => operator.remove(1, healthy));
  for (const id of lost) {
    await cluster.insist(`remove store ${id}`, (operator) => operator.remove(1, id));
    await cluster.insist(`add store ${id}`, (operator) =>
      operator.add(1, id, cluster.addressOf(id)),
    );
  }
};

/** Each host has two stores, and PD moves the replicas of small neighbours together in order to merge them. */
const mergesOnSharedHosts: Drill = async (random, start) => {
  const placements = Array.from({ length: 4 }, () => [1, 3, 5].map((id) => id + random.below(2)));
  const cluster = await start({
    hosts: ['a', 'a', 'b', 'b', 'c', 'c'],
    regions: regionsOn(placements),
    schedule: { deadMs: NEVER_MS, mergeMs: 1_000, regionsMin: 0 },
  });
  await cluster.pass(MERGING_MS);
};

const DRILLS: readonly Drill[] = [splitWithoutPd, removalBesideEmptyDisks, mergesOnSharedHosts];

/** Returns one region for each list of store ids. Together the regions cover all keys. */
function regionsOn(placements: readonly (readonly number[])[]): SimRegion[] {
  const border = (i: number): string | undefined =>
    i === 0 || i === placements.length ? undefined : `k${i}`;
  return placements.map((members, i) => {
    return { regionId: i + 1, start: border(i), end: border(i + 1), members };
  });
}

function shuffled(random: Prng, ids: readonly number[]): number[] {
  const left = [...ids];
  return ids.flatMap(() => left.splice(random.below(left.length), 1));
}
