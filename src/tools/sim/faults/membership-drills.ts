/**
 * Scenarios that tempt PD or an operator into an unsafe membership change; membership-watch.ts judges the outcome. They
 * need faults that outlast PD's patience, which a storm does not have. A drill therefore runs after the storm, on an
 * idle cluster of its own, where simulated time is cheap. The seed chooses the drill and its details.
 */

import type { Prng } from '../../../base/prng.js';
import { SimAdmin } from '../admin.js';
import type { ClusterOptions, Store } from '../cluster.js';
import { sample } from '../pick.js';
import { drawQuietPlan, type FaultKind } from '../plan.js';
import { SimRun } from '../run.js';
import { Violation } from '../violation.js';
import type { World } from '../world/world.js';
import { linksAcross } from './actions.js';

/** A healthy cluster without clients. Nothing happens in it unless the drill or PD makes it happen. */
interface Scene {
  readonly run: SimRun;
  readonly admin: SimAdmin;
}

type Setup = Required<Pick<ClusterOptions, 'hosts' | 'placements' | 'schedule'>>;
type Drill = (random: Prng, start: (setup: Setup) => Promise<Scene>) => Promise<void>;

/** Each drill runs in one of this many consecutive seeds. */
const SEEDS_PER_ROUND = 6;
/** By then the regions have leaders and all stores have reported. */
const START_MS = 2_500;
/** Longer than PD waits before it acts on a missing replica. */
const OUTAGE_MS = 24_000;
const MERGING_MS = 12_000;
const NEVER_MS = 3_600_000;
const CALL_MS_MAX = 60_000;
const ATTEMPTS_MAX = 20;
const RETRY_MS = 500;

/**
 * Runs the drill of this seed, if it has one and the faults allow it. `storm` is the finished world of the
 * seed. @throws Violation
 */
export async function runMembershipDrill(storm: World, faults: readonly FaultKind[]): Promise<void> {
  const drill = DRILLS[storm.seed % SEEDS_PER_ROUND];
  if (drill === undefined || !faults.includes('members') || !faults.includes('pd')) return;
  storm.note('a membership drill begins on a new cluster');
  const world = storm.again();
  let run: SimRun | undefined;
  try {
    await drill(world.random('drill'), (setup) => startScene((run = newRun(world, setup))));
  } finally {
    run?.stopAll();
  }
}

function newRun(world: World, setup: Setup): SimRun {
  const cuts = setup.placements.slice(1).map((_, i) => `k${i + 1}`);
  const shape = { stores: setup.hosts.length, pdMembers: 1, isSpread: true, cuts };
  const plan = { ...drawQuietPlan(world.random('drill plan')), ...shape };
  const nameOf = (name: string): string => (name === 'pd-1' ? 'drill-pd' : `drill-${name}`);
  return new SimRun(world, plan, { ...setup, nameOf, subnet: '10.1', isWatched: true });
}

async function startScene(run: SimRun): Promise<Scene> {
  const { cluster } = run;
  const { env } = run.newMachine('drill-operator', '10.1.2.1').start();
  const admin = new SimAdmin(env, cluster.addresses, cluster.watch);
  for (const node of [...cluster.pdMembers, ...cluster.stores]) cluster.start(node);
  cluster.endBootstrap();
  await run.pass(START_MS);
  return { run, admin };
}

/** Runs one command of the operator, and returns false if the cluster refuses it. @throws Violation */
async function attempt(run: SimRun, what: string, call: () => Promise<unknown>): Promise<boolean> {
  run.world.note(`the operator tries to ${what}`);
  const problem = await run.problemOf(call(), CALL_MS_MAX);
  if (problem !== '') run.world.note(problem);
  return problem === '';
}

/** Repeats a command until it succeeds. @throws Violation if it never does */
async function insist(run: SimRun, what: string, call: () => Promise<unknown>): Promise<void> {
  for (let i = 0; i < ATTEMPTS_MAX; i++) {
    if (await attempt(run, what, call)) return;
    await run.pass(RETRY_MS);
  }
  throw new Violation('progress', `the operator cannot ${what}`);
}

/** Stores lose PD but keep working, and a region splits. PD's last reports from those stores lack the new region. */
const splitWithoutPd: Drill = async (random, start) => {
  // The spare store shares a host with the first one.
  const hosts = random.chance(1, 2) ? ['a', 'b', 'c'] : ['a', 'b', 'c', 'a'];
  const schedule = { isBalancing: false, deadMs: random.chance(1, 4) ? 12_000 : NEVER_MS };
  const { run, admin } = await start({ hosts, placements: [[1, 2, 3]], schedule });
  const { net, stores, pdMembers } = run.cluster;
  await insist(run, 'let store 1 lead', () => admin.lead(1, 1));
  for (const store of sample(random, stores.slice(1, 3)).slice(random.below(2))) {
    run.world.note(`store ${store.id} is cut off from PD`);
    for (const link of linksAcross(net, [store], pdMembers, 'both ways')) link.cut();
  }
  await run.pass(random.below(1_000));
  await insist(run, 'split the region', () => admin.split('m'));
  await run.pass(OUTAGE_MS);
};

/**
 * Stores run again with empty disks, and the operator removes a healthy replica by mistake before following the
 * documented steps.
 */
const removalBesideEmptyDisks: Drill = async (random, start) => {
  const hosts = random.chance(2, 3) ? ['a', 'b', 'c'] : ['a', 'b', 'c', 'd', 'e'];
  const schedule = { isBalancing: false, deadMs: NEVER_MS };
  const { run, admin } = await start({ hosts, placements: [hosts.map((_, i) => i + 1)], schedule });
  const { cluster } = run;
  const [leader, healthy, ...others] = sample(random, cluster.stores) as [Store, Store, ...Store[]];
  const lost = others.slice(0, (hosts.length - 1) / 2);
  await insist(run, `let store ${leader.id} lead`, () => admin.lead(1, leader.id));
  // In some seeds the region hibernates first.
  await run.pass(random.below(4_000));
  for (const store of lost) {
    store.machine.die({ kind: 'kill' });
    cluster.wipe(store);
    cluster.start(store);
  }
  // The leader replaces a lost replica within about a second, so most seeds make the mistake before that.
  await run.pass(random.below(random.chance(3, 4) ? 400 : 4_000));
  await attempt(run, `remove store ${healthy.id}`, () => admin.remove(1, healthy.id));
  for (const store of lost) {
    const { id } = store;
    await insist(run, `remove store ${id}`, () => admin.remove(1, id));
    await insist(run, `add store ${id}`, () => admin.add(1, id, cluster.addressOf(store)));
  }
};

/** Each host has two stores, and PD moves the replicas of small neighbours together in order to merge them. */
const mergesOnSharedHosts: Drill = async (random, start) => {
  const { run } = await start({
    hosts: ['a', 'a', 'b', 'b', 'c', 'c'],
    placements: Array.from({ length: 4 }, () => [1, 3, 5].map((id) => id + random.below(2))),
    schedule: { deadMs: NEVER_MS, mergeMs: 1_000, regionsMin: 0 },
  });
  await run.pass(MERGING_MS);
};

const DRILLS: readonly Drill[] = [splitWithoutPd, removalBesideEmptyDisks, mergesOnSharedHosts];
