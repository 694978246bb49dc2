/**
 * What operators ask of a store: who shall lead, who belongs to a region or a cluster. The answer is how the store is doing. And what
 * follows from it: a new member votes when it has caught up.
 */
import type {
  DropHistoryCall,
  ForgetCall,
  JoinCall,
  LeadCall,
  MembersCall,
  MergeCall,
  SplitCall,
  NodeStatus,
} from '../../rpc/messages/calls.js';
import type { Transport } from '../../rpc/services.js';
import { NokvError } from '../../base/errors.js';
import { mergeRefusal } from '../region/merge.js';
import type { Tie } from '../region/metadata.js';
import { found, NOT_LEADER, refused, refusedFor, type Reply } from '../responses.js';
import { ChangeGuard, type GuardHost, refusalOf } from './change-guard.js';
import {
  learnerRemoval,
  memberChangeOf,
  nextChangeOf,
  type PlannedChange,
  voterOn,
} from './conf-change.js';
import type { Joiner } from '../lifecycle/join.js';
import type { Peer } from '../peer.js';
import { nodeStatus, type StatusHost } from '../status/store-status.js';

type Order = LeadCall | MembersCall | DropHistoryCall | SplitCall | MergeCall;

export interface OrdersHost extends StatusHost, Omit<GuardHost, 'pd' | 'wake'> {
  readonly transport: Transport;
  readonly joiner: Joiner;
}

export class Orders {
  readonly #host: OrdersHost;
  readonly #guard: ChangeGuard;
  /** Leaders whose next step waits for the guard. */
  readonly #stepping: Set<Peer>;

  constructor(host: OrdersHost) {
    this.#host = host;
    const wake = (peer: Peer): void => {
      host.regions.onWork(peer);
    };
    this.#guard = new ChangeGuard({ ...host, pd: host.regions.timestamps, wake });
    this.#stepping = new Set();
  }

  status(): Reply {
    return found({ kind: 'status', status: this.nodeStatus() });
  }

  nodeStatus(): NodeStatus {
    return nodeStatus(this.#host);
  }

  /** Of a replica that leads. `rangeVersion`: as who orders it knows it; 0: any. */
  take(peer: Peer, call: Order, rangeVersion: number): Reply | Promise<Reply> {
    if (call.kind === 'merge' && call.into === 0) return this.status();
    if (!peer.isLeader || peer.row.appliedTerm !== peer.term) return NOT_LEADER;
    if (rangeVersion !== 0 && rangeVersion !== peer.row.rangeVersion) {
      return refused('NOKV_EPOCH', 'Cannot do that: the region has another range by now');
    }
    if (call.kind === 'merge') return this.#merge(peer, call.into) ?? this.status();
    if (call.kind === 'drop-history') return peer.dropHistory() ?? this.status();
    if (call.kind === 'split') {
      const peers = new Map(call.peers.map(({ storeId, peerId }) => [storeId, peerId]));
      // Without a replica that waits for it, the new region would never start, and its range would be lost.
      const { regions } = this.#host;
      const ownPeer = regions.waitingPeer(call.regionId);
      const ids = new Set(peers.values());
      const isOwn = ownPeer !== 0 && ownPeer === peers.get(regions.store.storeId);
      if (!isOwn || ids.has(0) || ids.size < peers.size) {
        const message = `Cannot split: the named replicas do not wait for region ${call.regionId}`;
        return refused('NOKV_INVALID', message);
      }
      return peer.split({ key: call.key, regionId: call.regionId, peers }) ?? this.status();
    }
    if (call.kind === 'lead') return this.#handOver(peer, call.storeId) ?? this.status();
    const { storeId, address } = call;
    if (address !== '' && !this.#host.book.learn(storeId, address)) {
      return refused('NOKV_INVALID', `Cannot add store ${storeId}: "${address}" is no address`);
    }
    const change = memberChangeOf(peer.row, call, this.#host.book);
    if (typeof change === 'string') {
      return refused('NOKV_INVALID', `Cannot change the members: ${change}`);
    }
    return change === undefined ? this.status() : this.#change(peer, change);
  }

  async #change(peer: Peer, planned: PlannedChange): Promise<Reply> {
    const hazard = await this.#guard.propose(peer, planned);
    return hazard === undefined ? this.status() : refusalOf(hazard, planned);
  }

  #merge(peer: Peer, into: number): Reply | undefined {
    const { regions, book } = this.#host;
    const { row } = peer;
    if (row.tie?.regionId === into) return undefined;
    const target = regions.peers.get(into);
    if (row.tie !== undefined || target?.row.tie !== undefined) {
      const message = 'Cannot merge: one of the regions is about to become part of another one';
      return refused('NOKV_BUSY', message, { isRetryable: true });
    }
    if (target?.row.state !== 'live') {
      return refused('NOKV_REFUSED', `Cannot merge: region ${into} is not on the same stores`);
    }
    const refusal = mergeRefusal(row, target.row);
    if (refusal !== '') return refused('NOKV_REFUSED', `Cannot merge: ${refusal}`);
    const away = [...row.stores.values()].find(
      (id) => id !== regions.store.storeId && !book.isConnected(id),
    );
    if (away !== undefined) {
      return refused('NOKV_REFUSED', `Cannot merge: store ${away} does not answer`, {
        hint: 'All nodes that have the regions must run: start it, or remove it from the members',
      });
    }
    const { rangeVersion: version } = target.row;
    const { memberVersion } = row;
    const isBegun = peer.merge({ kind: 'tie', regionId: into, version, memberVersion });
    if (isBegun) return undefined;
    const message = 'Cannot merge: the range of the region is being changed';
    return refused('NOKV_BUSY', message, { isRetryable: true });
  }

