/**
 * Reports the state of a migration, from the workdir's files and optionally from a running node: `nokv migrate plan`,
 * `status` and `report`.
 */

import { NokvError } from '../../base/errors.js';
import { livingMembersOf } from '../../base/files/living-members.js';
import { runSliced, type SliceOptions } from '../../base/time/sliced-work.js';
import type { NodeStatus } from '../../cluster/rpc/messages/status.js';
import type { Finding } from '../../engine/corruption/findings.js';
import { CLUSTER, PREPARING, readMode, SEEDED, STANDALONE } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { holderOf } from '../../env/lock/directory-lock.js';
import { createNodeEnv } from '../../env/node-env.js';
import { foreignOwner, writeObstacle } from '../../env/write-access.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import type { Credentials } from '../../library/client/credentials.js';
import { readRegions } from '../diagnose/inspect/stored-regions.js';
import { nextSteps } from './next-steps.js';
import { type Plan, type PlanFacts, planMigration } from './plan.js';
import { readProgress, resumeHint, type StoredProgress } from './progress-file.js';

/** The running node to query. If `address` is undefined, only the files are read. */
export interface NodeQuery {
  readonly address: string | undefined;
  /** The region id, or 0 for the one that the workdir records. */
  readonly region: number;
  readonly timeoutMs: number;
  readonly credentials: Credentials;
}

export interface Runtime {
  readonly addr: string;
  readonly region_id: number;
  /** True if the node reports the region at all. */
  readonly known: boolean;
  /** True if the node's peer is in the region's configuration. */
  readonly hosted: boolean;
  readonly leader: boolean;
  readonly local_peer_id: number;
  readonly leader_store_id: number;
  readonly leader_peer_id: number;
  readonly membership: readonly {
    readonly store_id: number;
    readonly peer_id: number;
    readonly role: string;
  }[];
  readonly applied_index: number;
}

export interface MigrationStatus {
  readonly workdir: string;
  readonly mode: string;
  readonly store_id: number | null;
  readonly region_id: number | null;
  readonly peer_id: number | null;
  readonly local_catalog_regions: number;
  readonly next: string;
  readonly resume_hint: string;
  readonly warnings: readonly string[];
  readonly checkpoint: StoredProgress | null;
  readonly runtime: Runtime | null;
  /** Why the queried node gave no `runtime`. */
  readonly runtime_error: string | null;
}

export type ReportStage = keyof typeof SUMMARIES;

export interface MigrationReport {
  readonly workdir: string;
  readonly mode: string;
  readonly stage: ReportStage;
  readonly summary: string;
  readonly ready_for_init: boolean;
  readonly ready_for_serve: boolean;
  readonly resume_hint: string;
  readonly next_steps: readonly string[];
  readonly plan: Plan | null;
  readonly status: MigrationStatus;
}

/**
 * `findings` are the results of a full check of the files, if one was run. @throws IoError if the directory is
 * unreadable
 */
export async function planWorkdir(
  workdir: string,
  findings?: readonly Finding[],
  { skipsValues, ...slices }: SliceOptions & Pick<PlanFacts, 'skipsValues'> = {},
): Promise<Plan> {
  const env = createNodeEnv({ keepAccessTimes: true });
  const path = settledPath(env.fs, workdir);
  const [holder, obstacle] = [holderOf(path, env.host), writeObstacle(path)];
  const owner = obstacle === undefined ? foreignOwner(path) : undefined;
  const members = await livingMembersOf(env, path);
  const facts = { holder, members, obstacle, owner, findings, skipsValues };
  return runSliced(planMigration(env, path, facts), env.clock, slices);
}

/** A node that does not answer is reported in `runtime_error`, and is no error. @throws CorruptionError, IoError */
export async function statusOf(workdir: string, node: NodeQuery): Promise<MigrationStatus> {
  return (await survey(workdir, node)).status;
}

