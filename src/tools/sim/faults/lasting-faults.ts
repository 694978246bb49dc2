/**
 * Faults of one node that never end. A storm's faults overlap, so it cannot say when clients must be served. One
 * lasting fault therefore strikes after the storm, on a healthy cluster of its own, and check/service.ts judges the
 * outcome. To add a fault, add it to the table.
 */

import { NokvError } from '../../../base/errors.js';
import { KIB } from '../../../base/limits.js';
import type { Prng } from '../../../base/prng.js';
import { type Round, ServiceCheck } from '../check/service.js';
import type { Cluster, Store } from '../cluster.js';
import type { Counts } from '../counts.js';
import { KEEP_UNSYNCED } from '../env/mem-crash.js';
import { pick } from '../pick.js';
import { drawQuietPlan, type FaultKind } from '../plan.js';
import { SimRun } from '../run.js';
import { writeValue } from '../workloads/values.js';
import type { World } from '../world/world.js';
import { later, linksAcross } from './actions.js';
import { isInTree } from './corruption-storm.js';
import { Flips } from './flips.js';

export interface Scene {
  readonly world: World;
  readonly cluster: Cluster;
  /** The node that the fault strikes. Usually it leads a region, or PD. */
  readonly victim: Store;
  /**
   * The other nodes of the victim's sort, and the nodes of the other sort: PD's members for a store, and the stores for
   * a member.
   */
  readonly peers: readonly Store[];
  readonly counterparts: readonly Store[];
  readonly random: Prng;
}

export interface LastingFault {
  /** What happens to the victim, in words that follow its name. */
  readonly name: string;
  /** The fault is injected only if the run allows this kind. */
  readonly kind: FaultKind;
  readonly needsPd?: boolean;
  /** True if the fault strikes no member of PD. */
  readonly isForStores?: boolean;
  /** The calls that must work, if some others rightly do not. */
  readonly round?: Round;
  strike(scene: Scene): void;
}

const NEVER_MS = 3_600_000;
/** The distance between two flipped bytes. It is below the size of a value in the value log. */
const FLIP_GAP = 256;

/** Cuts the links between the victim and some nodes, in one or both directions. */
function cut({ cluster, victim, random }: Scene, others: readonly Store[]): void {
  const direction = pick(random, 'inwards', 'outwards', 'both ways');
  for (const link of linksAcross(cluster.net, [victim], others, direction)) link.cut();
}

function leaveRoom({ machine: { disk } }: Store, bytes: number): void {
  disk.setCapacity(disk.usedBytes + bytes);
}

/** Flips bytes all over the victim's tables and value-log segments, now and every second. */
function keepCorrupting(scene: Scene): void {
  const { world, victim, random } = scene;
  const { disk } = victim.machine;
  const flips = (victim.flips ??= new Flips());
  for (const path of disk.paths().filter((one) => /\.(?:sst|vlog)$/.test(one) && isInTree(one))) {
    const bytes = disk.peek(path)?.length ?? 0;
    for (let offset = random.below(FLIP_GAP); offset < bytes; offset += FLIP_GAP) {
      flips.add(disk, path, offset, 1 + random.below(255));
    }
  }
  later(world, 1000, () => keepCorrupting(scene));
}

/** Takes an image of the victim's disk, and restarts the victim from it a second later. */
function setBack({ world, cluster, victim }: Scene): void {
  const image = victim.machine.disk.crashClone(KEEP_UNSYNCED);
  later(world, 1000, () => {
    cluster.hold(victim);
    cluster.restore(victim, image);
    cluster.release(victim, 100);
  });
}

/** On full disks, reads and deletes work, and a put is refused at once with an error that names the cause. */
const readAndDelete: Round = async (client, keys, value) => {
  for (const key of keys) {
    await client.get(key);
    await client.del(key);
    const error = await writeValue(client, key, value).catch((failure: unknown) => failure);
    if (error instanceof NokvError && error.code === 'NOKV_NO_SPACE') continue;
    throw error instanceof Error ? error : new NokvError('NOKV_INVALID', 'a put on full disks was accepted');
  }
};

