/**
 * Derives the plan of a run from its seed: the cluster, its clients, and the kinds and frequency of faults. Each seed
 * disables some kinds (swarm testing), because one fault can mask bugs that appear only in its absence.
 */

import type { Prng } from '../../base/prng.js';
import { drawKnobs, type Knobs } from './hooks.js';
import type { LinkOptions } from './net/link.js';
import { pick } from './pick.js';
import { drawCuts } from './workloads/keys.js';

/** The kinds of `nokv sim --faults`. A run that names at most FEW_KINDS of them switches none off. */
export const FAULT_KINDS = [
  'kill', // One store or all stores die, at any time or before any call that changes the disk.
  'power', // The machines also lose their power, so unsynced data is lost, kept or torn.
  'freeze', // A process stands still or gets little CPU time.
  'cut', // Stores and clients are partitioned in one or both directions, or single links are cut.
  'reset', // Connections break.
  'slow', // Links are slow and lossy, or the syncs and reads of stores and PD are slow.
  'clock', // The wall clock jumps. Clocks have offsets and drift even without this kind.
  'sync', // A sync fails, and the machine reboots.
  // One or all disks are full for a while, or a store has no file descriptors. Where PD balances, disks are unequal.
  'full',
  'lose', // A disk is lost: one in a run, or one after another if an operator replaces them.
  'members', // An operator transfers leadership, and removes, adds and replaces peers.
  'migrate', // The cluster begins as an embedded database, whose migration is interrupted and sometimes rolled back.
  // The cluster has several regions and a PD, which suffers faults too. Without this kind, every cluster has one
  // region.
  'pd',
  'blackout', // All nodes die while commits are in flight. The stores return first, and PD some seconds later.
  'replies', // Replies to clients are lost, while a split moves the primary keys of their commits to a new region.
  'knobs', // The seed draws its own constants (hooks.ts), and deadlines expire at random during retries.
  'api', // The seed runs the workloads of api/ instead of the registers, the bank and the recorded transactions.
  'leap', // The clock of one store or PD member is days ahead for a while. Not together with `members`.
  'rebuild', // PD loses all its disks and starts again. Only in `api` seeds whose clocks are right.
  // The seed may end with a fault that never ends (check/service.ts), or with long outages (faults/outage-drills.ts).
  'lasting',
  'image', // Stores come back from older images of their disks, or with empty disks. Not together with `members`.
  'corrupt', // Bytes flip in the tables and value-log segments of one store. Not with an operator or a lost disk.
  'compact', // Operators run `nokv compact --cluster`, sometimes two at once, and interrupt it.
  'steer', // An administrator evicts leaders and pauses balancing, during the storm or in a drill (faults/steering.ts).
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];
/** The faults that are aimed at commits in flight. */
const COMMIT_FAULTS = ['blackout', 'replies'] as const;
export type CommitFault = (typeof COMMIT_FAULTS)[number];
/** The faults of time-storm.ts. */
const TIME_FAULTS = ['leap', 'rebuild'] as const;
export type TimeFault = (typeof TIME_FAULTS)[number];
/** These kinds change how the clients fare, and are drawn on top of a plan for the cluster. */
const CLIENT_KINDS = [
  ...COMMIT_FAULTS,
  ...TIME_FAULTS,
  'knobs',
  'api',
  'lasting',
  'image',
  'corrupt',
  'compact',
  'steer',
] as const;
/** The faults that strike at random times. The other kinds are aimed, or choose what a seed runs. */
export type StrikeKind = Exclude<FaultKind, 'members' | 'migrate' | (typeof CLIENT_KINDS)[number]>;

/** Every API seed reads and writes rows. It draws some of these workloads in addition. */
const API_WORKLOADS = ['counters', 'idle', 'watch', 'redis', 'extremes', 'outage'] as const;
export type ApiWorkload = (typeof API_WORKLOADS)[number];

export interface ApiPlan {
  readonly workloads: readonly ApiWorkload[];
  /** True if all machines know the time of day, so that the checker knows when rows must expire. */
  readonly hasTrueClocks: boolean;
}

export interface Plan extends ClusterPlan {
  /** Undefined if the clients use registers, the bank and recorded transactions. */
  readonly api: ApiPlan | undefined;
  readonly commitFaults: readonly CommitFault[];
  readonly timeFaults: readonly TimeFault[];
  /** True if disks are set back or wiped (faults/disk-storm.ts), unless the run has an operator. */
  readonly hasOldImages: boolean;
  /** True if the files of one store get corrupt (faults/corruption-storm.ts). */
  readonly hasCorruption: boolean;
  /** True if operators compact the stores (faults/compaction-storm.ts). */
  readonly hasCompactions: boolean;
  /** The timeout of a client's calls. */
  readonly timeoutMs: number;
  readonly knobs: Knobs;
  /** The chance of an injected event at each point that offers one, out of 100. */
  readonly buggifyPercent: number;
}

