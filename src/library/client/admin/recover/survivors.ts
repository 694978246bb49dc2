/**
 * Finds the stores that have survived, checks that the others are really gone, and sends the steps of a recovery to a
 * survivor.
 */

import { NokvError } from '../../../../base/errors.js';
import { gapsBetween } from '../../../../base/key-range.js';
import { addressOf } from '../../../../cluster/rpc/address.js';
import { type ClusterRecord, mergeRecords } from '../../../../cluster/rpc/messages/cluster-record.js';
import type { RecoverResult, RecoverStep } from '../../../../cluster/rpc/messages/recover.js';
import type { NodeStatus, StoreAddress } from '../../../../cluster/rpc/messages/status.js';
import { isOutdatedNode } from '../../../../cluster/rpc/net/protocol-version.js';
import { isPdStore, PD_REGION } from '../../../../cluster/rpc/pd-region.js';
import type { AdminSession } from '../admin-session.js';
import { readSettings } from '../cluster-settings.js';
import { LIST_STORES, pdMembers } from '../stores.js';

export interface Survivors {
  readonly clusterId: string;
  /** The merged records of the survivors. */
  readonly record: ClusterRecord;
  /** True if one of `stores` does not know the identity of the cluster. */
  readonly lacksIdentity: boolean;
  /** The stores that belong to the cluster and answer, by ascending id. */
  readonly stores: readonly StoreAddress[];
  /** The ids of all stores that a node or PD mentions, lost ones included. */
  readonly known: ReadonlySet<number>;
  /** The session's addresses that do not answer, and that no node lists as the address of a store. */
  readonly unidentified: readonly string[];
}

interface Answer extends StoreAddress {
  readonly status: NodeStatus;
  readonly record: ClusterRecord;
}

/** A step may write a long log tail, or search a long history. A store that dies breaks the connection much sooner. */
const STEP_TIMEOUT_MS = 600_000;

export const storesText = (ids: readonly number[]): string =>
  `${ids.length === 1 ? 'store' : 'stores'} ${ids.join(', ')}`;

/**
 * Follows all addresses that the nodes and PD know. Stores that an earlier recovery has banned count as lost. The
 * `expected` stores must answer even if no node mentions them: a store that has dropped its frozen replicas names no
 * other store. A store that was removed need not answer.
 * @throws NokvError NOKV_REFUSED if a lost store answers, another store does not, or a node runs an older release; the
 * last failure if no address answers
 */
export async function findSurvivors(
  session: AdminSession,
  lost: readonly number[],
  expected: readonly StoreAddress[] = [],
): Promise<Survivors> {
  const { answers, known, unidentified } = await discover(session);
  for (const { storeId } of expected) known.add(storeId);
  let record = answers.map((answer) => answer.record).reduce(mergeRecords);
  const isBanned = (storeId: number): boolean => record.bannedStores.includes(storeId);
  const running = new Map(answers.filter(({ storeId }) => !isBanned(storeId)).map((one) => [one.storeId, one]));
  const alive = lost.filter((storeId) => running.has(storeId));
  if (alive.length > 0) {
    const where = alive.map((id) => `store ${id} answers at ${running.get(id)?.address}`).join(', ');
    throw new NokvError('NOKV_REFUSED', `Cannot recover: a store that is named as lost is running: ${where}`, {
      hint: 'If it has its data, take it out of --lost-stores. If it has lost its disk, stop its process',
    });
  }
  const absent = [...known].filter((id) => !running.has(id) && !lost.includes(id) && !isBanned(id));
  const silent = await withoutRemoved(session, absent, [...running.values()], expected);
  if (silent.length > 0) {
    const message = `Cannot recover: no answer from ${storesText(silent.sort((a, b) => a - b))}`;
    throw new NokvError('NOKV_REFUSED', message, {
      hint: 'Start every store that still has its disk, and name all others in --lost-stores',
      retryable: true,
    });
  }
  // PD may know an identity that no survivor has learned yet.
  if (record.identity === 0) record = mergeRecords(record, (await readSettings(session)).record);
  // A store that has just joined with an empty disk knows neither the cluster's identity nor any of its rows.
  const members = [...running.values()].filter(
    ({ record: own, status }) => own.identity !== 0 || status.regions.some(({ rangeVersion }) => rangeVersion > 0),
  );
  const stores = members.map(({ storeId, address }) => ({ storeId, address }));
  return {
    clusterId: members[0]?.status.clusterId ?? '',
    record,
    lacksIdentity: members.some((member) => member.record.identity === 0),
    stores: stores.sort((a, b) => a.storeId - b.storeId),
    known,
    unidentified,
  };
}

/**
 * Returns the `absent` stores without the removed ones, which a survivor lists for as long as its configuration names
 * them. Only PD can prove a removal: a survivor may have missed the change that gave the store a replica, and that
 * replica may have the latest writes.
 */
