/** Tables as plain data: their properties for `sst inspect`, and their entries for `sst dump`. */

import { checksumName } from '../../base/bytes/checksum.js';
import type { Env, Fs } from '../../base/env.js';
import type { CorruptionError } from '../../base/errors.js';
import { SLICE_BYTES, type SlicedWork } from '../../base/time/sliced-work.js';
import { BlockCache } from '../cache/block-cache.js';
import { type Finding, FindingList, type ReportedRange, reportedRangeOf } from '../corruption/findings.js';
import { type EntryRange, soundEntries } from '../corruption/sound-entries.js';
import { KIND_RANGE_DELETE, NO_EXPIRY } from '../entry.js';
import { tableName } from '../files/file-names.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import type { Inspection } from './open-inspection.js';
import { type DumpedEntry, dumpEntry } from './stored-entry.js';
import { readOneFile, splitPath } from './wal-report.js';

export interface ReportedTable {
  readonly file_number: number;
  /** Null for a table that is inspected outside a workdir. */
  readonly level: number | null;
  readonly bytes: number;
  readonly identity: string;
  readonly key_range: ReportedRange;
  readonly entries: number;
  readonly tombstones: number;
  readonly range_tombstones: number;
  readonly min_seq: number;
  readonly max_seq: number;
  readonly max_version: number;
  readonly raw_bytes: number;
  readonly stale_bytes: number;
  readonly earliest_expiry_ms: number | null;
  readonly value_log: readonly {
    readonly fid: number;
    readonly bytes: number;
    readonly count: number;
  }[];
  readonly created_ms: number;
  /** True for an external table. Outside a workdir, its sequence numbers are relative. */
  readonly is_external: boolean;
  /** The sequence number base of an ingested table. Null for other tables, and outside a workdir. */
  readonly seq_base: number | null;
  /** The checksum type of the blocks. Null if the table cannot be opened. */
  readonly checksum: 'crc32' | 'xxh64' | null;
  readonly blocks: {
    readonly count: number;
    /** The stored size of the data blocks, including trailers, and their uncompressed size. */
    readonly bytes: number;
    readonly payload_bytes: number;
  } | null;
  /** The options that the table was built with. */
  readonly options: Readonly<Record<string, unknown>> | null;
}

export interface TablesReport {
  readonly tables: readonly ReportedTable[];
  readonly findings: readonly Finding[];
}

/** Every table of a workdir, by level. Reads every block. */
export function* tablesReport({ version, tables, findings }: Inspection): SlicedWork<TablesReport> {
  const reports: ReportedTable[] = [];
  let bytesBefore = 0;
  for (const [level, metas] of version.levels.entries()) {
    for (const meta of metas) {
      const table = tables.get(meta.fileNumber);
      reports.push(yield* reportOf(meta, level, table, findings, bytesBefore));
      bytesBefore += meta.bytes;
    }
  }
  return { tables: reports, findings: findings.all };
}

/** One table by itself. @throws NokvError NOKV_NOT_FOUND, CorruptionError when it can not be opened at all */
export function* inspectTableFile(env: Env, path: string): SlicedWork<TablesReport> {
  const { table, findings } = openTableFile(env, path);
  try {
    return {
      tables: [yield* reportOf(table.meta, null, table, findings, 0)],
      findings: findings.all,
    };
  } finally {
    table.close();
  }
}

/**
 * Reads every block of one table that the manifest of `workdir` names. A missing or corrupt file becomes a
 * finding. @throws IoError
 */
export function* inspectNamedTable(
  fs: Fs,
  workdir: string,
  meta: TableMeta,
  level: number,
): SlicedWork<{ table: ReportedTable; findings: readonly Finding[] }> {
  const findings = new FindingList(fs, workdir);
  const path = fs.join(workdir, tableName(meta.fileNumber));
  const onDamagedFilter = (error: CorruptionError): void => findings.addError(error);
  let reader: TableReader | undefined;
  try {
    reader = TableReader.open(fs, path, meta, new BlockCache(0), { onDamagedFilter });
  } catch (error) {
    findings.addError(error);
  }
  try {
    return { table: yield* reportOf(meta, level, reader, findings, 0), findings: findings.all };
  } finally {
    reader?.close();
  }
}

