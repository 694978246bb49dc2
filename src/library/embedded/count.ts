/**
 * Implements `count`. It walks the keys of a snapshot without reading values, and yields to the event loop regularly.
 */

import { checkCallbacks } from '../../base/arguments/early-checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { checkNames, NAMES } from '../../base/arguments/option-names.js';
import type { UserRange } from '../../base/key-range.js';
import type { ForeignRows } from '../../base/rows/foreign-keys.js';
import type { Db as EngineDb } from '../../engine/db.js';
import { boundsOf, keyRangeOf } from '../../engine/key-range.js';
import { AT_END, AT_KEY } from '../../engine/read/key-walk.js';
import type { Scan } from '../../engine/read/scan.js';
import type { ScanOptions } from '../../engine/requests.js';
import { partsOf, type RootKeys } from '../handles/root/root-keys.js';
import type { CountOptions } from '../types/rows.js';

const OPTION_NAMES: ReadonlySet<string> = new Set(['signal']);
/** The count yields after TURN_KEYS keys. One step skips at most GONE_KEYS deleted or expired keys. */
const TURN_KEYS = 1024;
const GONE_KEYS = 64;

/**
 * Counts the stored keys of a range.
 * @throws (rejects) TypeError, RangeError, CorruptionError, IoError, ClosedError, or the abort reason of the signal
 */
export async function count(db: EngineDb, range: object = {}, options: CountOptions = {}): Promise<number> {
  checkNames(range, NAMES.iterator);
  checkNames(options, OPTION_NAMES);
  checkCallbacks(options);
  const { signal } = options;
  signal?.throwIfAborted();
  const walk = db.entryReader().countingWalk(range);
  try {
    for (let rows = 0; ;) {
      for (let left = TURN_KEYS; left > 0;) {
        const found = walk.step(GONE_KEYS);
        if (found === AT_END) return rows;
        const skipped = found === AT_KEY ? walk.skipKeys() : 0;
        if (found === AT_KEY) rows += 1 + skipped;
        // A skipped key is not free, because its block must be read, and the first count also decodes that block.
        left -= found === AT_KEY ? 1 + (skipped >> 1) : GONE_KEYS;
      }
      await db.parts.env.clock.nextTurn();
      signal?.throwIfAborted();
    }
  } finally {
    walk.close();
  }
}

/** Like `count`, for the keys of the root in a range that reaches those of collections or locks. */
export async function countRoot(
  db: EngineDb,
  keys: RootKeys,
  range: ScanOptions = {},
  options: CountOptions = {},
): Promise<number> {
  checkNames(range, NAMES.iterator);
  checkNames(options, OPTION_NAMES);
  checkCallbacks(options);
  options.signal?.throwIfAborted();
  const { prefix: _prefix, gte: _gte, gt: _gt, lte: _lte, lt: _lt, ...others } = range;
  const { before, shared, after } = partsOf(familyOf(range), keyRangeOf(range));
  // Each part opens its cursor at once, which then pins the state by itself.
  const own = range.snapshot === undefined ? db.snapshot() : undefined;
  const within = (part: UserRange): ScanOptions => ({ ...others, ...boundsOf(part), ...(own && { snapshot: own }) });
  const counts: Promise<number>[] = [];
  try {
    const scan = db.scan({ keysOnly: true, ...within(shared as UserRange) });
    scan.hideForeign(keys as ForeignRows);
    counts.push(countScan(scan, options));
    for (const part of [before, after]) if (part !== undefined) counts.push(count(db, within(part), options));
  } finally {
    own?.close();
  }
  return (await Promise.all(counts)).reduce((sum, rows) => sum + rows);
}

async function countScan(scan: Scan, { signal }: CountOptions): Promise<number> {
  let rows = 0;
  for await (const _ of scan) {
    signal?.throwIfAborted();
    rows++;
  }
  return rows;
}
