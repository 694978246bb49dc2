/**
 * Reads index entries together with their rows in a transaction or a snapshot. library/embedded/direct-rows.ts does the
 * same without one.
 */

import type { RowEntry } from '../../../base/arguments/types.js';
import { andThen } from '../../../base/awaitable.js';
import type { ByteRow } from '../../queries/row-source.js';
import { joined } from '../collection-keys.js';
import type { ByteRange, ByteReads, ByteStore, IndexReads, JoinedEntry, PinnedReads } from '../host.js';

/** The store validates the snapshot at each read. */
export function readsAt(store: ByteStore, snapshot: unknown): ByteReads & PinnedReads {
  const at = { snapshot };
  return {
    get: (key) => store.get(key, at),
    getAsync: (key) => store.getAsync?.(key, at) ?? store.get(key, at),
    getEntry: (key) => store.getEntry(key, at),
    getMany: (keys) => store.getMany(keys, at),
    scan: (options) => store.scan({ ...at, ...options }),
  };
}

export function readsOf(transaction: ByteReads): IndexReads {
  return {
    join(plan, rowPrefix, visit) {
      const scan = transaction.scan(plan.scan as ByteRange);
      // A scan whose read has failed holds nothing.
      return andThen(scan.take(plan.limit + 1), (found) => {
        scan.close();
        const entries = found.slice(0, plan.limit);
        const rowKeys = entries.map(({ value }) => joined(rowPrefix, value));
        return andThen(transaction.getMany(rowKeys), (values) => {
          entries.forEach((entry, i) => {
            visit(joinedEntry(transaction, entry, rowKeys[i] as Uint8Array, values[i]));
          });
          return found.length > plan.limit ? entries.at(-1)?.key : undefined;
        });
      });
    },
  };
}

export function joinedEntry(
  reads: Pick<ByteReads, 'getEntry'>,
  { key, expiresAt }: Omit<ByteRow, 'value'>,
  rowKey: Uint8Array,
  bytes: Uint8Array | undefined,
): JoinedEntry {
  return {
    key,
    keyLength: key.length,
    rowKey,
    rowKeyLength: rowKey.length,
    row: bytes && { bytes, start: 0, length: bytes.length },
    // Only the rows of an embedded scan lack the expiry time, so this read is synchronous.
    expires: () => (expiresAt ?? (reads.getEntry(key) as RowEntry | undefined)?.expiresAt ?? 0) > 0,
  };
}
