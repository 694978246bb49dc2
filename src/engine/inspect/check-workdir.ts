/**
 * Verifies every checksum of a workdir and the consistency between its files: the manifest against the files, the
 * order, ranges and filters of tables, the WALs against the manifest, and value-log records against their pointers. It
 * continues after corruption, so that one report shows the full extent.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { LOG_HEADER_BYTES, type LogHeader } from '../../base/record-log/record-log.js';
import { runSliced, SLICE_BYTES, type SlicedWork } from '../../base/time/sliced-work.js';
import { type Finding, type ReportedRange, reportedRangeOf } from '../corruption/findings.js';
import { ALL_ENTRIES, soundEntries } from '../corruption/sound-entries.js';
import { entryKeyLength, entryKeyStart, entryKind, entrySeq, entryValueStart, KIND_VALUE_POINTER } from '../entry.js';
import { segmentPath, SET_ASIDE_SUFFIX } from '../files/file-names.js';
import { readMode } from '../files/mode-file.js';
import { isDataFile, type WorkdirFile } from '../files/workdir-files.js';
import { isEncodedKey } from '../key.js';
import { checkManifestContinues, type LoadedManifest, loadManifest } from '../manifest/manifest-reader.js';
import type { Version } from '../manifest/version.js';
import { isKeptTail } from '../recovery/kept-tails.js';
import { checkLeftOverLogs, followsActiveLog } from '../recovery/left-over-logs.js';
import { recordToCut } from '../replay/wal-recovery.js';
import type { TableReader } from '../sst/table-reader.js';
import { listLostRanges } from './lost-range-findings.js';
import { lostEntryOf } from './lost-values.js';
import { type Inspection, openInspection } from './open-inspection.js';
import { isManifestCut, newerManifest } from './salvage-sources.js';
import { ValueLogCheck } from './value-log-check.js';
import type { WalInspection } from './wal-inspection.js';

export interface CheckReport {
  readonly workdir: string;
  readonly is_sound: boolean;
  readonly checked: {
    readonly files: number;
    readonly bytes: number;
    readonly manifest_edits: number;
    readonly tables: number;
    readonly table_entries: number;
    readonly wal_segments: number;
    readonly wal_records: number;
    readonly value_log_segments: number;
    readonly value_records: number;
    readonly value_pointers: number;
  };
  readonly findings: readonly Finding[];
}

export interface CheckOptions {
  /** Bytes looked at so far, and bytes in all. */
  readonly onProgress?: (bytesDone: number, bytesTotal: number) => void;
  readonly signal?: AbortSignal;
}

/** @throws NokvError NOKV_NOT_FOUND when there is nothing of a database, ChangedError, IoError */
export async function checkWorkdir(env: Env, workdir: string, options: CheckOptions = {}): Promise<CheckReport> {
  const inspection = openInspection(env, workdir, { withoutCurrent: true });
  try {
    mustHoldFiles(inspection, 'check');
    return await new WorkdirCheck(inspection, options).run();
  } finally {
    inspection.close();
  }
}

class WorkdirCheck {
  readonly #inspection: Inspection;
  readonly #options: CheckOptions;
  readonly #bytesTotal: number;
  readonly #valueLog: ValueLogCheck;
  #entries = 0;
  /** Bytes read of files that are checked; the rest of the directory is only named. */
  #bytesDone = 0;
  #files = 0;

