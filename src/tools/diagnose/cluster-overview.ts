/**
 * The parts of the cluster page that PD's leader does not know: the versions, latencies and certificates of all nodes,
 * the backups, and the doctor's findings. The member that serves the page collects them, only while the page is open,
 * and all viewers share the result.
 */

import type { Clock } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { FindingView, LatencyView, NodeRow, NodesView } from '../../cluster/pd/dashboard/view-types.js';
import { type Call, labelOf, READ_CALLS, WRITE_CALLS } from '../../cluster/rpc/messages/calls.js';
import type { StoreAddress } from '../../cluster/rpc/messages/status.js';
import type { NodeSummary } from '../../cluster/rpc/node-views.js';
import { isPdStore, pdMemberOf } from '../../cluster/rpc/pd-region.js';
import { percentileMs } from '../../env/metrics/stats-fields.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import type { OverviewHost } from '../../server/pd/serve-pd.js';
import { ClusterSurveyor } from './cluster-surveyor.js';
import { backupsIn, fetchSummary, withSummaries } from './node-summaries.js';
import type { ClusterSurvey } from './survey.js';

const NODES_FRESH_MS = 4_000;
const FINDINGS_FRESH_MS = 15_000;
/** Latencies cover at least this time, once the page has been open for so long. */
const WINDOW_MS = 60_000;
/**
 * A survey decodes the status of every replica on the thread that also serves timestamps, so a larger cluster is not
 * surveyed.
 */
const SURVEYED_REGIONS_MAX = 2_000;

const READS = READ_CALLS.map(labelOf);
const WRITES = WRITE_CALLS.map(labelOf);
const TIMESTAMPS: readonly Call['kind'][] = ['timestamp'];

interface Sample {
  readonly ms: number;
  readonly summaries: ReadonlyMap<number, NodeSummary | undefined>;
}

/** Turns a survey into the doctor's findings. They are worded in a higher layer. */
export type Diagnose = (survey: ClusterSurvey) => readonly FindingView[];

/** Returns the functions that produce the views `nodes` and `findings`. */
export function overviewOf(
  host: OverviewHost,
  diagnose: Diagnose,
): { nodes: () => Promise<NodesView>; findings: () => Promise<readonly FindingView[]> } {
  const { clock } = host.credentials.env;
  const nodes = new NodeSampler(host);
  return {
    nodes: shared(clock, NODES_FRESH_MS, () => nodes.sample()),
    findings: shared(clock, FINDINGS_FRESH_MS, () => findingsOf(host, diagnose)),
  };
}

/** Runs `work` at most once at a time, and reuses its outcome for `freshMs`. */
function shared<T>(clock: Clock, freshMs: number, work: () => Promise<T>): () => Promise<T> {
  let last: Promise<T> | undefined;
  let staleMs = Infinity;
  return () => {
    if (last === undefined || clock.monotonicMs() >= staleMs) {
      staleMs = Infinity;
      last = work().finally(() => (staleMs = clock.monotonicMs() + freshMs));
    }
    return last;
  };
}

class NodeSampler {
  readonly #host: OverviewHost;
  readonly #admin: ClusterAdmin;
  /** Oldest first. Only the first one may be older than WINDOW_MS. */
  #samples: Sample[] = [];

  constructor(host: OverviewHost) {
    this.#host = host;
    this.#admin = new ClusterAdmin([], host.credentials);
  }

  async sample(): Promise<NodesView> {
    const { clock } = this.#host.credentials.env;
    const answers = await Promise.all(
      [...this.#host.members, ...this.#host.stores()].map(async (node) => {
        return { node, ...(await fetchSummary(this.#admin, node.address)) };
      }),
    );
    const ms = clock.monotonicMs();
    const first = this.#samples.findLastIndex((sample) => ms - sample.ms >= WINDOW_MS);
    this.#samples = this.#samples.slice(Math.max(0, first));
    const [base] = this.#samples;
    const summaries = new Map(answers.map(({ node, view }) => [node.storeId, view]));
    this.#samples.push({ ms, summaries });
    const rows = answers.map(({ node, view, error }): NodeRow => {
      if (error === undefined) return rowOf(node, view, base?.summaries.get(node.storeId));
      return { ...placeOf(node), problem: 'no answer' };
    });
    const views = answers.flatMap(({ view }) => view ?? []);
    const { nowMs, lastFullMs = 0, logLagMs } = backupsIn(views, clock.nowMs());
    return {
      nowMs,
      windowMs: base === undefined ? 0 : ms - base.ms,
      lastBackupMs: lastFullMs,
      logLagMs,
      members: rows.filter(({ isMember }) => isMember),
      stores: rows.filter(({ isMember }) => !isMember),
    };
  }
}

function placeOf({ storeId, address }: StoreAddress): Pick<NodeRow, 'id' | 'address' | 'isMember'> {
  const isMember = isPdStore(storeId);
  return { id: isMember ? pdMemberOf(storeId) : storeId, address, isMember };
}

function rowOf(node: StoreAddress, now: NodeSummary, earlier: NodeSummary | undefined): NodeRow {
  // The counters of a node that has restarted begin at 0 again.
  const before = earlier?.startedMs === now.startedMs ? earlier.latency : {};
  return {
    ...placeOf(node),
    problem: '',
    version: now.version,
    isLeader: now.isPdLeader,
    certificate: now.certificate,
    reads: latencyOf(READS, now.latency, before),
    writes: latencyOf(WRITES, now.latency, before),
    timestamps: latencyOf(TIMESTAMPS, now.latency, before),
  };
}

/**
 * Returns the percentiles of the calls between two readings, as upper bounds of buckets, or undefined if there was no
 * call.
 */
export function latencyOf(
  kinds: readonly string[],
  now: NodeSummary['latency'],
  before: NodeSummary['latency'],
): LatencyView | undefined {
  const [later, earlier] = [kinds.map((kind) => now[kind]), kinds.map((kind) => before[kind])];
  const [p50Ms, p99Ms] = [percentileMs(0.5, later, earlier), percentileMs(0.99, later, earlier)];
  return p50Ms === null || p99Ms === null ? undefined : { p50Ms, p99Ms };
}

async function findingsOf(host: OverviewHost, diagnose: Diagnose): Promise<readonly FindingView[]> {
  if (host.regionCount() > SURVEYED_REGIONS_MAX) {
    return [notChecked(`the cluster has more than ${SURVEYED_REGIONS_MAX} regions`)];
  }
  const cluster = host.members.map(({ address }) => address).join(',');
  try {
    const surveyor = ClusterSurveyor.asNode(cluster, host.credentials);
    const survey = await surveyor.survey();
    const { slowSeconds } = await withSummaries(surveyor.admin, survey, host.credentials.env.clock);
    // The page lists the alarms in a section of their own.
    return diagnose({ ...survey, slowSeconds }).filter(({ id }) => survey.alarms.every(({ kind }) => kind !== id));
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return [notChecked(error.message)];
  }
}

function notChecked(reason: string): FindingView {
  const summary = 'This page cannot run the checks of the doctor.';
  const advice = 'Run "nokv doctor --cluster".';
  return { id: 'not-checked', severity: 'note', summary, evidence: [reason], advice };
}
