/**
 * How the Level and keyv adapters get their rows on a cluster: they connect by themselves, or use a client of the
 * application.
 */

import { typeError } from '../../base/errors.js';
import type { ConnectOptions } from '../client/reach-cluster.js';
import { isEncoded } from '../encoding/call-options.js';
import type { DatabaseRows } from '../types/database.js';

/** Node addresses as `connect` takes them, or a client or collection without encodings. */
export type ClusterPlace = string | readonly string[] | DatabaseRows;

export interface ReachedPlace {
  readonly rows: DatabaseRows;
  /** Closes the client if the adapter has connected it. */
  readonly close: () => Promise<void>;
}

/** True for a cluster client or a collection of one, if it has no encodings. */
export function isClusterRows(place: unknown): place is DatabaseRows {
  return (place as { readonly hasByteRows?: unknown } | null | undefined)?.hasByteRows === true;
}

/**
 * An adapter that opens no workdir cannot apply a key, and ignoring one would leave the rows plain unnoticed. @throws
 * TypeError
 */
export function refuseUnusableKey(options: object | null | undefined): void {
  const given = (options ?? {}) as { readonly encryptionKey?: unknown };
  if (!('encryptionKey' in given) || given.encryptionKey === false) return;
  throw typeError(
    'Cannot use encryptionKey: this adapter opens no workdir. Give the key to the call that opens the database, or to each store',
  );
}

/** @throws (rejects) the errors of `connect`; TypeError if the options name an encoding */
export async function reachPlace(place: ClusterPlace, options: ConnectOptions | undefined): Promise<ReachedPlace> {
  if (isClusterRows(place)) return { rows: place, close: () => Promise.resolve() };
  // The adapters encode their rows by themselves, so a client with encodings would store them encoded twice.
  if (isEncoded(options)) throw typeError('Cannot connect: an adapter takes no encodings in the options of connect');
  // Programs that use only directories do not load the client.
  const { connect } = await import('../client/index.js');
  const client = await connect(place, options);
  return { rows: client, close: () => client.close() };
}
