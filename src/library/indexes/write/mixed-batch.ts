/**
 * Implements a `batch` that names a defined collection. It sorts the operations by collection, and passes them to the
 * write queues.
 */

import { durabilityOf, ownedOperation } from '../../../base/arguments/checks.js';
import { familyOf } from '../../../base/arguments/families.js';
import { checkNames, NAMES } from '../../../base/arguments/option-names.js';
import type { BatchInput, WriteOptions } from '../../../base/arguments/types.js';
import { ClosedError, rangeError } from '../../../base/errors.js';
import { BATCH_COLLECTIONS_MAX } from '../../../base/limits.js';
import { isDefinedPlace } from '../../../base/rows/transaction-layer.js';
import { checkOperations } from '../../../engine/requests.js';
import type { CollectionKeys } from '../collection-keys.js';
import { internalPrefixOf } from '../format/layout.js';
import type { IndexHost } from '../host.js';
import { mustBeOf } from '../txn/scope.js';
import type { DefinedPlace } from '../txn/transaction.js';
import { writesOf } from './collection-writes.js';
import { batchOf, type MixedBatch, type Write } from './writes.js';

/** The handle whose `batch` was called. */
export interface BatchCaller {
  readonly host: IndexHost;
  /** Applies the encodings to the operations of plain collections. */
  encode(operations: readonly unknown[]): readonly unknown[];
  readonly checked: MixedBatch['checked'];
}

/**
 * At least one operation names a defined collection. @throws TypeError, RangeError, and the errors of
 * `CollectionWrites.write`
 */
export function writeMixedBatch(
  caller: BatchCaller,
  operations: readonly unknown[],
  options: WriteOptions = {},
): Promise<void> {
  checkNames(options, NAMES.write);
  durabilityOf(options, 'os');
  const { host } = caller;
  const byCollection = new Map<string, { keys: CollectionKeys; writes: Write[] }>();
  const others: unknown[] = [];
  for (const operation of operations) {
    const { in: place, ...own } = (operation ?? {}) as { readonly in?: unknown };
    if (!isDefinedPlace(place)) {
      others.push(operation);
      continue;
    }
    const { keys } = place as unknown as DefinedPlace;
    mustBeOf(keys, host.database);
    if (host.open.isClosed || keys.host.open.isClosed) throw new ClosedError('write');
    if (!byCollection.has(keys.description)) byCollection.set(keys.description, { keys, writes: [] });
    // Each handle applies its own schema.
    byCollection.get(keys.description)?.writes.push(...batchOf(keys, [own]));
  }
  const defined = [...byCollection.values()];
  if (defined.length > BATCH_COLLECTIONS_MAX) {
    throw rangeError(`Cannot write batch: it names more than ${BATCH_COLLECTIONS_MAX} defined collections`);
  }
  const { keys, writes } = defined[0] as (typeof defined)[number];
  if (defined.length === 1 && others.length === 0) return writesOf(keys).write(keys, writes, options.durability);
  const plain = caller.encode(others) as BatchInput[];
  checkOperations(plain, host.env.clock.nowMs());
  for (const operation of plain) {
    if (operation.type === 'deleteRange') for (const one of defined) mustSpare(one.keys, operation);
  }
  const queues = defined.map((one) => writesOf(one.keys));
  return writesOf(keys).writeMixed(
    { defined, plain: plain.map(ownedOperation), checked: caller.checked },
    queues,
    options.durability,
  );
}

/**
 * The entries are derived from the state before the batch, so a range of byte keys must not delete a part of that
 * state.
 */
function mustSpare(keys: CollectionKeys, range: Extract<BatchInput, { type: 'deleteRange' }>): void {
  if (familyOf(range) !== familyOf({})) return;
  const [start, end] = [Buffer.from(range.start), Buffer.from(range.end)];
  if (start.compare(keys.definitionKey) <= 0 && end.compare(internalPrefixOf(keys.plainPrefix)) > 0) {
    throw rangeError(
      `Cannot write batch: a deleteRange covers the defined collection "${keys.name}", to which the batch writes`,
    );
  }
}
