/**
 * The input of the schedulers: an immutable snapshot of the stores and regions, and the scheduling options. Schedulers
 * are pure functions of this input.
 */

import { MIB } from '../../../base/limits.js';

/**
 * What a store holds: the weight and number of its voters, the number of its leaders, and their load in rows per
 * second.
 */
export interface StoreTotals {
  bytes: number;
  replicas: number;
  leaders: number;
  load: number;
}

/** The disk of a store, from its recent reports (disk-history.ts). */
export interface DiskInfo {
  /** The size of the store's files. */
  readonly bytes: number;
  /** That size plus the free space. */
  readonly capacity: number;
  /** The lowest and the highest capacity of the last minutes. */
  readonly capacityMin: number;
  readonly capacityMax: number;
  /** The bytes on disk for each byte of replica weight, without the bytes of replicas that have just left. */
  readonly amplification: number;
}

export interface StoreInfo {
  readonly storeId: number;
  /** The name of the machine. A store with an empty name counts as the only store on its host. */
  readonly host: string;
  /** The time since the store last reported. */
  readonly silentMs: number;
  /**
   * True if a recent report exists. `silentMs` does not show that: it restarts at 0 when PD has been away or has a new
   * leader.
   */
  readonly isReporting: boolean;
  /** True if an operator is draining the store. */
  readonly isDrained: boolean;
  /**
   * True if the store hands its leaderships away, because its disk or its connection to PD has a fault, or because an
   * administrator keeps leaders off it.
   */
  readonly isUnfit?: boolean | undefined;
  /**
   * True if the regions that this store leads may be far larger than it reports, because it has yet to sample some
   * tables.
   */
  readonly hasGuessedSizes?: boolean | undefined;
  /** The free disk space, or undefined if it is unknown. */
  readonly freeBytes: number | undefined;
  /** Undefined if the store does not report both its size and its free space. */
  readonly disk?: DiskInfo | undefined;
  /** True if the store has the alarm `disk-full`. A quota can cause that on a disk with free space. */
  readonly isFull?: boolean | undefined;
  /** The totals over all regions of the cluster. If absent, the snapshot has all regions, and the plan counts them. */
  readonly totals?: Readonly<StoreTotals>;
}

export interface RegionInfo {
  readonly regionId: number;
  readonly bytes: number;
  /** The rows per second that the leader reads and writes for clients. */
  readonly load: number;
  /** The store id of the leader, or 0 if there is none. */
  readonly leader: number;
  /** True if no current leader reports the region, so that everything here may be out of date. */
  readonly isStale: boolean;
  /** The store ids of the voters. */
  readonly voters: readonly number[];
  /**
   * The voters that could take over the leadership at once: they respond to the leader, and have nearly all of its log.
   */
  readonly ready: readonly number[];
  /** Stores of members whose recent reports lack the replica: their disks were lost. */
  readonly lost: readonly number[];
  /** The store ids of the learners. A learner is either catching up or about to be removed. */
  readonly learners: readonly number[];
  /** How long PD has seen the region with its current members. */
  readonly settledMs: number;
  /** The time since the Raft snapshot for one of the learners last advanced, if a store has reported that. */
  readonly snapshotIdleMs?: number | undefined;
  /** How long PD has seen the region with its current range. */
  readonly unsplitMs: number;
}

export interface ClusterSnapshot {
  readonly stores: readonly StoreInfo[];
  /** Adjacent regions in key order, possibly followed by other regions that have a running operator. */
  readonly regions: readonly RegionInfo[];
}

/** The scheduling settings, from the flags of `nokv pd`. */
export interface ScheduleOptions {
  /** The target number of replicas per region. */
  readonly replicas: number;
  /** A store that is silent for longer than this counts as dead, and its replicas are rebuilt on other stores. */
  readonly deadMs: number;
  /** If false, PD only repairs, drains and separates hosts. It neither balances nor merges. */
  readonly isBalancing: boolean;
  /** True while an administrator has paused balancing. A disk may fill meanwhile, so PD still relieves it. */
  readonly isPaused?: boolean;
  /** Small adjacent regions are merged once their ranges have been unchanged for this long. */
  readonly mergeMs: number;
  /** The largest combined size of two regions that are merged. */
  readonly mergeBytes: number;
  /**
   * Regions are merged only if stores hold at least this many replicas on average, because an operator may want a few
   * small regions.
   */
  readonly regionsMin: number;
  /**
   * The most operators whose snapshots one store sends or receives at a time. Balancing and merging may use half of
   * them.
   */
  readonly snapshotsMax: number;
  /** The free space that a store keeps even on the smallest disk. Only simulated stores keep less than the default. */
  readonly reserveBytesMin: number;
}

export const DEFAULT_SCHEDULE: ScheduleOptions = {
  replicas: 3,
  deadMs: 1_800_000,
  isBalancing: true,
  mergeMs: 3_600_000,
  mergeBytes: 16 * MIB,
  regionsMin: 100,
  snapshotsMax: 32,
  reserveBytesMin: 8 * MIB,
};

/**
 * Returns `mergeBytes` for a split threshold. It is far below that threshold, so that a merged region is not split
 * again.
 */
export function mergeBytesFor(regionBytes: number): number {
  return Math.min(DEFAULT_SCHEDULE.mergeBytes, regionBytes / 6);
}

/** A store that is silent for longer than this receives no replicas or leaders. */
export const SILENT_MS = 10_000;

/** The size that is added to every region for its log and heartbeats, so that empty regions are balanced too. */
const REGION_COST = MIB;

/** The weight of a replica in bytes, for comparing stores. */
export const weightOf = ({ bytes }: Pick<RegionInfo, 'bytes'>): number => bytes + REGION_COST;
