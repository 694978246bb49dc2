/**
 * The public API of `nokv/client`: the client of a cluster. Start with `connect`, which returns a `ClusterClient`. It
 * has the calls of the embedded database, with the differences that docs/reference/open-and-connect.md lists.
 * @module
 */

import type { Env } from '../../base/env.js';
import { NodeNet } from '../../env/net/node-net.js';
import { createNodeEnv } from '../../env/node-env.js';
import { callFormat, plainOptions, ROOT_ROWS } from '../encoding/call-options.js';
import type { EncodingOptions } from '../encoding/row-format.js';
import type { As, Asked, SomeEncodings, TypedEncodings } from '../encoding/types.js';
import { ClusterClient as ByteClient } from './cluster-client.js';
import { type ConnectOptions, reachCluster } from './reach-cluster.js';
import { OpenClient } from './typed/client-view.js';
import type { ClusterClient, TypedClient } from './typed/typed-client.js';

type Addresses = string | readonly string[];

/**
 * Connects to a cluster and resolves to a client. `addresses` is the address of any node, or several addresses as an
 * array or a comma-separated list. The client discovers the other nodes.
 *
 * Keys and values are bytes unless `keyEncoding` or `valueEncoding` is given, in which case the result is a
 * `TypedClient`.
 * @example
 * ```ts
 * import { connect } from 'nokv/client';
 *
 * const users = await connect('10.0.0.1:20170', { keyEncoding: 'utf8', valueEncoding: 'json' });
 * await users.put('ada', { born: 1815 });
 * console.log((await users.get('ada')).born); // 1815
 * await users.close();
 * ```
 * @throws NOKV_IO if no node can be reached.
 * @throws NOKV_TIMEOUT if no node responds within `timeoutMs`.
 * @throws NOKV_DENIED if the user or the password is wrong.
 * @throws NOKV_REFUSED if the nodes reject this client, as for a wrong `clusterId`, secret or certificate, or if their
 * release or cluster version is too old (see docs/operations/upgrading.md).
 * @throws NOKV_INVALID if an address or an option is invalid.
 */
export function connect<KE extends Asked = undefined, VE extends Asked = undefined>(
  addresses: Addresses,
  options: ConnectOptions & SomeEncodings<KE, VE>,
): Promise<TypedClient<As<Uint8Array, KE>, As<Uint8Array, VE>>>;
export function connect<K, V>(
  addresses: Addresses,
  options: ConnectOptions & TypedEncodings<K, V>,
): Promise<TypedClient<K, V>>;
export function connect(addresses: Addresses, options?: ConnectOptions): Promise<ClusterClient>;
export function connect(addresses: Addresses, options: ConnectOptions = {}): Promise<unknown> {
  const env = createNodeEnv();
  // This module imports the network code, because a process that has run out of file descriptors could not load it on
  // first use.
  return connectWithEnv({ ...env, net: new NodeNet(env.log) }, addresses, options);
}

/** Like `connect`, but uses the clock, network and randomness of the given environment, such as a simulated one. */
export function connectWithEnv<KE extends Asked = undefined, VE extends Asked = undefined>(
  env: Env,
  addresses: Addresses,
  options: ConnectOptions & SomeEncodings<KE, VE>,
): Promise<TypedClient<As<Uint8Array, KE>, As<Uint8Array, VE>>>;
export function connectWithEnv<K, V>(
  env: Env,
  addresses: Addresses,
  options: ConnectOptions & TypedEncodings<K, V>,
): Promise<TypedClient<K, V>>;
export function connectWithEnv(env: Env, addresses: Addresses, options?: ConnectOptions): Promise<ClusterClient>;
export async function connectWithEnv(
  env: Env,
  addresses: Addresses,
  options: ConnectOptions & EncodingOptions = {},
): Promise<unknown> {
  const format = callFormat(ROOT_ROWS, options);
  const { calls, nodes } = await reachCluster(env, addresses, plainOptions(options));
  return new OpenClient(new ByteClient(env, calls, nodes), format);
}

// eslint-disable-next-line no-restricted-syntax -- This file is an entry point of the package.
export * from '../types/common-exports.js';
export type { TypedClient } from './typed/typed-client.js';
export type { ClusterCollection, TypedBatchInput, TypedTransaction } from '../types/cluster.js';
export type {
  ClusterPage,
  ClusterScan,
  ClusterSnapshot,
  ClusterWatch,
  RangeEstimate,
  TransactionScan,
  TypedRow,
  TypedScan,
} from '../types/cluster-reads.js';
export type {
  ClusterBatchInput,
  ClusterBeginOptions,
  ClusterCountOptions,
  ClusterCountRange,
  ClusterDeleteOptions,
  ClusterDeleteRangeOptions,
  ClusterGetOptions,
  ClusterIsolation,
  ClusterPageOptions,
  ClusterPutOptions,
  ClusterRange,
  ClusterReadOptions,
  ClusterScanOptions,
  ClusterTransactionOptions,
  ClusterWatchOptions,
  TransactionPutOptions,
} from '../types/cluster-options.js';
export type { ClusterClient, ConnectOptions };
export type { ClusterSavepoint, ClusterTransaction } from '../types/cluster.js';
export type { Row } from './cluster-scan.js';
export type { ClientTls } from '../../base/env.js';
export type { Member, NodeStatus, RegionStatus, StoreAddress } from '../../cluster/rpc/messages/status.js';