  constructor(inspection: Inspection, options: CheckOptions) {
    const { env, workdir, version } = inspection;
    this.#inspection = inspection;
    this.#options = options;
    this.#bytesTotal = bytesToCheck(inspection);
    this.#valueLog = new ValueLogCheck(inspection.findings, (fileNumber) =>
      segmentPath(env.fs, workdir, fileNumber, version.valueLog.get(fileNumber)?.bucket ?? 0),
    );
  }

  async run(): Promise<CheckReport> {
    const { tables, wals, segments, findings, version, manifest } = this.#inspection;
    this.#done(manifest.bytes);
    findings.attempt(() => readMode(this.#inspection.fs, this.#inspection.workdir));
    for (const wal of wals) this.#checkWal(wal);
    this.#checkContinuity();
    for (const segment of segments.values()) await this.#checkFile(this.#valueLog.walk(segment), segment.bytes);
    this.#checkLogPointers();
    for (const table of tables.values()) {
      const { bytes, lower, upper } = table.meta;
      await this.#checkFile(this.#checkTable(table), bytes, reportedRangeOf(lower, upper));
    }
    this.#valueLog.finish();
    listLostRanges(this.#inspection);
    listStrays(this.#inspection);
    return {
      workdir: this.#inspection.workdir,
      is_sound: !findings.isCorrupt,
      checked: {
        files: this.#files,
        bytes: this.#bytesDone,
        manifest_edits: manifest.edits.length,
        tables: tables.size,
        table_entries: this.#entries,
        wal_segments: wals.length,
        wal_records: wals.reduce((sum, wal) => sum + recordsOf(wal), 0),
        value_log_segments: version.valueLog.size,
        value_records: this.#valueLog.records,
        value_pointers: this.#valueLog.pointers,
      },
      findings: findings.all,
    };
  }

  /** Runs the check of one file, and records its error as a finding. */
  async #checkFile(work: SlicedWork, bytes: number, range?: ReportedRange): Promise<void> {
    const { signal, onProgress } = this.#options;
    const { env, findings } = this.#inspection;
    await env.clock.nextTurn();
    signal?.throwIfAborted();
    try {
      await runSliced(work, env.clock, {
        signal,
        onProgress: (done) => onProgress?.(this.#bytesDone + done, this.#bytesTotal),
      });
    } catch (error) {
      signal?.throwIfAborted();
      findings.addError(error, range);
    }
    this.#done(bytes);
  }

  #done(bytes: number): void {
    this.#files++;
    this.#bytesDone += bytes;
    this.#options.onProgress?.(this.#bytesDone, this.#bytesTotal);
  }

  #checkWal(wal: WalInspection): void {
    const { findings } = this.#inspection;
    for (const at of wal.entries) {
      const start = entryKeyStart(wal.view, at);
      const length = entryKeyLength(wal.view, at);
      if (!isEncodedKey(wal.bytes, start, length)) {
        findings.add('damage', wal.path, at, 'key is no encoded key');
      }
    }
    this.#done(wal.length);
  }

  /**
   * Checks the manifest against the length that each WAL header recorded for it, including WALs that the manifest does
   * not name.
   */
  #checkContinuity(): void {
    const { env, fs, workdir, wals, findings } = this.#inspection;
    const load = (): LoadedManifest | undefined => loadManifest(fs, workdir, env.host.bootId);
    let loaded: LoadedManifest | undefined;
    if (!findings.isCorrupt) findings.attempt(() => (loaded = load()));
    if (loaded === undefined) return;
    const manifest = loaded;
    for (const { header } of wals) {
      if (header !== undefined) findings.attempt(() => checkManifestContinues(manifest, header));
    }
    findings.attempt(() => checkLeftOverLogs({ ...env, fs }, workdir, manifest, load));
  }

  /**
   * Recovery truncates a WAL at the first lost value and drops the later WALs. This is corruption only if a later
   * record says that the value had been synced.
   */
  #checkLogPointers(): void {
    const { wals, version } = this.#inspection;
    let hasLoss = false;
    for (const wal of wals) {
      if (hasLoss) {
        this.#inspection.findings.add('tail', wal.path, 0, 'follows a log that lost records');
        continue;
      }
      const end = this.#checkWalPointers(wal);
      const successor = [...version.wals.values()].find((next) => next.previous === wal.fileNumber);
      hasLoss = successor !== undefined && end < successor.previousBytes;
    }
  }

  /** Checks the pointers of a WAL, and returns the offset at which recovery will truncate it. */
  #checkWalPointers(wal: WalInspection): number {
    const { view, bytes, entries, header } = wal;
    const lost = lostEntryOf(this.#inspection, wal);
    for (const at of entries) {
      if (at === lost) return this.#cutAt(wal, header as LogHeader, at);
      if (entryKind(view, at) !== KIND_VALUE_POINTER) continue;
      const keyStart = entryKeyStart(view, at);
      const keyLength = entryKeyLength(view, at);
      if (!isEncodedKey(bytes, keyStart, keyLength)) continue;
      this.#valueLog.checkPointer({
        ekey: bytes.slice(keyStart, keyStart + keyLength),
        seq: entrySeq(view, at),
        bytes,
        at: entryValueStart(view, at),
      });
    }
    return wal.validBytes;
  }

  #cutAt(wal: WalInspection, header: LogHeader, entryAt: number): number {
    const { findings } = this.#inspection;
    let end = wal.validBytes;
    findings.attempt(() => {
      end = recordToCut(wal, header, entryAt);
      findings.add('tail', wal.path, end, 'a value was lost');
    });
    return end;
  }

  *#checkTable(table: TableReader): SlicedWork {
    const { findings } = this.#inspection;
    const damage = yield* table.verifyInSlices();
    for (const error of damage) findings.addError(error, rangeAt(table, error.offset));
    this.#entries += table.meta.entries;
    if (table.meta.valueLog.length > 0) yield* this.#checkPointers(table);
  }

  /** Reads the table a second time, which the progress does not count. */
  *#checkPointers(table: TableReader): SlicedWork {
    const { findings } = this.#inspection;
    let bytes = 0;
    for (const entry of soundEntries(table, ALL_ENTRIES, findings)) {
      if ((bytes += entry.keyLength + entry.valueLength) >= SLICE_BYTES) {
        bytes = 0;
        yield table.meta.bytes;
      }
      if (entry.kind !== KIND_VALUE_POINTER) continue;
      const { keyBytes, keyStart, keyLength, seq, valueBytes, valueStart } = entry;
      const ekey = keyBytes.slice(keyStart, keyStart + keyLength);
      this.#valueLog.checkPointer({ ekey, seq, bytes: valueBytes, at: valueStart });
    }
  }
}