  #handOver(peer: Peer, storeId: number): Reply | undefined {
    const next = voterOn(peer.row, storeId);
    if (typeof next === 'string') {
      return refused('NOKV_INVALID', `Cannot hand the lead over: ${next}`);
    }
    peer.attempt(() => {
      if (next !== peer.row.peerId) peer.node.transferLeader(next);
    });
    return undefined;
  }

  /** Of a replica that leads, at every tick. */
  goOn(peer: Peer): void {
    const { activity, book } = this.#host;
    activity.tick(peer);
    const { learners, votersOutgoing } = peer.row.members;
    if (learners.length + votersOutgoing.length + peer.row.leaving.size === 0) return;
    const status = peer.node.status();
    if (status.leadTransferee !== 0 || this.#stepping.has(peer)) return;
    if (peer.row.appliedTerm !== peer.term) return;
    const next = nextChangeOf(peer.row, status, book, (id) => activity.isSilent(peer, id));
    if (typeof next === 'object') void this.#step(peer, next);
    else if (next !== undefined) peer.attempt(() => peer.node.transferLeader(next));
  }

  /** A step that the guard refuses comes up again at a later tick. */
  async #step(peer: Peer, planned: PlannedChange): Promise<void> {
    this.#stepping.add(peer);
    if ((await this.#guard.propose(peer, planned)) === 'hosts') {
      // Waiting does not help here, so the leader cancels the replacement. Typically a store that PD took for dead has come back.
      const cancellation = learnerRemoval(peer.row, planned.joins, this.#host.book);
      if (cancellation !== undefined) await this.#guard.propose(peer, cancellation);
    }
    this.#stepping.delete(peer);
  }

  /** A replica waits for its region from now on, or does not any more. */
  async enter(call: JoinCall | ForgetCall, regionId: number): Promise<Reply> {
    const { joiner, transport } = this.#host;
    try {
      if (call.kind === 'forget') await joiner.forget(regionId, call.peerId);
      else {
        await joiner.join(call.clusterId, regionId, this.#tieOf(call));
        transport.clusterId = call.clusterId;
      }
      return this.status();
    } catch (error) {
      return refusedFor(error);
    }
  }

  /** @throws NokvError NOKV_EPOCH when the other region has gone on already */
  #tieOf({ from }: JoinCall): Tie | undefined {
    if (from === undefined) return undefined;
    const { regionId, rangeVersion: version } = from;
    const parent = this.#host.regions.peers.get(regionId)?.row;
    const canSplit = parent?.state === 'live' && parent.tie === undefined;
    if (!canSplit || parent.rangeVersion > version) {
      const message = `Cannot join: region ${regionId} has another range by now`;
      throw new NokvError('NOKV_EPOCH', message);
    }
    return { regionId, version, index: parent.origin };
  }
}
