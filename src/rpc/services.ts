/** The two interfaces between a store and the network: the service that a server calls, and the transport to other stores. */
import type { Answer, Request } from './messages/calls.js';
import type { RecordHolder, Remote } from './messages/cluster-record.js';
import type { PeerNote } from './messages/peer.js';

/** What a node's server calls; raft/store implements it. */
export interface StoreService {
  /** '': it belongs to none yet. */
  readonly clusterId: string;
  /** Decides which nodes may connect. Without it, all nodes with the right cluster id may. */
  readonly records?: RecordHolder;
  /** Another store has called, and says where it is reached; '': it does not say. Called again when its record changes. */
  greeted(storeId: number, address: string, caller?: Remote): void;
  /** Never throws. */
  receive(fromStore: number, notes: readonly PeerNote[]): void;
  /** Never rejects. `isGone` is true once the caller has stopped waiting. `caller` is absent for a call within the process. */
  handle(request: Request, isGone: () => boolean, caller?: Remote): Promise<Answer>;
}

/** How a store reaches the others. Never throws, never waits; what cannot be sent is lost. */
export interface Transport {
  /** The transport talks only to nodes with this cluster id. '' means that the store does not know it yet. */
  clusterId: string;
  /** A store that it did not know, or that has moved. Requires an address that `addressOf` reads. */
  reach(toStore: number, address: string): void;
  /** Sent together with what else comes in this turn. */
  send(toStore: number, note: PeerNote): void;
  /** Can messages to this store be expected to arrive? */
  isConnected(toStore: number): boolean;
  versionOf?(toStore: number): number | undefined; // of the protocol, at the last connection
}
