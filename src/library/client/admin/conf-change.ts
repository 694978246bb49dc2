/**
 * Adds, removes or replaces a replica of a region. To add one, the operation creates an uninitialized peer on the new
 * store and sends the configuration change to the leader. The leader adds the peer as a learner, sends it a Raft
 * snapshot and promotes it, even if the caller goes away. The operation polls the leader until the configuration is the
 * requested one.
 */

import { hasCode, NokvError } from '../../../base/errors.js';
import { causeClause } from '../../../base/text/one-statement.js';
import type { ChangePeerCall } from '../../../cluster/rpc/messages/admin.js';
import type { Member, RegionStatus } from '../../../cluster/rpc/messages/status.js';
import type { AdminSession } from './admin-session.js';
import { answeredNodes, type ClusterStatus } from './cluster-status.js';
import { type CopyProgress, CopyWait, STALL_MS } from './copy-wait.js';
import { callPd, LIST_STORES } from './stores.js';

const POLL_MS = 500;
/**
 * The operation tries for at least this long to submit the change, even if the caller does not want to wait for its
 * completion.
 */
const SUBMIT_TIMEOUT_MS = 10_000;
const CONTINUES_HINT =
  'The change goes on in the cluster. Run the command again without --wait to wait as long as the copy advances';
const STALLED_HINT =
  'The leader keeps trying. Fix the cause, which the logs of both stores describe, and run the command again';

/** The field names are those of the command-line flags. */
export interface PeerChange {
  readonly region: number;
  readonly store: number;
  /**
   * How long to wait for the change to complete, in milliseconds. Undefined waits for an addition as long as its copy
   * advances.
   */
  readonly wait: number | undefined;
  /** The address of the added store. Default: the address that the cluster knows. */
  readonly addr?: string | undefined;
  /** The store whose replica the added one replaces. */
  readonly replaces?: number | undefined;
  /** Refuses to add a store without a key to a cluster that has an encrypted one. */
  readonly keepsEncrypted?: boolean | undefined;
  /** Stops the waiting, but not the change. */
  readonly signal?: AbortSignal | undefined;
  /** Called after each poll of an addition that a leader has accepted. */
  readonly onProgress?: ((progress: CopyProgress) => void) | undefined;
}

export interface PeerChangeResult {
  readonly region: number;
  readonly store: number;
  /** The ids of the stores that hold a voter after the change. */
  readonly voters: readonly number[];
}

/** Whether a leader has accepted the change. It is `maybe` after a retryable failure, such as a lost response. */
type Submitted = 'no' | 'maybe' | 'yes';

/**
 * The request may be sent several times. That is harmless: it names the desired state of one store, and it is sent only
 * while a confirmed leader reports a different state. @throws NokvError NOKV_INVALID, NOKV_NOT_FOUND, NOKV_TIMEOUT; the
 * reason of `signal`
 */
export async function changePeers(
  session: AdminSession,
  change: PeerChange,
  isAdded: boolean,
): Promise<PeerChangeResult> {
  const { region: regionId, store, replaces, wait: waitMs, signal } = change;
  const completion = session.poll(waitMs ?? (isAdded ? Infinity : STALL_MS), POLL_MS);
  const submission = session.poll(Math.max(waitMs ?? STALL_MS, SUBMIT_TIMEOUT_MS), POLL_MS);
  let failure = 'the region has no leader';
  /** Exists once a leader has accepted an addition. */
  let copy: CopyWait | undefined;
  for (let submitted: Submitted = 'no'; ;) {
    signal?.throwIfAborted();
    const cluster = await pollStatus(session, regionId, copy);
    const leader = cluster && (await session.confirmLeader(cluster, regionId));
    if (cluster !== undefined && leader !== undefined) {
      const { members } = leader.status;
      const step = nextStep(isAdded, members.find((one) => one.storeId === store)?.role, submitted);
      const isReplaced = members.every(({ storeId }) => storeId !== replaces);
      if (step === 'done' && isReplaced) return resultOf(leader.status, store);
      try {
        if (step === 'send') {
          const call = isAdded ? await prepareAddition(session, cluster, change) : removalOf(store);
          signal?.throwIfAborted();
          await session.command(leader.node, call, { regionId });
        }
        submitted = 'yes';
        if (isAdded) copy ??= new CopyWait(session.env.clock, regionId, store);
        if (step !== 'send') copy?.observe(cluster, leader);
      } catch (error) {
        // Once a leader has accepted the change, the failure of a repetition says nothing about the change itself.
        if (submitted !== 'yes') {
          if (!(error instanceof NokvError && error.retryable)) throw error;
          submitted = 'maybe';
        }
        failure = error instanceof Error ? error.message : '';
        copy?.recordFault(causeClause(failure));
      }
    } else if (cluster !== undefined) {
      copy?.observe(cluster, undefined);
    }
    const poller = submitted === 'yes' ? completion : submission;
    if (copy !== undefined && (waitMs === undefined ? copy.isStalled : poller.isOver)) {
      throw incomplete(copy.reason, copy.isStalled ? STALLED_HINT : CONTINUES_HINT);
    }
    if (poller.isOver) {
      const why = submitted === 'yes' ? replicaProblem(cluster, change) : failure;
      throw incomplete(why, 'Check the region with nokv regions');
    }
    if (copy !== undefined) change.onProgress?.(copy.progress);
    await poller.sleep();
  }
}

