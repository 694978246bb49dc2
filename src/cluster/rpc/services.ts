/**
 * The interfaces between a store and the network: the service that a server calls, its guard, and the transport to
 * other stores.
 */

import type { Authenticator, Session } from '../../base/auth/authenticator.js';
import type { SlowCaller } from '../../base/slow/slow-record.js';
import type { Call, Request, RpcResponse } from './messages/calls.js';
import type { RecordHolder, Remote } from './messages/cluster-record.js';
import type { PeerMessage } from './messages/peer.js';
import type { Channel } from './net/channel.js';

/** The interface that a node's RPC server calls. A store and a PD member implement it. */
export interface StoreService {
  /** The name of the cluster, or an empty string if the node has not joined one. */
  readonly clusterId: string;
  /** Decides which nodes may connect. Without it, all nodes with the right cluster id may. */
  readonly records?: RecordHolder;
  /**
   * Called when another store has connected, and again when its cluster record changes. `address` is empty if it
   * advertises none.
   */
  onStoreConnected(storeId: number, address: string, caller?: Remote): void;
  /** Delivers peer messages from another store. Never throws. */
  receive(fromStore: number, notes: readonly PeerMessage[]): void;
  /**
   * Never rejects. `isGone` is true once the caller has stopped waiting. `caller` is absent for a call within the
   * process.
   */
  handle(request: Request, isGone: () => boolean, caller?: Remote): Promise<RpcResponse>;
}

/** The users of a server that has a secret. The server passes every request here, instead of to its StoreService. */
export interface AccessControl {
  readonly authenticator: Authenticator;
  /** Like `StoreService.handle`, for the requests that the session is permitted to make. */
  handle(session: Session, request: Request, isGone: () => boolean, caller: Remote | undefined): Promise<RpcResponse>;
  /**
   * Returns the response to send in place of the one from `handle`, or undefined to send that one. Never throws or
   * rejects. It is a separate step, so that the usual request needs no further promise.
   */
  amend?(session: Session, request: Request, response: RpcResponse): Promise<RpcResponse> | undefined;
}

/** The server reports each client connection here once it is open, for `nokv clients`. */
export interface ClientTracker {
  track(client: ServedClient): TrackedClient;
}

/** An open client connection, as the server shows it to its ClientTracker. */
export interface ServedClient {
  readonly channel: Channel;
  /** Stands for the connection among the owners of locks (slow/lock-owners.ts). */
  readonly name: SlowCaller;
  /** Empty on a server without a secret. */
  readonly user: string;
  /** The name of the process, from the client's hello. */
  readonly program: string;
  /** Returns the number of requests of this kind that wait for their response. */
  countWaiting(kind: Call['kind']): number;
}

/** Receives the events of one client connection. */
export interface TrackedClient {
  /** The server counts the requests here. */
  requests: number;
  /** Called when the service has answered a request. */
  onResponse(request: Request, response: RpcResponse): void;
  onSecond(nowMs: number): void;
  onClosed(): void;
}

/** Sends peer messages to other stores. It never throws and never blocks: a message that cannot be sent is dropped. */
export interface Transport {
  /** The transport talks only to nodes with this cluster id. '' means that the store does not know it yet. */
  clusterId: string;
  /** Sets the address of a new store, or of one that has moved. The address must be valid for `addressOf`. */
  setAddress(toStore: number, address: string): void;
  /** Closes the connection to a store, and stops reconnecting. */
  forget?(toStore: number): void;
  /** Queues a message. All messages of one turn of the event loop are sent together. */
  send(toStore: number, payload: PeerMessage): void;
  /** True if the connection to this store is open. */
  isConnected(toStore: number): boolean;
  /** Reconnects without the usual pause, because the store is known to be back. */
  hurry?(toStore: number): void;
  /**
   * The shortest round trip that the connection to this store has had. Infinity if there is no connection or no
   * measurement.
   */
  roundTripMsTo?(toStore: number): number;
}
