/**
 * Which value-log segments are worth emptying. Pure. What a segment still holds is known exactly: every
 * table records how many bytes it points to in which segment, so garbage is the rest, it survives a
 * restart, and no sampling is needed.
 */

import { checkNumeric } from '../../base/arguments/early-checks.js';
import { NokvError } from '../../base/errors.js';
import type { Version } from '../manifest/version.js';
import { VALUE_LOG_HEADER_BYTES } from '../vlog/format.js';

/** keep: too little garbage. collect: worth emptying. remove: nothing points into it. The others: not yet. */
export type SegmentVerdict = 'keep' | 'collect' | 'remove' | 'active' | 'in-memory' | 'watched';

/** The state of one segment of the value log, as `Db.collectValueLog` reports it. */
export interface SegmentReport {
  /** The number in the name of the file. */
  readonly fileNumber: number;
  /** The number of collections that its values have survived, up to the last bucket. */
  readonly bucket: number;
  /** The size of the segment. */
  readonly bytes: number;
  /** The size of the records to which a table points. */
  readonly liveBytes: number;
  /** The size of the other records. */
  readonly garbageBytes: number;
  /** The share of garbage, from 0 to 1. */
  readonly garbageRatio: number;
  /**
   * What a collection does with the segment: `collect` or `remove`. It skips one that is `keep`, `active`, `in-memory`
   * or `watched`.
   */
  readonly verdict: SegmentVerdict;
  /** The reason for the verdict, in words. */
  readonly reason: string;
}

export interface GarbageInput {
  readonly version: Pick<Version, 'levels' | 'valueLog'>;
  /** The segment being written, if any. */
  readonly activeNumber: number | undefined;
  readonly activeBytes: number;
  /** Segments from this number on may be pointed to from memtables. */
  readonly minInMemory: number;
  /** Segments from this number on may be pointed to from logs that are kept for watchers. */
  readonly minWatched?: number;
  /** Bytes of records that logs point to, by segment; known where a directory is inspected. */
  readonly loggedBytes?: ReadonlyMap<number, number>;
  /** A segment is collected if its share of garbage is at least this. Default: the option `valueLogGcRatio`. */
  readonly ratio: number;
}

const WATCHED = {
  verdict: 'watched',
  reason: 'kept for watchers: changeHistoryMs, changeHistoryBytes',
} as const;

/** One report per segment, by file number. */
export function valueLogGarbage(input: GarbageInput): SegmentReport[] {
  const live = new Map<number, number>();
  for (const meta of input.version.levels.flat()) {
    for (const { fileNumber, bytes } of meta.valueLog) {
      live.set(fileNumber, (live.get(fileNumber) ?? 0) + bytes);
    }
  }
  const segments = [...input.version.valueLog].sort(([a], [b]) => a - b);
  return segments.map(([fileNumber, { bucket, sealedBytes }]) => {
    const isActive = fileNumber === input.activeNumber || sealedBytes === undefined;
    const bytes = sealedBytes ?? (fileNumber === input.activeNumber ? input.activeBytes : 0);
    const liveBytes = (live.get(fileNumber) ?? 0) + (input.loggedBytes?.get(fileNumber) ?? 0);
    const recordBytes = Math.max(0, bytes - VALUE_LOG_HEADER_BYTES);
    const garbageBytes = Math.max(0, recordBytes - liveBytes);
    const garbageRatio = recordBytes === 0 ? 0 : garbageBytes / recordBytes;
    // Survivors of collections lie in higher buckets: only compacted tables point to them.
    const isInMemory = bucket === 0 && fileNumber >= input.minInMemory;
    const isWatched = bucket === 0 && !isActive && fileNumber >= (input.minWatched ?? Infinity);
    return {
      fileNumber,
      bucket,
      bytes,
      liveBytes,
      garbageBytes,
      garbageRatio,
      ...(isWatched ? WATCHED : judge(isActive, isInMemory, liveBytes, garbageRatio, input.ratio)),
    };
  });
}

function judge(
  isActive: boolean,
  isInMemory: boolean,
  liveBytes: number,
  garbageRatio: number,
  ratio: number,
): { verdict: SegmentVerdict; reason: string } {
  const share = `${Math.round(garbageRatio * 100)} % garbage`;
  if (isActive) return { verdict: 'active', reason: 'it is being written' };
  if (isInMemory) {
    return {
      verdict: 'in-memory',
      reason: `${share}, not sure yet: memtables point into it; flush first`,
    };
  }
  if (liveBytes === 0) return { verdict: 'remove', reason: 'nothing points into it' };
  if (garbageRatio >= ratio) return { verdict: 'collect', reason: share };
  return { verdict: 'keep', reason: `${share}, below ${Math.round(ratio * 100)} %` };
}

/** The options of `Db.collectValueLog`. */
export interface CollectOptions {
  /** Share of garbage from which on a segment is collected; default: the option valueLogGcRatio. */
  readonly ratio?: number | undefined;
  /** Reports what would be collected, without changing anything. */
  readonly dryRun?: boolean | undefined;
}

/** @throws NokvError NOKV_INVALID */
export function checkRatio(ratio: number): void {
  checkNumeric(ratio, 'Cannot collect value log: ratio');
  if (ratio > 0 && ratio < 1) return;
  throw new NokvError('NOKV_INVALID', 'Cannot collect value log: ratio must be between 0 and 1');
}