/** Returns the status, and the commands that remain. */
async function survey(
  workdir: string,
  node: NodeQuery,
): Promise<{ status: MigrationStatus; steps: readonly string[] }> {
  const { fs, host } = createNodeEnv({ keepAccessTimes: true });
  const path = settledPath(fs, workdir);
  const mode = readMode(fs, path);
  const checkpoint = readProgress(fs, path);
  const isMember = mode.mode === SEEDED || mode.mode === CLUSTER;
  const warnings: string[] = [];
  const replicas = isMember ? await countReplicas(path, warnings) : [];
  const region = node.region === 0 ? (mode.regionId ?? 1) : node.region;
  const { runtime, runtime_error } = await queryRuntime(node, region);
  const { steps, next } = nextSteps(path, mode, {
    isServed: runtime !== null || (mode.mode === CLUSTER && holderOf(path, host) !== undefined),
    address: runtime?.addr,
    regions: replicas.length,
    replicas: runtime?.membership.length ?? replicas[0] ?? 1,
  });
  const status = {
    workdir: path,
    mode: mode.mode,
    store_id: mode.storeId ?? null,
    region_id: mode.regionId ?? null,
    peer_id: mode.peerId ?? null,
    local_catalog_regions: replicas.length,
    next,
    resume_hint: checkpoint === undefined ? '' : resumeHint(checkpoint, mode),
    warnings,
    checkpoint: checkpoint ?? null,
    runtime,
    runtime_error,
  };
  return { status, steps };
}

const KEEPS_HISTORY =
  'it keeps every version of a row, for the sake of those of the application: let them go with "nokv regions drop-history"';

/** Returns the number of replicas of each region that the workdir has. */
async function countReplicas(workdir: string, warnings: string[]): Promise<number[]> {
  try {
    const { regions } = await readRegions(workdir);
    if (regions.some(({ meta: region }) => region.keepsHistory)) warnings.push(KEEPS_HISTORY);
    return regions.map(({ meta: region }) => region.stores.size);
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    warnings.push(`its regions cannot be read: ${error.message}`);
    return [];
  }
}

async function queryRuntime(
  { address, timeoutMs, credentials }: NodeQuery,
  region: number,
): Promise<Pick<MigrationStatus, 'runtime' | 'runtime_error'>> {
  if (address === undefined) return { runtime: null, runtime_error: null };
  try {
    const status = await new ClusterAdmin([address], credentials).nodeStatus(address, {
      timeoutMs,
    });
    return { runtime: runtimeOf(address, status, region), runtime_error: null };
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return { runtime: null, runtime_error: error.message };
  }
}

function runtimeOf(address: string, { regions }: NodeStatus, regionId: number): Runtime {
  const region = regions.find((one) => one.regionId === regionId);
  const members = region?.members ?? [];
  const leaderStore = region?.leaderStore ?? 0;
  return {
    addr: address,
    region_id: regionId,
    known: region !== undefined,
    hosted: members.some(({ peerId }) => peerId === region?.peerId),
    leader: region?.role === 'leader',
    local_peer_id: region?.peerId ?? 0,
    leader_store_id: leaderStore,
    leader_peer_id: members.find(({ storeId }) => storeId === leaderStore)?.peerId ?? 0,
    membership: members.map(({ storeId, peerId, role }) => ({
      store_id: storeId,
      peer_id: peerId,
      role,
    })),
    applied_index: region?.applied ?? 0,
  };
}

const SUMMARIES = {
  'standalone-ready': 'a database of its own, ready to become a replica',
  'standalone-blocked': 'a database of its own; something stands in the way of a migration',
  'seed-preparing': 'a migration was begun and is not finished: run it again, or roll it back',
  'seed-ready': 'the first replica of a cluster that has not been served yet',
  'cluster-active': 'a replica of a cluster',
  unknown: 'in a mode that this version does not know',
};

/** @throws as statusOf */
export async function reportOf(workdir: string, node: NodeQuery): Promise<MigrationReport> {
  const { status, steps } = await survey(workdir, node);
  const isBegun = status.mode !== STANDALONE && status.mode !== PREPARING;
  const plan = isBegun ? null : await planWorkdir(workdir);
  const stage = stageOf(status.mode, plan);
  return {
    workdir: status.workdir,
    mode: status.mode,
    stage,
    summary: SUMMARIES[stage],
    ready_for_init: plan?.eligible === true,
    ready_for_serve: isBegun && status.store_id !== null && status.local_catalog_regions > 0,
    resume_hint: status.resume_hint,
    next_steps: steps,
    plan,
    status,
  };
}

function stageOf(mode: string, plan: Plan | null): ReportStage {
  switch (mode) {
    case STANDALONE:
      return plan?.eligible === true ? 'standalone-ready' : 'standalone-blocked';
    case PREPARING:
      return 'seed-preparing';
    case SEEDED:
      return 'seed-ready';
    case CLUSTER:
      return 'cluster-active';
    default:
      return 'unknown';
  }
}