function openTableFile(env: Env, given: string): { table: TableReader; findings: FindingList } {
  const { fs, path } = readOneFile(env, given);
  const findings = new FindingList(fs, splitPath(path).directory);
  const onDamagedFilter = (error: CorruptionError): void => findings.addError(error);
  return {
    table: TableReader.openAlone(fs, path, { onDamagedFilter }),
    findings,
  };
}

function* sumBlocks(table: TableReader, bytesBefore: number): SlicedWork<ReportedTable['blocks']> {
  const sums = { count: 0, bytes: 0, payload_bytes: 0 };
  let reported = 0;
  for (const block of table.blocks()) {
    sums.count++;
    sums.bytes += block.size;
    sums.payload_bytes += block.payloadBytes;
    if (sums.bytes - reported >= SLICE_BYTES) yield bytesBefore + (reported = sums.bytes);
  }
  return sums;
}

function* reportOf(
  meta: TableMeta,
  level: number | null,
  table: TableReader | undefined,
  findings: FindingList,
  bytesBefore: number,
): SlicedWork<ReportedTable> {
  const recorded = recordedTable(meta, level);
  if (table === undefined) return recorded;
  let blocks: ReportedTable['blocks'] = null;
  let options: ReportedTable['options'] = null;
  try {
    options = { ...table.properties().options };
    blocks = yield* sumBlocks(table, bytesBefore);
  } catch (error) {
    findings.addError(error, recorded.key_range);
  }
  const checksum = checksumName(table.checksumType);
  return { ...recorded, is_external: table.isExternal, checksum, blocks, options };
}

/** Returns what the manifest records of a table. The properties that only its file has are null. */
export function recordedTable(meta: TableMeta, level: number | null): ReportedTable {
  return {
    file_number: meta.fileNumber,
    level,
    bytes: meta.bytes,
    identity: meta.identity,
    key_range: reportedRangeOf(meta.lower, meta.upper),
    entries: meta.entries,
    tombstones: meta.tombstones,
    range_tombstones: meta.rangeTombstones,
    min_seq: meta.minSeq,
    max_seq: meta.maxSeq,
    max_version: meta.maxVersion,
    raw_bytes: meta.rawBytes,
    stale_bytes: meta.staleBytes,
    earliest_expiry_ms: meta.earliestExpiry === NO_EXPIRY ? null : meta.earliestExpiry,
    value_log: meta.valueLog.map(({ fileNumber, bytes, count }) => ({
      fid: fileNumber,
      bytes,
      count,
    })),
    created_ms: meta.createdMs,
    is_external: meta.seqBase !== undefined,
    seq_base: meta.seqBase ?? null,
    checksum: null,
    blocks: null,
    options: null,
  };
}

export interface TableDump {
  /** Range tombstones first, then the entries in internal order. */
  readonly entries: Iterable<DumpedEntry>;
  /** Filled by the time the entries have been taken. */
  readonly findings: readonly Finding[];
  close(): void;
}

/** The caller closes it. @throws as inspectTableFile */
export function dumpTableFile(env: Env, path: string, range: EntryRange, isKeyOnly: boolean): TableDump {
  const { table, findings } = openTableFile(env, path);
  return {
    entries: entriesOf(table, range, isKeyOnly, findings),
    findings: findings.all,
    close: () => table.close(),
  };
}

function* entriesOf(
  table: TableReader,
  range: EntryRange,
  isKeyOnly: boolean,
  findings: FindingList,
): Generator<DumpedEntry, void, void> {
  let tombstones: DumpedEntry[] = [];
  findings.attempt(() => {
    tombstones = table.rangeTombstones().map(({ lower, upper, version, seq }) =>
      dumpEntry(
        {
          kind: KIND_RANGE_DELETE,
          seq,
          version,
          expiresAt: NO_EXPIRY,
          keyBytes: lower,
          keyStart: 0,
          keyLength: lower.length,
          valueBytes: upper,
          valueStart: 0,
          valueLength: upper.length,
        },
        false,
      ),
    );
  });
  yield* tombstones;
  for (const cursor of soundEntries(table, range, findings)) yield dumpEntry(cursor, isKeyOnly);
}
