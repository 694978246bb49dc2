/**
 * Where the bytes of a workdir are, and what each action would give back. Every file is counted once, to the
 * byte: the categories add up to the size of the directory.
 *
 * Data blocks of tables are divided by the key and value bytes of the entries in them (entry-judge.ts). Of the
 * value log a record is live when a live entry of a table or of a log points to it. The logs themselves are
 * counted whole.
 *
 * Cost: reads all keys and inline values of all tables once.
 */

import { formatBytes } from '../../base/text/units.js';
import { runSliced } from '../../base/time/sliced-work.js';
import type { SegmentReport } from '../compaction/gc-picker.js';
import type { Finding } from '../corruption/findings.js';
import { sumOfStoredBytes, type WorkdirFile } from '../files/workdir-files.js';
import type { History } from '../read-state/snapshot.js';
import { sumOfBytes } from '../sst/table-meta.js';
import { VALUE_LOG_HEADER_BYTES } from '../vlog/format.js';
import { type CheckOptions, unusedFiles } from './check-workdir.js';
import type { CollectionSize } from './collection-sizes.js';
import { type JudgedEntries, judgeEntries } from './entry-judge.js';
import type { Inspection } from './open-inspection.js';
import { isManifestCut } from './salvage-sources.js';
import { collectableBytes, segmentReports } from './value-log-report.js';

export type SpaceCategory = keyof typeof CATEGORIES;

export interface SpaceReport {
  readonly workdir: string;
  /** Sum of the lengths of all files; of the categories, too. */
  readonly total_bytes: number;
  /** Bytes an ordinary user may still write to the file system; null when it does not say. */
  readonly free_bytes: number | null;
  readonly categories: readonly {
    readonly category: SpaceCategory;
    readonly bytes: number;
    readonly note: string;
  }[];
  readonly actions: readonly {
    readonly action: 'open' | 'vlog gc' | 'compact' | `vlog gc --ratio ${number}`;
    readonly returns_bytes: number;
    readonly note: string;
  }[];
  /**
   * Only for a node: the part of `old_versions`, `tombstones` and `value_log_garbage` that the history window keeps.
   */
  readonly history_bytes?: number;
  /**
   * Only if it is above 0: the part of `value_log_garbage` that no action returns, because the change history refers to
   * its segments.
   */
  readonly watched_garbage_bytes?: number;
  /** The largest collections, largest first. Absent if there are none. */
  readonly collections?: readonly CollectionSize[];
  readonly findings: readonly Finding[];
}

/**
 * `inspection` has everything open. `ratio`: share of garbage from which a segment is collected. `kept`: the safe point
 * of a node. The call reports its progress through the tables, and stops at the signal.
 */
export async function measureSpace(
  inspection: Inspection,
  ratio: number,
  { kept, signal, onProgress }: CheckOptions & { readonly kept?: History | undefined },
): Promise<SpaceReport> {
  const total = sumOfBytes([...inspection.tables.values()].map(({ meta }) => meta));
  const judged = await runSliced(judgeEntries(inspection, kept), inspection.env.clock, {
    signal,
    onProgress: (done) => onProgress?.(done, total),
  });
  return reportOf(inspection, judged, ratio, kept);
}

/** Builds the report from the result of `judgeEntries`. */
export function reportOf(
  inspection: Inspection,
  judged: JudgedEntries,
  ratio: number,
  kept: History | undefined,
): SpaceReport {
  const sums = new Sums();
  const unused = new Set(unusedFiles(inspection));
  for (const file of inspection.files) countFile(inspection, judged, file, unused.has(file), sums);
  divideData(judged, sums);
  const segments = segmentReports(inspection, ratio);
  const watched = segments
    .filter(({ verdict }) => verdict === 'watched')
    .reduce((sum, { fileNumber }) => sum + (sums.garbage.get(fileNumber) ?? 0), 0);
  const collections = judged.collections.largest();
  return {
    workdir: inspection.workdir,
    total_bytes: sumOfStoredBytes(inspection.files),
    free_bytes: inspection.fs.freeBytes(inspection.workdir) ?? null,
    categories: (Object.keys(CATEGORIES) as SpaceCategory[])
      .map((category) => ({
        category,
        bytes: sums.of(category),
        note: noteOf(category, inspection),
      }))
      .filter(({ category, bytes }) => !OF_SOME.has(category) || bytes > 0),
    actions: [...actionsOf(judged, sums, segments, ratio), ...lowerRatioAction(sums, segments, ratio)],
    ...(kept === undefined ? {} : { history_bytes: sums.history }),
    ...(watched === 0 ? {} : { watched_garbage_bytes: watched }),
    ...(collections.length === 0 ? {} : { collections }),
    findings: inspection.findings.all,
  };
}

