/** Opens a cursor over the rows of a range that are visible to a reader. */
import { SEQ_MAX } from '../../base/limits.js';
import { MergingCursor } from '../iterators/merging.js';
import { VisibleCursor } from '../iterators/visible.js';
import type { ReadState } from './read-view.js';
import { checkVersion, familyOf, rangeOf, type ScanOptions } from '../requests.js';
import { ScanSpan } from './scan-span.js';
import { openSources } from './sources.js';

/**
 * The cursor sees entries up to `seqMax`, and evaluates expiry at `nowMs`. `options.snapshot` is ignored. The caller must retain
 * `state` while it uses the cursor. @throws CorruptionError, IoError, RangeError for bad bounds
 */
export function openVisible(
  state: ReadState,
  options: ScanOptions,
  seqMax: number,
  nowMs: number,
): VisibleCursor {
  const range = rangeOf(familyOf(options), options);
  const versionMax = checkVersion(options.version) ?? SEQ_MAX;
  const span = new ScanSpan(range.lower, range.upper);
  const merge = new MergingCursor(openSources(state, span, options.limit));
  const tombstones = state.rangeTombstones();
  const { lower, upper } = range;
  // Avoid { ...range } here. V8 would add the other properties one by one, which costs as much as reading a row or two.
  return new VisibleCursor(merge, { lower, upper, seqMax, versionMax, nowMs, tombstones });
}
