/** Formats the stats of a cluster: its totals, the load of each store, and the storage engine of each store. */

import { formatBytes, formatCount, formatCountOf } from '../../base/text/units.js';
import { listAt, numberAt, type ShownStats, textAt } from '../../env/metrics/stats-fields.js';
import { fieldLines } from '../format/fields.js';
import { right, type Row, type Table } from '../format/table.js';
import { type ClusterSample, storeTable } from '../top/cluster-view.js';
import { bytes, count, sumOf } from './stats-text.js';

/** The result of `nokv stats --cluster`, as --json prints it. */
export interface ClusterReport extends Omit<ClusterSample, 'stores' | 'top_regions'> {
  readonly stores: readonly (ClusterSample['stores'][number] & {
    readonly stats: ShownStats | null;
  })[];
}

export function clusterSections(report: ClusterReport): (string[] | Table)[] {
  const { stores, reads_per_second: reads, writes_per_second: writes } = report;
  return [
    fieldLines([
      ['state', report.state],
      [
        'size',
        `about ${formatBytes(report.bytes)} in ${formatCountOf(report.regions, 'region')}, counting one replica of each`,
      ],
      ['stores', `${report.stores_up} of ${stores.length} up`],
      ['PD', report.control_plane],
      ['rows/s', `${formatCount(reads)} read, ${formatCount(writes)} written`],
    ]),
    storeTable(stores),
    {
      columns: ['STORE', ...['TABLES', 'VALUE LOG', 'WAL', 'RAFT LOG', 'R-AMP', 'STALLS'].map(right), 'PRESSURE'],
      rows: stores.flatMap(({ id, stats }) => (stats === null ? [] : [engineRow(id, stats)])),
    },
  ];
}

function engineRow(storeId: number, stats: ShownStats): Row {
  const levels = listAt(stats, 'lsm.levels');
  return [
    storeId,
    bytes(sumOf(levels, 'size_bytes')),
    bytes(numberAt(stats, 'value_log.bytes')),
    bytes(numberAt(stats, 'wal.bytes')),
    bytes(numberAt(stats, 'raft.log_bytes')),
    count(sumOf(levels, 'read_amp')),
    count(numberAt(stats, 'write.stall_count')),
    textAt(stats, 'write.throttle_mode'),
  ];
}
