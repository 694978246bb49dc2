/** Formats the start or end key of a region for a table cell. */

import { HIDDEN_BOUND, isHiddenBound } from '../../base/hidden-bounds.js';
import { formatKey, type KeyFormat } from './key-format.js';
import { shortened } from './table.js';

const WIDTH_MAX = 32;

/** An undefined key means that the region is unbounded on that side. */
export function regionBound(key: Uint8Array | undefined, format: KeyFormat = 'auto'): string {
  if (isHiddenBound(key)) return HIDDEN_BOUND;
  return key === undefined ? '-' : shortened(formatKey(key, format, true), WIDTH_MAX);
}
