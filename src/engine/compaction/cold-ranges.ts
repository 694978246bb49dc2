/**
 * Keeps data that does not change out of compactions. The bounds of a table say little about where its keys are: a run
 * with the rows of a queue and their index entries spans everything between the two. A range of the output level is
 * *cold* if no input from the upper level has an entry or a range tombstone in it.
 *
 * The picker leaves cold tables out of a job. The job cuts its outputs around the cold parts of the other tables, so
 * that the next job can leave those parts out too.
 */

import { compareArrays, compareBytes } from '../../base/bytes/bytes.js';
import type { Fs } from '../../base/env.js';
import { CorruptionError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import type { BlockCache } from '../cache/block-cache.js';
import { hullOf, rangesMeet } from '../encoded-ranges.js';
import { sumOfBytes } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import type { CompactionJob } from './job-spec.js';

/** A table is examined in this many pieces, and one with fewer blocks is never split. */
const PIECES = 64;
/**
 * A cold part gets a table of its own if it is at least this share of its table, so that scattered writes cannot shred
 * a level.
 */
const COLD_SHARE_MIN = 0.25;
/** Each cold part of a table needs two cuts. */
export const CUTS_PER_TABLE = 2 / COLD_SHARE_MIN;

interface SizedRange extends EncodedRange {
  readonly bytes: number;
}

/** Returns the size below which cold data is rewritten rather than kept in a table of its own. */
export function coldBytesMin(tableBytes: number): number {
  return tableBytes / PIECES;
}

/** Returns the maximal groups of adjacent cold `ranges` that have at least `bytesMin`. */
export function coldStretches<T extends SizedRange>(
  ranges: readonly T[],
  bytesMin: number,
  isTouched: (range: T) => boolean,
): T[][] {
  if (sumOfBytes(ranges) < bytesMin) return [];
  const stretches: T[][] = [[]];
  for (const range of ranges) {
    if (isTouched(range)) stretches.push([]);
    else stretches.at(-1)?.push(range);
  }
  return stretches.filter((stretch) => sumOfBytes(stretch) >= bytesMin);
}

/** Returns false only if the table has no entry and no range tombstone in `range`. @throws CorruptionError, IoError */
export function touches(table: TableReader, range: EncodedRange): boolean {
  const { meta } = table;
  const { lower, upper } = range;
  if (!rangesMeet(meta, range)) return false;
  if (compareArrays(lower, meta.lower) <= 0 || compareArrays(meta.upper, upper) <= 0) return true;
  if (meta.rangeTombstones > 0 && table.rangeTombstones().some((one) => rangesMeet(one, range))) return true;
  if (meta.entries === 0) return false;
  const index = table.holdIndex();
  const separators = index.blocks.find(upper, 0, upper.length) - index.blocks.find(lower, 0, lower.length);
  index.release();
  // Two separators enclose a whole block, so evenly spread keys cost no read.
  if (separators >= 2) return true;
  const cursor = table.newCursor({ readaheadBytes: 0, fillCache: false });
  try {
    cursor.seek(lower, 0, lower.length);
    return cursor.valid && compareBytes(cursor.keyBytes, cursor.keyStart, cursor.keyLength, upper, 0, upper.length) < 0;
  } finally {
    cursor.close();
  }
}

/**
 * Returns the cuts of the job together with those around the cold parts of its inputs, in ascending order. @throws
 * IoError
 */
export function cutsOf(job: CompactionJob, fs: Fs, cache: BlockCache): Uint8Array[] {
  const { inputs, outputLevel, targetTableBytes, splittable = [] } = job;
  const cuts = [...(job.cuts ?? [])];
  if (splittable.length === 0) return cuts;
  const newer: TableReader[] = [];
  const isTouched = (piece: EncodedRange): boolean => newer.some((table) => touches(table, piece));
  try {
    for (const { level, path, meta } of inputs) {
      if (level < outputLevel) newer.push(TableReader.open(fs, path, meta, cache));
    }
    for (const { path, meta } of inputs.filter((input) => splittable.includes(input.meta.fileNumber))) {
      const table = TableReader.open(fs, path, meta, cache);
      try {
        const bytesMin = Math.max(coldBytesMin(targetTableBytes), COLD_SHARE_MIN * meta.bytes);
        for (const { lower, upper } of coldStretches(piecesOf(table), bytesMin, isTouched).map(hullOf)) {
          cuts.push(lower, upper);
        }
      } finally {
        table.close();
      }
    }
  } catch (error) {
    // The merge reports corruption in the parts that it needs. It does not need the filters, which are loaded here.
    if (!(error instanceof CorruptionError)) throw error;
  } finally {
    for (const table of newer) table.close();
  }
  return cuts.sort(compareArrays);
}

function piecesOf(table: TableReader): SizedRange[] {
  const { meta, blockCount } = table;
  if (blockCount < PIECES) return [];
  const index = table.holdIndex();
  const bounds = [meta.lower];
  for (let i = 1; i < PIECES; i++) bounds.push(index.blocks.separator(Math.floor((i * blockCount) / PIECES) - 1));
  index.release();
  return bounds.map((lower, i) => ({
    lower,
    upper: bounds[i + 1] ?? meta.upper,
    bytes: meta.bytes / PIECES,
  }));
}