interface ClusterPlan {
  readonly stores: number;
  readonly clients: number;
  readonly keys: number;
  /** The average pause of a client between two calls. */
  readonly pauseMs: number;
  readonly link: LinkOptions;
  readonly faults: readonly StrikeKind[];
  /** True if an operator changes the membership during the run. */
  readonly hasOperator: boolean;
  /** True if the first store is migrated from an embedded database, and the operator adds the others. */
  readonly isMigrated: boolean;
  /** First keys of all regions but the first, ascending; empty: one region has all keys. */
  readonly cuts: readonly string[];
  /** The number of PD members, or 0 for a cluster without PD. */
  readonly pdMembers: number;
  /** True if recorded transactions request serializable isolation. */
  readonly isSerializable: boolean;
  /** The average interval between splits during the storm, or 0 for no splits. */
  readonly splitEveryMs: number;
  /** True if each region is on a subset of the stores and PD rebalances the replicas. */
  readonly isSpread: boolean;
  /** True if each initial region has one replica only, on the stores in turn. */
  readonly isUnreplicated?: boolean;
  /** The average interval between faults. */
  readonly faultEveryMs: number;
  /** How long faults go on. */
  readonly stormMs: number;
  /** The maximum error of a machine's wall clock. */
  readonly wallOffsetMsMax: number;
  readonly driftPpmMax: number;
  readonly syncUs: number;
}

/**
 * The percentage of seeds that enable each fault kind. If the user selected only a few kinds, all of them are enabled.
 */
const KIND_PERCENT = 60;
export const FEW_KINDS = 3;
/** The maximum number of initial regions. */
const REGIONS_MAX = 8;
const LOSS_MAX = 10;
export const SPREAD_STORES = 5;
/** The number of replicas of a region that is not placed on all stores. */
export const SPREAD_REPLICAS = 3;

export const USUAL_TIMEOUT_MS = 5000;

const isStrike = (kind: FaultKind): kind is StrikeKind => kind !== 'members' && kind !== 'migrate';

/** About how long a transaction across regions takes without faults, in milliseconds. */
export function commitMsOf({ link, syncUs }: Plan): number {
  return Math.ceil((20 * (link.delayUs + link.jitterUs / 2) + 15 * syncUs) / 1000) + 5;
}

/** The number of replicas that each region should have. */
export const replicasOf = ({ isSpread, stores }: Plan): number => (isSpread ? SPREAD_REPLICAS : stores);

/** A rebuilt PD relies on the clocks for the timestamps that no report shows. */
export const mayRebuildPd = ({ timeFaults, pdMembers, api }: Plan): boolean =>
  timeFaults.includes('rebuild') && pdMembers > 0 && api?.hasTrueClocks === true;

/** Draws a plan that uses only the fault kinds in `allowed`. */
export function drawPlan(random: Prng, allowed: readonly FaultKind[], stormMs: number): Plan {
  const ofCluster = allowed.filter((kind) => !CLIENT_KINDS.some((one) => one === kind));
  const cluster = drawCluster(random, ofCluster, stormMs);
  const has = (kind: FaultKind, percent: number): boolean =>
    allowed.includes(kind) && (allowed.length <= FEW_KINDS || random.chance(percent, 100));
  const isApi = has('api', 50);
  const hasKnobs = has('knobs', isApi ? 90 : 40);
  // Where an operator splits regions at random keys, the leaders also split some by themselves.
  const splitKnobs = cluster.splitEveryMs > 0 && !isApi ? { splitCheckMs: 2000 } : {};
  const plan = {
    ...cluster,
    // Busy clients on several regions cost the most CPU time. Where the API seeds cover those paths too, three clients
    // are enough.
    clients: allowed.includes('api') && cluster.pdMembers > 0 ? 3 : cluster.clients,
    api: isApi ? drawApi(random) : undefined,
    commitFaults: COMMIT_FAULTS.filter((kind) => has(kind, isApi ? 70 : 20)),
    timeoutMs: hasKnobs ? pick(random, 300, 600, 1000, 2000, 10_000) : USUAL_TIMEOUT_MS,
    knobs: { ...(hasKnobs ? drawKnobs(random, isApi) : {}), ...splitKnobs },
    buggifyPercent: hasKnobs ? pick(random, 0, 1, 1, 5) : 0,
    timeFaults: TIME_FAULTS.filter((kind) => has(kind, 50)),
    hasOldImages: has('image', 40),
  };
  // A region must keep a healthy majority, which a lost disk or an operator may take away.
  const mayCorrupt = !plan.hasOldImages && (isApi || !cluster.hasOperator);
  const hasCorruption = has('corrupt', 50) && mayCorrupt;
  // A simulated store has few replicas. These seeds hibernate as early as a large store does.
  const isEager = hasKnobs && random.chance(1, 2);
  return {
    ...plan,
    hasCorruption,
    hasCompactions: has('compact', 30),
    knobs: isEager ? { ...plan.knobs, fewReplicas: 0 } : plan.knobs,
  };
}

