/**
 * Changes the replicas of a migrated database, for `nokv migrate expand`, `transfer-leader` and `remove-peer`. The work
 * is done by ClusterAdmin; this file adds the progress file.
 */

import { hasCode, IoError, NokvError } from '../../base/errors.js';
import { causeClause } from '../../base/text/one-statement.js';
import { Poller } from '../../base/time/poll.js';
import type { RegionStatus } from '../../cluster/rpc/messages/status.js';
import { activeSteering, evictionLeftMs } from '../../cluster/rpc/messages/steering.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { createNodeEnv } from '../../env/node-env.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { plainStore } from '../../library/client/admin/conf-change.js';
import { type CopyProgress, STALL_MS } from '../../library/client/admin/copy-wait.js';
import { type ClusterFlags, credentialsOf } from '../../library/client/connect-to.js';
import { type Progress, type Stage, writeProgress } from './progress-file.js';

export interface Target {
  readonly storeId: number;
  /** The expected peer id, or 0 for whichever id the store chooses. */
  readonly peerId: number;
  /** If empty, the address that the cluster knows is used. */
  readonly address: string;
}

export interface ReplicaChangeOptions extends ClusterFlags {
  readonly region: number;
  /**
   * How long to wait for a change to complete. With 0, the change is only started. Undefined waits as long as a copy
   * advances.
   */
  readonly waitMs: number | undefined;
  /** The workdir whose progress file is updated, if any. */
  readonly workdir: string | undefined;
  /** Stops the waiting, but not the change. */
  readonly signal?: AbortSignal | undefined;
  /** Called about twice a second while a store receives its replica. */
  readonly onProgress?: ((progress: CopyProgress) => void) | undefined;
}

export interface ExpandedTarget {
  readonly store_id: number;
  readonly peer_id: number;
  readonly region_id: number;
  readonly addr: string;
  readonly target_hosted: boolean;
  readonly target_applied_index: number;
  readonly waited: boolean;
}

/** The shortest time to wait for an election. */
const ELECTION_TIMEOUT_MS = 5000;
const PAUSE_MS = 200;

const electionMsOf = ({ waitMs = STALL_MS }: ReplicaChangeOptions): number => Math.max(waitMs, ELECTION_TIMEOUT_MS);

/**
 * Parses STORE[:PEER][@HOST:PORT], such as "2", "2@10.0.0.2:20160" or "2:201@10.0.0.2:20160". @throws NokvError
 * NOKV_INVALID
 */
export function parseTarget(text: string): Target {
  const trimmed = text.trim();
  if (trimmed === '') throw new NokvError('NOKV_INVALID', 'empty peer target');
  const match = /^(\d{1,15})(?::(\d{1,16}))?(?:@(\S+))?$/.exec(trimmed);
  const storeId = Number(match?.[1] ?? 0);
  if (storeId > 0) return { storeId, peerId: Number(match?.[2] ?? 0), address: match?.[3] ?? '' };
  throw new NokvError('NOKV_INVALID', `invalid peer target "${text}", want <store>[:<peer>][@host:port]`);
}

/** The outcome for one target. */
export type TargetOutcome = ExpandedTarget | { readonly store_id: number; readonly failure: unknown };

/**
 * Adds a replica on each target in turn, and calls `onEnd` with each outcome. A failed target does not stop the others.
 * @throws the first failure, after all targets have been tried
 */
export async function expandTo(
  options: ReplicaChangeOptions,
  targets: readonly Target[],
  onEnd: (end: TargetOutcome) => void,
): Promise<readonly ExpandedTarget[]> {
  const done: ExpandedTarget[] = [];
  const failures: unknown[] = [];
  const note = (stage: Stage, target?: Target): void => {
    recordStage(options, {
      stage,
      target_store_id: target?.storeId,
      target_peer_id: target?.peerId,
      completed_targets: done.length,
      total_targets: targets.length,
    });
  };
  note('expand-rollout-started');
  for (const target of targets) {
    note('expand-target-pending', target);
    try {
      await add(options, target);
      const hosted = await describeTarget(options, target);
      done.push(hosted);
      note('expand-target-hosted', { ...target, peerId: hosted.peer_id });
      onEnd(hosted);
    } catch (failure) {
      options.signal?.throwIfAborted();
      failures.push(failure);
      onEnd({ store_id: target.storeId, failure });
    }
  }
  if (failures.length > 0) throw failures[0];
  return done;
}

