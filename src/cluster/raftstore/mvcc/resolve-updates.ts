/**
 * Resolves the updates of a write or a prewrite (base/rows/row-update.ts) into plain puts, so that entries and locks
 * hold only results. See docs/internals/transactions.md.
 */

import { rowName } from '../../../base/rows/row-name.js';
import { updatedValue } from '../../../base/rows/row-update.js';
import type { FoundValue, PutOperation, RowOperation } from '../../rpc/messages/kv.js';

/**
 * An update sees the earlier operations of the write, and otherwise the row that `find` returns. `nowMs` is the time of
 * the entry.
 * @throws the errors of `updatedValue` and of `find`
 */
export function resolveUpdates(
  operations: readonly RowOperation[],
  nowMs: number,
  find: (family: number, key: Uint8Array) => FoundValue | undefined,
): RowOperation[] {
  const earlier = operations.length > 1 ? new Map<string, RowOperation>() : undefined;
  const rowBefore = ({ family, key }: PutOperation) => {
    const own = earlier?.get(rowName(family, key));
    if (own === undefined) {
      const found = find(family, key);
      return found && { ttlMs: 0, ...found };
    }
    if (own.type === 'del') return undefined;
    return own.ttlMs > 0 || own.expiresAt === 0 || own.expiresAt > nowMs ? own : undefined;
  };
  const resolve = (put: PutOperation): PutOperation => {
    const { family, key } = put;
    const row = rowBefore(put);
    const value = row === undefined ? put.value : updatedValue(put, row.value, key);
    const { ttlMs, expiresAt } = row ?? put;
    return { type: 'put', family, key, value, ttlMs, expiresAt };
  };
  return operations.map((given) => {
    const operation = given.type === 'put' && given.update !== undefined ? resolve(given) : given;
    earlier?.set(rowName(given.family, given.key), operation);
    return operation;
  });
}
