/** How many keys a store has, for people: on a large cluster as of a while ago. */
import { ALL_KEYS, type Backend, type KeyCounts, type KeyspaceView } from '../backend.js';
import { DATABASES } from './row-keys.js';

/** By database. */
export function keyCountsOf(
  backend: Backend,
): readonly KeyCounts[] | Promise<readonly KeyCounts[]> {
  return backend.aboutCounts?.() ?? backend.update(ALL_KEYS, countsIn);
}

/** Of all databases. */
export async function totalKeysOf(backend: Backend): Promise<number> {
  return (await keyCountsOf(backend)).reduce((sum, { keys }) => sum + keys, 0);
}

function countsIn(view: KeyspaceView): KeyCounts[] {
  return Array.from({ length: DATABASES }, (_, db) => ({
    keys: view.size(db),
    expiring: view.expiring(db),
  }));
}
