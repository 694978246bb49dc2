/** What the page of the control plane is told, as JSON: the page and views.ts share these types. Keys are text for people. */
import type {
  ReportedOperator,
  ReportedStore,
  StoresReport,
} from '../../rpc/messages/stores-report.js';

export type { ReportedOperator, ReportedStore };

export interface ClusterView extends StoresReport {
  readonly clusterId: string;
  /** In the order of their keys. Lists, for there may be ten thousand. */
  readonly regions: readonly RegionView[];
}

export type RegionView = readonly [
  id: number,
  /** '': no bound. */
  start: string,
  end: string,
  /** Store id; 0: none leads. */
  leader: number,
  stores: readonly number[],
  bytes: number,
  /** These four a second. */
  writes: number,
  reads: number,
  writtenBytes: number,
  readBytes: number,
  /** '': none. */
  problem: string,
];

export interface TrafficView {
  readonly spanMs: number;
  /** Wall time at which each span begins. */
  readonly from: readonly number[];
  /** Where the rows begin; the first one has all keys before the second. */
  readonly starts: readonly string[];
  /** Span by span a byte for each row, in base64: b stands for about 2^(b / levelsPerDoubling) - 1 a second. */
  readonly levels: string;
  readonly levelsPerDoubling: number;
}
