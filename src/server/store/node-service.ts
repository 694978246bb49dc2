/**
 * A store as the network sees it. This service decides which nodes the store talks to and from which of them it takes
 * the cluster identity. It answers the messages about the cluster record itself, and passes everything else to the
 * store.
 */

import type { EncodedCatalog } from '../../base/auth/catalog-codec.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { ClusterState } from '../../cluster/raftstore/cluster/cluster-state.js';
import { answerRecordCall, hasCatalog, observeNode } from '../../cluster/raftstore/cluster/record-calls.js';
import { IdentitySearch } from '../../cluster/raftstore/lifecycle/identity-search.js';
import type { OpenedStore } from '../../cluster/raftstore/open-store.js';
import type { Regions } from '../../cluster/raftstore/regions.js';
import { found, type Reply, STOPPING } from '../../cluster/raftstore/responses.js';
import type { Store } from '../../cluster/raftstore/store.js';
import type { Request, RpcResponse } from '../../cluster/rpc/messages/calls.js';
import {
  bannedError,
  checkRemote,
  type ClusterRecord,
  isBlank,
  mergeRecords,
  type RecordHolder,
  type Remote,
} from '../../cluster/rpc/messages/cluster-record.js';
import { encryptionRuleOf } from '../../cluster/rpc/messages/key-rule.js';
import type { IdentityMessage, PeerMessage } from '../../cluster/rpc/messages/peer.js';
import { isNodeView, type LocalViews } from '../../cluster/rpc/node-views.js';
import { isPdStore } from '../../cluster/rpc/pd-region.js';
import type { StoreService, Transport } from '../../cluster/rpc/services.js';
import type { ConnectedClients } from '../clients/connected-clients.js';
import { Inspections, type Inspector } from './inspections.js';

export class NodeService implements StoreService, RecordHolder {
  readonly #env: Env;
  readonly #store: Store;
  readonly #regions: Regions;
  readonly #cluster: ClusterState;
  readonly #search: IdentitySearch;
  readonly #clients: ConnectedClients;
  readonly #localViews: LocalViews | undefined;
  #inspections: Inspections | undefined;
  /** The new addresses of known stores that have not proved yet that they belong to this cluster, by store id. */
  readonly #unprovenAddresses = new Map<number, string>();
  /** True once PD has registered this store while the cluster still accepted stores without a key. */
  #isAdmitted = false;

  constructor(
    env: Env,
    { store, regions, cluster }: OpenedStore,
    transport: Transport,
    clients: ConnectedClients,
    localViews?: LocalViews,
  ) {
    this.#clients = clients;
    this.#localViews = localViews;
    this.#env = env;
    this.#store = store;
    this.#regions = regions;
    this.#cluster = cluster;
    this.#search = new IdentitySearch(env, regions, transport);
  }

  /** Lets callers inspect the workdir of the store. */
  serveInspections({ db: { db } }: OpenedStore, inspector: Inspector): void {
    const store = { workdir: db.workdir, encryption: db.parts.env.encryption };
    this.#inspections = new Inspections(this.#env.clock, store, inspector);
  }

  get clusterId(): string {
    return this.#store.clusterId;
  }

  get records(): RecordHolder {
    return this;
  }

  get record(): ClusterRecord {
    return this.#cluster.record;
  }

  get catalog(): EncodedCatalog | undefined {
    return this.#cluster.access.offered;
  }

