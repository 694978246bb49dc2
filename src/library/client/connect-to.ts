/**
 * Turns the connection flags of a command into addresses, credentials and a client. Secrets and certificates are read
 * from files.
 */

import type { ClientTls, Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { readPasswordFile, readSecretFile } from '../../cluster/config/secret-file.js';
import { clientTlsOf } from '../../cluster/config/tls-files.js';
import { splitAddresses } from '../../cluster/rpc/address.js';
import type { RecordHolder } from '../../cluster/rpc/messages/cluster-record.js';
import { createNodeEnv } from '../../env/node-env.js';
import { ClusterClient } from './cluster-client.js';
import type { Credentials } from './credentials.js';
import { reachCluster, type ReachedCluster } from './reach-cluster.js';

/** The flags that name a cluster and the credentials for it. */
export interface ClusterFlags {
  /** Node addresses, separated by commas. */
  readonly cluster: string | undefined;
  readonly secret: string | Uint8Array | undefined;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /** This flag and the following ones are file paths. */
  readonly 'password-file'?: string | undefined;
  readonly 'secret-file': string | undefined;
  readonly 'tls-ca': string | undefined;
  readonly 'tls-cert': string | undefined;
  readonly 'tls-key': string | undefined;
  /** The TLS files, if they are loaded already. The three paths are then ignored. */
  readonly tls?: ClientTls | undefined;
  /** Set by a store for its own Redis gateway, which must serve no other cluster. */
  readonly recordHolder?: RecordHolder | undefined;
}

/** @throws what `connect` throws; IoError for a file that cannot be read */
export async function connectTo(place: ClusterFlags): Promise<ClusterClient> {
  return (await connectWithCalls(place)).client;
}

/** Like `connectTo`, but also returns the client's routing layer. */
export async function connectWithCalls(
  place: ClusterFlags,
): Promise<{ client: ClusterClient; calls: ReachedCluster['calls'] }> {
  // This avoids `connect`, whose module loads the encodings and would slow the start of a command.
  const env = createNodeEnv();
  const { calls, nodes } = await reachCluster(env, place.cluster ?? '', credentialsOf(place));
  return { client: new ClusterClient(env, calls, nodes), calls };
}

/** Connects, passes the connection to `work`, and closes it. @throws as `connectTo`; the errors of `work` */
export async function withClusterAt<T>(
  place: ClusterFlags,
  work: (env: Env, cluster: ReachedCluster) => Promise<T>,
): Promise<T> {
  const env = createNodeEnv();
  const cluster = await reachCluster(env, seedAddressesOf(place), credentialsOf(place));
  try {
    return await work(env, cluster);
  } finally {
    await cluster.calls.close();
    cluster.nodes.close();
  }
}

/** Returns the addresses in --cluster. @throws NokvError NOKV_INVALID if there are none */
export function seedAddressesOf({ cluster }: ClusterFlags): string[] {
  const addresses = splitAddresses(cluster ?? '').map((address) => address.trim());
  if (addresses.some((address) => address !== '')) return addresses.filter((one) => one !== '');
  throw new NokvError('NOKV_INVALID', 'Cannot connect to a cluster: there is no address', {
    hint: 'Give --cluster HOST:PORT, or set NOKV_CLUSTER',
  });
}

/** Returns the addresses together with the credentials. @throws as `seedAddressesOf` and `credentialsOf` */
export function clusterOf(place: ClusterFlags): Credentials & { readonly addresses: string[] } {
  return { addresses: seedAddressesOf(place), ...credentialsOf(place) };
}

/**
 * Reads the files of the credentials. @throws IoError for an unreadable file; NokvError NOKV_INVALID for incomplete TLS
 * flags
 */
export function credentialsOf(place: Omit<ClusterFlags, 'cluster'>): Credentials {
  const { user, password, secret } = place;
  const { 'password-file': passwordFile, 'secret-file': secretFile } = place;
  const ofUser =
    passwordFile === undefined
      ? { password }
      : { password: readPasswordFile(passwordFile), passwordFile: ifRereadable(passwordFile) };
  const ofSecret =
    secretFile === undefined || user !== undefined
      ? { secret }
      : { secret: readSecretFile(secretFile), secretFile: ifRereadable(secretFile) };
  return { user, ...ofUser, ...ofSecret, tls: place.tls ?? clientTlsOf(place) };
}

/**
 * Returns the path of a regular file, which later connections and other threads can read again, and undefined for a
 * pipe.
 */
function ifRereadable(path: string): string | undefined {
  return createNodeEnv().fs.stat(path)?.isFile === true ? path : undefined;
}
