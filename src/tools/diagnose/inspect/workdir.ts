/**
 * The entry points through which commands inspect a workdir. They run the engine's inspectors in the real environment.
 * Except for `collectValueLog`, they open files read-only and preserve access times where the system allows it.
 */

import { familyOf } from '../../../base/arguments/families.js';
import type { Env } from '../../../base/env.js';
import { aborted } from '../../../base/time/aborted.js';
import { runSliced, type SliceOptions } from '../../../base/time/sliced-work.js';
import type { SegmentReport } from '../../../engine/compaction/gc-picker.js';
import { FILE_MISSING, type Finding } from '../../../engine/corruption/findings.js';
import { MODE_NAME } from '../../../engine/files/file-names.js';
import { hasMode, hasRaftLog } from '../../../engine/files/mode-file.js';
import {
  checkWorkdir as checkWith,
  type CheckOptions,
  type CheckReport,
} from '../../../engine/inspect/check-workdir.js';
import {
  checkManifest as checkManifestOf,
  dumpManifest as dumpManifestOf,
  type ManifestCheck,
  type ManifestDump,
  type ManifestReport,
  manifestReport,
} from '../../../engine/inspect/manifest-report.js';
import { type Inspection, type InspectionScope, openInspection } from '../../../engine/inspect/open-inspection.js';
import {
  dumpTableFile,
  inspectTableFile,
  type TableDump,
  type TablesReport,
  tablesReport,
} from '../../../engine/inspect/table-report.js';
import {
  collectableBytes,
  type ReportedSegment,
  reportedSegment,
  segmentReports,
  valueLogReport,
  type ValueLogReport,
} from '../../../engine/inspect/value-log-report.js';
import {
  checkWalFile,
  dumpWalFile,
  dumpWals,
  type WalCheck,
  walCheck,
  type WalDump,
} from '../../../engine/inspect/wal-report.js';
import { type KeyIds, keyIdsOf, workdirStats } from '../../../engine/inspect/workdir-stats.js';
import { encodeKey } from '../../../engine/key.js';
import type { FamilyName } from '../../../engine/options.js';
import { sumOfBytes } from '../../../engine/sst/table-meta.js';
import type { WorkdirStats } from '../../../engine/stats.js';
import { createNodeEnv } from '../../../env/node-env.js';

/** Returns the real environment, which preserves access times. */
export function inspectorEnv(): Env {
  return createNodeEnv({ keepAccessTimes: true });
}

/** Opens an inspection of the workdir, calls `read` with it, and closes it. */
export function inspect<T>(workdir: string, scope: InspectionScope, read: (inspection: Inspection) => T): T {
  const inspection = openInspection(inspectorEnv(), workdir, scope);
  try {
    return read(inspection);
  } finally {
    inspection.close();
  }
}

/** Returns the stats object and the problems found in the workdir. @throws NokvError NOKV_NOT_FOUND */
export function readStats(workdir: string): {
  stats: WorkdirStats & { readonly encryption?: KeyIds };
  findings: readonly Finding[];
} {
  return inspect(workdir, {}, (inspection) => {
    const encryption = keyIdsOf(inspection);
    const stats = { ...workdirStats(inspection), ...(encryption && { encryption }) };
    return { stats, findings: inspection.findings.all };
  });
}

/** Returns the state that the manifest describes. @throws NokvError NOKV_NOT_FOUND */
export function readManifestState(workdir: string): ManifestReport {
  return inspect(workdir, {}, manifestReport);
}

/** Returns every edit in the manifest. @throws NokvError NOKV_NOT_FOUND */
export function dumpManifest(workdir: string): ManifestDump {
  return inspect(workdir, { tables: false, logs: false, valueLog: false }, dumpManifestOf);
}

/** Checks that the manifest is intact and that the files it names exist. @throws NokvError NOKV_NOT_FOUND */
export function checkManifest(workdir: string): ManifestCheck {
  return inspect(workdir, {}, checkManifestOf);
}

/**
 * Describes each value log segment, and what garbage collection at `ratio` would do with it. @throws NokvError
 * NOKV_NOT_FOUND
 */
export function readValueLog(workdir: string, ratio: number): ValueLogReport {
  return inspect(workdir, { tables: false }, (inspection) => valueLogReport(inspection, ratio));
}

/** Returns the properties of every table in a workdir. @throws NokvError NOKV_NOT_FOUND */
export async function readTables(workdir: string, { signal, onProgress }: CheckOptions = {}): Promise<TablesReport> {
  const inspection = openInspection(inspectorEnv(), workdir, { logs: false, valueLog: false });
  try {
    const total = sumOfBytes(inspection.version.levels.flat());
    return await runSliced(tablesReport(inspection), inspection.env.clock, {
      signal,
      onProgress: (done) => onProgress?.(done, total),
    });
  } finally {
    inspection.close();
  }
}

/** Returns the properties of one table file. @throws NokvError NOKV_NOT_FOUND, CorruptionError */
export function readTableFile(path: string, options: SliceOptions = {}): Promise<TablesReport> {
  const env = inspectorEnv();
  return runSliced(inspectTableFile(env, path), env.clock, options);
}

export interface DumpBounds {
  readonly family: FamilyName;
  /** The range of user keys: `from` is inclusive, and `to` is exclusive. */
  readonly from: Uint8Array | undefined;
  readonly to: Uint8Array | undefined;
  readonly isKeyOnly: boolean;
}

