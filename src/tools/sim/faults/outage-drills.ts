/**
 * Long outages that strike an idle cluster. A storm misses them: its faults are short, and its clients keep the leaders
 * awake. These drills therefore run after the storm, each on a cluster of its own, where simulated time is cheap.
 */

import type { Prng } from '../../../base/prng.js';
import { type ClusterClient, connectWithEnv } from '../../../library/client/index.js';
import { SimAdmin } from '../admin.js';
import { Subscriber } from '../check/subscriber.js';
import type { Store } from '../cluster.js';
import { LOSE_UNSYNCED } from '../env/mem-crash.js';
import type { Link } from '../net/link.js';
import { pick, sample } from '../pick.js';
import { drawQuietPlan, type FaultKind, type Plan } from '../plan.js';
import { SimRun } from '../run.js';
import { Violation } from '../violation.js';
import { decodeValue, writeValue } from '../workloads/values.js';
import type { Machine } from '../world/machine.js';
import type { World } from '../world/world.js';
import { cutFor, DIRECTIONS, linksAcross } from './actions.js';

export interface OutageDrill {
  /** The drill runs only if the run allows this kind of fault. */
  readonly kind: FaultKind;
  drawShape(random: Prng): Partial<Plan>;
  /** Gets a cluster whose nodes have just started. @throws Violation */
  run(run: SimRun, random: Prng): Promise<void>;
}

/** The seeds form rounds of six. This seed of a round has neither a membership drill nor a lasting fault. */
const SEEDS_PER_ROUND = 6;
const OWN_SEED = 3;

/**
 * Calls must work again this long after a majority has returned, and a watch must deliver a write this long after it
 * was acknowledged.
 */
const RECOVERY_MS = 10_000;
/**
 * A leader that was deposed during a short gap in its links notices that only at its periodic check
 * (lifecycle/hibernate.ts).
 */
const UNNOTICED_MS = 30_000;
const START_MS_MAX = 60_000;
const TIMEOUT_MS = 2_000;
const RETRY_MS = 100;
const PD_OUTAGES = 4;
/** A replica without a leader begins to doubt that its region exists after less than this time. */
const PD_OUTAGE_MS_MIN = 4_000;
/** An idle leader hibernates within this time. */
const IDLE_MS = 2_500;
/** Longer than an election, and shorter than the silence after which a client closes its connection. */
const FREEZE_MS = 2_500;
/** A store finds PD's new leader within this time, and the old leader has timestamps left below its bound. */
const PD_FREEZE_MS = 150;
const PD_HANDOVERS = 3;
const KEY = 'flag';

/** Repeats a call until it succeeds. @throws Violation with the text `otherwise` if that takes longer than `ms` */
async function insist(run: SimRun, otherwise: string, ms: number, call: () => Promise<unknown>): Promise<void> {
  for (const endUs = run.world.nowUs + ms * 1000; ; await run.pass(RETRY_MS)) {
    const problem = await run.problemOf(call(), ms);
    if (problem === '') return;
    if (run.world.nowUs >= endUs) throw new Violation('progress', `${otherwise} for ${ms / 1000} s: ${problem}`);
  }
}

/** Returns a client that has written a row. @throws Violation */
async function connect(run: SimRun, machine: Machine): Promise<ClusterClient> {
  const { env } = machine.start();
  let client: ClusterClient | undefined;
  await insist(run, 'a new cluster takes no writes', START_MS_MAX, async () => {
    client ??= await connectWithEnv(env, run.cluster.addresses, { timeoutMs: TIMEOUT_MS });
    await writeValue(client, KEY, 'first');
  });
  run.cluster.endBootstrap();
  return client as ClusterClient;
}

/** Takes a member of PD away for `ms`, in a way that the seed chooses. */
function takeAway({ world, cluster }: SimRun, random: Prng, member: Store, ms: number): void {
  const how = pick(random, 'is killed', 'has no power', 'stands still', 'is cut off');
  world.note(`${member.machine.name} ${how} for ${ms} ms`);
  if (how === 'is killed') cluster.kill(member, { kind: 'kill' }, ms);
  else if (how === 'has no power') cluster.kill(member, { kind: 'power', policy: LOSE_UNSYNCED }, ms);
  else if (how === 'stands still') member.machine.process?.stall(ms * 1000);
  else cutFor(world, linksAcross(cluster.net, [member], cluster.pdMembers, 'both ways'), ms);
}

/**
 * After some splits, PD loses its majority again and again. Only a bare majority returns, so PD serves only if both
 * kept their state.
 */
