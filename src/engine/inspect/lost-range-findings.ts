/**
 * Reports the lost ranges of a cluster store. Its files are sound after a salvage, so no checksum shows that rows are
 * missing.
 */

import { reportedRangeOf } from '../corruption/findings.js';
import { hullOf } from '../encoded-ranges.js';
import { MEMBER_MODES, readMode } from '../files/mode-file.js';
import { decodeLostRanges, lossOf, LOST_RANGES_KEY, type LostRange } from '../store-rows/lost-ranges-row.js';
import type { Inspection } from './open-inspection.js';
import { readSystemRow } from './salvage.js';

/** Adds one finding for each corruption that has lost keys. Its key range spans all of those keys. */
export function listLostRanges(inspection: Inspection): void {
  const { findings } = inspection;
  findings.attempt(() => {
    const spans = new Map<string, LostRange>();
    for (const lost of storedLostRanges(inspection)) {
      const place = `${lost.error.file} ${lost.error.offset}`;
      const span = spans.get(place) ?? lost;
      spans.set(place, { ...span, ...hullOf([lost, span]) });
    }
    for (const span of spans.values()) {
      const { file, offset } = span.error;
      findings.add('damage', file, offset, lossOf(span), reportedRangeOf(span.lower, span.upper));
    }
  });
}

function storedLostRanges(inspection: Inspection): LostRange[] {
  const { fs, workdir } = inspection;
  if (!MEMBER_MODES.includes(readMode(fs, workdir).mode)) return [];
  const row = readSystemRow(inspection, LOST_RANGES_KEY);
  return row === undefined ? [] : decodeLostRanges(row, workdir);
}