/** Returns undefined if no node answers during a copy, which a pause or a restart of a node does not end. */
async function pollStatus(
  session: AdminSession,
  regionId: number,
  copy: CopyWait | undefined,
): Promise<ClusterStatus | undefined> {
  try {
    const cluster = await session.clusterStatus(regionId);
    cluster.checkRegionExists(regionId);
    return cluster;
  } catch (error) {
    const isUnreachable = hasCode(error, 'NOKV_IO') || hasCode(error, 'NOKV_TIMEOUT');
    if (copy === undefined || !isUnreachable) throw error;
    copy.recordFault(`${session.addresses.join(', ')} does not answer`);
    return undefined;
  }
}

const incomplete = (why: string, hint: string): NokvError =>
  new NokvError('NOKV_TIMEOUT', `The configuration change has not completed: ${why}`, { hint });

/**
 * Decides what to do next. `role` is the store's role according to the leader, or undefined if the store has no peer
 * there.
 */
export function nextStep(
  isAdded: boolean,
  role: Member['role'] | undefined,
  submitted: Submitted,
): 'send' | 'wait' | 'done' {
  // If the state was the desired one from the start, the request is still sent, so that the leader explains why it is
  // pointless.
  if (role === (isAdded ? 'voter' : undefined)) return submitted === 'no' ? 'send' : 'done';
  // The learner is catching up. An earlier, interrupted command may have added it.
  if (isAdded && role === 'learner') return 'wait';
  // An accepted change is sent again, because Raft drops a configuration change while another one is pending.
  return 'send';
}

/** Returns the problem that the store reports for its own replica, if there is one. */
function replicaProblem(cluster: ClusterStatus | undefined, { region, store }: PeerChange): string {
  const problem = cluster?.replica(region, store)?.status.problem ?? '';
  return problem === '' ? 'it is still in progress' : `store ${store}: ${problem}`;
}

function resultOf({ regionId: region, members }: RegionStatus, store: number): PeerChangeResult {
  const voters = members.filter(({ role }) => role === 'voter').map(({ storeId }) => storeId);
  return { region, store, voters: voters.sort((a, b) => a - b) };
}

function removalOf(storeId: number): ChangePeerCall {
  return { kind: 'members', isAdded: false, storeId, peerId: 0, address: '' };
}

/**
 * Returns the address of a running store according to PD, or '' if PD is absent, is unreachable or knows no such store.
 * The other stores do not know a store that has never held a replica.
 */
async function addressFromPd(session: AdminSession, cluster: ClusterStatus, storeId: number): Promise<string> {
  const relays = answeredNodes(cluster.nodes).map(({ address }) => address);
  try {
    const { stores } = await callPd(session, relays, LIST_STORES, 0);
    const store = stores.find((one) => one.storeId === storeId);
    if (store === undefined) return '';
    return (await session.nodeStatus(store.address)).storeId === storeId ? store.address : '';
  } catch (error) {
    if (error instanceof NokvError) return '';
    throw error;
  }
}

export function plainStore(storeId: number): NokvError {
  const message = `Cannot copy encrypted rows to store ${storeId}: it has no key`;
  return new NokvError('NOKV_REFUSED', message, {
    details: { storeId },
    hint: 'Stop that store, and start it on an empty workdir with --join and --encryption-key-file',
  });
}

/**
 * Creates the peer on the new store, and returns the request that adds it. @throws NokvError NOKV_INVALID; as
 * `createPeer`
 */
async function prepareAddition(
  session: AdminSession,
  cluster: ClusterStatus,
  { region: regionId, store: storeId, addr = '', replaces, keepsEncrypted }: PeerChange,
): Promise<ChangePeerCall> {
  const known = cluster.store(storeId)?.address;
  // The request carries an address only if the leader may not know it.
  const announced = addr === '' && known === undefined ? await addressFromPd(session, cluster, storeId) : addr;
  const address = announced === '' ? known : announced;
  if (address === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot add store ${storeId}: it does not answer at any known address`, {
      hint: 'Start it with serve --join, and give its address with --addr HOST:PORT',
    });
  }
  const isGuarded = keepsEncrypted === true && [...cluster.nodes.values()].some((status) => status?.isEncrypted);
  if (isGuarded && (await session.nodeStatus(address)).isEncrypted !== true) throw plainStore(storeId);
  // A store that has not joined yet reports an empty cluster id.
  const ids = [...cluster.nodes.values()].map((status) => status?.clusterId ?? '');
  const clusterId = ids.find((id) => id !== '') ?? '';
  const expected = { clusterId: '', storeId };
  const peerId = await session.createPeer(address, { clusterId }, { regionId, expected });
  if (peerId === 0) {
    throw new NokvError('NOKV_INVALID', `Cannot add store ${storeId}: it has not created a peer`);
  }
  const addition = { kind: 'members', isAdded: true, storeId, peerId, address: announced } as const;
  return replaces === undefined ? addition : { ...addition, replaces };
}
