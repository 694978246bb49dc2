/** The `nokv top` view of a cluster: its stores, and the unhealthy or busiest regions. */

import { formatBytes, formatDuration } from '../../base/text/units.js';
import type { LatencySampler, StoreLatency } from '../../tools/diagnose/store-latency.js';
import type { ClusterSurvey, RegionSurvey, StoreSurvey } from '../../tools/diagnose/survey.js';
import { right, shortened, type Table } from '../format/table.js';
import { bytes } from '../reports/stats-text.js';
import { surveyProblem } from '../reports/survey-problem.js';
import { type Metric, section, type View } from './view.js';

const REGIONS_SHOWN = 20;
const KEY_WIDTH = 20;

export type ClusterSample = ReturnType<typeof clusterSample>;

type TopSample = Omit<ClusterSample, 'stores'> & { stores: (ClusterSample['stores'][number] & StoreLatency)[] };

const METRICS: readonly Metric<TopSample>[] = [
  { name: 'READS/s', value: (sample) => sample.reads_per_second, format: String },
  { name: 'WRITES/s', value: (sample) => sample.writes_per_second, format: String },
  { name: 'STORES-UP', value: (sample) => sample.stores_up, format: String },
  { name: 'REGIONS', value: (sample) => sample.regions, format: String },
  { name: 'SIZE', value: (sample) => sample.bytes, format: formatBytes },
  { name: 'READ-P99', value: (sample) => highest(sample, 'read_p99_ms'), format: formatDuration },
  { name: 'WRITE-P99', value: (sample) => highest(sample, 'write_p99_ms'), format: formatDuration },
];

function highest({ stores }: TopSample, name: keyof StoreLatency): number | null {
  const known = stores.flatMap((store) => store[name] ?? []);
  return known.length === 0 ? null : Math.max(...known);
}

/** `survey` queries the cluster once, and `latencyOf` one of its stores. */
export function clusterView(survey: () => Promise<ClusterSurvey>, latencyOf: LatencySampler): View<TopSample> {
  const withLatency = async (store: ClusterSample['stores'][number]) => ({ ...store, ...(await latencyOf(store)) });
  const sample = async (): Promise<TopSample> => {
    const totals = clusterSample(await survey());
    return { ...totals, stores: await Promise.all(totals.stores.map(withLatency)) };
  };
  return { metrics: METRICS, sample, details };
}

/** Returns the totals of a survey, and the figures of its stores and busiest regions. */
export function clusterSample(survey: ClusterSurvey) {
  const { stores, regions } = survey;
  const total = (name: 'reads' | 'writes' | 'bytes'): number => regions.reduce((sum, region) => sum + region[name], 0);
  return {
    state: surveyProblem(survey) || 'ok',
    control_plane: survey.controlPlane,
    reads_per_second: total('reads'),
    writes_per_second: total('writes'),
    bytes: total('bytes'),
    regions: regions.length,
    stores_up: stores.filter(({ state }) => state !== 'down').length,
    stores: stores.map(storeSample),
    top_regions: [...regions]
      .sort(byUrgency)
      .slice(0, REGIONS_SHOWN)
      .map(({ reads, writes, ...region }) => ({
        ...region,
        reads_per_second: reads,
        writes_per_second: writes,
      })),
  };
}

function storeSample(store: StoreSurvey) {
  const { id, address, state } = store;
  const known = (value: number): number | null => (state === 'down' ? null : value);
  return {
    id,
    address,
    state,
    regions: known(store.regions),
    leaders: known(store.leaders),
    reads_per_second: known(store.reads),
    writes_per_second: known(store.writes),
    bytes: known(store.bytes),
    free_bytes: store.freeBytes,
  };
}

function byUrgency(a: RegionSurvey, b: RegionSurvey): number {
  return (
    Number(b.leader === null) - Number(a.leader === null) ||
    b.troubles.length - a.troubles.length ||
    b.reads + b.writes - a.reads - a.writes
  );
}

/** Returns the table of the stores and their load. */
export function storeTable(stores: readonly ClusterSample['stores'][number][]): Table {
  return {
    columns: ['STORE', 'ADDRESS', 'STATE', ...['LEADS', 'READS/s', 'WRITES/s', 'SIZE', 'FREE'].map(right)],
    rows: stores.map((store) => [
      store.id,
      store.address,
      store.state,
      store.regions === null ? '-' : `${store.leaders ?? 0}/${store.regions}`,
      store.reads_per_second ?? '-',
      store.writes_per_second ?? '-',
      bytes(store.bytes),
      bytes(store.free_bytes),
    ]),
  };
}

async function details({ stores, top_regions: regions }: TopSample): Promise<string[]> {
  const { columns, rows } = storeTable(stores);
  const p99 = (ms: number | null): string => (ms === null ? '-' : formatDuration(ms));
  const latencies = stores.map((store) => [p99(store.read_p99_ms), p99(store.write_p99_ms)]);
  return [
    ...(await section(
      [...columns, right('R-P99'), right('W-P99')],
      rows.map((row, i) => [...row, ...(latencies[i] ?? [])]),
    )),
    ...(await section(
      ['REGION', 'FROM', ...['LEADER', 'READS/s', 'WRITES/s', 'SIZE'].map(right), 'STATE'],
      regions.map((region) => [
        region.id,
        shortened(region.start, KEY_WIDTH) || '-',
        region.leader ?? '-',
        region.reads_per_second,
        region.writes_per_second,
        bytes(region.bytes),
        region.troubles.join(',') || 'ok',
      ]),
    )),
  ];
}
