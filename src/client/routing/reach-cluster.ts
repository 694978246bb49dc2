/**
 * The way into a cluster: connections to its nodes, and the calls that go over them. `ClusterClient` stands on
 * it, and the Redis gateway.
 */
import type { ClientTls, Env, SharedSecret } from '../../base/env.js';
import { NokvError, TimeoutError } from '../../base/errors.js';
import { checkNames } from '../../engine/requests.js';
import { sharedSecretOf } from '../../env/shared-secret.js';
import { addressOf } from '../../rpc/address.js';
import type { CallerIdentity } from '../../rpc/net/caller.js';
import type { RecordHolder } from '../../rpc/messages/cluster-record.js';
import { CallQueue, RUNNING_MAX } from './call-queue.js';
import { ClusterCalls } from './cluster-calls.js';
import { Nodes } from './nodes.js';

export interface ConnectOptions {
  /** How long each call may take, attempts and waiting included, milliseconds. Default 10,000. */
  readonly timeoutMs?: number;
  /** The shared secret of the cluster. */
  readonly secret?: string | Uint8Array;
  /** PEM texts: the authority of the nodes' certificates, and, where they ask for one, key and certificate of this client. */
  readonly tls?: ClientTls;
  /** Refuses the nodes of another cluster. Default: the first that answers decides. */
  readonly clusterId?: string;
}

/** Both are the caller's to close, the calls first. */
export interface ReachedCluster {
  readonly calls: ClusterCalls;
  readonly nodes: Nodes;
}

const NAMES = new Set(['timeoutMs', 'secret', 'tls', 'clusterId']);
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

/** `records` binds the client to the cluster of the node in which it runs. @throws as `connect` */
export async function reachCluster(
  env: Env,
  addresses: string | readonly string[],
  options: ConnectOptions = {},
  records?: RecordHolder,
): Promise<ReachedCluster> {
  checkNames(options, NAMES);
  const { timeoutMs = 10_000, clusterId = '', tls } = options;
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1 || timeoutMs > TIMEOUT_MS_MAX) {
    const message = `Cannot connect: timeoutMs must be an integer from 1 to ${TIMEOUT_MS_MAX}`;
    throw new NokvError('NOKV_INVALID', message);
  }
  const list = listOf(addresses);
  if (list.length === 0) throw new NokvError('NOKV_INVALID', 'Cannot connect: give an address');
  list.forEach(addressOf);
  const secret = secretOf(options.secret);
  const identity = { clusterId, storeId: 0, wantedStoreId: 0, tls, secret, records };
  return reachAs(env, list, identity, timeoutMs);
}

/** Requires addresses that `addressOf` reads. @throws as `connect` */
export async function reachAs(
  env: Env,
  list: readonly string[],
  identity: CallerIdentity,
  timeoutMs: number,
): Promise<ReachedCluster> {
  const queue = new CallQueue(env, timeoutMs, env.simulation?.knob('runningCallsMax', RUNNING_MAX));
  const nodes = new Nodes(env, [...new Set(list)], identity, () => queue.goOn());
  queue.attach(nodes);
  await reachWithin(env, nodes, timeoutMs);
  return { calls: new ClusterCalls(env, queue, nodes), nodes };
}

/** A node that is frozen, or behind a firewall, says nothing for a while. */
async function reachWithin(env: Env, nodes: Nodes, timeoutMs: number): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const timer = env.clock.setTimer(timeoutMs, () => {
      nodes.close();
      const details = { call: 'connect', timeoutMs };
      const message = `Cannot connect within ${timeoutMs} ms: no answer`;
      reject(new TimeoutError(message, { outcome: 'none', details, hint: 'Check the addresses' }));
    });
    nodes
      .reach()
      .then(resolve, reject)
      .finally(() => timer.cancel());
  });
}

function listOf(addresses: string | readonly string[]): readonly string[] {
  if (typeof addresses === 'string') return addresses.split(',');
  if (Array.isArray(addresses) && addresses.every((one) => typeof one === 'string')) {
    return addresses;
  }
  throw new TypeError(
    'Cannot connect: addresses must be a string like "127.0.0.1:20170", or several',
  );
}

function secretOf(secret: string | Uint8Array | undefined): SharedSecret | undefined {
  return secret === undefined ? undefined : sharedSecretOf(secret);
}