export const PD_OUTAGE: OutageDrill = {
  kind: 'pd',
  drawShape: (random) => ({ stores: pick(random, 1, 3), pdMembers: 3 }),
  async run(run, random) {
    const { cluster } = run;
    const db = await connect(run, run.newMachine('client'));
    const admin = new SimAdmin(run.newMachine('operator').start().env, cluster.addresses);
    for (const key of sample(random, ['c', 'm', 't'], 1 + random.below(3))) {
      await insist(run, 'a region does not split', START_MS_MAX, () => admin.split(key));
    }
    const commit = (): Promise<void> =>
      db.transaction(async (txn) => {
        for (const key of ['a', 'z']) txn.put(key, (await txn.get(key)) ?? '');
      });
    for (let i = 0; i < PD_OUTAGES; i++) {
      await run.pass(IDLE_MS);
      const [absent, returning] = sample(random, cluster.pdMembers) as [Store, Store];
      const ms = PD_OUTAGE_MS_MIN + random.below(10_000);
      cluster.hold(absent);
      takeAway(run, random, returning, ms);
      await run.pass(ms);
      await insist(run, 'the majority of PD is back, but transactions fail', RECOVERY_MS, commit);
      cluster.release(absent, 0);
    }
  },
};

/**
 * The leader of a watched region hibernates, and is then deposed without being told. The subscriber can still reach it.
 */
export const SILENT_LEADER: OutageDrill = {
  kind: 'cut',
  drawShape: (random) => ({ pdMembers: random.below(2) }),
  async run(run, random) {
    const { world, cluster } = run;
    const { net, stores } = cluster;
    const machine = run.newMachine('writer');
    const db = await connect(run, machine);
    const subscriber = new Subscriber(run, KEY);
    let writes = 0;
    const write = async (): Promise<string> => {
      const value = `value-${++writes}`;
      await insist(run, 'a majority takes no write', RECOVERY_MS, () => writeValue(db, KEY, value));
      return value;
    };
    for (const isBrief of sample(random, [false, true])) {
      await run.pass(IDLE_MS);
      await subscriber.mustReceive(await write(), RECOVERY_MS, 'no fault is active');
      await run.pass(IDLE_MS + random.below(20_000));
      const deposed = cluster.leader as Store;
      const fault = `${deposed.machine.name} is cut off from its peers`;
      world.note(fault);
      const direction = pick(random, ...DIRECTIONS);
      for (const link of linksAcross(net, [deposed], stores, direction)) link.cut();
      await run.pass(RECOVERY_MS, () => cluster.leader !== deposed);
      if (isBrief) for (const link of linksToFollowers(run, deposed)) link.heal();
      // A request of the writer would wake the deposed leader.
      for (const link of linksAcross(net, [deposed], [machine], 'both ways')) link.cut();
      const value = await write();
      if (isBrief) await subscriber.mustReceive(value, UNNOTICED_MS, `${fault}, then only from its successor`);
      else await subscriber.mustReceive(value, RECOVERY_MS, fault);
      net.healAll();
    }
  },
};

/**
 * A leader confirms a read, freezes, and is replaced. When it wakes, it still believes that it leads, it still gets
 * timestamps from PD, and it is the only store that the reader can reach. It must not use its old confirmation for a
 * new snapshot.
 */
export const FROZEN_LEADER: OutageDrill = {
  kind: 'freeze',
  drawShape: (random) => ({ pdMembers: pick(random, 1, 3) }),
  async run(run, random) {
    const { world, cluster } = run;
    const { net, stores } = cluster;
    const [writerMachine, readerMachine] = [run.newMachine('writer'), run.newMachine('reader')];
    const [writer, reader] = [await connect(run, writerMachine), await connect(run, readerMachine)];
    const admin = new SimAdmin(run.newMachine('operator').start().env, cluster.addresses);
    await insist(run, 'a region does not split', START_MS_MAX, () => admin.split('m'));
    let expected = 'first';
    // The view reads two regions, so it needs a timestamp from PD.
    const read = async (): Promise<void> => {
      const [found] = await reader.view((txn) => txn.getMany([KEY, 'z']));
      if (decodeValue(found) === expected) return;
      cluster.fail(new Violation('fresh-reads', 'a deposed leader has served a new snapshot'));
    };
    for (const deposed of sample(random, stores)) {
      const others = stores.filter((store) => store !== deposed);
      await insist(run, 'a store does not become the leader', RECOVERY_MS, async () => {
        for (const region of await admin.regions()) await admin.lead(region, deposed.id);
      });
      await insist(run, 'no fault is active, but reads fail', RECOVERY_MS, read);
      world.note(`${deposed.machine.name} is cut off from its peers, and stands still`);
      const cuts = [
        ...linksAcross(net, [deposed], [...others, writerMachine], 'both ways'),
        ...linksAcross(net, others, [readerMachine], 'both ways'),
      ];
      for (const link of cuts) link.cut();
      deposed.machine.process?.stall(FREEZE_MS * 1000);
      const wakeUs = world.nowUs + FREEZE_MS * 1000;
      expected = `after-${deposed.id}`;
      const write = (): Promise<void> => writeValue(writer, KEY, expected);
      await insist(run, 'a majority takes no write', RECOVERY_MS, write);
      await run.pass(Math.max(0, (wakeUs - world.nowUs) / 1000));
      // This read may fail, but it must not return the old value.
      await run.problemOf(read(), 2 * TIMEOUT_MS);
      net.healAll();
      await insist(run, 'the links are back, but reads fail', RECOVERY_MS, read);
    }
  },
};