async function withoutRemoved(
  session: AdminSession,
  absent: readonly number[],
  running: readonly Answer[],
  expected: readonly StoreAddress[],
): Promise<number[]> {
  const needed = new Set([
    ...expected.map(({ storeId }) => storeId),
    ...running.flatMap(({ status }) => storesWithReplicas(status)),
  ]);
  if (absent.every((id) => needed.has(id))) return [...absent];
  const registry = await readRegistry(session, running);
  if (registry === undefined) return [...absent];
  // A PD that was down, restored or rebuilt has missed changes, so only the routes that leaders have reported in its
  // term count. A route that PD has merely loaded from its disk has no peer id.
  const reported = registry.regions.filter(({ peerId }) => peerId !== 0);
  if (gapsBetween(reported).length > 0) return [...absent];
  for (const { storeId } of registry.stores) needed.add(storeId);
  for (const storeId of storesWithReplicas(registry)) needed.add(storeId);
  return absent.filter((id) => needed.has(id));
}

const storesWithReplicas = ({ regions }: NodeStatus): number[] =>
  regions.flatMap(({ members }) => members.map(({ storeId }) => storeId));

/**
 * Returns the stores and the routes that PD's confirmed leader knows, or undefined if there is no PD or it does not
 * answer.
 */
async function readRegistry(session: AdminSession, relays: readonly StoreAddress[]): Promise<NodeStatus | undefined> {
  try {
    const members = await Promise.any(relays.map(({ address }) => pdMembers(session, address)));
    const pd = await session.clusterStatus(
      PD_REGION,
      members.map(({ address }) => address),
    );
    const leader = await session.confirmLeader(pd, PD_REGION);
    return leader && (await session.nodeStatus(leader.node));
  } catch (error) {
    if (error instanceof NokvError || error instanceof AggregateError) return undefined;
    throw error;
  }
}

/** Returns the stores that answer, and the ids of all stores that any node mentions. */
async function discover(session: AdminSession): Promise<{
  readonly answers: readonly Answer[];
  readonly known: Set<number>;
  readonly unidentified: readonly string[];
}> {
  session.addresses.forEach(addressOf);
  const [answers, known, tried] = [[] as Answer[], new Set<number>(), new Set<string>()];
  const identified = new Set<string>();
  let failure: unknown = new NokvError('NOKV_REFUSED', 'Cannot recover: no store answers', {
    hint: 'Give the addresses of the surviving stores in --cluster',
  });
  const visit = async (address: string): Promise<void> => {
    if (address === '' || tried.has(address)) return;
    tried.add(address);
    const listed: StoreAddress[] = [];
    try {
      const status = await session.nodeStatus(address);
      listed.push(...status.stores);
      if (isPdStore(status.storeId)) identified.add(address);
      if (!isPdStore(status.storeId)) {
        const { record } = await session.call('record', address, {
          kind: 'record',
          merge: undefined,
        });
        const { storeId } = status;
        answers.push({ storeId, address, status, record });
        for (const id of storesWithReplicas(status)) known.add(id);
        // PD knows the stores that share no region with a survivor. It may be lost too, or there may be none.
        listed.push(...(await session.call('stores', address, LIST_STORES)).stores);
      }
    } catch (error) {
      // An outdated store answers no request, but it runs, so it must not count as lost.
      if (!(error instanceof NokvError) || isOutdatedNode(error)) throw error;
      failure = error;
    }
    for (const store of listed) {
      known.add(store.storeId);
      identified.add(store.address);
    }
    await Promise.all(listed.map((store) => visit(store.address)));
  };
  await Promise.all(session.addresses.map(visit));
  if (answers.length === 0) throw failure;
  // The other stores must be able to reach a survivor, so its own address wins over one that the operator has given.
  const isOwn = ({ storeId, address, status }: Answer): number =>
    Number(status.stores.some((one) => one.storeId === storeId && one.address === address));
  for (const { address } of answers) identified.add(address);
  const unidentified = session.addresses.filter((address) => !identified.has(address));
  return { answers: answers.sort((a, b) => isOwn(a) - isOwn(b)), known, unidentified };
}

/** @throws as `AdminSession.call` */
export function sendStep(
  session: AdminSession,
  { storeId, address }: StoreAddress,
  step: RecoverStep,
): Promise<RecoverResult> {
  const options = { expected: { clusterId: '', storeId }, timeoutMs: STEP_TIMEOUT_MS };
  return session.call('recover', address, { kind: 'recover', ...step }, options);
}

/**
 * Waits for all calls even if one fails, so that the next step does not overtake this one. @throws the first failure
 */
export async function onEach<T>(
  stores: readonly StoreAddress[],
  call: (store: StoreAddress) => Promise<T>,
): Promise<T[]> {
  const calls = stores.map(call);
  await Promise.allSettled(calls);
  return Promise.all(calls);
}
