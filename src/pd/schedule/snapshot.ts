/**
 * A cluster at one moment, as far as it matters for where replicas and leaders belong. Schedulers are functions over it: they see nothing
 * else, and change nothing.
 */
import { MIB } from '../../base/limits.js';

export interface PicturedStore {
  readonly storeId: number;
  /** The machine. '': nobody says; then the store has one of its own. */
  readonly host: string;
  /** Since it reported last. */
  readonly silentMs: number;
  /** True if a recent report exists. `silentMs` does not show that: it restarts at 0 when PD has been away or has a new leader. */
  readonly isReporting: boolean;
  /** An operator empties it. */
  readonly isDrained: boolean;
  /** Of its disk; undefined: not known. */
  readonly freeBytes: number | undefined;
}

export interface PicturedRegion {
  readonly regionId: number;
  readonly bytes: number;
  /** Rows a second that its leader reads and writes for clients. */
  readonly load: number;
  /** Store id. 0: nobody leads. */
  readonly leader: number;
  /** True if no current leader reports the region, so that everything here may be out of date. */
  readonly isStale: boolean;
  /** Store ids. */
  readonly voters: readonly number[];
  /** Those of them that could lead at once: the leader hears them, and they have nearly all that it has. */
  readonly ready: readonly number[];
  /** Stores of members whose recent reports lack the replica: their disks were lost. */
  readonly lost: readonly number[];
  /** They get their copy, or are about to leave. */
  readonly learners: readonly number[];
  /** For how long its members have been these, as far as somebody has seen it. */
  readonly settledMs: number;
  /** The same of its range. */
  readonly unsplitMs: number;
}

export interface Picture {
  readonly stores: readonly PicturedStore[];
  /** In the order of their keys. */
  readonly regions: readonly PicturedRegion[];
}

/** What an operator wants of the schedulers. */
export interface ScheduleOptions {
  /** Of each region. */
  readonly replicas: number;
  /** A store that is silent for longer has died: others take its replicas. */
  readonly deadMs: number;
  /** Are stores that work evened out, too? */
  readonly isBalancing: boolean;
  /** Neighbours that were small for so long become one; */
  readonly mergeMs: number;
  /** but only where stores have so many regions on average: an operator may want a few small ones. */
  readonly regionsMin: number;
}

export const DEFAULT_SCHEDULE: ScheduleOptions = {
  replicas: 3,
  deadMs: 1_800_000,
  isBalancing: true,
  mergeMs: 3_600_000,
  regionsMin: 100,
};

/** Nothing goes to a store that is silent for longer. */
export const SILENT_MS = 10_000;

/** A region costs something, also when it is empty: its log, its heartbeats. So empty ones are spread, too. */
const REGION_COST = MIB;

/** What a replica counts for when stores are compared, bytes. */
export const weightOf = ({ bytes }: PicturedRegion): number => bytes + REGION_COST;