/** @throws NokvError NOKV_NOT_FOUND: without CURRENT and data files there is no database, nor was one */
export function mustHoldFiles({ workdir, files }: Inspection, call: string): void {
  if (files.some((file) => file.kind === 'current' || isDataFile(file))) return;
  throw new NokvError('NOKV_NOT_FOUND', `Cannot ${call} ${workdir}: there is no database`, {
    hint: 'Check the path of the workdir',
    details: { workdir },
  });
}

function bytesToCheck({ manifest, tables, wals, segments }: Inspection): number {
  let sum = manifest.bytes;
  for (const table of tables.values()) sum += table.meta.bytes;
  for (const wal of wals) sum += wal.length;
  for (const segment of segments.values()) sum += segment.bytes;
  return sum;
}

function recordsOf(wal: WalInspection): number {
  return wal.counts.records.reduce((sum, count) => sum + count, 0);
}

/** The keys that corruption at this offset may concern: those of its block, or of the whole table. */
function rangeAt(table: TableReader, offset: number): ReportedRange {
  const { lower, upper } = table.rangeAt(offset);
  return reportedRangeOf(lower, upper);
}

const PART_OF_COPY = 'part of a copy of a region, under way or left over: the next start of the node removes it';

const SET_ASIDE =
  'set aside by recovery, because the manifest did not name it; it may hold missing rows, so move it rather than delete it';

const KEPT_TAIL =
  'the end of a log, set aside by recovery after a power loss or corruption; it may hold synced writes, so move it rather than delete it';

/** Adds findings for orphaned files and for foreign files. */
export function listStrays(inspection: Inspection): void {
  const { findings, version } = inspection;
  for (const file of unusedFiles(inspection)) {
    // A file of a live writer that the manifest does not name yet.
    const isNew = file.fileNumber >= version.nextFileNumber;
    const what = isNew ? 'newer than the manifest: a writer at work, or an orphan' : 'nothing refers to it';
    if (isKeptTail(file.name)) findings.add('foreign', file.name, 0, KEPT_TAIL);
    else if (file.name.endsWith(SET_ASIDE_SUFFIX)) findings.add('foreign', file.name, 0, SET_ASIDE);
    else if (file.kind === 'foreign') findings.add('foreign', file.name, 0, 'not a file of this database');
    else if (file.kind === 'copy') findings.add('orphan', file.name, 0, PART_OF_COPY);
    else findings.add('orphan', file.name, 0, what);
  }
}

/** True for the empty segment that a writer has prepared for its next memtable (core/next-segment.ts). */
function isPreparedLog({ bytes, fileNumber }: WorkdirFile, version: Version): boolean {
  return bytes === LOG_HEADER_BYTES && followsActiveLog(version, fileNumber);
}

/**
 * Returns the files that the database does not need, including the foreign ones. No file counts as an orphan unless the
 * whole manifest was read, because the unread part may name it.
 */
export function unusedFiles(inspection: Inspection): WorkdirFile[] {
  const { files, version, manifest } = inspection;
  if (isManifestCut(inspection) || newerManifest(inspection) !== undefined) {
    return files.filter(({ kind }) => kind === 'foreign');
  }
  const tables = new Set(version.levels.flat().map((meta) => meta.fileNumber));
  return files.filter((file) => !isInUse(file, version, tables, manifest.fileNumber));
}

function isInUse(
  file: WorkdirFile,
  version: Version,
  tables: ReadonlySet<number>,
  manifestNumber: number | undefined,
): boolean {
  switch (file.kind) {
    case 'current':
    case 'lock':
    case 'mode':
    case 'raftLog':
    case 'changes':
      return true;
    case 'manifest':
      return file.fileNumber === manifestNumber;
    case 'table':
      return tables.has(file.fileNumber);
    case 'wal':
      return version.wals.has(file.fileNumber) || isPreparedLog(file, version);
    case 'valueLog':
      return version.valueLog.has(file.fileNumber);
    case 'temporary':
    case 'copy':
    case 'foreign':
      return false;
  }
}
