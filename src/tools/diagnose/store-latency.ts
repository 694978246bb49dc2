/** Samples the latencies of the stores for `nokv top`. */

import { type Call, labelOf, READ_CALLS, WRITE_CALLS } from '../../cluster/rpc/messages/calls.js';
import type { NodeSummary } from '../../cluster/rpc/node-views.js';
import { p99Ms } from '../../env/metrics/stats-fields.js';
import type { ClusterSurveyor } from './cluster-surveyor.js';
import { fetchSummary } from './node-summaries.js';
import type { StoreSurvey } from './survey.js';

/** The percentiles of the requests since the previous sample. They are null without requests, or without an answer. */
export interface StoreLatency {
  readonly read_p99_ms: number | null;
  readonly write_p99_ms: number | null;
}

export type LatencySampler = (store: Pick<StoreSurvey, 'id' | 'address' | 'state'>) => Promise<StoreLatency>;

export function latencySampler(surveyor: ClusterSurveyor): LatencySampler {
  const previous = new Map<number, NodeSummary | undefined>();
  return async ({ id, address, state }) => {
    const before = previous.get(id);
    const now = state === 'down' ? undefined : (await fetchSummary(surveyor.admin, address)).view;
    previous.set(id, now);
    return { read_p99_ms: p99Between(READ_CALLS, before, now), write_p99_ms: p99Between(WRITE_CALLS, before, now) };
  };
}

function p99Between(kinds: readonly Call['kind'][], before?: NodeSummary, now?: NodeSummary): number | null {
  if (before === undefined || now === undefined) return null;
  const histograms = ({ latency }: NodeSummary): unknown[] => kinds.map((kind) => latency[labelOf(kind)]);
  // The counters of a store that has restarted begin at 0 again.
  return p99Ms(histograms(now), before.startedMs === now.startedMs ? histograms(before) : []);
}
