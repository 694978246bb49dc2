/** Key counts for reports to operators. On a large cluster they may be stale. */

import { ALL_KEYS, type Backend, type KeyCounts, type KeyspaceView } from '../backend.js';
import { DATABASES } from '../rows/row-keys.js';

/** Returns the counts of each database. */
export function keyCountsOf(backend: Backend): readonly KeyCounts[] | Promise<readonly KeyCounts[]> {
  return backend.aboutCounts?.() ?? backend.update(ALL_KEYS, countsIn);
}

/** Returns the number of keys in all databases. */
export async function totalKeysOf(backend: Backend): Promise<number> {
  return (await keyCountsOf(backend)).reduce((sum, { keys }) => sum + keys, 0);
}

function countsIn(view: KeyspaceView): KeyCounts[] {
  return Array.from({ length: DATABASES }, (_, db) => ({
    keys: view.size(db),
    expiring: view.expiring(db),
  }));
}