/**
 * Returns the entries of a table file. The caller must close the dump. @throws NokvError NOKV_NOT_FOUND,
 * CorruptionError
 */
export function dumpTable(path: string, bounds: DumpBounds): TableDump {
  const { from, to, family, isKeyOnly } = bounds;
  const byte = familyOf({ columnFamily: family });
  const range = {
    lower: from === undefined ? undefined : encodeKey(byte, from),
    upper: to === undefined ? undefined : encodeKey(byte, to),
  };
  return dumpTableFile(inspectorEnv(), path, range, isKeyOnly);
}

/** Checks the WAL segments of a workdir. @throws NokvError NOKV_NOT_FOUND */
export function checkLogs(workdir: string): WalCheck {
  return inspect(workdir, { tables: false, valueLog: false }, walCheck);
}

/** Checks one WAL segment. @throws NokvError NOKV_NOT_FOUND, NOKV_INVALID */
export function checkLogFile(path: string): WalCheck {
  return checkWalFile(inspectorEnv(), path);
}

/** Returns every record in the WAL segments of a workdir. @throws NokvError NOKV_NOT_FOUND */
export function dumpLogs(workdir: string, isKeyOnly: boolean): WalDump {
  const scope = { tables: false, valueLog: false };
  return inspect(workdir, scope, (inspection) => dumpWals(inspection, isKeyOnly));
}

/** Returns every record in one WAL segment. @throws NokvError NOKV_NOT_FOUND, NOKV_INVALID */
export function dumpLogFile(path: string, isKeyOnly: boolean): WalDump {
  return dumpWalFile(inspectorEnv(), path, isKeyOnly);
}

/**
 * Opens the database for writing, with the options from `optionsFile` if it is given, and garbage-collects the value
 * log segments whose share of garbage is at least `ratio`. Aborting the signal stops it between two steps, and it
 * rejects with the signal's reason.
 * @throws NokvError NOKV_NOT_FOUND, LockedError; the errors of `loadOptions`
 */
export async function collectValueLog(
  workdir: string,
  ratio: number,
  optionsFile: string | undefined,
  signal: AbortSignal,
): Promise<Collection> {
  // The import is lazy, so that the read-only commands start without loading the write path.
  const { openWorkdir } = await import('../../../library/embedded/open-workdir.js');
  const db = await openWorkdir(workdir, optionsFile, { createIfMissing: false });
  try {
    const before = await db.collectValueLog({ ratio, dryRun: true });
    const after = await Promise.race([db.collectValueLog({ ratio }), aborted(signal)]);
    const left = new Map(after.map((segment) => [segment.fileNumber, segment]));
    return {
      ratio,
      is_dry_run: false,
      segments: before.map((segment) => collected(segment, left.has(segment.fileNumber))),
      bytes_before: sumOfBytes(before),
      bytes_after: sumOfBytes(after),
      findings: [],
    };
  } finally {
    await db.close();
  }
}

/** Returns what `collectValueLog` would do, without doing it. @throws NokvError NOKV_NOT_FOUND */
export function planCollection(workdir: string, ratio: number): Collection {
  // The tables are inspected too, because a missing table would make the real collection fail.
  return inspect(workdir, {}, (inspection) => {
    const segments = segmentReports(inspection, ratio);
    const bytes = sumOfBytes(segments);
    return {
      ratio,
      is_dry_run: true,
      segments: segments.map((segment) => collected(segment, isKept(segment))),
      bytes_before: bytes,
      bytes_after: bytes - collectableBytes(segments),
      findings: inspection.findings.all,
    };
  });
}

export interface Collection {
  readonly ratio: number;
  readonly is_dry_run: boolean;
  readonly segments: readonly (ReportedSegment & {
    readonly bucket: number;
    readonly is_kept: boolean;
  })[];
  readonly bytes_before: number;
  readonly bytes_after: number;
  /** The problems that a dry run has found. A real collection refuses to run on a workdir with problems. */
  readonly findings: readonly Finding[];
}

function collected(segment: SegmentReport, kept: boolean): Collection['segments'][number] {
  return { bucket: segment.bucket, ...reportedSegment(segment), is_kept: kept };
}

function isKept({ verdict }: SegmentReport): boolean {
  return verdict !== 'collect' && verdict !== 'remove';
}

/** Verifies the checksums of all files, including the Raft log. @throws NokvError NOKV_NOT_FOUND */
export async function checkWorkdir(workdir: string, options: CheckOptions = {}): Promise<CheckReport> {
  const report = await checkWith(inspectorEnv(), workdir, options);
  const { checkRaftLog } = await import('./check-raft-log.js');
  const inLog = await checkRaftLog(inspectorEnv(), workdir, options.signal);
  const findings = [...inLog, ...lostModeFile(workdir)];
  if (findings.length === 0) return report;
  return { ...report, is_sound: false, findings: [...report.findings, ...findings] };
}

/** Without its mode file, the workdir of a node does not start, and passes for an embedded database. */
function lostModeFile(workdir: string): Finding[] {
  const { fs } = inspectorEnv();
  if (hasMode(fs, workdir) || !hasRaftLog(fs, workdir)) return [];
  return [{ kind: 'missing', file: MODE_NAME, offset: 0, what: FILE_MISSING }];
}
