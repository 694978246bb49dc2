/**
 * Configuration change: adding, removing or replacing a replica of a region.
 *
 * 1. Trigger. An operator or PD sends a `members` command to the leader. Before an addition, the sender has sent `join`
 *    to the new store, which has drawn a peer id and created an uninitialized replica.
 * 2. The leader proposes the first step (`peerChangeOf`). A new replica becomes a learner, and catches up from a Raft
 *    snapshot. A voter that is to be removed is demoted to a learner. The entry also records which replicas are
 *    leaving, so any later leader can continue.
 * 3. At every tick the leader proposes the next step, if one is due (`nextChangeOf`). It promotes a learner that has
 *    caught up, and removes a demoted one. In a replacement, promotion and demotion happen together through joint
 *    consensus. A leader that is itself being replaced first transfers its leadership.
 * 4. Every replica applies each step: region/conf-change.ts computes the new metadata. A replica that is no longer a
 *    peer is destroyed.
 *
 * The leader also starts a change by itself, for a peer that its store has lost (`lostChangeOf`,
 * repair/lost-replicas.ts), and for a peer on a store that a recovery has banned.
 *
 * Each step passes through change-guard.ts, which refuses it if it would endanger the quorum. The planning functions
 * here are pure.
 */

import {
  type AnyConfChange,
  CONF_ADD_LEARNER,
  CONF_ADD_NODE,
  CONF_REMOVE_NODE,
  type ConfChangeSingle,
  confChange,
  confChangeV2,
  type Status,
} from '../../../raft/core/index.js';
import { isWildcard } from '../../rpc/address.js';
import type { ChangePeerCall } from '../../rpc/messages/admin.js';
import type { AddressBook } from '../cluster/address-book.js';
import type { Peer } from '../peer.js';
import { encodeContext } from '../region/conf-change.js';
import type { RegionMeta } from '../region/metadata.js';
import { refused, type Reply } from '../responses.js';
import { ChangeGuard, type GuardHost, type PlannedChange, refusalOf } from './change-guard.js';
import type { VoterChange } from './change-safety.js';

/** The leader tries to promote a learner that lags by at most this many entries. */
const PROMOTED_WITHIN = 100;

/** The part of the store's address book that planning needs. */
export interface KnownStores {
  /** Returns '' for an unknown store. */
  addressOf(storeId: number): string;
}

/** A peer that its store no longer has. */
export interface LostReplica {
  readonly regionId: number;
  readonly peerId: number;
  /** The peer id of the uninitialized replica that waits on the same store, or 0 if there is none yet. */
  readonly replacement: number;
}

export interface ConfChangesHost extends GuardHost {
  readonly book: AddressBook;
  /** Builds the response to an accepted command. */
  readonly status: (regionId: number) => Reply;
}

/** Runs the configuration changes of all leaders on a store. */
export class ConfChanges {
  readonly #host: ConfChangesHost;
  readonly #guard: ChangeGuard;
  /** The leaders whose next step is waiting for the guard. */
  readonly #stepping = new Set<Peer>();
  /** The lost peers that the leaders are to replace, by store id. */
  readonly #lost = new Map<number, readonly LostReplica[]>();

  constructor(host: ConfChangesHost) {
    this.#host = host;
    this.#guard = new ChangeGuard(host);
  }

  /** Handles a `members` command by proposing the first step of the change. */
  request(leader: Peer, call: ChangePeerCall): Reply | Promise<Reply> {
    const { book, regions, status } = this.#host;
    const { storeId, address } = call;
    if (address !== '' && !book.learn(storeId, address)) {
      return refused('NOKV_INVALID', `Cannot add store ${storeId}: "${address}" is not a valid address`);
    }
    const planned = peerChangeOf(leader.region, call, book, (id) => regions.fitness.isEvicted(id));
    if (typeof planned === 'string') {
      return refused('NOKV_INVALID', `Cannot change the members: ${planned}`);
    }
    return planned === undefined ? status(leader.regionId) : this.#start(leader, planned);
  }

