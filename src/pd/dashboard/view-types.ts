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
