/**
 * Connects to a cluster and sets up the routing layers. Both `ClusterClient` and the Redis gateway are built on the
 * result.
 */

import { checkNames } from '../../base/arguments/option-names.js';
import type { Env } from '../../base/env.js';
import { NokvError, TimeoutError, typeError } from '../../base/errors.js';
import { addressOf, splitAddresses } from '../../cluster/rpc/address.js';
import type { RecordHolder } from '../../cluster/rpc/messages/cluster-record.js';
import type { CallerIdentity } from '../../cluster/rpc/net/caller.js';
import { ClusterCalls } from './cluster-calls.js';
import { type Credentials, proofsOf } from './credentials.js';
import { CallQueue, RUNNING_MAX } from './routing/call-queue.js';
import { Nodes } from './routing/nodes.js';

/** The options of `connect`. */
export interface ConnectOptions extends Credentials {
  /**
   * The deadline for connecting and for each call, including retries and queueing, in milliseconds. Default: 10,000.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Makes a write keep its deadline while it waits for earlier writes of its keys, so that a put ends within twice
   * `timeoutMs`. Only a `clear`, a range delete or a batch across regions then gives the writes behind it more time. By
   * default, the timeout of a waiting write starts again while the writes ahead of it succeed. See
   * docs/guides/overload.md. Default: false.
   */
  readonly strictTimeout?: boolean | undefined;
  /**
   * Refuses nodes whose cluster has another name. By default, the client adopts the name from the first node that
   * responds.
   */
  readonly clusterId?: string | undefined;
}

/** The caller must close both parts, `calls` first. */
export interface ReachedCluster {
  readonly calls: ClusterCalls;
  readonly nodes: Nodes;
}

/**
 * Receives the error of the first connection in place of the caller. The client is then returned anyway, and its calls
 * dial again.
 */
type OnUnreached = (error: unknown) => void;

const NAMES = new Set([
  'timeoutMs',
  'strictTimeout',
  'user',
  'password',
  'passwordFile',
  'secret',
  'secretFile',
  'tls',
  'clusterId',
]);
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

/**
 * Validates the options and connects. A client that runs inside a node passes `records`, which binds it to that node's
 * cluster.
 * @throws (rejects) the errors of `connect`
 */
export async function reachCluster(
  env: Env,
  addresses: string | readonly string[],
  options: ConnectOptions = {},
  records?: RecordHolder,
  onUnreached?: OnUnreached,
): Promise<ReachedCluster> {
  checkNames(options, NAMES);
  const { timeoutMs = 10_000, strictTimeout = false, clusterId = '', tls } = options;
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1 || timeoutMs > TIMEOUT_MS_MAX) {
    const message = `Cannot connect: timeoutMs must be an integer from 1 to ${TIMEOUT_MS_MAX}`;
    throw new NokvError('NOKV_INVALID', message);
  }
  if (typeof strictTimeout !== 'boolean') throw typeError('Cannot connect: strictTimeout must be true or false');
  if (typeof clusterId !== 'string') throw typeError('Cannot connect: clusterId must be a string');
  const list = listOf(addresses);
  if (list.length === 0) throw new NokvError('NOKV_INVALID', 'Cannot connect: give an address');
  list.forEach(addressOf);
  const identity = { clusterId, storeId: 0, wantedStoreId: 0, tls, ...proofsOf(options), records };
  return reachAs(env, list, identity, timeoutMs, onUnreached, strictTimeout);
}

/**
 * Connects with the given identity. The addresses must be valid for `addressOf`. @throws (rejects) the errors of
 * `connect`
 */
export async function reachAs(
  env: Env,
  list: readonly string[],
  identity: CallerIdentity,
  timeoutMs: number,
  onUnreached?: OnUnreached,
  isTimeoutStrict = false,
): Promise<ReachedCluster> {
  const queue = new CallQueue(env, timeoutMs, env.simulation?.knob('runningCallsMax', RUNNING_MAX));
  const nodes = new Nodes(env, [...new Set(list)], identity, () => queue.resumeIdle());
  queue.attach(nodes);
  try {
    await reachWithin(env, nodes, timeoutMs);
  } catch (error) {
    if (onUnreached === undefined) {
      nodes.close();
      throw error;
    }
    onUnreached(error);
  }
  return { calls: new ClusterCalls(env, queue, nodes, isTimeoutStrict), nodes };
}

/**
 * Waits for the first connection. It needs a timeout, because a frozen or firewalled node neither accepts nor refuses.
 */
async function reachWithin(env: Env, nodes: Nodes, timeoutMs: number): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const timer = env.clock.setTimer(timeoutMs, () => {
      const details = { call: 'connect', timeoutMs };
      const message = `Cannot connect within ${timeoutMs} ms: no answer`;
      const hint = 'Check the addresses, and that DNS resolves their host names';
      reject(new TimeoutError(message, { outcome: 'none', details, hint }));
    });
    nodes
      .connect()
      .then(resolve, reject)
      .finally(() => timer.cancel());
  });
}

function listOf(addresses: string | readonly string[]): readonly string[] {
  if (typeof addresses === 'string') return splitAddresses(addresses);
  if (Array.isArray(addresses) && addresses.every((one) => typeof one === 'string')) {
    return addresses;
  }
  throw typeError('Cannot connect: addresses must be a string like "127.0.0.1:20170", or several');
}
