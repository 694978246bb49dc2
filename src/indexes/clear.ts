/** Implements `clear`. It must find the entries of every row, so it deletes the rows one by one, in atomic steps. */
import { NokvError } from '../base/errors.js';
import { OWN_SYNC, type WriteOptions } from '../engine/requests.js';
import { entryBytesIn } from './array-load.js';
import type { CollectionKeys } from './collection-keys.js';
import type { ByteRange } from './host.js';
import { RowWriter } from './row-writer.js';
import { readStep } from './steps.js';
import { plainWrite } from './writes.js';

/** `range` has stored keys as its bounds. After the first step, an error has the outcome `unknown`. */
export async function clearRows(
  keys: CollectionKeys,
  range: ByteRange,
  options: WriteOptions,
): Promise<void> {
  const ofStep = options.durability === 'disk' ? OWN_SYNC : options;
  let after: Uint8Array | undefined;
  try {
    do {
      after = await keys.transaction(async (transaction) => {
        const indexes = keys.maintainedOf(await transaction.get(keys.definitionKey));
        const extraBytes = entryBytesIn(keys, indexes);
        const { rows, last } = await readStep(transaction, range, after, { extraBytes });
        const deletes = rows.map(({ key }) => plainWrite(Buffer.from(key), undefined));
        await new RowWriter(keys, transaction, indexes).apply([deletes]);
        return last;
      }, ofStep);
      if (after !== undefined) await keys.host.env.clock.nextTurn();
    } while (after !== undefined);
  } catch (error) {
    if (after === undefined || !(error instanceof NokvError)) throw error;
    const { code, message, details, retryable } = error;
    const hint = 'A part of the range has been deleted; call clear again';
    throw new NokvError(code, message, {
      details,
      retryable,
      hint,
      outcome: 'unknown',
      cause: error,
    });
  }
}