const LASTING_FAULTS: readonly LastingFault[] = [
  { name: 'is dead', kind: 'kill', strike: ({ victim }) => victim.machine.die({ kind: 'kill' }) },
  {
    name: 'has no power',
    kind: 'power',
    strike: ({ victim }) => victim.machine.die({ kind: 'power', policy: { seed: 1 } }),
  },
  {
    name: 'stands still',
    kind: 'freeze',
    strike: ({ victim }) => victim.machine.process?.stall(NEVER_MS * 1000),
  },
  { name: 'is cut off from its peers', kind: 'cut', strike: (scene) => cut(scene, scene.peers) },
  {
    name: 'is cut off from one peer',
    kind: 'cut',
    strike: (scene) => cut(scene, [pick(scene.random, ...scene.peers)]),
  },
  {
    name: 'has lost its links between stores and PD',
    kind: 'cut',
    needsPd: true,
    strike: (scene) => cut(scene, scene.counterparts),
  },
  {
    name: 'has a slow disk',
    kind: 'slow',
    strike: ({ victim, random }) => victim.machine.delaySyncs(pick(random, 400, 1400, 4000)),
  },
  {
    name: 'has a disk that hangs',
    kind: 'slow',
    strike: ({ victim }) => victim.machine.delaySyncs(NEVER_MS),
  },
  {
    name: 'has a full disk',
    kind: 'full',
    strike: ({ victim, random }) => leaveRoom(victim, pick(random, 0, 2 * KIB, 100 * KIB)),
  },
  {
    name: 'cannot open files',
    kind: 'full',
    strike: ({ victim }) =>
      void victim.machine.disk.injectFault({
        op: ['open', 'create'],
        errno: 'EMFILE',
        times: Infinity,
      }),
  },
  { name: 'has failed a sync', kind: 'sync', strike: ({ victim }) => victim.machine.failSync() },
  {
    name: 'keeps corrupting its files',
    kind: 'corrupt',
    isForStores: true,
    strike: keepCorrupting,
  },
  {
    name: 'cannot read its tables and values',
    kind: 'corrupt',
    isForStores: true,
    strike: ({ victim }) => {
      for (const path of ['.sst', '.vlog']) {
        victim.machine.disk.injectFault({ op: 'read', path, errno: 'EIO', times: Infinity });
      }
    },
  },
  {
    name: 'has lost its disk',
    kind: 'image',
    isForStores: true,
    strike: ({ cluster, victim }) => {
      cluster.hold(victim);
      cluster.wipe(victim);
      cluster.release(victim, 0);
    },
  },
  { name: 'is set back to an old image', kind: 'image', isForStores: true, strike: setBack },
  {
    name: 'and all other stores have full disks',
    kind: 'full',
    isForStores: true,
    round: readAndDelete,
    strike: ({ cluster, random }) => {
      for (const store of cluster.stores) leaveRoom(store, (300 + random.below(200)) * KIB);
    },
  },
];

/** The seeds form rounds of this length. The last two of a round have a lasting fault, and no membership drill. */
const SEEDS_PER_ROUND = 6;

/** Runs the lasting fault of this seed, if it has one. `storm` is the finished world of the seed. @throws Violation */
export async function maybeRunLastingFault(storm: World, kinds: readonly FaultKind[], counts: Counts): Promise<void> {
  if (!kinds.includes('lasting')) return;
  if (kinds.length > 1 && storm.seed % SEEDS_PER_ROUND < SEEDS_PER_ROUND - 2) return;
  const world = storm.again();
  // With no other kind named, all faults are allowed.
  const allowed = LASTING_FAULTS.filter(({ kind }) => kinds.length === 1 || kinds.includes(kind));
  if (allowed.length === 0) return;
  counts.lastingFaults++;
  await runLastingFault(world, pick(world.random('lasting fault'), ...allowed));
}

/** Starts a cluster, and checks that it serves its clients in spite of the fault. @throws Violation */
export async function runLastingFault(world: World, fault: LastingFault): Promise<void> {
  world.note('a new cluster begins, for a lasting fault');
  const random = world.random('scene');
  const hasPd = fault.needsPd === true || random.chance(1, 2);
  const isOfPd = hasPd && fault.isForStores !== true && random.chance(1, 2);
  // With PD there are two regions, which PD may balance.
  const run = new SimRun(world, {
    ...drawQuietPlan(random),
    pdMembers: isOfPd ? 3 : Number(hasPd),
    cuts: hasPd ? ['m'] : [],
    isSpread: hasPd && random.chance(1, 2),
  });
  const { cluster } = run;
  const { stores, pdMembers } = cluster;
  const [sort, counterparts] = isOfPd ? [pdMembers, stores] : [stores, pdMembers];
  const strike = (): string => {
    cluster.endBootstrap();
    const leader = isOfPd ? (cluster.pdLeader ?? pdMembers[0]) : cluster.leader;
    const victim = leader !== undefined && random.chance(3, 4) ? leader : pick(random, ...sort);
    // The victim may exit with a disk error. The supervisor then restarts it, as a service manager would.
    victim.excuses++;
    const peers = sort.filter((node) => node !== victim);
    fault.strike({ world, cluster, victim, peers, counterparts, random });
    return `${victim.machine.name} ${fault.name}`;
  };
  try {
    cluster.startAll();
    await new ServiceCheck(run, hasPd ? ['a', 'z'] : ['a']).run(strike, fault.round);
  } finally {
    run.stopAll();
  }
}
