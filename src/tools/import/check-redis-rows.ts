/** Prevents `nokv import` from replacing other function libraries. */

import { compareArrays } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { LIBRARY_ROWS } from '../../redis/rows/row-keys.js';
import type { RowStore, RowWrite } from '../row-store/row-store.js';

/**
 * @throws (rejects) NokvError NOKV_CONFLICT if one of the writes would replace the store's catalog of function
 * libraries
 */
export async function checkRedisRows(store: Pick<RowStore, 'get'>, operations: readonly RowWrite[]): Promise<void> {
  for (const one of operations) {
    // The key of the catalog is not valid UTF-8, so it never arrives as a string.
    if (one.type === 'put' && typeof one.key !== 'string' && compareArrays(one.key, LIBRARY_ROWS.start) === 0) {
      await refuseOtherLibraries(store, one.value);
    }
  }
}

async function refuseOtherLibraries(store: Pick<RowStore, 'get'>, catalog: Uint8Array | string): Promise<void> {
  const stored = await store.get(LIBRARY_ROWS.start);
  if (stored === undefined || Buffer.from(catalog).equals(stored.value)) return;
  throw new NokvError(
    'NOKV_CONFLICT',
    'Cannot import Redis function libraries: the database has other libraries, which would be lost',
    {
      hint: 'Save them with FUNCTION DUMP and run FUNCTION FLUSH. After the import, add them again with FUNCTION RESTORE',
    },
  );
}
