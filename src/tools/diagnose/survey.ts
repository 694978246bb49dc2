/**
 * The input of `nokv doctor` and `nokv top`, as plain data. Collecting these facts is separate from evaluating them.
 */

import type { LogLevel } from '../../base/env.js';
import type { ActiveSteering } from '../../cluster/rpc/messages/active-steering.js';
import type { AlarmText } from '../../cluster/rpc/messages/alarm-text.js';
import type { ControlPlaneMember } from '../../cluster/rpc/messages/pd.js';
import type { Finding } from '../../engine/corruption/findings.js';

export interface DiskSurvey {
  /** Null if the operating system does not report free space. */
  readonly freeBytes: number | null;
  /** Writes are refused when less is free. */
  readonly reserveBytes: number;
}

export interface BackupSurvey {
  /** The wall time of the survey. */
  readonly nowMs: number;
  /** The wall time of the state in the last full backup, if one is recorded. */
  readonly lastFullMs: number | undefined;
  /** The age of the newest state that the change log can restore, if one is recorded. */
  readonly logLagMs: number | undefined;
  /** True if no node of a cluster has answered the question. */
  readonly isUnanswered?: boolean;
}

export interface IndexSurvey {
  /** The indexes that are not ready. */
  readonly unready: readonly {
    /** The names of the collection, from the top level down. */
    readonly collection: readonly string[];
    readonly name: string;
    readonly state: 'building' | 'rebuilding' | 'stale';
  }[];
  /** The collections whose upgrade has not finished. `rows` is the number of rows that have the new version. */
  readonly upgrades?: readonly {
    readonly collection: readonly string[];
    readonly from: number;
    readonly version: number;
    readonly rows: number;
  }[];
  /** The reasons why definitions could not be read. */
  readonly unchecked: readonly string[];
}

export interface WorkdirSurvey extends DiskSurvey {
  readonly path: string;
  /** An unused path next to the workdir. */
  readonly sparePath: string;
  /**
   * `copied`: the LOCK file was copied from another directory. `locked`: the holder is a process that is not visible
   * from here. `unreadable`: the manifest cannot be read.
   */
  readonly state: 'stopped' | 'running' | 'crashed' | 'copied' | 'locked' | 'restoring' | 'unreadable';
  /** The process that the LOCK file names; '' for none. */
  readonly holder: string;
  readonly role: 'standalone' | 'migrating' | 'node';
  /** True if the permissions let all users of the machine read the files. */
  readonly isReadableByAll: boolean;
  /** The files of the database that Git tracks. Git is asked only if a process may have the workdir open. */
  readonly trackedFiles: readonly string[];
  /** The findings about files, apart from the files that a rejoin has set aside. */
  readonly problems: readonly Finding[];
  /** The names of the folders in which `nokv stores rejoin` has set the earlier files aside. */
  readonly setAsideFolders: readonly string[];
  /** True if a rejoin has set only some of the files aside. */
  readonly isHalfSetAside: boolean;
  /** Absent if the rows were not read, or are corrupt, and for a node. */
  readonly indexes?: IndexSurvey | undefined;
  /**
   * The step that repairs the corruption of a node or of a migration, and the regions that each corrupt file affects.
   */
  readonly repair?: {
    readonly hint: string;
    readonly regions: ReadonlyMap<string, readonly number[]>;
  };
  readonly totalBytes: number;
  readonly walBytes: number;
  readonly orphanBytes: number;
  /** The bytes that `nokv compact` and `nokv vlog gc` would reclaim. 0 if the tables were not read. */
  readonly compactBytes: number;
  readonly collectBytes: number;
  /** Absent for the workdir of a node, whose backups are those of its cluster, and if the manifest cannot be read. */
  readonly backups?: BackupSurvey | undefined;
}

/** Rows per second, as counted by the region leaders. */
interface Load {
  readonly reads: number;
  readonly writes: number;
}

export interface StoreSurvey extends DiskSurvey, Load {
  readonly id: number;
  readonly address: string;
  /** `down` if the store does not respond. Otherwise the state that PD reports, or `up`. */
  readonly state: string;
  readonly regions: number;
  readonly leaders: number;
  readonly bytes: number;
  /** Set if the store has answered that its workdir is encrypted. */
  readonly isEncrypted?: true;
}

