/** Explains why a region has no leader, and what is wrong with its replicas and their placement. Pure. */

import type { RegionStatus } from '../../cluster/rpc/messages/status.js';
import type { ReplicaHealth } from '../../library/client/admin/replica-health.js';
import { leads } from './readiness.js';
import { type Finding, note, type RegionCase, trouble } from './region-case.js';

export const REPLICAS_WANTED = 3;

const storeText = ({ storeId, address }: ReplicaHealth): string =>
  `store ${storeId}${address === '' ? '' : ` at ${address}`}`;

const majorityOf = (voters: readonly ReplicaHealth[]): number => Math.floor(voters.length / 2) + 1;

/** True if the replica can take part in an election. */
const canVote = ({ condition }: ReplicaHealth): boolean => condition === 'well' || condition === 'behind';

export function explainLeader(found: RegionCase): readonly Finding[] {
  const { region, members, request } = found;
  const voters = members.filter(({ isVoter }) => isVoter);
  const needed = majorityOf(voters);
  const { role, progress } = region.best.status;
  if (role === 'leader') {
    const heard = progress.filter(({ isActive }) => isActive).length;
    if (2 * heard > progress.length) return [];
    const text = `The leader on store ${region.best.storeId} reaches only ${heard} of ${progress.length} replicas.`;
    return [trouble(`${text} Writes cannot commit. Start the other stores, or fix the network between them.`)];
  }
  const away = voters.filter((voter) => !canVote(voter));
  if (voters.length - away.length >= needed) {
    const text =
      'The region has no leader, but enough voters to elect one, which takes a second or two. ' +
      `If this persists, these stores cannot reach each other: ${voters.map(storeText).join(', ')}.`;
    return [trouble(text, `nokv regions --region ${request.regionId} --cluster ${request.cluster}`)];
  }
  const reasons = away.map((voter) => `${storeText(voter)} ${CONDITION_TEXTS[voter.condition]}`);
  const text =
    `The region has no leader, because ${away.length} of its ${voters.length} voters are unavailable and an election needs ${needed}: ` +
    `${reasons.join(', ')}. Its keys cannot be read or written until it has a leader.`;
  const silent = away.filter(({ condition }) => condition === 'silent');
  const advice = silent.length === 0 ? '' : ' Restart the stopped stores with their existing workdirs.';
  const lost = away
    .filter(({ condition }) => condition === 'silent' || condition === 'absent')
    .map(({ storeId }) => storeId)
    .sort((a, b) => a - b)
    .join(',');
  const recovery = ` If their data is lost for good, "nokv recover plan --lost-stores ${lost} --out FILE" shows what can be saved.`;
  return [trouble(`${text}${advice}${lost === '' ? '' : recovery}`)];
}

const CONDITION_TEXTS: Readonly<Record<ReplicaHealth['condition'], string>> = {
  silent: 'does not answer',
  absent: 'has lost its replica',
  failed: 'has failed',
  copying: 'is receiving a Raft snapshot',
  behind: 'is behind',
  well: 'is healthy',
};

export function explainReplicas(found: RegionCase): readonly Finding[] {
  const { region, members } = found;
  const isLed = region.best.status.role === 'leader';
  return [
    ...members.flatMap((member) => explainMember(found, member, isLed)),
    ...explainCutOff(found),
    ...explainCopies(found),
  ];
}

/** Names the voters that run but do not answer their leader. If they are the majority, `explainLeader` says so. */
function explainCutOff({ region, members }: RegionCase): readonly Finding[] {
  if (!leads(region.best.status)) return [];
  return cutOffVoters(region.best.status, members).map((member) =>
    trouble(
      `The leader gets no answer from ${storeText(member)}, although that store is running. Check the network between them.`,
    ),
  );
}

/** Returns the voters that report no problem themselves, but do not answer the leader whose status is given. */
export function cutOffVoters({ progress }: RegionStatus, members: readonly ReplicaHealth[]): readonly ReplicaHealth[] {
  const isInactive = ({ storeId }: ReplicaHealth): boolean =>
    progress.some((one) => one.storeId === storeId && !one.isActive);
  return members.filter((member) => member.isVoter && canVote(member) && isInactive(member));
}

