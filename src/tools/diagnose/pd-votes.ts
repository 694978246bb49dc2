/**
 * Decides which members of PD can vote, from their own statuses. Pure.
 *
 * The view of PD's leader is not enough. It lists a member that has restarted with an empty disk as a voter until it
 * notices the loss.
 */

import type { ControlPlaneMember } from '../../cluster/rpc/messages/pd.js';
import type { NodeStatus, RegionStatus } from '../../cluster/rpc/messages/status.js';
import { PD_REGION, pdStoreId } from '../../cluster/rpc/pd-region.js';

/** An uninitialized peer knows no members. */
const replicaOf = ({ regions }: NodeStatus): RegionStatus | undefined =>
  regions.find(({ regionId, members }) => regionId === PD_REGION && members.length > 0);

/**
 * True if the member has PD's state, and all `answering` members that have it too count this member as a voter. One
 * that has yet to apply the promotion would not ask for the new vote in an election.
 */
export function canVote(member: NodeStatus, answering: readonly NodeStatus[]): boolean {
  const own = replicaOf(member);
  if (own === undefined || own.role === 'failed') return false;
  return [own, ...answering.flatMap((status) => replicaOf(status) ?? [])].every(({ members }) =>
    members.some(({ peerId, role }) => peerId === own.peerId && role === 'voter'),
  );
}

/** Corrects the leader's list of the members with the statuses of those that answer. */
export function withVotes(
  members: readonly ControlPlaneMember[],
  answering: readonly NodeStatus[],
): ControlPlaneMember[] {
  return members.map((member) => {
    const own = answering.find(({ storeId }) => storeId === pdStoreId(member.id));
    return own === undefined || canVote(own, answering) ? member : { ...member, canVote: false };
  });
}

/**
 * Returns the reasons why PD has too few voters, apart from members that are down. PD has two members only in the
 * middle of its growth or of a replacement, and then stops if either of them does.
 */
export function missingVotes(members: readonly ControlPlaneMember[]): string[] {
  const waiting = members.filter((member) => member.isUp && !member.canVote);
  return [
    ...waiting.map(({ id, address }) => `member ${id} at ${address} cannot vote yet`),
    ...(members.length === 2 ? ['PD has two members, and needs both'] : []),
  ];
}