/**
 * `cut-off-peer`: a voter runs, but does not answer its leader. `few-voters`: a voter is missing, and the learner that
 * replaces it has not caught up yet.
 */
export type RegionTrouble =
  | 'no-leader'
  | 'down-peer'
  | 'cut-off-peer'
  | 'few-voters'
  | 'lagging'
  | 'few-replicas'
  | 'not-redundant'
  | 'old-lock';

export interface RegionSurvey extends Load {
  readonly id: number;
  /** Its first key, printable; '' for the first region. */
  readonly start: string;
  /** The id of the leader's store, or null if there is no leader. */
  readonly leader: number | null;
  readonly bytes: number;
  readonly troubles: readonly RegionTrouble[];
}

export interface ClusterSurvey {
  readonly stores: readonly StoreSurvey[];
  readonly regions: readonly RegionSurvey[];
  /**
   * The ids of the regions that have a replica down, or that lack a voter until the replacement of a lost replica has
   * caught up.
   */
  readonly degradedRegions: readonly number[];
  /** The key ranges that no responding store covers, in printable form. */
  readonly gaps: readonly string[];
  readonly controlPlane: 'up' | 'down' | 'none';
  /** The reason why PD is considered down. */
  readonly controlPlaneError: string;
  /** Empty if PD is down or a node is too old to report the members. */
  readonly controlPlaneMembers: readonly ControlPlaneMember[];
  /** The reasons why PD has too few voters, apart from members that are down. */
  readonly missingVotes: readonly string[];
  /** Descriptions of the moves that PD needs to make but cannot. */
  readonly blockedMoves: readonly string[];
  /** The pause of balancing and the leader evictions. Absent if there are none. */
  readonly steering?: ActiveSteering | undefined;
  /** The settings of the cluster that override the flags of its nodes. Absent if the survey did not ask. */
  readonly liveSettings?: { readonly snapshotRate: number | undefined; readonly logLevel: LogLevel | undefined };
  readonly clocks: ClockSurvey;
  /** The alarms of the stores and PD members that answer. */
  readonly alarms: readonly AlarmText[];
  readonly stalledRepairs: readonly StalledRepair[];
  /** The ids of the regions of which every voter is corrupt, so that none can repair the others. */
  readonly corruptRegions: readonly number[];
  /** The regions that have a leader and still failed their probe, with the reason. */
  readonly failedProbes: readonly { readonly regionId: number; readonly reason: string }[];
  /**
   * Describes the restore that keeps clients out of the cluster. Absent if there is none, or if the survey did not ask.
   */
  readonly restore?: string | undefined;
  /** The private files of nodes that all users of their machines may read. Absent if the survey did not ask. */
  readonly exposedFiles?: readonly string[] | undefined;
  /** Absent if the survey did not ask. */
  readonly backups?: BackupSurvey | undefined;
  /** The names of the PD members that have answered without a key. Absent if the survey did not ask. */
  readonly plainMembers?: readonly string[] | undefined;
  /** The folders in which encrypted stores have set plain files aside. Absent if the survey did not ask. */
  readonly plainFolders?: readonly string[] | undefined;
  /** The `slowSeconds` of the nodes' summaries, by the name of the node. Absent if the survey did not ask. */
  readonly slowSeconds?: Readonly<Record<string, number>> | undefined;
  /** Absent if the survey did not ask. */
  readonly indexes?: IndexSurvey | undefined;
  /** Descriptions of what the survey could not check. */
  readonly unchecked: readonly string[];
  /** Returns the output of `nokv regions explain`. Each call examines all regions. */
  explain(regionId: number): readonly string[];
}

export interface StalledRepair {
  /** 0 if the repair concerns several regions of a store. */
  readonly regionId: number;
  readonly reason: string;
}

/** Only differences of more than a few seconds count. */
export interface ClockSurvey {
  /** How far the cluster time is ahead of the clocks of the stores; 0: it is not. */
  readonly leadMs: number;
  /** Stores whose clocks differ from those of the others. `aheadMs` is negative for a clock that is behind. */
  readonly wrongClocks: readonly { readonly id: number; readonly aheadMs: number }[];
}