async function add(options: ReplicaChangeOptions, { storeId, address, peerId }: Target): Promise<void> {
  const { region, waitMs: wait, signal, onProgress } = options;
  const addr = address === '' ? undefined : address;
  const found = await peerOnStore(options, storeId);
  if (peerId !== 0 && peerId !== found?.peerId) {
    throw new NokvError('NOKV_INVALID', `Store ${storeId} has no peer ${peerId}`, {
      hint: `Write --store ${storeId}@${address || 'HOST:PORT'}: each store chooses its own peer id, so that none is used twice`,
    });
  }
  if (found?.role === 'voter') return;
  const change = { region, store: storeId, addr, wait, signal, onProgress, keepsEncrypted: true };
  const timeoutMs = electionMsOf(options);
  const poller = new Poller(createNodeEnv().clock, { timeoutMs, delayMs: PAUSE_MS, signal });
  try {
    await poller.retry(
      () => ClusterAdmin.fromFlags(options).addPeer(change),
      (error) => hasCode(error, 'NOKV_NOT_LEADER'),
    );
  } catch (error) {
    if (error instanceof IoError && error.errno === 'ECONNREFUSED' && error.path === address) {
      const hint = `Start the store first: nokv serve --workdir NEW_DIR --store ${storeId} --addr ${address} ${joinFlags(options)}`;
      throw Object.assign(error, { hint });
    }
    // With a wait of 0, the caller did not want to wait for the completion.
    if (wait !== 0 || !hasCode(error, 'NOKV_TIMEOUT')) throw error;
  }
}

async function peerOnStore(options: ReplicaChangeOptions, storeId: number) {
  const leader = await leaderOf(options);
  return leader.members.find((member) => member.storeId === storeId);
}

/** Waits for a leader, and returns the region as it reports it. @throws NokvError NOKV_NOT_LEADER */
async function leaderOf(options: ReplicaChangeOptions): Promise<RegionStatus> {
  const wait = {
    waitMs: electionMsOf(options),
    isUnconfirmed: true,
    signal: options.signal,
  };
  const leader = await ClusterAdmin.fromFlags(options).leader(options.region, wait);
  if (leader !== undefined) return leader;
  throw new NokvError('NOKV_NOT_LEADER', `No node leads region ${options.region}`, {
    hint: 'Check with "nokv regions --cluster HOST:PORT"',
  });
}

async function describeTarget(options: ReplicaChangeOptions, target: Target): Promise<ExpandedTarget> {
  const statuses = await ClusterAdmin.fromFlags(options).statuses();
  const [address, status] = [...statuses].find(([, one]) => one?.storeId === target.storeId) ?? [
    target.address,
    undefined,
  ];
  const region = status?.regions.find(({ regionId }) => regionId === options.region);
  return {
    store_id: target.storeId,
    peer_id: region?.peerId ?? target.peerId,
    region_id: options.region,
    addr: address,
    target_hosted: region?.members.some(({ peerId }) => peerId === region.peerId) ?? false,
    target_applied_index: region?.applied ?? 0,
    waited: options.waitMs !== 0,
  };
}

/** Names a replica by its store id or by its peer id. */
export interface ReplicaSelector {
  readonly store: number | undefined;
  readonly peer: number | undefined;
}

/** Returns the previous and the new leader's store. @throws as `ClusterAdmin.transferLeader` */
export async function transferLeadership(
  options: ReplicaChangeOptions,
  member: ReplicaSelector,
): Promise<{ from: number; to: number }> {
  const to = await storeOf(options, member);
  recordStage(options, { stage: 'transfer-leader-started', target_store_id: to });
  const from = await ClusterAdmin.fromFlags(options).transferLeader(options.region, to);
  recordStage(options, { stage: 'transfer-leader-finished', target_store_id: to });
  return { from, to };
}

/**
 * Removes a replica, after transferring the leadership away if it leads. Returns its store and the remaining voters.
 * @throws as `ClusterAdmin.removePeer`
 */
export async function removeReplica(
  options: ReplicaChangeOptions,
  member: ReplicaSelector,
): Promise<{ store: number; voters: readonly number[] }> {
  const store = await storeOf(options, member);
  recordStage(options, { stage: 'remove-peer-started', target_store_id: store });
  const admin = ClusterAdmin.fromFlags(options);
  const leader = await leaderOf(options);
  if (leader.leaderStore === store) {
    const others = leader.members.filter(({ storeId, role }) => storeId !== store && role === 'voter');
    // The leader refuses a transfer to a store whose leaders are evicted.
    const { record, wallMs } = await admin.settings();
    const steering = activeSteering(record.steering, wallMs);
    const next = others.find(({ storeId }) => evictionLeftMs(steering, storeId) === 0) ?? others[0];
    if (next !== undefined) await admin.transferLeader(options.region, next.storeId);
  }
  const { region, waitMs: wait, signal } = options;
  const { voters } = await admin.removePeer({ region, store, wait, signal });
  recordStage(options, { stage: 'remove-peer-finished', target_store_id: store });
  return { store, voters };
}

