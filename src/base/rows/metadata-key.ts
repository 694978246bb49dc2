/**
 * The metadata rows of a key space, which is the root or a collection (docs/internals/formats/collections.md). They lie
 * in the column family `lock`, in a nested collection whose name begins with NUL:
 *
 *   the root      MARK | "\0m" | OWN | row name
 *   a collection  MARK | name | INNER | "\0m" | OWN | row name
 *
 * Backups, the change log, migrations and the grant of a collection all cover that place, also in release 0.10.0. They
 * do not cover the system families.
 */

import { COLLECTIONS_MARK, INNER, OWN, splitCollectionKey } from './collection-key.js';

export const METADATA_NAME = '\0m';

/** The options of a byte-level call that reads or writes a metadata row. */
export const IN_METADATA = { columnFamily: 'lock' } as const;

/** Returns the stored key of a metadata row. `prefix` is that of the collection's own rows, and empty for the root. */
export function metadataKeyOf(prefix: Uint8Array, row: string): Uint8Array {
  const inner = prefix.length === 0 ? [COLLECTIONS_MARK] : [prefix.subarray(0, -1), Uint8Array.of(INNER)];
  return Buffer.concat([...inner, Buffer.from(METADATA_NAME), Uint8Array.of(OWN), Buffer.from(row)]);
}

/** True if a stored key of the column family `lock` is that of a metadata row. */
export function isMetadataKey(key: Uint8Array): boolean {
  return splitCollectionKey(key)?.names.at(-1) === METADATA_NAME;
}
