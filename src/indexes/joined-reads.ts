/** Reads index entries together with their rows in a transaction. api/direct-rows.ts does the same without one. */
import type { RowEntry } from '../engine/requests.js';
import { andThen } from './awaitable.js';
import { joined } from './collection-keys.js';
import type { ByteRange, ByteReads, ByteRow, IndexReads, JoinedEntry } from './host.js';

export function readsOf(transaction: ByteReads): IndexReads {
  return {
    join(plan, rowPrefix, visit) {
      const scan = transaction.scan(plan.scan as ByteRange);
      // The end of the transaction closes the scan if this read fails.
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
  reads: ByteReads,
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
