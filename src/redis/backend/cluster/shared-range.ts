/**
 * Finds the keys of database 0 that lie among the collections of the library. A flush must delete them one by one,
 * because a range delete would take the collections too.
 */

import { MIB } from '../../../base/limits.js';
import { FAMILY_DEFAULT } from '../../../base/rows/family-bytes.js';
import { COLLECTIONS_RANGE } from '../../../base/rows/foreign-keys.js';
import type { RowOperation, ScanCall } from '../../../cluster/rpc/messages/kv.js';
import { type ClusterCalls, resultOf } from '../../../library/client/cluster-calls.js';
import { watchName } from '../../backend.js';
import { databaseOf, rowAfter } from '../../rows/row-keys.js';

/** A page is small, because it usually ends in a collection, whose rows are read in vain. */
const PAGE = { rowsMax: 100, bytesMax: MIB / 4, isReverse: false, isKeysOnly: true, at: undefined } as const;

/** Yields those keys in pages, which have no common snapshot. @throws (rejects) the errors of `ClusterCalls.run` */
export async function* sharedKeysOf(calls: ClusterCalls): AsyncGenerator<Uint8Array[], void, void> {
  const { end } = COLLECTIONS_RANGE;
  for (let start: Uint8Array | undefined = COLLECTIONS_RANGE.start; start !== undefined;) {
    const call: ScanCall = { kind: 'scan', family: FAMILY_DEFAULT, start, end, ...PAGE };
    const { rows, isEnd } = resultOf('scan', await calls.run('read', call, 0));
    yield rows.map(({ key }) => key).filter((key) => databaseOf(key) === 0);
    const last = rows.at(-1);
    start = isEnd || last === undefined ? undefined : rowAfter(last.key);
    if (start !== undefined && Buffer.compare(start, end) >= 0) return;
  }
}

export const deleteOf = (key: Uint8Array): RowOperation => ({ type: 'del', family: FAMILY_DEFAULT, key });

/**
 * Returns the operations of a flush of database 0 together with the deletes of those keys, or undefined if their number
 * or their bytes exceed the limits.
 */
export async function withSharedDeletes(
  calls: ClusterCalls,
  operations: readonly RowOperation[],
  limits: { readonly rows: number; readonly bytes: number },
): Promise<RowOperation[] | undefined> {
  const written = new Set(
    operations.filter(({ family }) => family === FAMILY_DEFAULT).map(({ key }) => watchName(key)),
  );
  const deletes: RowOperation[] = [];
  let bytes = 0;
  for await (const keys of sharedKeysOf(calls)) {
    for (const key of keys) {
      if (written.has(watchName(key))) continue;
      deletes.push(deleteOf(key));
      bytes += key.length;
    }
    if (deletes.length > limits.rows || bytes > limits.bytes) return undefined;
  }
  return [...operations, ...deletes];
}
