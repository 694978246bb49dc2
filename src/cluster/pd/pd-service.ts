/**
 * The RPC service of a PD member. Raft messages and admin commands for PD's own region go to the underlying store. Only
 * the PD leader serves timestamps, ids, store reports and views, and a follower serves as the witness of timestamps. PD
 * holds no user data, so it redirects key-value requests to the stores.
 */

import type { Clock, Env } from '../../base/env.js';
import type { ClusterState } from '../raftstore/cluster/cluster-state.js';
import { answerRecordCall } from '../raftstore/cluster/record-calls.js';
import { NO_PD } from '../raftstore/fitness/handicaps.js';
import type { OpenedStore } from '../raftstore/open-store.js';
import type { Regions } from '../raftstore/regions.js';
import { found, refused, refusedFor, type Reply } from '../raftstore/responses.js';
import type { Store } from '../raftstore/store.js';
import type { NearKeys } from '../rpc/messages/admin.js';
import type { Request, Result, RpcResponse } from '../rpc/messages/calls.js';
import type { ClientsCall } from '../rpc/messages/clients.js';
import type { Remote } from '../rpc/messages/cluster-record.js';
import type { TimestampCall } from '../rpc/messages/pd.js';
import type { PeerMessage } from '../rpc/messages/peer.js';
import type { NodeStatus, StoreAddress } from '../rpc/messages/status.js';
import { isPdStore, PD_REGION } from '../rpc/pd-region.js';
import type { StoreService } from '../rpc/services.js';
import { Leadership, type PdOptions } from './leadership.js';
import { OwnRegion } from './own-region.js';
import { PdIdentity } from './pd-identity.js';
import { Registry } from './registry.js';

/** A follower reloads the registry from its rows at most this often. A large one waits a millisecond per region. */
const READ_MS = 500;

const NO_DATA = refused('NOKV_NOT_LEADER', 'Cannot answer: the control plane has no data', {
  hint: 'Ask a store: the status of this node names them',
  isRetryable: true,
});

/** Each store sends a request at least once a second or two. */
const SILENCE_MS_MAX = 2_500;

export interface PdServiceOptions extends PdOptions {
  /** The client connections of this member. */
  readonly clients: { answer(call: ClientsCall): Reply };
}

export class PdService implements StoreService {
  readonly records: PdIdentity;
  readonly #cluster: ClusterState;
  readonly #env: Env;
  readonly #store: Store;
  readonly #region: OwnRegion;
  readonly #options: PdServiceOptions;
  readonly #contact: StoreContact;
  #leadership: { readonly term: number; readonly begun: Promise<Leadership> } | undefined = undefined;
  /** The most recent leadership that this member has loaded. Its term may be over. */
  #latest: Leadership | undefined = undefined;
  /** The registry as a follower last loaded it from its rows, and the time of that load. */
  #read: { readonly registry: Registry; readonly ms: number } | undefined = undefined;

  /** The number of timestamps that this member has allocated. */
  #timestamps = 0;

  constructor(env: Env, opened: OpenedStore, options: PdServiceOptions) {
    this.#env = env;
    this.#options = options;
    this.#store = opened.store;
    this.#region = new OwnRegion(env, opened);
    this.#cluster = opened.cluster;
    this.#contact = new StoreContact(env.clock, opened.regions);
    this.records = new PdIdentity(env, opened.cluster, this.#region);
  }

  get clusterId(): string {
    return this.#store.clusterId;
  }

  /** Data stores connect to PD too, but only other PD members belong in the address book of its Raft group. */
  onStoreConnected(storeId: number, address: string): void {
    if (isPdStore(storeId)) this.#store.onStoreConnected(storeId, address);
  }

  receive(fromStore: number, notes: readonly PeerMessage[]): void {
    if (isPdStore(fromStore)) this.#store.receive(fromStore, notes);
  }

  async handle(request: Request, isGone: () => boolean, caller?: Remote): Promise<RpcResponse> {
    const { call, regionId, term } = request;
    switch (call.kind) {
      case 'timestamp':
        this.#contact.record();
        return this.#serve(() => this.#allocateTimestamps(call));
      case 'term':
        // This is no contact with a store. Followers get these requests while the leader is reachable.
        return this.#respond(found(this.#region.witnessReport()));
      case 'ids':
        return this.#serve(async () => {
          return { kind: 'numbers', first: await (await this.#loadedLeadership()).allocator.ids(call.count) };
        });
      case 'report':
        return this.#serve(async () => {
          const leadership = await this.#loadedLeadership();
          if (caller !== undefined && caller.storeId !== 0) {
            await this.records.admit(leadership.term, caller, call.status, leadership.registry);
          }
          return { kind: 'report', ...(await leadership.report(call)) };
        });
      case 'record':
        return answerRecordCall(this.#cluster, this.#env.clock, call);
      case 'clients':
        return this.#respond(this.#options.clients.answer(call));
      case 'stores':
        return this.#serve(async () => {
          return { kind: 'stores', ...(await (await this.#loadedLeadership()).stores(call)) };
        });
      case 'view':
        return this.#serve(async () => {
          const json = this.#options.localViews?.(call.name);
          return {
            kind: 'view',
            json: json ?? (await (await this.#loadedLeadership()).view(call.name)),
          };
        });
      case 'status':
        if (regionId === PD_REGION) break;
        // A request with a term is looking for the leader of a data region, and must not mistake this member for it.
        if (term !== 0) return this.#respond(NO_DATA);
        return this.#serve(() => ({ kind: 'status', status: this.status(call.near) }));
      case 'lead':
      case 'members':
      case 'join':
      case 'forget':
      case 'digest':
      case 'drop-history':
        break;
      default:
        return this.#respond(NO_DATA);
    }
    return this.#store.handle({ ...request, regionId: regionId || PD_REGION }, isGone);
  }

  /** Leaves the confirmation of the leadership to the caller if its witness and this member are a quorum. */
  async #allocateTimestamps(call: TimestampCall): Promise<Result> {
    const leadership = await this.#loadedLeadership();
    const { term } = leadership;
    const witnessPeerId = call.witness === undefined ? 0 : this.#region.quorumPartner(term, call.witness);
    const first = await leadership.timestamps(call, witnessPeerId === 0 ? 'leader' : 'caller');
    this.#timestamps += call.count;
    return witnessPeerId === 0 ? { kind: 'numbers', first } : { kind: 'unconfirmed', first, term, witnessPeerId };
  }