  async #start(leader: Peer, planned: PlannedChange): Promise<Reply> {
    const hazard = await this.#guard.propose(leader, planned);
    return hazard === undefined ? this.#host.status(leader.regionId) : refusalOf(hazard, planned);
  }

  /** Records which peers on a store the leaders are to replace, in place of the earlier ones. */
  setLost(storeId: number, lost: readonly LostReplica[]): void {
    if (lost.length === 0) this.#lost.delete(storeId);
    else this.#lost.set(storeId, lost);
  }

  #lostChange({ region }: Peer): PlannedChange | undefined {
    if (this.#lost.size === 0) return undefined;
    for (const storeId of region.stores.values()) {
      const lost = this.#lost.get(storeId)?.find(({ regionId }) => regionId === region.regionId);
      const planned = lost && lostChangeOf(region, lost, this.#host.book);
      if (planned !== undefined) return planned;
    }
    return undefined;
  }

  /** Plans the next step in the removal of a peer on a banned store. */
  #bannedChange({ region }: Peer): PlannedChange | undefined {
    const { bannedStores } = this.#host.regions.cluster.record;
    if (bannedStores.length === 0 || region.confState.votersOutgoing.length > 0) return undefined;
    const banned = [...region.stores].filter(([, storeId]) => bannedStores.includes(storeId));
    const isLearner = ([id]: readonly [number, number]): boolean => region.confState.learners.includes(id);
    // Voters go first, because they count against the quorum.
    const [peerId, storeId] = banned.find((one) => !isLearner(one)) ?? banned[0] ?? [];
    if (peerId === undefined || storeId === undefined) return undefined;
    if (isLearner([peerId, storeId])) return learnerRemoval(region, storeId, this.#host.book);
    const call = { kind: 'members', isAdded: false, storeId, peerId, address: '' } as const;
    const planned = peerChangeOf(region, call, this.#host.book);
    return typeof planned === 'object' ? planned : undefined;
  }

  /** Proposes the next step of a change in progress, if one is due. */
  tick(leader: Peer): void {
    const { activity, book } = this.#host;
    const { learners, votersOutgoing } = leader.region.confState;
    const isChanging = learners.length + votersOutgoing.length + leader.region.leaving.size > 0;
    const repair = this.#lostChange(leader) ?? this.#bannedChange(leader);
    if (!isChanging && repair === undefined) return;
    const status = leader.node.status();
    if (status.leadTransferee !== 0 || this.#stepping.has(leader)) return;
    if (leader.region.appliedTerm !== leader.term) return;
    const isSilent = (id: number): boolean => activity.isSilent(leader, id);
    const isEvicted = (id: number): boolean => this.#host.regions.fitness.isEvicted(leader.storeOf(id));
    const next = repair ?? nextChangeOf(leader.region, status, book, isSilent, isEvicted);
    if (typeof next === 'object') void this.#step(leader, next);
    else if (next !== undefined) leader.callRaft(() => leader.node.transferLeader(next));
  }

  /** A step that the guard refuses comes up again at a later tick. */
  async #step(leader: Peer, planned: PlannedChange): Promise<void> {
    this.#stepping.add(leader);
    if ((await this.#guard.propose(leader, planned)) === 'hosts') {
      // Waiting does not help here, so the leader cancels the replacement. Typically a store that PD took for dead has
      // come back.
      const cancellation = learnerRemoval(leader.region, planned.joins, this.#host.book);
      if (cancellation !== undefined) await this.#guard.propose(leader, cancellation);
    }
    this.#stepping.delete(leader);
  }
}

const SAME_VOTERS: VoterChange = { joins: 0, leaves: 0 };

/**
 * Plans the first step of a `members` command. Returns a string with the reason if it is invalid, and undefined if it
 * is already under way.
 */
export function peerChangeOf(
  region: RegionMeta,
  call: ChangePeerCall,
  known: KnownStores,
  isStoreEvicted: (storeId: number) => boolean = () => false,
): PlannedChange | string | undefined {
  const { isAdded, storeId } = call;
  const found = peerOn(region, storeId);
  if (isAdded) return found === undefined ? addition(region, call, known) : `store ${storeId} is already a member`;
  if (found === undefined) return `store ${storeId} is not a member`;
  if (call.peerId !== 0 && call.peerId !== found) return `store ${storeId} has a new replica`;
  if (found === region.peerId) return leaderRemovalRefusal(region, storeId, isStoreEvicted);
  if (region.confState.learners.includes(found)) {
    return region.leaving.has(found) ? undefined : learnerRemoval(region, storeId, known);
  }
  // Replicas that have not applied this change still count the leaving replica's vote. It is therefore only demoted
  // now, and is removed after a majority without it has committed the demotion.
  const leaving = new Map([...region.leaving, [found, found]]);
  const change = changeOf([demote(found)], { ...region, leaving }, known);
  return { joins: 0, leaves: storeId, change, isAutomatic: call.peerId !== 0 };
}

/**
 * Plans the next step in the replacement of a lost peer on its own store. A voter is demoted. A learner is exchanged
 * for the new replica in one step, so the region never has two peers on the store, and never forgets that it should
 * have one there.
 */
function lostChangeOf(
  region: RegionMeta,
  { peerId, replacement }: LostReplica,
  known: KnownStores,
): PlannedChange | undefined {
  const { confState } = region;
  const storeId = region.stores.get(peerId);
  const isLeaving = region.leaving.has(peerId);
  if (storeId === undefined || isLeaving || confState.votersOutgoing.length > 0) return undefined;
  if (confState.voters.includes(peerId)) {
    const change = changeOf([demote(peerId)], region, known);
    return { joins: 0, leaves: storeId, change, isAutomatic: true };
  }
  if (replacement === 0 || region.stores.has(replacement)) return undefined;
  const stores = new Map([...region.stores, [replacement, storeId]]);
  // If the lost learner was to replace a voter, the new replica takes over that task.
  const leaving = new Map([...region.leaving].map(([id, next]) => [id, next === peerId ? replacement : next]));
  const changes = [remove(peerId), { type: CONF_ADD_LEARNER, nodeId: replacement } as const];
  return { ...SAME_VOTERS, change: changeOf(changes, { ...region, stores, leaving }, known) };
}

/** Plans the removal of the learner on a store; undefined if the store has no learner. */
function learnerRemoval(region: RegionMeta, storeId: number, known: KnownStores): PlannedChange | undefined {
  const learner = region.confState.learners.find((id) => region.stores.get(id) === storeId);
  if (learner === undefined) return undefined;
  return { ...SAME_VOTERS, change: changeOf([remove(learner)], region, known) };
}

const promote = (nodeId: number): ConfChangeSingle => ({ type: CONF_ADD_NODE, nodeId });
const demote = (nodeId: number): ConfChangeSingle => ({ type: CONF_ADD_LEARNER, nodeId });
const remove = (nodeId: number): ConfChangeSingle => ({ type: CONF_REMOVE_NODE, nodeId });

const peerOn = ({ stores }: RegionMeta, storeId: number): number | undefined =>
  [...stores].find(([, store]) => store === storeId)?.[0];

function leaderRemovalRefusal(
  { regionId, confState, stores, peerId }: RegionMeta,
  storeId: number,
  isStoreEvicted: (storeId: number) => boolean,
): string {
  const others = confState.voters.filter((id) => id !== peerId).map((id) => stores.get(id) ?? 0);
  const next = others.find((id) => !isStoreEvicted(id)) ?? others[0];
  if (next === undefined) return `store ${storeId} is the only member`;
  const command = `nokv regions transfer-leader --region ${regionId} --store ${next}`;
  return `store ${storeId} is the leader; transfer the leadership first: ${command}`;
}

/** Plans the addition of a learner, which receives the log but does not vote yet. */
function addition(
  region: RegionMeta,
  { storeId, peerId, replaces = 0 }: ChangePeerCall,
  known: KnownStores,
): PlannedChange | string {
  if (region.stores.has(peerId)) return `another member has the peer id ${peerId}`;
  if (known.addressOf(storeId) === '') return `the address of store ${storeId} is unknown`;
  for (const store of [storeId, region.stores.get(region.peerId) ?? 0]) {
    const address = known.addressOf(store);
    if (!isWildcard(address)) continue;
    return `other stores cannot connect to ${address}; start store ${store} with an --addr that they can reach`;
  }
  const stores = new Map([...region.stores, [peerId, storeId]]);
  const leaving = new Map(region.leaving);
  if (replaces !== 0) {
    const before = peerOn(region, replaces);
    if (before === undefined) return `store ${replaces} is not a member`;
    if (!region.confState.voters.includes(before)) return `store ${replaces} does not vote`;
    leaving.set(before, peerId);
  }
  const learner = { type: CONF_ADD_LEARNER, nodeId: peerId } as const;
  const change = changeOf([learner], { ...region, stores, leaving }, known);
  return replaces === 0 ? { ...SAME_VOTERS, change } : { joins: storeId, leaves: replaces, change };
}

/**
 * Builds the Raft change; several changes at once use joint consensus. The metadata passed in has the new `stores` and
 * `leaving`.
 */
function changeOf(
  changes: readonly ConfChangeSingle[],
  { stores, addresses, leaving }: RegionMeta,
  known: KnownStores,
): AnyConfChange {
  const places = [...stores].map(([peerId, storeId]) => {
    const address = known.addressOf(storeId) || (addresses.get(storeId) ?? '');
    return { peerId, storeId, address };
  });
  const context = encodeContext({ places, leaving });
  const [one, ...more] = changes as [ConfChangeSingle];
  return more.length === 0 ? confChange(one.type, one.nodeId, context) : confChangeV2(changes, undefined, context);
}

/**
 * Plans the next step of a change that this leader or an earlier one has started. A learner that has caught up is
 * promoted, and the voter that it replaces is demoted in the same step. A demoted replica is removed. If the leader
 * itself is to be replaced, the result is the peer id to which it must first transfer its leadership.
 */
function nextChangeOf(
  region: RegionMeta,
  status: Status,
  known: KnownStores,
  isSilent: (peerId: number) => boolean,
  isEvicted: (peerId: number) => boolean,
): PlannedChange | number | undefined {
  const { confState, leaving, peerId, stores } = region;
  const { voters, learners, votersOutgoing } = confState;
  if (votersOutgoing.length > 0) return leaveJoint(region, status);
  const demoted = learners.find((id) => leaving.has(id));
  if (demoted !== undefined) return learnerRemoval(region, stores.get(demoted) ?? 0, known);
  const current = status.progress.all
    // A replica has no match index before its snapshot is installed.
    .filter(({ match }) => match > 0 && match + PROMOTED_WITHIN >= status.hardState.commit)
    .map(({ id }) => id)
    .filter((id) => !isSilent(id));
  // Peer ids; `before` is 0 if no voter leaves.
  const step = (next: number, before: number): PlannedChange => {
    const promotion = learners.includes(next) ? [promote(next)] : [];
    const change = changeOf(before === 0 ? promotion : [...promotion, demote(before)], region, known);
    return { joins: stores.get(next) ?? 0, leaves: stores.get(before) ?? 0, change };
  };
  const pair = [...leaving].find(([, next]) => current.includes(next));
  if (pair === undefined) {
    const ready = current.find((id) => learners.includes(id));
    return ready === undefined ? undefined : step(ready, 0);
  }
  const [before, next] = pair;
  if (before !== peerId) return step(next, before);
  const others = current.filter((id) => id !== peerId && voters.includes(id));
  // If all other voters are evicted, the new replica becomes a voter first, and can then take over.
  const successor = others.find((id) => !isEvicted(id)) ?? (learners.includes(next) ? undefined : others[0]);
  return successor ?? (learners.includes(next) ? step(next, 0) : undefined);
}

/**
 * The Raft core leaves a joint configuration by itself, but drops that proposal during a leader transfer. If nothing is
 * in flight, the leader therefore proposes it here.
 */
function leaveJoint({ applied }: RegionMeta, { id, progress }: Status): PlannedChange | undefined {
  if (progress.get(id)?.match !== applied) return undefined;
  return { ...SAME_VOTERS, change: confChangeV2([]) };
}
