/** The JSON that PD sends to its dashboard page. The page and views.ts share these types. Keys are formatted for display. */
import type { ReportedOperator, ReportedStore, StoresReport } from '../../rpc/messages/pd.js';

export type { ReportedOperator, ReportedStore };

export interface ClusterView extends StoresReport {
  readonly clusterId: string;
  /** The regions in key order. Each is a tuple, which keeps the response small for ten thousand regions. */
  readonly regions: readonly RegionView[];
  /** The totals of the regions that the list leaves out. Absent if it is complete. */
  readonly unlisted?: Readonly<
    Record<'regions' | 'problems' | 'bytes' | 'writes' | 'reads', number>
  >;
  /** One line for each of the first `snapshots`. A PD leader of an older release sends none. */
  readonly snapshotLines?: readonly string[];
  /** The alarms in the last report of each store. A PD leader of an older release sends none. */
  readonly alarms?: readonly AlarmView[];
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
  /** One byte per row for each span, in base64. A byte b stands for a rate of about 2^(b / levelsPerDoubling) - 1 per second. */
  readonly levels: string;
  readonly levelsPerDoubling: number;
}

export interface NodesView {
  /** The wall time of the member that has collected the view. */
  readonly nowMs: number;
  /** The time that the latencies cover. 0 means that they cover the time since each node started. */
  readonly windowMs: number;
  /** The wall time of the last full backup, or 0 if none is known. */
  readonly lastBackupMs: number;
  readonly members: readonly NodeRow[];
  readonly stores: readonly NodeRow[];
}

/** A store or PD member. The optional fields are absent if they do not apply, or if there is a `problem`. */
export interface NodeRow {
  readonly id: number;
  readonly address: string;
  readonly isMember: boolean;
  readonly problem: '' | 'no answer' | 'older release';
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
