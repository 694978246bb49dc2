/**
 * A store as the network sees it. This service decides which nodes the store talks to and from which of them it takes the cluster
 * identity. It answers the messages about the cluster record itself, and passes everything else to the store.
 */
import type { Env } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import { isPdStore } from '../pd/pd-region.js';
import type { ClusterState } from '../raft/store/cluster-state.js';
import { IdentitySearch } from '../raft/store/identity-search.js';
import type { OpenedStore } from '../raft/store/open-store.js';
import { answerRecordCall, observeNode } from '../raft/store/record-calls.js';
import type { Regions } from '../raft/store/regions.js';
import type { Store } from '../raft/store/store.js';
import type { Answer, Request, StoreService, Transport } from '../rpc/calls.js';
import type { ClusterRecord, RecordHolder, Remote } from '../rpc/cluster-record.js';
import type { PeerNote } from '../rpc/peer-notes.js';
import { olderGatewayRefusal } from './older-gateways.js';

export class NodeService implements StoreService, RecordHolder {
  readonly #env: Env;
  readonly #store: Store;
  readonly #regions: Regions;
  readonly #cluster: ClusterState;
  readonly #search: IdentitySearch;

  constructor(env: Env, { store, regions, cluster }: OpenedStore, transport: Transport) {
    this.#env = env;
    this.#store = store;
    this.#regions = regions;
    this.#cluster = cluster;
    this.#search = new IdentitySearch(env, regions, transport);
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

  observe(remote: Remote): void {
    if (this.record.identity !== 0) {
      observeNode(this.#cluster, remote, false);
    } else if (!this.#regions.isFounding) {
      // A store without data takes the identity of the cluster that has added it, or that it was created for.
      observeNode(this.#cluster, remote, this.clusterId !== '' && this.#regions.peers.size === 0);
    } else if (isPdStore(remote.storeId) && remote.record.identity !== 0) {
      // Its reports would replace the address of the store that has the same id in that cluster.
      const message =
        'Cannot connect: this store is about to create a cluster, and the control plane already serves one';
      throw new NokvError('NOKV_REFUSED', message, {
        hint: 'Check --pd. To add a store to an existing cluster, start it with --join',
      });
    }
  }

  /** PD has accepted a report. It has compared the replicas in it with its routes, so its identity is the right one. */
  confirmedBy(pdRecord: ClusterRecord): void {
    const needsIdentity = this.record.identity === 0 && this.#regions.peers.size > 0;
    if (needsIdentity && pdRecord.identity !== 0) this.#cluster.learn(pdRecord);
  }

  greeted(storeId: number, address: string): void {
    this.#store.greeted(storeId, address);
  }

  receive(fromStore: number, notes: readonly PeerNote[]): void {
    for (const one of notes) if (one.kind === 'identity') this.#search.receive(fromStore, one.note);
    this.#store.receive(fromStore, notes);
  }

  handle(request: Request, isGone: () => boolean, caller?: Remote): Promise<Answer> {
    const { call } = request;
    const { clock } = this.#env;
    if (call.kind === 'record') return answerRecordCall(this.#cluster, clock, call);
    const refusal = caller && olderGatewayRefusal(call, caller.protocol, this.record.version);
    if (refusal === undefined) return this.#store.handle(request, isGone);
    return Promise.resolve({ ...refusal, clockMs: clock.monotonicMs(), leaderStore: 0, term: 0 });
  }

  close(): void {
    this.#search.close();
  }
}
