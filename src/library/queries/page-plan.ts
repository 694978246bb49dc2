/**
 * Turns the options of `page` into a scan of stored keys, for the embedded database and the cluster client alike. A
 * cursor only ever narrows the range that the caller has given, so no cursor can reach a row outside it.
 */

import { checkScanFlags } from '../../base/arguments/checks.js';
import { checkObject } from '../../base/arguments/early-checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { rangeError } from '../../base/errors.js';
import { containsKey } from '../../base/key-range.js';
import { PAGE_ROWS_MAX } from '../../base/limits.js';
import { keyRangeOf } from '../../engine/key-range.js';
import type { ScanOptions } from '../../engine/requests.js';
import { rangeOptions } from '../encoding/call-options.js';
import type { RowFormat } from '../encoding/row-format.js';
import { type CursorScope, decodeCursor } from './cursor.js';
import type { PagePosition } from './page-types.js';

const PAGE_ROWS_DEFAULT = 100;

type StoredScan = { -readonly [name in keyof ScanOptions]: ScanOptions[name] };

/** Tests the stored value at bytes[start, start + length). It is false only for a row that the filter would reject. */
export type StoredTest = (bytes: Uint8Array, start: number, length: number) => boolean;

export interface PagePlan extends CursorScope {
  /** The maximum number of rows of the page. */
  readonly limit: number;
  /**
   * The options of the byte-level scan, which validates them. Its limit has room for one more row, which shows that a
   * page follows.
   */
  readonly scan: ScanOptions;
  /** True if the scan must leave out the rows of collections and locks. */
  readonly isRoot?: boolean;
  /** A list skips the rows that fail this test, without decoding them. */
  mayMatch?: StoredTest | undefined;
}

/** `format` has the encodings of the call. @throws TypeError, RangeError; NokvError NOKV_INVALID for a bad cursor */
export function planPage(format: RowFormat, options: object = {}): PagePlan {
  const { cursor, ...others } = checkObject<PagePosition>(options);
  const limit = others.limit ?? PAGE_ROWS_DEFAULT;
  if (!Number.isInteger(limit) || limit < 1 || limit > PAGE_ROWS_MAX) {
    throw rangeError(`Cannot read page: limit must be an integer from 1 to ${PAGE_ROWS_MAX}`);
  }
  const scan: StoredScan = rangeOptions(format, others);
  checkScanFlags(scan);
  scan.limit = limit + 1;
  const isReverse = Boolean(scan.reverse);
  const plan = { family: familyOf(scan), prefix: format.prefix, isReverse, limit, scan, isRoot: format.isRoot };
  if (cursor === undefined || cursor === null || cursor === '') return plan;

  const key = decodeCursor(plan, cursor);
  const name = isReverse ? 'lt' : 'gt';
  const given = scan[name];
  if (given === undefined || containsKey(keyRangeOf({ [name]: given }), key)) scan[name] = key;
  return plan;
}