/** The categories that occur only on a cluster node or in a database with watchers. */
const OF_SOME: ReadonlySet<SpaceCategory> = new Set(['raft_log', 'region_copies', 'change_history']);

/** The note of each category, in the order of the report. */
const CATEGORIES = {
  live_data: 'keys and inline values of tables',
  live_values: 'value-log records that something points to',
  old_versions: 'overwritten, deleted or expired: compaction drops them unless a snapshot needs them',
  tombstones: 'deletes: compaction drops them at the last level',
  value_log_garbage: 'records that nothing live points to',
  value_log_overhead: 'headers of segments',
  table_overhead: 'indexes, filters, footers',
  wal: 'logs of what is not in tables yet',
  raft_log: 'raft log of a node, kept for others that are behind',
  region_copies: 'copies of regions, under way or left over: the next start of the node removes them',
  change_history: 'logs kept for watchers: changeHistoryMs, changeHistoryBytes',
  manifest: 'manifest and CURRENT',
  orphans: 'files that nothing refers to: the next open removes them',
  foreign: 'files that are not of this database: never touched',
  unreadable: 'files, or parts of files, that are damaged',
  other: 'LOCK, MODE.json, MIGRATION_PROGRESS.json',
};

function noteOf(category: SpaceCategory, inspection: Inspection): string {
  if (category !== 'unreadable') return CATEGORIES[category];
  if (inspection.findings.all.some(({ kind }) => kind === 'format')) {
    return 'files that this version of nokv cannot read';
  }
  return isManifestCut(inspection)
    ? 'files that cannot be examined without the damaged manifest'
    : CATEGORIES[category];
}

class Sums {
  readonly #bytes = new Map<SpaceCategory, number>();
  /** Data blocks of readable tables, not yet divided. */
  data = 0;
  history = 0;
  /** The garbage of each value-log segment, by file number. */
  readonly garbage = new Map<number, number>();

  add(category: SpaceCategory, bytes: number): void {
    this.#bytes.set(category, this.of(category) + bytes);
  }

  of(category: SpaceCategory): number {
    return this.#bytes.get(category) ?? 0;
  }
}

function countFile(
  inspection: Inspection,
  judged: JudgedEntries,
  file: WorkdirFile,
  isUnused: boolean,
  sums: Sums,
): void {
  if (file.kind === 'foreign') return sums.add('foreign', file.storedBytes);
  if (file.kind === 'copy') return sums.add('region_copies', file.storedBytes);
  if (isUnused) return sums.add('orphans', file.storedBytes);
  switch (file.kind) {
    case 'table':
      return countTable(inspection, judged, file, sums);
    case 'valueLog':
      return countSegment(inspection, judged, file, sums);
    case 'wal':
      return sums.add('wal', file.storedBytes);
    case 'raftLog':
      return sums.add('raft_log', file.storedBytes);
    case 'changes':
      return sums.add('change_history', file.storedBytes);
    case 'manifest':
    case 'current':
      return sums.add('manifest', file.storedBytes);
    case 'lock':
    case 'mode':
    case 'temporary':
      return sums.add('other', file.storedBytes);
  }
}

function countTable({ tables }: Inspection, judged: JudgedEntries, file: WorkdirFile, sums: Sums): void {
  const table = tables.get(file.fileNumber);
  if (table === undefined || judged.unreadable.has(file.fileNumber)) {
    sums.add('unreadable', file.storedBytes);
    return;
  }
  const { data, tombstones } = table.partBytes;
  const tombstoneBytes = table.meta.rangeTombstones > 0 ? tombstones : 0;
  sums.data += data;
  sums.add('tombstones', tombstoneBytes);
  sums.add('table_overhead', file.storedBytes - data - tombstoneBytes);
}

