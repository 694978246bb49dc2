/** The rows of a range that a reader sees, as a cursor. */
import { SEQ_MAX } from '../../base/limits.js';
import { MergingCursor } from '../iterators/merging.js';
import { VisibleCursor } from '../iterators/visible.js';
import type { ReadState } from './read-view.js';
import { checkVersion, familyOf, rangeOf, type ScanOptions } from '../requests.js';
import { ScanSpan } from './scan-span.js';
import { openSources } from './sources.js';

/**
 * Of the entries up to `seqMax`, with expiry judged at `nowMs`; the snapshot in the options is not looked at. Requires that the state is
 * retained while it is used. @throws CorruptionError, IoError, RangeError for bad bounds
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
  // Not { ...range }: V8 adds the other names to such an object one by one, at the price of a row or two.
  return new VisibleCursor(merge, { lower, upper, seqMax, versionMax, nowMs, tombstones });
}
