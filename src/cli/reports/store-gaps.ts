/** Describes what the export of one store's workdir lacks, and refuses such an export. */

import { NokvError } from '../../base/errors.js';
import { describeRange, type UserRange } from '../../base/key-range.js';
import { formatTime } from '../../base/text/time-text.js';
import { formatCount, formatCountOf } from '../../base/text/units.js';
import type { RowRange } from '../../engine/requests.js';
import type { ExportSource } from '../../tools/export/open-snapshot.js';
import type { StoreGaps } from '../../tools/export/store-snapshot.js';
import type { RowPages } from '../../tools/row-store/row-store.js';
import { formatKey, type KeyFormat } from '../format/key-format.js';

/** The text names this many keys of a transaction. --json has all of them. */
const KEYS_NAMED_MAX = 10;

/**
 * `read` returns the pages of the export, and a rejection of `onPage` ends the check.
 * @throws (rejects) NokvError NOKV_INVALID if the source is a store that lacks a part of the export
 */
export async function refuseGaps(
  source: ExportSource,
  range: RowRange,
  read: () => RowPages,
  format: KeyFormat,
  onPage: () => Promise<void>,
): Promise<void> {
  if (source.gapsIn === undefined) return;
  const refuseAny = (gaps: StoreGaps): void => {
    const [first, ...more] = gapLines(gaps, format);
    if (first === undefined) return;
    const others = more.length === 0 ? '' : ` (and ${formatCountOf(more.length, 'more gap')})`;
    throw new NokvError('NOKV_INVALID', `Cannot export this store alone: ${first}${others}`, {
      hint: 'Export through the cluster with --cluster, or give --skip-missing to export what the store has and list the rest',
    });
  };
  refuseAny(source.gapsIn(range));
  if (source.gapsIn({}).missingRanges.length === 0) return;
  // Only a scan finds the Redis collections whose elements lie in another range.
  for await (const _ of read()) await onPage();
  refuseAny(source.gapsIn(range));
}

export function gapLines(gaps: StoreGaps, format: KeyFormat): string[] {
  const keyText = (key: Uint8Array): string => `"${formatKey(key, format, true)}"`;
  const rangeText = (range: UserRange): string => describeRange(range, keyText);
  const keysText = (keys: readonly Uint8Array[]): string => {
    const more = keys.length - KEYS_NAMED_MAX;
    return keys.slice(0, KEYS_NAMED_MAX).map(keyText).join(', ') + (more > 0 ? ` and ${formatCount(more)} more` : '');
  };
  return [
    ...gaps.missingRanges.map(
      (range) => `the export lacks the keys ${rangeText(range)}: this store has no replica of them`,
    ),
    ...gaps.incompleteRegions.map(
      (region) =>
        `the export may lack writes ${rangeText(region)}: region ${region.regionId} has Raft log entries that this store has not applied`,
    ),
    ...gaps.undecided.map(
      ({ startTs, startMs, keys }) =>
        `the export lacks transaction ${startTs} of ${formatTime(startMs)}, whose outcome is not known here: ${keysText(keys)}`,
    ),
    ...gaps.missingCollections.map(
      (key) => `the export lacks the Redis collection ${keyText(key)}: this store lacks its elements`,
    ),
  ];
}

/** The gaps as --json prints them. */
export function gapFields(gaps: StoreGaps): object {
  const boundsOf = ({ start, end }: UserRange): object => ({
    start: start ?? null,
    end: end ?? null,
  });
  return {
    missing_ranges: gaps.missingRanges.map(boundsOf),
    incomplete_regions: gaps.incompleteRegions.map((one) => ({
      region_id: one.regionId,
      ...boundsOf(one),
    })),
    undecided_transactions: gaps.undecided.map(({ startTs, keys }) => ({
      start_ts: startTs,
      keys: keys.map((key) => ({ key })),
    })),
    missing_collections: gaps.missingCollections.map((key) => ({ key })),
  };
}
