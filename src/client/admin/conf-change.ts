/** `nokv regions add-peer`, `remove-peer` and `replace-peer`: asks the leader, and waits until the members are so. */
import { NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { Member, MembersCall, NodeStatus, RegionStatus } from '../../rpc/messages/calls.js';
import { type ClusterPlace, credentialsOf, nodesOf } from '../connect-to.js';
import { askCluster, askNode, type Asking, withinOneCluster } from './ask-node.js';
import { mustExist, type Statuses } from './cluster-status.js';

const PAUSE_MS = 500;
/** For a leader that takes the order, and a node that knows that it is no member. */
const ASKING_MS = 10_000;

/** As the flags of the commands say it. */
export interface MemberChange {
  readonly region: number;
  readonly store: number;
  readonly wait: number;
  /** Of a store that is added: where it is reached; absent: as the nodes know it. */
  readonly addr?: string | undefined;
  /** Of a store that is added: the one whose place it takes. */
  readonly replaces?: number | undefined;
  /** Ends the waiting. */
  readonly signal?: AbortSignal | undefined;
}

export interface ChangedMembers {
  readonly region: number;
  readonly store: number;
  /** Store ids of those that vote. */
  readonly voters: readonly number[];
}

const REMOVAL = { kind: 'members', isAdded: false, peerId: 0, address: '' } as const;

/** Whether the order was given: `maybe` when its answer was lost. */
type Asked = 'no' | 'maybe' | 'yes';

/** @throws as askCluster; NokvError NOKV_INVALID, NOKV_TIMEOUT when it takes longer; the reason of `signal` */
export const changeMembers = (
  change: MemberChange & ClusterPlace,
  isAdded: boolean,
): Promise<ChangedMembers> =>
  changeMembersOf(nodesOf(change), credentialsOf(change), change, isAdded);

/** The same, of a cluster that is asked in another way. */
export async function changeMembersOf(
  addresses: readonly string[],
  asking: Asking,
  change: MemberChange,
  isAdded: boolean,
): Promise<ChangedMembers> {
  const credentials = withinOneCluster(asking);
  const { clock } = credentials.env ?? createNodeEnv();
  const { region, store, replaces, wait: waitMs, signal } = change;
  const startMs = clock.monotonicMs();
  let reason = 'no store leads';
  for (let asked: Asked = 'no'; ;) {
    signal?.throwIfAborted();
    const statuses = await askCluster(addresses, credentials, region);
    mustExist(statuses, region);
    const [address, leader] = (await findLeader(statuses, region, credentials)) ?? ['', undefined];
    const member = leader?.members.find((one) => one.storeId === store);
    const move = leader === undefined ? 'wait' : nextMove(isAdded, member?.role, asked);
    const isReplaced = !leader?.members.some(({ storeId }) => storeId === replaces);
    if (leader !== undefined && move === 'done' && isReplaced) return changedOf(leader, store);
    if (move === 'ask') {
      const calling = isAdded
        ? addition(change, statuses, credentials)
        : Promise.resolve({ ...REMOVAL, storeId: store });
      try {
        await calling.then((call) => askNode(address, credentials, { call, regionId: region }));
        asked = 'yes';
      } catch (error) {
        if (asked !== 'yes') {
          if (!(error instanceof NokvError && error.retryable)) throw error;
          asked = 'maybe';
        }
        reason = error instanceof Error ? error.message : '';
      }
    } else if (leader !== undefined) asked = 'yes';
    // Who does not want to wait for the end wants it to begin.
    if (clock.monotonicMs() - startMs > (asked === 'yes' ? waitMs : Math.max(waitMs, ASKING_MS))) {
      const what = asked === 'yes' ? problemOn(statuses, change) || 'it is not done yet' : reason;
      throw new NokvError('NOKV_TIMEOUT', `Cannot say that the members have changed: ${what}`, {
        hint: 'Look with nokv regions',
      });
    }
    await clock.sleep(PAUSE_MS);
  }
}

/** What a store says of its own replica. */
function problemOn(statuses: Statuses, { region, store }: MemberChange): string {
  const status = [...statuses.values()].find((one) => one?.storeId === store);
  const found = status?.regions.find(({ regionId }) => regionId === region)?.problem ?? '';
  return found === '' ? '' : `store ${store}: ${found}`;
}

/** `role`: of the store, as its leader sees it; undefined: it is no member. */
export function nextMove(
  isAdded: boolean,
  role: Member['role'] | undefined,
  asked: Asked,
): 'ask' | 'wait' | 'done' {
  // The leader says of an order that makes no sense why.
  if (role === (isAdded ? 'voter' : undefined)) return asked === 'no' ? 'ask' : 'done';
  // It gets its copy, maybe since somebody asked who was interrupted.
  if (isAdded && role === 'learner') return 'wait';
  // Also again: a change that comes while another one is under way is passed over.
  return 'ask';
}

function changedOf({ regionId: region, members }: RegionStatus, store: number): ChangedMembers {
  const voters = members.filter(({ role }) => role === 'voter').map(({ storeId }) => storeId);
  return { region, store, voters: voters.sort((a, b) => a - b) };
}

/** Address and status of who leads, for sure: one that was overruled shows the members of then. */
export async function findLeader(
  statuses: Statuses,
  regionId: number,
  credentials: Asking,
): Promise<[string, RegionStatus] | undefined> {
  const regionOf = (status: NodeStatus | undefined): RegionStatus | undefined =>
    status?.regions.find((one) => one.regionId === regionId);
  for (const [address, status] of statuses) {
    const region = regionOf(status);
    if (status === undefined || region?.role !== 'leader') continue;
    const wanted = { ...status, term: region.term };
    const asked = askNode(address, credentials, { wanted, regionId });
    const sure = regionOf(await asked.catch(() => undefined));
    if (sure !== undefined) return [address, sure];
  }
  return undefined;
}

/** The new member says which peer id it has, once it knows to which cluster it belongs. @throws NokvError NOKV_INVALID, as askNode */
async function addition(
  change: MemberChange,
  statuses: Statuses,
  credentials: Asking,
): Promise<MembersCall> {
  const { region, store: storeId, addr = '', replaces } = change;
  const known = [...statuses].find(([, status]) => status?.storeId === storeId)?.[0];
  const address = addr === '' ? known : addr;
  if (address === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot add store ${storeId}: its node does not answer`, {
      hint: 'Start it with serve --join, and say where it is with --addr HOST:PORT',
    });
  }
  // Of those that wait here, some belong to none yet.
  const ids = [...statuses.values()].map((status) => status?.clusterId ?? '');
  const clusterId = ids.find((id) => id !== '') ?? '';
  const wanted = { clusterId: '', storeId };
  const call = { kind: 'join', clusterId } as const;
  const status = await askNode(address, credentials, { wanted, call, regionId: region });
  const peerId = status.regions.find((one) => one.regionId === region)?.peerId;
  if (peerId !== undefined) {
    const added = { kind: 'members', isAdded: true, storeId, peerId, address: addr } as const;
    return replaces === undefined ? added : { ...added, replaces };
  }
  throw new NokvError('NOKV_INVALID', `Cannot add store ${storeId}: it has no replica that waits`);
}