  async #serve(work: () => Result | Promise<Result>): Promise<RpcResponse> {
    try {
      return this.#respond(found(await work()));
    } catch (error) {
      return this.#respond(refusedFor(error));
    }
  }

  /**
   * Completes a response without a leader hint. PD's own leader and term must not replace what a client knows about a
   * data region.
   */
  #respond(reply: Reply): RpcResponse {
    const { outcome, result, failure } = reply;
    return {
      outcome,
      result,
      failure,
      clockMs: this.#env.clock.monotonicMs(),
      leaderStore: 0,
      term: 0,
    };
  }

  /** Returns the state of the current term, and loads it on first use. @throws (rejects) NokvError NOKV_NOT_LEADER */
  #loadedLeadership(): Promise<Leadership> {
    const { term } = this.#region;
    if (term === 0) return Promise.reject(this.#region.notLeader());
    if (this.#leadership?.term !== term) {
      this.#leadership = { term, begun: this.#begin(term) };
    }
    return this.#leadership.begun;
  }

  async #begin(term: number): Promise<Leadership> {
    try {
      const leadership = await Leadership.begin(this.#env, this.#region, term, this.#options);
      this.#latest = leadership;
      return leadership;
    } catch (error) {
      // The next call tries again.
      if (this.#leadership?.term === term) this.#leadership = undefined;
      throw error;
    }
  }

  /** The state of the current term, if this member leads and has loaded it. */
  get leadership(): Leadership | undefined {
    return this.#latest?.term === this.#region.term ? this.#latest : undefined;
  }

  /**
   * Returns the stores and regions of the cluster, which clients use for routing. Any member can serve them; the
   * leader's are the newest.
   */
  status(near?: NearKeys): NodeStatus {
    const registry = this.leadership?.registry ?? this.#registry();
    const { stores } = registry;
    const regions = near === undefined ? registry.regions : registry.regionsNear(near);
    const { storeId, host = '' } = this.#store.options;
    return { clusterId: this.clusterId, storeId, host, freeBytes: 0, stores, regions };
  }

  /** The stores of the cluster and the number of its regions, as far as this member knows them. */
  extent(): { readonly stores: readonly StoreAddress[]; readonly regions: number } {
    const registry = this.leadership?.registry ?? (this.#region.isBootstrapped ? this.#registry() : undefined);
    return { stores: registry?.stores ?? [], regions: registry?.routes.length ?? 0 };
  }

  /** The metrics of this member. */
  figures(): object {
    const { leadership } = this;
    const { stores, regions } = this.extent();
    const { safePoint = 0, released = 0 } = leadership?.safePoints ?? {};
    return {
      is_leader: leadership !== undefined,
      stores: stores.length,
      regions,
      timestamps: this.#timestamps,
      safe_point: safePoint,
      released,
      ...leadership?.metrics,
    };
  }

  #registry(): Registry {
    const nowMs = this.#env.clock.monotonicMs();
    const pauseMs = Math.max(READ_MS, this.#read?.registry.routes.length ?? 0);
    if (this.#read === undefined || nowMs - this.#read.ms >= pauseMs) {
      this.#read = { registry: new Registry(this.#region.rows(), nowMs), ms: nowMs };
    }
    return this.#read.registry;
  }
}

/**
 * Notices that the stores cannot reach PD's leader, although they reach other members. The leader still has its quorum
 * then, so Raft alone would keep it. A member that is cut off counts as unfit to lead (raftstore/admin/handover.ts).
 */
class StoreContact {
  readonly #clock: Clock;
  readonly #regions: Regions;
  /** The monotonic time of the last request, or of the last election that this member won. */
  #lastMs: number;
  #term = 0;

  constructor(clock: Clock, regions: Regions) {
    this.#clock = clock;
    this.#regions = regions;
    this.#lastMs = clock.monotonicMs();
    regions.fitness.isCutOff = () => this.#isCutOff();
  }

  /**
   * Records a request for timestamps. A store sends those to the other members only when the leader does not answer.
   */
  record(): void {
    this.#lastMs = this.#clock.monotonicMs();
  }

  /** A follower normally gets no requests. Its silence means something only while the leader gets none either. */
  #isCutOff(): boolean {
    const { peers, fitness } = this.#regions;
    const peer = peers.get(PD_REGION);
    if (peer === undefined) return false;
    if (peer.isLeader && peer.term !== this.#term) {
      this.#term = peer.term;
      this.record();
    }
    if (this.#clock.monotonicMs() - this.#lastMs <= SILENCE_MS_MAX) return false;
    return peer.isLeader || ((fitness.handicapOf(peer.storeOf(peer.leader), PD_REGION) ?? 0) & NO_PD) !== 0;
  }
}
