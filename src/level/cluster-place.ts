/** How the Level and keyv adapters get their rows on a cluster: they connect by themselves, or use a client of the application. */
import type { DatabaseRows } from '../api/database.js';
import type { ConnectOptions } from '../client/routing/reach-cluster.js';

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

/** @throws (rejects) the errors of `connect` */
export async function reachPlace(
  place: ClusterPlace,
  options: ConnectOptions | undefined,
): Promise<ReachedPlace> {
  if (isClusterRows(place)) return { rows: place, close: () => Promise.resolve() };
  // Programs that use only directories do not load the client.
  const { connect } = await import('../client/index.js');
  const client = await connect(place, options);
  return { rows: client, close: () => client.close() };
}