const WORKLOAD_PERCENT: Readonly<Record<ApiWorkload, number>> = {
  counters: 85,
  idle: 70,
  watch: 50,
  redis: 45,
  extremes: 40,
  outage: 50,
};

function drawApi(random: Prng): ApiPlan {
  const workloads = API_WORKLOADS.filter((name) => random.chance(WORKLOAD_PERCENT[name], 100));
  return { workloads, hasTrueClocks: random.chance(3, 4) };
}

function drawCluster(random: Prng, allowed: readonly FaultKind[], stormMs: number): ClusterPlan {
  const link: LinkOptions = {
    delayUs: pick(random, 30, 100, 500, 3000),
    jitterUs: pick(random, 20, 200, 2000, 10_000),
    bytesPerUs: pick(random, 10, 100, 1000),
    lossPerMille: pick(random, 0, 0, 1, 10, 50),
  };
  const isChosen = allowed.length <= FEW_KINDS;
  const strikes = allowed.filter(isStrike).filter((kind) => kind !== 'pd');
  const drawn = strikes.filter(() => random.chance(KIND_PERCENT, 100) || isChosen);
  const faults = drawn.length > 0 || strikes.length === 0 ? drawn : [pick(random, ...strikes)];
  const plan = {
    stores: pick(random, 3, 3, 3, 5),
    clients: 3 + random.below(6),
    keys: pick(random, 1, 3, 10, 30),
    pauseMs: pick(random, 5, 20, 60),
    link,
    faults,
    faultEveryMs: pick(random, 250, 500, 1000, 2000),
    stormMs,
    wallOffsetMsMax: pick(random, 0, 1000, 600_000),
    driftPpmMax: pick(random, 0, 200, 50_000),
    syncUs: pick(random, 50, 500, 5000),
  };
  // The order of the draws matters: new features draw last, so that seeds which do not use them keep their plans.
  const hasOperator = allowed.includes('members') && (isChosen || random.chance(1, 2));
  const isAlone = isChosen && !allowed.includes('pd');
  const isMigrated = allowed.includes('migrate') && (isAlone || (hasOperator && random.chance(1, 2)));
  const whole = { ...plan, hasOperator: hasOperator || isMigrated, isMigrated };
  const isSplit = allowed.includes('pd') && !isMigrated && (isChosen || random.chance(1, 2));
  if (!isSplit) {
    return {
      ...whole,
      cuts: [],
      pdMembers: 0,
      isSerializable: false,
      splitEveryMs: 0,
      isSpread: false,
    };
  }
  const hasPdFaults = isChosen || random.chance(KIND_PERCENT, 100);
  const cuts = drawCuts(random, plan.keys, 2 + random.below(REGIONS_MAX - 1));
  const drawnLast = {
    pdMembers: pick(random, 1, 3),
    isSerializable: random.chance(1, 2),
    splitEveryMs: random.chance(1, 3) ? pick(random, 500, 2000) : 0,
  };
  const isOneAtFirst = drawnLast.splitEveryMs > 0 && random.chance(1, 3);
  // An operator and the control plane would undo each other's work.
  const isSpread = !hasOperator && random.chance(1, 2);
  return {
    ...whole,
    ...drawnLast,
    isSpread,
    stores: isSpread ? SPREAD_STORES : plan.stores,
    // With more loss, some region would always be without a leader.
    link: { ...link, lossPerMille: Math.min(link.lossPerMille, LOSS_MAX) },
    faultEveryMs: 2 * plan.faultEveryMs,
    cuts: isOneAtFirst ? [] : cuts,
    faults: hasPdFaults ? [...faults, 'pd'] : faults,
  };
}

/** Three stores with a good network and true clocks, and no random faults. */
export function drawQuietPlan(random: Prng): Plan {
  return {
    ...drawPlan(random, [], 0),
    stores: 3,
    link: { delayUs: 100, jitterUs: 200, bytesPerUs: 100, lossPerMille: 0 },
    wallOffsetMsMax: 0,
    driftPpmMax: 0,
    syncUs: 500,
  };
}

/** The random faults that change no clock and lose no disk. */
export const CLOCKLESS_FAULTS: readonly FaultKind[] = [
  'kill',
  'power',
  'freeze',
  'cut',
  'reset',
  'slow',
  'sync',
  'full',
  'pd',
];
