/**
 * The JSON that PD sends to its dashboard page. The page and views.ts share these types. Keys are formatted for
 * display.
 */

import type { ReportedOperator, ReportedStore, StoresReport } from '../../rpc/messages/pd.js';

export type { ReportedOperator, ReportedStore };

export interface ClusterView extends StoresReport {
  readonly clusterId: string;
  /** The regions in key order. Each is a tuple, which keeps the response small for ten thousand regions. */
  readonly regions: readonly RegionView[];
  /** The totals of the regions that the list leaves out. Absent if it is complete. */
  readonly unlisted?: Readonly<Record<'regions' | 'problems' | 'bytes' | 'writes' | 'reads', number>>;
  /** One line for each of the first `snapshots`. */
  readonly snapshotLines: readonly string[];
  /** The alarms in the last report of each store. */
  readonly alarms: readonly AlarmView[];
  /** True if the user may not read all keys, so that the view shows none. */
  readonly hidesKeys?: boolean;
}

export interface AlarmView {
  readonly kind: string;
  readonly severity: 'failure' | 'warning';
  readonly text: string;
  readonly help: string;
  /** 0 if the age is unknown. */
  readonly ageMs: number;
}

export type RegionView = readonly [
  id: number,
  /** An empty string means that the range is unbounded on that side. */
  start: string,
  end: string,
  /** The store id of the leader, or 0 if there is none. */
  leader: number,
  stores: readonly number[],
  bytes: number,
  /** This and the next three fields are rates per second. */
  writes: number,
  reads: number,
  writtenBytes: number,
  readBytes: number,
  /** An empty string means that the region is healthy. */
  problem: string,
];

export interface TrafficView {
  readonly spanMs: number;
  /** The start of each span, in milliseconds since 1970. */
  readonly from: readonly number[];
  /** The start key of each row. The first row includes all keys before the second. */
  readonly starts: readonly string[];
  /**
   * One byte per row for each span, in base64. A byte b stands for a rate of about 2^(b / levelsPerDoubling) - 1 per
   * second.
   */
  readonly levels: string;
  readonly levelsPerDoubling: number;
}

/**
 * The last hour of the stores. Time is divided into slots, and every list of values has one entry per slot, oldest
 * first.
 */
export interface LoadView {
  readonly slotMs: number;
  /** The number of complete slots. */
  readonly slots: number;
  /**
   * The time since the last of them ended. The view has no wall time, so that a wrong clock in the cluster cannot
   * distort it.
   */
  readonly ageMs: number;
  /** True if the first slot is that in which this PD member became the leader. */
  readonly beginsWithTerm: boolean;
  readonly events: readonly LoadEvents[];
  /** The number of stores for which the history has no room. */
  readonly omittedStores: number;
  readonly stores: readonly StoreSeries[];
}

export type LoadEventKind = 'move' | 'election' | 'alarm';

/** The events of one kind in one slot. Their texts name no keys. */
export interface LoadEvents {
  readonly slot: number;
  readonly kind: LoadEventKind;
  readonly count: number;
  /** Describes the first few of them. */
  readonly texts: readonly string[];
}

/** All values are null in a slot without a report. */
export interface StoreSeries {
  readonly storeId: number;
  /** The store has belonged to the cluster from slot `from` up to slot `to`, exclusively. */
  readonly from: number;
  readonly to: number;
  /** Always empty. The page of a 0.10.0 member reads this list from the view of any leader. */
  readonly olderSlots: readonly never[];
  /** Per second. */
  readonly requests: readonly (number | null)[];
  /** The 99th percentile, or null without such a request. */
  readonly readMs: readonly (number | null)[];
  readonly writeMs: readonly (number | null)[];
  /** Every slot with a report has this value. */
  readonly diskBytes: readonly (number | null)[];
}

export interface NodesView {
  /** The wall time of the member that has collected the view. */
  readonly nowMs: number;
  /** The time that the latencies cover. 0 means that they cover the time since each node started. */
  readonly windowMs: number;
  /** The wall time of the last full backup, or 0 if none is known. */
  readonly lastBackupMs: number;
  /** The lag of the change log. Absent if no backup follower has reported it to a running store. */
  readonly logLagMs?: number | undefined;
  readonly members: readonly NodeRow[];
  readonly stores: readonly NodeRow[];
}

/** A store or PD member. The optional fields are absent if they do not apply, or if there is a `problem`. */
export interface NodeRow {
  readonly id: number;
  readonly address: string;
  readonly isMember: boolean;
  readonly problem: '' | 'no answer';
  readonly version?: string | undefined;
  readonly isLeader?: boolean | undefined;
  readonly certificate?: { readonly renewMs: number; readonly expiresMs: number } | undefined;
  readonly reads?: LatencyView | undefined;
  readonly writes?: LatencyView | undefined;
  readonly timestamps?: LatencyView | undefined;
}

export interface LatencyView {
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** A finding of the doctor. */
export interface FindingView {
  readonly id: string;
  readonly severity: 'error' | 'warning' | 'note';
  readonly summary: string;
  readonly evidence: readonly string[];
  readonly advice: string;
}
