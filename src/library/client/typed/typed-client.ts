/**
 * The public types of the results of `connect`. library/types/calls.ts declares most calls. This file has only types.
 */

import type { NodeStatus } from '../../../cluster/rpc/messages/status.js';
import type { ClusterScan, ClusterWatch } from '../../types/cluster-reads.js';
import type { ClusterCalls, ClusterTransaction, Named, PastReads } from '../../types/cluster.js';

/** The members that a client has in addition to those of a collection. */
interface ClientCalls {
  /** True once `close` has been called. */
  readonly isClosed: boolean;

  /** Returns one node's view of itself, its regions and the other nodes. */
  status(): Promise<NodeStatus>;

  /** Resolves when the writes in flight have settled. A majority has synced each one that succeeded. */
  sync(): Promise<void>;

  /**
   * Refuses new calls, ends all watches, waits for the calls in flight, and closes the connections. It may be called
   * repeatedly.
   */
  close(): Promise<void>;

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

interface ByteResults {
  scan: ClusterScan;
  watch: ClusterWatch;
}

/**
 * A client of a cluster, as `connect` returns it without encodings. With encodings it is a `TypedClient`, which has the
 * same calls.
 *
 * Reads are linearizable unless they name a past state. A write resolves when a majority of the replicas has synced it,
 * and is applied only once, however often the client has to send it. The client retries each call through elections and
 * region changes until `timeoutMs` has passed. See docs/reference/guarantees.md.
 * @throws NOKV_TIMEOUT from every call that does not finish within the `timeoutMs` of `connect`.
 * @throws NOKV_BUSY from every call, if too many calls are waiting.
 * @throws NOKV_DENIED from every call for which the user lacks a permission.
 * @throws NOKV_CLOSED from every call after `close`.
 * @interface
 */
export type ClusterClient = ClusterCalls<Uint8Array, Uint8Array, ClusterTransaction, ByteResults> &
  PastReads<Uint8Array, Uint8Array, ClusterScan> &
  ClientCalls;

/**
 * The client that `connect` returns when `keyEncoding` or `valueEncoding` is set. Its calls take and return keys of
 * type `K` and values of type `V` instead of bytes.
 * @interface
 */
export type TypedClient<K, V> = ClusterCalls<K, V> & PastReads<K, V> & Named & ClientCalls;
