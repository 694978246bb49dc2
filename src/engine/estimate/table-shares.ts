/**
 * Estimates which part of a table lies in a key range. The index resolves single blocks, but knows neither how well
 * they are compressed nor which of them point to large values. The size samples know both, but are coarser.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { lowerBound } from '../../base/lower-bound.js';
import { keyText, type SizeSample, TABLE_SAMPLES_MAX, TABLE_STEP_MIN, totalsOf } from '../sst/size-samples.js';
import type { OpenTable } from '../tree/tree-version.js';

/** Fractions from 0 to 1. */
export interface TableShares {
  readonly rows: number;
  readonly bytes: number;
}

/** The range must lie inside the table. @throws CorruptionError, IoError */
export function sharesOf(table: OpenTable, { lower, upper }: EncodedRange): TableShares {
  const { meta, reader } = table;
  const isFromStart = compareArrays(lower, meta.lower) <= 0;
  const isToEnd = compareArrays(upper, meta.upper) >= 0;
  const before = isFromStart ? 0 : reader.shareBefore(lower);
  const blocks = Math.max(0, (isToEnd ? 1 : reader.shareBefore(upper)) - before);
  const samples = isFromStart && isToEnd ? undefined : table.sizeSamples();
  if (samples === undefined || samples.length === 0) return { rows: blocks, bytes: blocks };
  const all = (table.sampleTotals ??= totalsOf(samples));
  const inRange = samples.slice(indexOf(samples, lower), indexOf(samples, upper));
  const own = totalsOf(inRange);
  // For inline rows, the finer figure of the index stands as long as it is within the error of the samples: one step of
  // both classes.
  const error = (2 * all.inline) / TABLE_SAMPLES_MAX + TABLE_STEP_MIN;
  const inline = Math.min(own.inline + error, Math.max(own.inline - error, blocks * all.inline));
  // The pointers to many large values fit into one block, where the index cannot see them. Each sample is a row.
  const rows = Math.max(blocks, inRange.length / meta.entries);
  return { rows, bytes: (inline + own.separated) / (all.inline + all.separated || 1) };
}

/** Returns the index of the first sample at or after an encoded key. */
function indexOf(samples: readonly SizeSample[], bound: Uint8Array): number {
  const [family = 0] = bound;
  const key = keyText(bound, 1, bound.length);
  return lowerBound(samples, (one) => one.family < family || (one.family === family && one.key < key));
}
