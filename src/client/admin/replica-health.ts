/** How the members of a region are doing, as far as the nodes that answer can tell. Pure. */
import type { Member, RegionStatus } from '../../rpc/messages/calls.js';
import type { SeenRegion, SeenReplica, Statuses } from './cluster-status.js';

/** Entries that a member may be behind while others write. */
export const LAG_MAX = 100;

/**
 * `silent`: its node does not answer, or nobody knows where it is; `absent`: that has no such replica, so a disk was lost; `failed`: the
 * replica takes no part; `copying`: it is new, and does not vote yet; `behind`: by more than LAG_MAX.
 */
export type MemberCondition = 'well' | 'silent' | 'absent' | 'failed' | 'copying' | 'behind';

export interface MemberState {
  readonly storeId: number;
  /** '': nobody knows it. */
  readonly address: string;
  readonly isVoter: boolean;
  readonly condition: MemberCondition;
  /** Entries. */
  readonly behind: number;
  readonly problem: string;
}

/** By store id. */
export function addressesOf(statuses: Statuses): ReadonlyMap<number, string> {
  const told = [...statuses.values()].flatMap((status) => status?.stores ?? []);
  const asked = [...statuses].flatMap(([address, status]) =>
    status === undefined ? [] : [[status.storeId, address] as const],
  );
  return new Map([...told.map(({ storeId, address }) => [storeId, address] as const), ...asked]);
}

export function memberStates(
  { best, replicas }: SeenRegion,
  addresses: ReadonlyMap<number, string>,
  answering: ReadonlySet<number>,
): readonly MemberState[] {
  const applied = Math.max(...replicas.map(({ status }) => status.applied));
  const members = [...best.status.members].sort((a, b) => a.storeId - b.storeId);
  return members.map((member) => {
    const { storeId, role } = member;
    const own = replicas.find((replica) => isOf(replica, member));
    return {
      storeId,
      address: addresses.get(storeId) ?? '',
      isVoter: role === 'voter',
      condition: own === undefined ? missing(storeId, answering) : conditionOf(own.status, applied),
      behind: own === undefined ? 0 : applied - own.status.applied,
      problem: own?.status.problem ?? '',
    };
  });
}

/** One that waits, or was removed, is not the member that the others mean. */
const isOf = ({ storeId, status }: SeenReplica, member: Member): boolean =>
  storeId === member.storeId && status.role !== 'waiting' && status.role !== 'removed';

const missing = (storeId: number, answering: ReadonlySet<number>): MemberCondition =>
  answering.has(storeId) ? 'absent' : 'silent';

function conditionOf({ role, problem, applied }: RegionStatus, furthest: number): MemberCondition {
  if (role === 'learner') return 'copying';
  if (problem !== '') return 'failed';
  return furthest - applied > LAG_MAX ? 'behind' : 'well';
}

/** Store ids of the nodes that answer. */
export const answeringStores = (statuses: Statuses): ReadonlySet<number> =>
  new Set([...statuses.values()].flatMap((status) => (status ? [status.storeId] : [])));

export const REGION_PROBLEMS = ['no-leader', 'down-peer', 'lagging'] as const;
export type RegionProblem = (typeof REGION_PROBLEMS)[number];

export function problemsOf(
  hasLeader: boolean,
  members: readonly MemberState[],
): readonly RegionProblem[] {
  const has = (...some: readonly MemberCondition[]): boolean =>
    members.some(({ condition }) => some.includes(condition));
  const found = { 'no-leader': !hasLeader, 'down-peer': has('silent', 'absent', 'failed') };
  const all = { ...found, lagging: has('copying', 'behind') };
  return REGION_PROBLEMS.filter((problem) => all[problem]);
}
