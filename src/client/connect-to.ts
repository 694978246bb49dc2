/** Connects to a cluster as the flags of a command say it: secrets and certificates come from files. */
import { NokvError } from '../base/errors.js';
import { ClusterClient } from '../client/cluster-client.js';
import { type ConnectOptions, reachCluster } from '../client/routing/reach-cluster.js';
import { readInputFile } from '../env/input-file.js';
import { createNodeEnv } from '../env/node-env.js';
import type { RecordHolder } from '../rpc/messages/cluster-record.js';
import { readSecretFile } from '../config/secret-file.js';

/** Which cluster, as the flags of a command say it. */
export interface ClusterPlace {
  /** Addresses of nodes, with commas between them. */
  readonly cluster: string | undefined;
  readonly secret: string | Uint8Array | undefined;
  /** Files, as the nodes ask for them. */
  readonly 'secret-file': string | undefined;
  readonly 'tls-ca': string | undefined;
  readonly 'tls-cert': string | undefined;
  readonly 'tls-key': string | undefined;
  /** Set by a store for its own Redis gateway, which must serve no other cluster. */
  readonly recordHolder?: RecordHolder | undefined;
}

export type Credentials = Pick<ConnectOptions, 'secret' | 'tls'>;

/** @throws what `connect` throws; IoError for a file that cannot be read */
export async function connectTo(place: ClusterPlace): Promise<ClusterClient> {
  // Not by `connect`: a command starts faster without the encodings.
  const env = createNodeEnv();
  const { calls, nodes } = await reachCluster(env, place.cluster ?? '', credentialsOf(place));
  return new ClusterClient(env, calls, nodes);
}

/** Their addresses. @throws NokvError NOKV_INVALID when there are none */
export function nodesOf({ cluster }: ClusterPlace): string[] {
  const addresses = (cluster ?? '').split(',').map((address) => address.trim());
  if (addresses.some((address) => address !== '')) return addresses.filter((one) => one !== '');
  throw new NokvError('NOKV_INVALID', 'Cannot ask a cluster: there is no address', {
    hint: 'Give --cluster HOST:PORT, or set NOKV_CLUSTER',
  });
}

/** What the nodes may ask for. @throws IoError for a file that cannot be read; NokvError NOKV_INVALID */
export function credentialsOf(place: Omit<ClusterPlace, 'cluster'>): Credentials {
  const { fs } = createNodeEnv();
  const read = (path: string): Uint8Array => readInputFile(fs, path);
  const file = place['secret-file'];
  const secret = file === undefined ? place.secret : readSecretFile(file);
  return { ...(secret === undefined ? {} : { secret }), ...tlsOf(place, read) };
}

function tlsOf(
  place: Omit<ClusterPlace, 'cluster'>,
  read: (path: string) => Uint8Array,
): Pick<ConnectOptions, 'tls'> {
  const { 'tls-ca': ca, 'tls-cert': cert, 'tls-key': key } = place;
  if (ca === undefined && cert === undefined && key === undefined) return {};
  if (ca !== undefined && (cert === undefined) === (key === undefined)) {
    const own = cert === undefined || key === undefined ? {} : { cert: read(cert), key: read(key) };
    return { tls: { ca: read(ca), ...own } };
  }
  throw new NokvError('NOKV_INVALID', 'Cannot connect with TLS: something is missing', {
    hint: 'Give --tls-ca; and --tls-cert and --tls-key together, if the nodes ask for them',
  });
}
