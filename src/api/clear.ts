/** Implements `clear`. It writes one range tombstone, so its cost does not depend on the number of rows. */

import { storedRange } from '../encoding/call-options.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { Db as EngineDb } from '../engine/db.js';
import { KIND_RANGE_DELETE, NO_EXPIRY } from '../engine/entry.js';
import { mustBeMeant, rangeToClear } from '../engine/key-range.js';
import { userKeyOf } from '../engine/key.js';
import { checkVersion, durabilityOf } from '../requests/checks.js';
import { checkNames } from '../requests/option-names.js';
import type { DeleteRangeOptions } from '../requests/types.js';

/**
 * The options of `clear`.
 * @interface
 */
export type ClearOptions = Omit<DeleteRangeOptions, 'columnFamily'>;

const NAMES: ReadonlySet<string> = new Set(['durability', 'version']);

/** `format` encodes the bounds of the range. If an argument is invalid, the promise rejects and nothing is deleted. */
export async function clear(
  db: EngineDb,
  format: RowFormat,
  range: object = {},
  options: ClearOptions = {},
): Promise<void> {
  const { parts } = db;
  const queue = parts.writer('clear');
  checkNames(options, NAMES);
  mustBeMeant(range);
  const { lower, upper } = rangeToClear(storedRange(format, range));
  const operation = {
    kind: KIND_RANGE_DELETE,
    family: lower[0] as number,
    key: userKeyOf(lower),
    value: upper,
    expiresAt: NO_EXPIRY,
    version: checkVersion(options.version) ?? 0,
  };
  const durability = durabilityOf(options, db.options.durability);
  await parts.unqueued.afterClears(queue.writeBatch([operation], parts.key, durability), options);
}
