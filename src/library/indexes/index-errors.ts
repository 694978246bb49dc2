/** The errors of an index that cannot be read, and of an `insert` whose key exists. */

import { ConflictError, NokvError, noteExistingRow } from '../../base/errors.js';
import type { CollectionLayout } from './collection-keys.js';
import type { StoredIndex } from './format/definition.js';
import { keyDetail } from './format/row-layout.js';

const REBUILD = 'Call rebuild on the collection';

export function missingIndex({ name: collection }: CollectionLayout, index: string): NokvError {
  return new NokvError('NOKV_NOT_FOUND', `Cannot use index "${index}": it has been dropped, or never existed`, {
    details: { collection, index },
    hint: 'Create it with index, and drop an index only when no program declares it',
  });
}

export function unreadableIndex(keys: CollectionLayout, { name, state }: StoredIndex): NokvError {
  const details = { collection: keys.name, index: name, state };
  if (state === 'stale') {
    return new NokvError(
      'NOKV_UNHEALTHY',
      `Cannot use index "${name}": it needs a rebuild, because a repair or an ingest has bypassed it`,
      { details, hint: REBUILD },
    );
  }
  return new NokvError('NOKV_CHANGED', `Cannot use index "${name}": its backfill has not finished`, {
    details,
    retryable: true,
    hint: 'Wait for the backfill. If it has stopped, call index or rebuild, which also report any duplicate',
  });
}

/** `stored` is the stored key of the row that the entry names. */
export function contradiction(keys: CollectionLayout, index: string, stored: Uint8Array): NokvError {
  const key = keys.shownKey(stored);
  return new NokvError('NOKV_CORRUPTION', `Cannot use index "${index}": an entry does not match key ${key}`, {
    details: { collection: keys.name, index, key: keyDetail(keys, stored) },
    hint: `A write has bypassed the index. ${REBUILD}`,
  });
}

/** If the error is that of a failed condition, this function makes it say that the inserted row exists. */
export function explainInsert(keys: CollectionLayout, stored: Uint8Array, error: unknown): void {
  if (!(error instanceof ConflictError) || error.details['reason'] !== 'condition') return;
  noteExistingRow(error, keys.shownKey(stored), { collection: keys.name, key: keyDetail(keys, stored) });
}