  observe(remote: Remote): void {
    const isTrusted = this.record.identity === 0 && this.#mayAdoptFrom(remote);
    this.#mustHaveKey(remote);
    observeNode(this.#cluster, remote, isTrusted);
    // A spare store without a cluster id adopts no identity before it gets a replica, but its gateway already serves
    // the cluster's keys.
    const isSpare = this.clusterId === '' && this.record.identity === 0 && this.#regions.peers.size === 0;
    if (isSpare && hasCatalog(remote)) this.#cluster.access.borrow(remote.catalog);
    // The check uses the remote record, because this store's own copy changes only after a sync. A wiped store without
    // an identity does not store the remote record at all.
    const { storeId } = this.#store.options;
    if (remote.record.bannedStores.includes(storeId)) this.#store.stopRefused(bannedError('Cannot go on', storeId));
  }

  /**
   * Stops an empty store of an encrypted cluster that was given neither a key nor `none`. A node sends its record
   * before any Raft message, so no row arrives first. A store that has replicas or was admitted earlier goes
   * on. @throws NokvError NOKV_REFUSED
   */
  #mustHaveKey(remote: Remote): void {
    if (this.#isAdmitted || this.#regions.peers.size > 0) return;
    if (this.#env.keys?.encryptionKey !== undefined) return;
    if (encryptionRuleOf(mergeRecords(this.record, remote.record)) !== 'all') return;
    // The rule of another cluster must not stop this store.
    checkRemote(this.record, remote);
    const reason = new NokvError('NOKV_REFUSED', 'Cannot join without a key: the cluster is encrypted', {
      hint:
        'This store has received no rows. Start it on an empty workdir with --join and --encryption-key-file FILE. ' +
        'For plain files, give --encryption-key-file none',
      details: { option: 'encryptionKey' },
    });
    this.#store.stopRefused(reason);
    throw reason;
  }

  /**
   * Decides for a store without an identity. A store with replicas never adopts one here: see IdentitySearch and
   * `confirmedBy`.
   * @throws NokvError NOKV_REFUSED for the PD of an existing cluster, while this store is creating a new one
   */
  #mayAdoptFrom({ storeId, record }: Remote): boolean {
    const { isRunning: isBootstrapping, isFounding } = this.#store.bootstrap;
    if (isBootstrapping && isPdStore(storeId) && record.identity !== 0) {
      // A report would replace the address of the store that has the same id in that cluster.
      const message =
        'Cannot connect: this store waits for the first start of a new cluster, and the control plane already serves one';
      throw new NokvError('NOKV_REFUSED', message, {
        hint: 'Check --pd. To add a store to an existing cluster, start it with --join',
      });
    }
    // The first members of the founding region derive the identity themselves.
    return !isFounding && this.clusterId !== '' && this.#regions.peers.size === 0;
  }

  /** PD has accepted a report. It has compared the replicas in it with its routes, so its identity is the right one. */
  confirmedBy(pdRecord: ClusterRecord): void {
    this.#isAdmitted ||= pdRecord.identity !== 0 && encryptionRuleOf(pdRecord) !== 'all';
    const needsIdentity = this.record.identity === 0 && this.#regions.peers.size > 0;
    if (needsIdentity && pdRecord.identity !== 0) this.#cluster.learn(pdRecord);
  }

  /** A store that has data but no identity may belong to another cluster, so it cannot replace a known address yet. */
  onStoreConnected(storeId: number, address: string, caller?: Remote): void {
    const isUnproven = caller !== undefined && caller.record.identity === 0 && !isBlank(caller.record);
    if (isUnproven && this.#store.addressBook.addressOf(storeId) !== '') {
      this.#unprovenAddresses.set(storeId, address);
    } else {
      this.#unprovenAddresses.delete(storeId);
      this.#store.onStoreConnected(storeId, address);
    }
  }

  receive(fromStore: number, notes: readonly PeerMessage[]): void {
    for (const one of notes) if (one.kind === 'identity') this.#receiveIdentity(fromStore, one.payload);
    // Raft repeats lost messages. A store without an identity needs its replicas to find one, so it goes on and only
    // refuses clients.
    if (this.#cluster.isBehindRestore && this.record.identity !== 0) return;
    this.#store.receive(fromStore, notes);
  }

  #receiveIdentity(fromStore: number, payload: IdentityMessage): void {
    if (!this.#search.receive(fromStore, payload) || payload.isDecided) return;
    // The sender knows the peer ids of a region here, which proves that it belongs to this cluster.
    const address = this.#unprovenAddresses.get(fromStore);
    if (address !== undefined) this.onStoreConnected(fromStore, address);
  }

  handle(request: Request, isGone: () => boolean): Promise<RpcResponse> {
    const { call } = request;
    const { clock } = this.#env;
    if (call.kind === 'record') return answerRecordCall(this.#cluster, clock, call);
    if (call.kind === 'clients') return Promise.resolve(this.#ownResponse(this.#clients.answer(call)));
    if (call.kind === 'inspect' && this.#inspections !== undefined) {
      return this.#inspections.handle(call).then((reply) => this.#ownResponse(reply));
    }
    if (call.kind === 'view' && this.#localViews !== undefined) {
      const json = this.#localViews(call.name);
      if (json !== undefined) return Promise.resolve(this.#ownResponse(found({ kind: 'view', json })));
      // The store would pass the request on to PD, and the caller would take the keys of PD for those of this store.
      if (isNodeView(call.name)) return Promise.resolve(this.#ownResponse(STOPPING));
    }
    return this.#store.handle(request, isGone);
  }

  /** Completes a reply that the node gives without asking a region. */
  #ownResponse(reply: Reply): RpcResponse {
    return { ...reply, clockMs: this.#env.clock.monotonicMs(), leaderStore: 0, term: 0 };
  }

  close(): void {
    this.#search.close();
    this.#inspections?.close();
  }
}
