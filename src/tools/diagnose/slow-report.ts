/** Collects the slow requests of a cluster or a process for `nokv slow`, and groups them. */

import { NokvError } from '../../base/errors.js';
import { isInternalName, splitCollectionKey } from '../../base/rows/collection-key.js';
import { callerText, HIDDEN_KEY, type SlowRecord } from '../../base/slow/slow-record.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { nodeNameOf } from '../../cluster/rpc/messages/alarm-text.js';
import { prefixOf, SLOW_VIEW, type SlowView } from '../../cluster/rpc/slow/slow-view.js';
import { listAt, numberAt, type ShownStats, valueAt } from '../../env/metrics/stats-fields.js';
import type { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import type { ClusterSurveyor } from './cluster-surveyor.js';
import { fetchSummary, nodesOf } from './node-summaries.js';

/** A record with the name of its node, and with its key and the key's prefix as text. */
export interface ShownRecord extends Omit<SlowRecord, 'family'> {
  readonly node: string;
  readonly prefix?: string | undefined;
  /** Set if the record begins before the requested time, so that its totals and its worst request may be older. */
  readonly has_earlier_requests?: true;
}

export interface SlowNode {
  readonly node: string;
  /** Why the records of the node are missing, or null. */
  readonly problem: string | null;
  /** A node keeps its records in memory, so it has none from before its start. */
  readonly uptime_ms: number | null;
}

export interface SlowReport {
  readonly nodes: readonly SlowNode[];
  readonly records: readonly ShownRecord[];
}

/** @throws (rejects) as `ClusterSurveyor.survey` */
export async function collectSlowRequests(surveyor: ClusterSurveyor, sinceMs: number): Promise<SlowReport> {
  const survey = await surveyor.survey();
  const sorted = nodesOf(survey).sort((a, b) => a.storeId - b.storeId);
  const reports = await Promise.all(
    sorted.map(async ({ storeId, address, isUp }): Promise<SlowReport> => {
      const node = nodeNameOf(storeId);
      const view = isUp ? await fetchView(surveyor.admin, address) : 'it does not answer';
      return typeof view === 'string' ? missing(node, view) : reportOf(node, view, sinceMs);
    }),
  );
  // Only the leader of PD lists its members.
  if (survey.controlPlane === 'down') reports.push(missing('PD', 'it does not answer'));
  return { nodes: reports.flatMap(({ nodes }) => nodes), records: reports.flatMap(({ records }) => records) };
}

/** Returns the view of a node, or the reason why there is none. */
async function fetchView(admin: ClusterAdmin, address: string): Promise<SlowView | string> {
  const { view: summary, error } = await fetchSummary(admin, address);
  if (summary === undefined) return error.message;
  // An old store would pass the request on to PD, and return the records of PD as its own.
  if (summary.slowSeconds === undefined) return `it runs ${summary.version}, which is too old to record slow requests`;
  try {
    return JSON.parse((await admin.call('view', address, { kind: 'view', name: SLOW_VIEW })).json) as SlowView;
  } catch (failure) {
    if (!(failure instanceof NokvError)) throw failure;
    return failure.message;
  }
}

/** Returns the slow syncs and the stalls in the stats of a process. */
export function slowRequestsIn(stats: ShownStats, sinceMs: number, nowMs: number): SlowReport {
  if (!Array.isArray(valueAt(stats, 'write.slow'))) return missing('process', 'it reports no slow syncs or stalls');
  const records = listAt(stats, 'write.slow') as unknown as SlowRecord[];
  return reportOf('process', { nowMs, uptimeMs: numberAt(stats, 'uptime_ms') ?? 0, records }, sinceMs);
}

function missing(node: string, problem: string): SlowReport {
  return { nodes: [{ node, problem, uptime_ms: null }], records: [] };
}

function reportOf(node: string, { nowMs, uptimeMs, records }: SlowView, sinceMs: number): SlowReport {
  const shown = records
    .filter((record) => record.last_ms >= nowMs - sinceMs)
    .map(({ key, family: _, ...kept }): ShownRecord => {
      const hasEarlier = kept.count > 1 && kept.first_ms < nowMs - sinceMs;
      const record = hasEarlier ? { ...kept, has_earlier_requests: true as const } : kept;
      if (key === undefined) return { node, ...record };
      const bytes = Buffer.from(key, 'hex');
      return { node, ...record, key: keyText(bytes), prefix: keyText(prefixOf(bytes)) || undefined };
    });
  return { nodes: [{ node, problem: null, uptime_ms: uptimeMs }], records: shown };
}

/** The key of a collection follows its name, as in `[orders]1001`. */
function keyText(stored: Uint8Array): string {
  const split = splitCollectionKey(stored);
  if (split === undefined) return readableKey(stored);
  const names = split.names.filter((name) => !isInternalName(name)).map((name) => readableKey(Buffer.from(name)));
  return `[${names.join('/')}]${readableKey(split.key)}`;
}

const GROUP_NAMES = {
  client: callerText,
  call: ({ call }) => call,
  prefix: (record) => (record.is_key_hidden === true ? HIDDEN_KEY : record.prefix),
  cause: ({ cause }) => cause,
} as const satisfies Record<string, (record: ShownRecord) => string | undefined>;

export type Grouping = keyof typeof GROUP_NAMES;

export interface SlowGroup {
  /** Null for the records without a client or a prefix. */
  readonly name: string | null;
  readonly count: number;
  readonly total_ms: number;
  readonly total_bytes: number;
  /** The longest duration. */
  readonly duration_ms: number;
  /** The cause that has taken the most time, or `size` if the group has a large request. */
  readonly cause: SlowRecord['cause'];
  /** Where most of that cause comes from: the node, and the sender of large requests or the holder of a lock. */
  readonly node: string;
  readonly culprit: string | null;
}

export function groupRecords(records: readonly ShownRecord[], by: Grouping): SlowGroup[] {
  return [...Map.groupBy(records, (record) => GROUP_NAMES[by](record) ?? null)].map(([name, own]) => {
    const large = own.filter(({ cause }) => cause === 'size');
    const ofCause = large.length > 0 ? large : heaviest(own, ({ cause }) => cause);
    // An unknown holder, as after a change of the leader, must not hide a known one.
    const named = ofCause.filter((record) => culpritOf(record) !== undefined);
    const [top] = heaviest(named.length > 0 ? named : ofCause, (record) => `${record.node} ${culpritOf(record)}`);
    const { cause, node } = top as ShownRecord;
    return {
      name,
      count: sum(own, ({ count }) => count),
      total_ms: sum(own, (record) => record.total_ms),
      total_bytes: sum(own, (record) => record.total_bytes),
      duration_ms: own.reduce((longest, record) => Math.max(longest, record.duration_ms), 0),
      cause,
      node,
      culprit: culpritOf(top as ShownRecord) ?? null,
    };
  });
}

/** Returns the totals of each cause, longest first. `size` leads, because large requests cause the other waits. */
export function causesOf(records: readonly ShownRecord[]): SlowGroup[] {
  const rankOf = ({ cause }: SlowGroup): number => Number(cause === 'size');
  return groupRecords(records, 'cause').sort((a, b) => rankOf(b) - rankOf(a) || b.total_ms - a.total_ms);
}

const culpritOf = (record: ShownRecord): string | undefined =>
  callerText(record.cause === 'size' ? record : record.cause === 'lock' ? (record.holder ?? {}) : {});

type Weighed = Pick<SlowRecord, 'cause' | 'total_ms' | 'total_bytes'>;

const weightOf = (one: Weighed): number => (one.cause === 'size' ? one.total_bytes : one.total_ms);

const sum = <T>(items: readonly T[], of: (item: T) => number): number =>
  items.reduce((total, item) => total + of(item), 0);

/** Returns the records of the name that has the highest total weight. */
function heaviest(records: readonly ShownRecord[], nameOf: (record: ShownRecord) => string): ShownRecord[] {
  const groups = [...Map.groupBy(records, nameOf).values()];
  return groups.reduce((a, b) => (sum(b, weightOf) > sum(a, weightOf) ? b : a));
}

/**
 * Returns the `limit` heaviest records or groups. The causes take turns, because a few large requests would otherwise
 * vanish among the many that they have delayed.
 */
export function heaviestOfEachCause<T extends Weighed>(items: readonly T[], limit: number): T[] {
  return [...Map.groupBy(items, ({ cause }) => cause).values()]
    .flatMap((own) => own.sort((a, b) => weightOf(b) - weightOf(a)).map((item, rank) => ({ item, rank })))
    .sort((a, b) => a.rank - b.rank || b.item.total_ms - a.item.total_ms)
    .slice(0, limit)
    .map(({ item }) => item);
}
