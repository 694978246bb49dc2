/** Connects the store of a command to the index layer. */
import { assert } from '../../base/assert.js';
import type { ClusterClient } from '../../client/cluster-client.js';
import { BYTE_ROWS } from '../../encoding/call-options.js';
import type { RowStore } from '../rows/row-store.js';

/** Returns the `place` for the functions of indexes/tools.ts. A workdir must have been opened with the library's database class. */
export async function layerPlaceOf({ handle }: RowStore): Promise<object> {
  assert(handle !== undefined, 'indexes: the store has no handle');
  if (!('byteIndexHost' in handle)) return handle;
  const { ClientView } = await import('../../client/typed/typed-client.js');
  return new ClientView(handle as ClusterClient, BYTE_ROWS);
}
