/**
 * Implements `clear`. It writes a range tombstone, so its cost does not depend on the number of rows. Only the keys of
 * the root that lie among those of collections or locks are deleted one by one.
 */

import { checkVersion, durabilityOf } from '../../base/arguments/checks.js';
import { checkNames } from '../../base/arguments/option-names.js';
import type { Db as EngineDb } from '../../engine/db.js';
import { KIND_RANGE_DELETE, NO_EXPIRY } from '../../engine/entry.js';
import { boundsOf, type RangeOptions, rangeToClear } from '../../engine/key-range.js';
import { userKeyOf } from '../../engine/key.js';
import { checkOperations } from '../../engine/requests.js';
import type { RootDeletion } from '../handles/root/root-keys.js';
import { deletesOf } from '../handles/root/root-writes.js';
import type { ClearOptions } from '../types/rows.js';

const NAMES: ReadonlySet<string> = new Set(['durability', 'version']);

/** A clear of the root that deletes more keys one by one than this is not atomic. */
const BATCH_KEYS_MAX = 100_000;

/**
 * Deletes a range of stored keys, or what `plan` names in its place. If an argument is invalid, the promise rejects and
 * nothing is deleted.
 */
export async function clear(
  db: EngineDb,
  range: RangeOptions = {},
  options: ClearOptions = {},
  plan?: () => RootDeletion,
): Promise<void> {
  const { parts } = db;
  const queue = parts.writer('clear');
  checkNames(options, NAMES);
  const whole = rangeToClear(range);
  const [family, version] = [whole.lower[0] as number, checkVersion(options.version) ?? 0];
  const durability = durabilityOf(options, db.options.durability);
  const { ranges, keys = [] } = plan?.() ?? {};
  const { columnFamily } = range;
  const cleared = ranges?.map((part) => rangeToClear({ ...(columnFamily && { columnFamily }), ...boundsOf(part) }));
  const tombstones = (cleared ?? [whole]).map(({ lower, upper }) => ({
    kind: KIND_RANGE_DELETE,
    family,
    key: userKeyOf(lower),
    value: upper,
    expiresAt: NO_EXPIRY,
    version,
  }));
  const batches: Promise<void>[] = [];
  for (let at = 0; at === 0 || at < keys.length; at += BATCH_KEYS_MAX) {
    const deletes = checkOperations(deletesOf(family, keys.slice(at, at + BATCH_KEYS_MAX), options.version), 0);
    batches.push(queue.writeBatch(at === 0 ? [...tombstones, ...deletes] : deletes, parts.key, durability));
  }
  await parts.unqueued.afterClears<unknown>(
    batches.length === 1 ? (batches[0] as Promise<void>) : Promise.all(batches),
    options,
  );
}