function explainMember(found: RegionCase, member: ReplicaHealth, isLed: boolean): readonly Finding[] {
  const { regionId, cluster } = found.request;
  const { storeId, behind, problem } = member;
  const name = storeText(member).replace('store', 'Store');
  const place = `--region ${regionId} --store ${storeId}`;
  switch (member.condition) {
    case 'well':
      return [];
    case 'silent': {
      // Without a leader, explainLeader has already named this store, and no command can change the configuration.
      if (!isLed) return [];
      const text =
        `${name} does not answer. The region continues with its other replicas. ` +
        'Restart the store. If it is permanently lost, replace its replica, or wait for PD to do so after --dead-after.';
      return [trouble(text, replacement(found, member))];
    }
    case 'absent': {
      if (!isLed) return [];
      const text =
        `${name} belongs to the region but has no replica, because its disk was lost. ` +
        'The leader replaces the replica by itself within seconds. If it does not, remove the peer, and add it again with add-peer.';
      return [trouble(text, `nokv regions remove-peer ${place} --cluster ${cluster}`)];
    }
    case 'failed':
      return [trouble(`${name} has a failed replica: ${problem}.`)];
    case 'copying': {
      const why = problem === '' ? '' : ` The last attempt reported: ${problem}.`;
      return [note(`${name} is receiving a Raft snapshot, and becomes a voter once it has caught up.${why}`)];
    }
    case 'behind':
      return [note(`${name} is ${behind} entries behind. ${howItCatchesUp(found, storeId)}`)];
  }
}

function howItCatchesUp({ region }: RegionCase, storeId: number): string {
  const own = region.replicas.find((replica) => replica.storeId === storeId);
  const isInLog = region.best.status.firstIndex <= (own?.status.lastIndex ?? 0) + 1;
  return isInLog
    ? "It catches up from the leader's Raft log."
    : 'The leader has truncated the entries that it needs, so it receives a Raft snapshot.';
}

/** Returns the reachable stores without a replica of the region. Stores on machines that hold no replica come first. */
function freeStores({ members, answering, hosts }: RegionCase): readonly number[] {
  const taken = new Set(members.map(({ storeId }) => hosts.get(storeId)));
  const sharesHost = (storeId: number): number => Number(taken.has(hosts.get(storeId)));
  return [...answering]
    .filter((storeId) => members.every((member) => member.storeId !== storeId))
    .sort((a, b) => sharesHost(a) - sharesHost(b) || a - b);
}

/** Returns the command that moves a replica to another store, or '' if no store is available. */
function replacement(found: RegionCase, { storeId }: ReplicaHealth): string {
  const { regionId, cluster } = found.request;
  const [next] = freeStores(found);
  if (next === undefined) return '';
  return `nokv regions replace-peer --region ${regionId} --store ${storeId} --new-store ${next} --cluster ${cluster}`;
}

function explainCopies(found: RegionCase): readonly Finding[] {
  const { members, hosts, request } = found;
  const [next] = freeStores(found);
  if (next === undefined) return [];
  if (members.length < REPLICAS_WANTED) {
    const some = members.length === 1 ? 'one replica' : 'two replicas';
    const text = `The region has only ${some}, so the loss of one store makes it unavailable. Add a replica on another store.`;
    const run = `nokv regions add-peer --region ${request.regionId} --store ${next} --cluster ${request.cluster}`;
    return [note(text, run)];
  }
  const isSame = (member: ReplicaHealth, other: ReplicaHealth): boolean => {
    const host = hosts.get(member.storeId) ?? '';
    return member !== other && host !== '' && host === hosts.get(other.storeId);
  };
  const [twin] = members.filter((member) => members.some((other) => isSame(member, other)));
  const isElsewhere = twin !== undefined && ![...hostsOf(found)].includes(hosts.get(next) ?? '');
  if (!isElsewhere) return [];
  const text = `Several replicas of the region are on host ${hosts.get(twin.storeId) ?? ''}, so one failure can lose them together.`;
  return [note(text, replacement(found, twin))];
}

const hostsOf = ({ members, hosts }: RegionCase): ReadonlySet<string> =>
  new Set(members.map(({ storeId }) => hosts.get(storeId) ?? ''));