function countSegment(inspection: Inspection, judged: JudgedEntries, file: WorkdirFile, sums: Sums): void {
  if (inspection.segments.get(file.fileNumber)?.file === undefined) {
    sums.add('unreadable', file.storedBytes);
    return;
  }
  const overhead = Math.min(file.bytes, VALUE_LOG_HEADER_BYTES);
  const live = Math.min(file.bytes - overhead, judged.liveValues.get(file.fileNumber) ?? 0);
  sums.add('value_log_overhead', overhead + file.storedBytes - file.bytes);
  sums.add('live_values', live);
  sums.add('value_log_garbage', file.bytes - overhead - live);
  sums.garbage.set(file.fileNumber, file.bytes - overhead - live);
}

/** Divides the data block bytes in proportion to the entry bytes. The rounding remainder counts as live. */
function divideData({ live, old, tombstones, history, historyValues }: JudgedEntries, sums: Sums): void {
  const whole = live + old + tombstones;
  const share = (part: number): number => (whole === 0 ? 0 : Math.floor((sums.data * part) / whole));
  sums.add('old_versions', share(old));
  sums.add('tombstones', share(tombstones));
  sums.add('live_data', sums.data - share(old) - share(tombstones));
  sums.history = share(history) + historyValues;
}

/** An estimate of each action by itself. */
function actionsOf(
  judged: JudgedEntries,
  sums: Sums,
  segments: readonly SegmentReport[],
  ratio: number,
): SpaceReport['actions'] {
  const afterCompaction = segments.reduce((sum, { fileNumber, bytes, verdict }) => {
    if (verdict === 'watched') return sum;
    const live = judged.liveValues.get(fileNumber) ?? 0;
    const records = Math.max(0, bytes - VALUE_LOG_HEADER_BYTES);
    if (live === 0) return sum + bytes;
    return (records - live) / records >= ratio ? sum + records - live : sum;
  }, 0);
  return [
    {
      action: 'open',
      returns_bytes: sums.of('orphans'),
      note: 'the next open for writing removes orphans',
    },
    {
      action: 'vlog gc',
      returns_bytes: collectableBytes(segments),
      note: `segments of which tables no longer refer to ${Math.round(ratio * 100)} %`,
    },
    {
      action: 'compact',
      returns_bytes: Math.max(0, sums.of('old_versions') + sums.of('tombstones') + afterCompaction - sums.history),
      note: 'old versions and tombstones, and the value-log segments that they keep',
    },
  ];
}

/** A segment with a smaller share of garbage is not worth a rewrite. */
const GARBAGE_SHARE_MIN = 0.1;

/**
 * The action for the garbage that the other actions leave, because its segments stay below `ratio`. A node has none,
 * because `vlog gc` does not open its workdir.
 */
function lowerRatioAction(sums: Sums, segments: readonly SegmentReport[], ratio: number): SpaceReport['actions'] {
  if (sums.of('raft_log') > 0) return [];
  let [garbageBytes, liveBytes, leastShare, needsCompaction] = [0, 0, ratio, false];
  for (const segment of segments) {
    const garbage = sums.garbage.get(segment.fileNumber) ?? 0;
    const records = segment.bytes - VALUE_LOG_HEADER_BYTES;
    const share = records > 0 ? garbage / records : 0;
    if (segment.verdict === 'watched' || share < GARBAGE_SHARE_MIN || share >= ratio) continue;
    garbageBytes += garbage;
    liveBytes += records - garbage;
    leastShare = Math.min(leastShare, share);
    // The collection sees a deleted value as garbage only after a compaction has dropped its entry.
    needsCompaction ||= segment.garbageBytes < garbage;
  }
  if (garbageBytes === 0) return [];
  const what = `segments with less than ${Math.round(ratio * 100)} % garbage; it rewrites ${formatBytes(liveBytes)}`;
  return [
    {
      action: `vlog gc --ratio ${Math.floor(leastShare * 10) / 10}`,
      returns_bytes: garbageBytes,
      note: needsCompaction ? `after compact: ${what}` : what,
    },
  ];
}
