/** One row of the healing table: a new cluster of three stores, one PD member and two regions, and one fault on store 1. */
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { ClusterAdmin } from '../../../src/client/admin/cluster-admin.js';
import { observedRegions } from '../../../src/client/admin/cluster-status.js';
import { healthProblem } from '../../../src/diagnose/readiness.js';
import { type Cluster, withCluster } from '../../lib/cluster.js';
import { addressOf } from '../../lib/proxy.js';
import type { Fault } from './faults.js';
import { Load, SPLIT_KEY } from './load.js';

export interface Settings {
  readonly faultMs: number;
  readonly servedMsMax: number;
  readonly healthyMsMax: number;
  readonly port: number | undefined;
}

export interface Row {
  /** Undefined if the clients were still waiting when the fault ended. */
  servedMs?: number | undefined;
  healthyMs?: number | undefined;
  /** The number of acknowledged rows, all of which were read back. */
  writes: number;
  /** Why the row has failed, or ''. */
  problem: string;
}

const ENGINE_OPTIONS = fileURLToPath(new URL('engine.toml', import.meta.url));
const REPLICAS = 3;
/** How long the clients run before the fault. */
const WARM_UP_MS = 1_000;
const POLL_MS = 200;
const SETUP_MS_MAX = 120_000;

export async function runRow(
  fault: Fault,
  role: 'leader' | 'follower',
  settings: Settings,
): Promise<Row> {
  const row: Row = { writes: 0, problem: '' };
  const options = {
    port: settings.port,
    splitKeys: [SPLIT_KEY],
    proxied: 'all',
    storeFlags: ['--options', ENGINE_OPTIONS],
    // The balancer would undo the choice of the leader.
    pdFlags: ['--no-balance'],
  } as const;
  const run = async (cluster: Cluster): Promise<void> => {
    // The client learns the other stores from the victim, which so becomes its first choice for requests that any store can answer.
    const load = await Load.connect(cluster.addresses.slice(0, 1));
    try {
      await setUp(cluster, load, fault, role === 'leader' ? 1 : 2);
      await measure(cluster, load, fault, settings, row);
    } catch (error) {
      cluster.problem ??= messageOf(error);
    }
    await load.close();
  };
  await withCluster(options, run).catch((error: unknown) => (row.problem = messageOf(error)));
  return row;
}

async function setUp(cluster: Cluster, load: Load, fault: Fault, leader: number): Promise<void> {
  await load.preload();
  await fault.prepare?.(cluster, cluster.stores[0]!);
  await untilHealthy(cluster, SETUP_MS_MAX);
  const admin = new ClusterAdmin(cluster.addresses);
  for (const { regionId } of observedRegions(await admin.statuses()))
    await admin.transferLeader(regionId, leader);
  load.start();
  await pause(WARM_UP_MS);
}

async function measure(
  cluster: Cluster,
  load: Load,
  fault: Fault,
  settings: Settings,
  row: Row,
): Promise<void> {
  const victim = cluster.stores[0]!;
  const struckMs = performance.now();
  await fault.strike(cluster, victim);
  const observe = async (): Promise<void> => {
    await pause(settings.faultMs);
    const sinceMs = load.servedSinceMs;
    row.servedMs = sinceMs === undefined ? undefined : Math.round(Math.max(0, sinceMs - struckMs));
  };
  const observing = observe();
  let endedMs = struckMs;
  if (fault.end !== undefined) {
    await observing;
    endedMs = performance.now();
    await fault.end(cluster, victim);
  }
  try {
    await untilHealthy(cluster, settings.healthyMsMax);
    row.healthyMs = Math.round(performance.now() - endedMs);
  } finally {
    await observing;
    await load.stop();
    await load.verify();
    row.writes = load.acknowledged.length;
    if (load.violation !== undefined) cluster.problem = load.violation;
  }
  // Clients that were still waiting at the end have waited for at least the whole fault.
  if ((row.servedMs ?? settings.faultMs) >= settings.servedMsMax)
    throw new Error('the clients were not served in time');
}

/** @throws if the cluster is still unhealthy after `timeoutMs` */
async function untilHealthy(cluster: Cluster, timeoutMs: number): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  for (;;) {
    const problem = await replicaProblem(cluster).catch(messageOf);
    if (problem === '') return;
    if (cluster.problem !== undefined || performance.now() > endMs)
      throw new Error(`not healthy: ${problem}`);
    await pause(POLL_MS);
  }
}

/**
 * Returns '' if no node has an alarm, and every region has three voters with equal digests. The digests read every row, so they also
 * make a follower notice a corrupt block without waiting for its scrub.
 */
async function replicaProblem(cluster: Cluster): Promise<string> {
  const statuses = await cluster.statuses(cluster.stores);
  const problem = healthProblem(statuses);
  if (problem !== '') return problem;
  for (const [name, status] of statuses) {
    const [alarm] = status?.alarms ?? [];
    if (alarm !== undefined) return `${name} has the alarm ${alarm.kind}`;
  }
  const regions = observedRegions(statuses);
  for (const { regionId, best, replicas } of regions) {
    const voters = best.status.members.filter(
      ({ role, peerId }) =>
        role === 'voter' && replicas.some(({ status }) => status.peerId === peerId),
    );
    const active = best.status.progress.filter(({ isActive }) => isActive);
    if (Math.min(voters.length, active.length) < REPLICAS)
      return `region ${regionId} lacks a voter`;
  }
  const { replicas } = await new ClusterAdmin(cluster.stores.map(addressOf)).digest();
  const bad = replicas.find((one) => one.problem !== '' || one.difference !== undefined);
  if (bad !== undefined)
    return `region ${bad.region} on store ${bad.storeId}: ${bad.problem || 'its rows differ'}`;
  return replicas.length === REPLICAS * regions.length ? '' : 'a replica has no digest';
}

const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);
