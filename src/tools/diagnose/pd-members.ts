/** Collects the role and the health of each PD member, for `nokv pd members`. Each member reports its own status. */

import { NokvError } from '../../base/errors.js';
import { alarmTexts } from '../../cluster/rpc/messages/alarm-text.js';
import type { ControlPlaneMember } from '../../cluster/rpc/messages/pd.js';
import type { NodeStatus, RegionStatus } from '../../cluster/rpc/messages/status.js';
import { isPdStore, PD_REGION, pdMemberOf, pdStoreId } from '../../cluster/rpc/pd-region.js';
import type { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { canVote } from './pd-votes.js';

/** A member, as --json prints it. The fields of its status are null if it does not answer. */
export interface MemberReport {
  readonly id: number;
  readonly address: string;
  readonly role: RegionStatus['role'] | null;
  readonly health: 'healthy' | 'degraded' | 'down';
  readonly term: number | null;
  readonly applied_index: number | null;
  readonly problems: readonly string[];
}

export interface MembersReport {
  /** The id of the leader, or null if PD has none. */
  readonly leader: number | null;
  readonly members: readonly MemberReport[];
}

/**
 * `seeds` are addresses of stores or members. While PD has no leader, only a member can name the others.
 * @throws (rejects) NokvError if no seed reaches PD's leader, and none is a member
 */
export async function reportMembers(admin: ClusterAdmin, seeds: readonly string[]): Promise<MembersReport> {
  const { listed, hasLeader } = await listMembers(admin, seeds);
  const answers = await Promise.all(listed.map(({ address }) => statusOf(admin, address)));
  const answering = answers.filter((answer): answer is NodeStatus => !(answer instanceof NokvError));
  const members = listed
    .map((member, i) => reportOf(member, answers[i] as NodeStatus | NokvError, answering))
    .sort((a, b) => a.id - b.id);
  // A deposed leader may still believe that it leads.
  const term = Math.max(...members.map((member) => member.term ?? 0));
  const leader = hasLeader ? members.find((member) => member.role === 'leader' && member.term === term) : undefined;
  return { leader: leader?.id ?? null, members };
}

function statusOf(admin: ClusterAdmin, address: string): Promise<NodeStatus | NokvError> {
  return admin.nodeStatus(address, { regionId: PD_REGION }).catch((error: unknown) => {
    if (error instanceof NokvError) return error;
    throw error;
  });
}

async function listMembers(
  admin: ClusterAdmin,
  seeds: readonly string[],
): Promise<{ listed: readonly ControlPlaneMember[]; hasLeader: boolean }> {
  try {
    return { listed: await Promise.any(seeds.map((seed) => admin.pdMembers(seed))), hasLeader: true };
  } catch (all) {
    const errors: unknown[] = (all as AggregateError).errors;
    const denial = errors.find((error) => error instanceof NokvError && error.code === 'NOKV_DENIED');
    const statuses = denial === undefined ? await Promise.all(seeds.map((seed) => statusOf(admin, seed))) : [];
    const known = statuses.flatMap((one) => (one instanceof NokvError || !isPdStore(one.storeId) ? [] : one.stores));
    const addresses = new Map(known.map(({ storeId, address }) => [pdMemberOf(storeId), address]));
    if (addresses.size === 0) throw denial ?? errors[0];
    // No leader can tell whether it reaches a member, so only the members' own statuses count.
    const listed = Array.from(addresses, ([id, address]) => ({ id, address, isUp: true, canVote: true }));
    return { listed, hasLeader: false };
  }
}

function reportOf(
  member: ControlPlaneMember,
  status: NodeStatus | NokvError,
  answering: readonly NodeStatus[],
): MemberReport {
  const { id, address } = member;
  if (status instanceof NokvError) {
    return { id, address, role: null, health: 'down', term: null, applied_index: null, problems: [status.message] };
  }
  const replica = status.regions.find(({ regionId }) => regionId === PD_REGION);
  const problems = [
    member.isUp ? '' : 'the leader cannot reach it',
    member.canVote && canVote(status, answering) ? '' : 'it cannot vote',
    replica?.leaderStore === 0 ? 'it knows no leader' : '',
    replica?.problem ?? '',
    ...alarmTexts(pdStoreId(id), status.alarms).map(({ kind, text }) => `${kind}: ${text}`),
  ].filter((problem) => problem !== '');
  return {
    id,
    address,
    role: replica?.role ?? null,
    health: problems.length === 0 ? 'healthy' : 'degraded',
    term: replica?.term ?? null,
    applied_index: replica?.applied ?? null,
    problems,
  };
}