async function storeOf(options: ReplicaChangeOptions, { store, peer }: ReplicaSelector): Promise<number> {
  if (store !== undefined) return store;
  const { members } = await leaderOf(options);
  const found = members.find(({ peerId }) => peerId === peer);
  if (found !== undefined) return found.storeId;
  const known = members.map(({ peerId, storeId }) => `${peerId} on store ${storeId}`).join(', ');
  throw new NokvError('NOKV_INVALID', `There is no peer ${peer ?? 0} in region ${options.region}`, {
    hint: `Its peers are ${known}; you can also name a replica with --store`,
  });
}

function recordStage({ workdir, region }: ReplicaChangeOptions, progress: Progress): void {
  if (workdir === undefined) return;
  const env = createNodeEnv();
  writeProgress(env, settledPath(env.fs, workdir), { region_id: region, ...progress });
}

/**
 * Checks that the store at `address` is waiting to join, or already belongs to the cluster `clusterId`.
 * @throws NokvError NOKV_REFUSED if it belongs to another cluster or would store encrypted rows without a key;
 * NOKV_INVALID if it does not answer
 */
export async function probeJoiningStore(
  address: string,
  options: ClusterFlags,
  clusterId: string | undefined,
): Promise<Target> {
  const admin = new ClusterAdmin([address], credentialsOf(options));
  const status = await admin.nodeStatus(address).catch((cause: unknown) => {
    const reason = cause instanceof Error ? causeClause(cause.message) : String(cause);
    const start = `Start one there: nokv serve --workdir DIR --store 2 --addr ${address} ${joinFlags(options)}`;
    // If a node is listening, the hint of its error is more useful than the advice to start one.
    const isAbsent = cause instanceof IoError && cause.errno === 'ECONNREFUSED';
    const isThere = cause instanceof NokvError && !isAbsent && cause.hint !== '';
    throw new NokvError('NOKV_INVALID', `No node waits at ${address}: ${reason}`, {
      hint: isThere ? cause.hint : start,
      cause,
    });
  });
  // A new store has no cluster id. A store that was removed from another cluster keeps that cluster's id, and is
  // refused too.
  if (status.clusterId !== '' && status.clusterId !== clusterId) {
    throw new NokvError('NOKV_REFUSED', `The node at ${address} belongs to a cluster already`, {
      details: { address, clusterId: status.clusterId, storeId: status.storeId },
      hint: `Start another one on an empty directory: nokv serve ${joinFlags(options)}`,
    });
  }
  if (hasKey() && status.isEncrypted !== true) throw plainStore(status.storeId);
  return { storeId: status.storeId, peerId: 0, address };
}

export const hasSecretOrTls = (options: Omit<ClusterFlags, 'cluster'>): boolean =>
  (options.secret ?? options['secret-file'] ?? options['tls-cert']) !== undefined;

/** Returns the flags with which a suggested store joins, so that it is no more open than this command's cluster. */
function joinFlags(options: ClusterFlags & { readonly allowEverybody?: boolean | undefined }): string {
  if (options['tls-cert'] !== undefined) return '--join, with the TLS flags and any secret of the cluster';
  if (hasSecretOrTls(options) || options.user !== undefined) return '--join --secret-file FILE';
  return options.allowEverybody === true ? '--join --let-everybody-in' : '--join --own-user-only';
}

const hasKey = (): boolean => (createNodeEnv().keys?.encryptionKey ?? []).length > 0;

/**
 * PD gives replicas to all its stores, also to those that a migration does not name. If this command has a key, each
 * store that answers must have one too. @throws NokvError NOKV_REFUSED
 */
export async function mustAllHaveKeys(pd: ClusterFlags): Promise<void> {
  if (!hasKey()) return;
  const admin = ClusterAdmin.fromFlags(pd);
  for (const { address, state } of (await admin.stores()).stores) {
    // A PD that has just started lists a running store as silent.
    const status =
      state === 'up' || state === 'silent' ? await admin.nodeStatus(address).catch(() => undefined) : undefined;
    if (status !== undefined && status.isEncrypted !== true) throw plainStore(status.storeId);
  }
}