/**
 * PD's leader hands its leadership over, hears nothing of the election, and freezes. When it wakes, it still believes
 * that it leads, and one store still sends it requests. That store is far enough away to use a witness, and must not
 * accept a timestamp below those of the successor. An election after a timeout would not show the fault, because the
 * old leader's time has passed its stored bound by then.
 */
export const FROZEN_PD_LEADER: OutageDrill = {
  kind: 'pd',
  drawShape: (random) => ({
    pdMembers: 3,
    link: { delayUs: pick(random, 500, 1000, 2000), jitterUs: 200, bytesPerUs: 100, lossPerMille: 0 },
  }),
  async run(run, random) {
    const { world, cluster } = run;
    const { net, pdMembers } = cluster;
    await connect(run, run.newMachine('client'));
    const admin = new SimAdmin(run.newMachine('operator').start().env, cluster.addresses);
    let highest = 0;
    const getTimestamp = (store: Store): Promise<void> =>
      insist(run, 'PD has a majority, but a store gets no timestamp', RECOVERY_MS, async () => {
        const timestamp = await admin.timestamp(cluster.addressOf(store));
        // A snapshot at such a timestamp would lack the writes that were acknowledged with the higher one.
        if (timestamp <= highest) cluster.fail(new Violation('fresh-reads', 'the timestamps of PD have gone back'));
        highest = timestamp;
      });
    for (let i = 0; i < PD_HANDOVERS; i++) {
      await run.pass(IDLE_MS);
      const [loyal, other] = sample(random, cluster.stores) as [Store, Store];
      await getTimestamp(loyal);
      const deposed = cluster.pdLeader as Store;
      const successor = pick(random, ...pdMembers.filter((member) => member !== deposed));
      // The handover needs a successor that has acknowledged the whole log.
      await run.pass(RETRY_MS / 4);
      world.note(`${deposed.machine.name} hands over to ${successor.machine.name}, hears nothing, and stands still`);
      for (const link of linksAcross(net, [deposed], pdMembers, 'inwards')) link.cut();
      await run.problemOf(admin.leadPd(cluster.addressOf(deposed), successor.id), TIMEOUT_MS);
      await run.pass(RECOVERY_MS, () => cluster.pdLeader !== deposed);
      deposed.machine.process?.stall(PD_FREEZE_MS * 1000);
      await getTimestamp(other);
      await getTimestamp(loyal);
      net.healAll();
    }
  },
};

/** Returns the links between a deposed leader and the stores that now follow another leader. */
function linksToFollowers({ cluster }: SimRun, deposed: Store): Link[] {
  const followers = cluster.stores.filter((store) => store !== cluster.leader);
  return linksAcross(cluster.net, [deposed], followers, 'both ways');
}

/**
 * Runs the drills of this seed, if it has any and the faults allow them. `storm` is the finished world of the
 * seed. @throws Violation
 */
export async function maybeRunOutageDrills(storm: World, kinds: readonly FaultKind[]): Promise<void> {
  if (!kinds.includes('lasting') || storm.seed % SEEDS_PER_ROUND !== OWN_SEED) return;
  for (const drill of [PD_OUTAGE, SILENT_LEADER, FROZEN_LEADER, FROZEN_PD_LEADER]) {
    // With no other kind named, all faults are allowed.
    if (kinds.length === 1 || kinds.includes(drill.kind)) await runOutageDrill(storm.again(), drill);
  }
}

/** Starts a cluster, and runs one drill on it. @throws Violation */
export async function runOutageDrill(world: World, drill: OutageDrill): Promise<void> {
  world.note('a new cluster begins, for a drill with long outages');
  const random = world.random(`outage drill ${drill.kind}`);
  const run = new SimRun(world, { ...drawQuietPlan(random), ...drill.drawShape(random) });
  try {
    run.cluster.startAll();
    await drill.run(run, random);
  } finally {
    run.stopAll();
  }
}
