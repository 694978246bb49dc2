/** Further replicas of a migrated directory, one after the other: `nokv migrate expand`, `transfer-leader` and `remove-peer`. */
import { hasCode, IoError, NokvError } from '../base/errors.js';
import { settledPath } from '../engine/files/settled-path.js';
import { createNodeEnv } from '../env/node-env.js';
import { type Progress, type Stage, writeProgress } from './progress-file.js';
import type { RegionStatus } from '../rpc/messages/calls.js';
import { ClusterAdmin } from '../client/admin/cluster-admin.js';
import { type ClusterPlace, credentialsOf } from '../client/connect-to.js';

export interface Target {
  readonly storeId: number;
  /** 0: whichever its store has drawn. */
  readonly peerId: number;
  /** '': as the nodes know it. */
  readonly address: string;
}

export interface MembersOptions extends ClusterPlace {
  readonly region: number;
  /** 0: does not wait until it is so. */
  readonly waitMs: number;
  /** Where to note how far it came; undefined: nowhere. */
  readonly workdir: string | undefined;
  /** Ends the waiting. */
  readonly signal?: AbortSignal | undefined;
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

/** An election takes so long, at most. */
const LEADER_MS = 5000;
const PAUSE_MS = 200;

/** "2@10.0.0.2:20160", "2:201@10.0.0.2:20160", "2". @throws NokvError NOKV_INVALID */
export function parseTarget(text: string): Target {
  const trimmed = text.trim();
  if (trimmed === '') throw new NokvError('NOKV_INVALID', 'empty peer target');
  const match = /^(\d{1,15})(?::(\d{1,16}))?(?:@(\S+))?$/.exec(trimmed);
  const storeId = Number(match?.[1] ?? 0);
  if (storeId > 0) return { storeId, peerId: Number(match?.[2] ?? 0), address: match?.[3] ?? '' };
  throw new NokvError(
    'NOKV_INVALID',
    `invalid peer target "${text}", want <store>[:<peer>][@host:port]`,
  );
}

/** What became of a target. */
export type TargetEnd = ExpandedTarget | { readonly store_id: number; readonly failure: unknown };

/**
 * `onEnd` hears of each as it ends. One that gets no copy does not stop the others.
 * @throws as changeMembers, when all others have theirs
 */
export async function expandTo(
  options: MembersOptions,
  targets: readonly Target[],
  onEnd: (end: TargetEnd) => void,
): Promise<readonly ExpandedTarget[]> {
  const done: ExpandedTarget[] = [];
  const failures: unknown[] = [];
  const note = (stage: Stage, target?: Target): void => {
    noteStage(options, {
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
      const hosted = await look(options, target);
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

async function add(options: MembersOptions, { storeId, address, peerId }: Target): Promise<void> {
  const { region, waitMs: wait, signal } = options;
  const addr = address === '' ? undefined : address;
  const found = await memberOn(options, storeId);
  if (peerId !== 0 && peerId !== found?.peerId) {
    throw new NokvError('NOKV_INVALID', `Store ${storeId} has no peer ${peerId}`, {
      hint: `Write --store ${storeId}@${address || 'HOST:PORT'}: each store draws the id of its replica, so that none is used twice`,
    });
  }
  if (found?.role === 'voter') return;
  const { clock } = createNodeEnv();
  const endMs = clock.monotonicMs() + Math.max(wait, LEADER_MS);
  for (;;) {
    signal?.throwIfAborted();
    try {
      await ClusterAdmin.fromFlags(options).addPeer({ region, store: storeId, addr, wait, signal });
      return;
    } catch (error) {
      // It was asked for; nobody wants to know more.
      if (wait === 0 && hasCode(error, 'NOKV_TIMEOUT')) return;
      const isElecting = hasCode(error, 'NOKV_NOT_LEADER') && clock.monotonicMs() < endMs;
      if (!isElecting) throw error;
      await clock.sleep(PAUSE_MS);
    }
  }
}

async function memberOn(options: MembersOptions, storeId: number) {
  const leader = await leaderOf(options);
  return leader.members.find((member) => member.storeId === storeId);
}

/** Of the region, as its leader sees it; waits for one. @throws NokvError NOKV_NOT_LEADER; as askCluster */
async function leaderOf(options: MembersOptions): Promise<RegionStatus> {
  const wait = {
    waitMs: Math.max(options.waitMs, LEADER_MS),
    isUnconfirmed: true,
    signal: options.signal,
  };
  const leader = await ClusterAdmin.fromFlags(options).leader(options.region, wait);
  if (leader !== undefined) return leader;
  throw new NokvError('NOKV_NOT_LEADER', `No node leads region ${options.region}`, {
    hint: 'Look with "nokv regions --cluster HOST:PORT"',
  });
}

async function look(options: MembersOptions, target: Target): Promise<ExpandedTarget> {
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
    waited: options.waitMs > 0,
  };
}

/** Who is meant: by store, or by the id of the replica. */
export interface Member {
  readonly store: number | undefined;
  readonly peer: number | undefined;
}

/** Returns the store that led before, and the one that leads now. @throws as moveLeader */
export async function leadElsewhere(
  options: MembersOptions,
  member: Member,
): Promise<{ from: number; to: number }> {
  const to = await storeOf(options, member);
  noteStage(options, { stage: 'transfer-leader-started', target_store_id: to });
  const from = await ClusterAdmin.fromFlags(options).transferLeader(options.region, to);
  noteStage(options, { stage: 'transfer-leader-finished', target_store_id: to });
  return { from, to };
}

/** Returns the store that was removed, and those that are left. One that leads makes way first. @throws as changeMembers */
export async function removeMember(
  options: MembersOptions,
  member: Member,
): Promise<{ store: number; voters: readonly number[] }> {
  const store = await storeOf(options, member);
  noteStage(options, { stage: 'remove-peer-started', target_store_id: store });
  const admin = ClusterAdmin.fromFlags(options);
  const leader = await leaderOf(options);
  if (leader.leaderStore === store) {
    const next = leader.members.find(({ storeId, role }) => storeId !== store && role === 'voter');
    if (next !== undefined) await admin.transferLeader(options.region, next.storeId);
  }
  const { region, waitMs: wait, signal } = options;
  const { voters } = await admin.removePeer({ region, store, wait, signal });
  noteStage(options, { stage: 'remove-peer-finished', target_store_id: store });
  return { store, voters };
}

async function storeOf(options: MembersOptions, { store, peer }: Member): Promise<number> {
  if (store !== undefined) return store;
  const { members } = await leaderOf(options);
  const found = members.find(({ peerId }) => peerId === peer);
  if (found !== undefined) return found.storeId;
  const known = members.map(({ peerId, storeId }) => `${peerId} on store ${storeId}`).join(', ');
  throw new NokvError('NOKV_INVALID', `There is no peer ${peer ?? 0} in region ${options.region}`, {
    hint: `Its peers are ${known}; --store names one, too`,
  });
}

function noteStage({ workdir, region }: MembersOptions, progress: Progress): void {
  if (workdir === undefined) return;
  const env = createNodeEnv();
  writeProgress(env, settledPath(env.fs, workdir), { region_id: region, ...progress });
}

/**
 * The store at an address that waits for its first copy, or belongs to the cluster `clusterId` already.
 * @throws NokvError NOKV_REFUSED for one of another cluster, NOKV_INVALID when nobody answers
 */
export async function waitingNode(
  address: string,
  options: ClusterPlace,
  clusterId: string | undefined,
): Promise<Target> {
  const admin = new ClusterAdmin([address], credentialsOf(options));
  const status = await admin.nodeStatus(address).catch((cause: unknown) => {
    const reason = cause instanceof Error ? cause.message : String(cause);
    const start = `Start one there: nokv serve --workdir DIR --store 2 --addr ${address} --join`;
    // One that runs says what it wants.
    const isAbsent = cause instanceof IoError && cause.errno === 'ECONNREFUSED';
    const isThere = cause instanceof NokvError && !isAbsent && cause.hint !== '';
    throw new NokvError('NOKV_INVALID', `No node waits at ${address}: ${reason}`, {
      hint: isThere ? cause.hint : start,
      cause,
    });
  });
  // One that was removed, too: it knows no other cluster. A new node belongs to none.
  if (status.clusterId !== '' && status.clusterId !== clusterId) {
    throw new NokvError('NOKV_REFUSED', `The node at ${address} belongs to a cluster already`, {
      details: { address, clusterId: status.clusterId, storeId: status.storeId },
      hint: 'Start another one on an empty directory: nokv serve --join',
    });
  }
  return { storeId: status.storeId, peerId: 0, address };
}
