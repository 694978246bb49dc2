/**
 * Finds every file of a corrupt workdir that may hold rows. If the manifest is intact, these are the files that it
 * names. If it is corrupt or missing, every table, WAL segment and value-log segment in the directory is used. Sequence
 * numbers then identify the newest entry of a key, whichever file holds it.
 */

import { CorruptionError } from '../../base/errors.js';
import { LOG_HEADER_BYTES } from '../../base/record-log/record-log.js';
import { FILE_MISSING, reportedRangeOf } from '../corruption/findings.js';
import { isNewerLog } from '../recovery/left-over-logs.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import { decodeValueLogHeader, VALUE_LOG_HEADER_BYTES } from '../vlog/format.js';
import { ValueLogFile, ValueLogReader } from '../vlog/reader.js';
import type { Inspection } from './open-inspection.js';
import { inspectWal, type WalInspection } from './wal-inspection.js';

export interface SalvageSources {
  readonly tables: readonly { readonly table: TableReader; readonly level: number }[];
  readonly wals: readonly WalInspection[];
  /** Tables of which nothing can be read. */
  readonly lost: readonly { readonly meta: TableMeta; readonly level: number }[];
  readonly valueLog: ValueLogReader;
  close(): void;
}

/** The level assumed for a table that the manifest does not name. Only sequence numbers order its entries. */
const UNKNOWN_LEVEL = 0;

/** Opens the sources. Files that the inspection owns stay open until the inspection is closed. */
export function openSalvageSources(inspection: Inspection): SalvageSources {
  const { version, tables, wals } = inspection;
  const known = version.levels.flatMap((metas, level) => metas.map((meta) => ({ meta, level })));
  const isCut = isManifestCut(inspection);
  const found = isCut ? tablesBeside(inspection) : [];
  const valueLog = new ValueLogReader((fileNumber) => openSegment(inspection, fileNumber));
  return {
    tables: [
      ...known.flatMap(({ meta, level }) => {
        const table = tables.get(meta.fileNumber);
        return table === undefined ? [] : [{ table, level: isCut ? UNKNOWN_LEVEL : level }];
      }),
      ...found.map((table) => ({ table, level: UNKNOWN_LEVEL })),
    ],
    wals: isCut ? [...wals, ...walsBeside(inspection)] : wals,
    // If the manifest is truncated, a missing table was probably replaced by one of the lost edits.
    lost: isCut ? [] : known.filter(({ meta }) => !tables.has(meta.fileNumber)),
    valueLog,
    close: () => {
      for (const table of found) table.close();
      valueLog.close();
    },
  };
}

/** Returns true if the manifest is missing or has lost edits. */
export function isManifestCut({ manifest, files }: Inspection): boolean {
  const { path, findings, version } = manifest;
  const has = (wanted: string): boolean => findings.some(({ kind, file }) => kind === wanted && file === path);
  if (path === undefined || has('damage')) return true;
  // A segment takes records only after its edit is synced, so a newer one shows that the torn end was once complete.
  return (
    has('tail') &&
    files.some(
      ({ kind, fileNumber, bytes }) => kind === 'wal' && bytes > LOG_HEADER_BYTES && isNewerLog(version, fileNumber),
    )
  );
}

/** Returns the finding that the manifest has a newer format, if it has. Nothing is then known about the other files. */
export function newerManifest({ manifest }: Inspection): { readonly what: string; readonly file: string } | undefined {
  return manifest.findings.find(({ kind }) => kind === 'format');
}

/** Tables that the readable part of the manifest does not name. */
function tablesBeside({ fs, files, version, findings }: Inspection): TableReader[] {
  const known = new Set(version.levels.flat().map(({ fileNumber }) => fileNumber));
  const found: TableReader[] = [];
  for (const { kind, fileNumber, path } of files) {
    if (kind !== 'table' || known.has(fileNumber)) continue;
    findings.attempt(() => {
      const onDamagedFilter = (error: CorruptionError): void => findings.addError(error);
      const table = TableReader.openAlone(fs, path, { onDamagedFilter });
      if (!table.isExternal) {
        found.push(table);
        return;
      }
      table.close();
      const range = reportedRangeOf(table.meta.lower, table.meta.upper);
      findings.add('damage', path, 0, 'only the manifest knew how new its rows are', range);
    });
  }
  return found;
}

function walsBeside({ env, fs, files, version, findings }: Inspection): WalInspection[] {
  const facts = { bootId: env.host.bootId };
  return files
    .filter(({ kind, fileNumber }) => kind === 'wal' && !version.wals.has(fileNumber))
    .map(({ path, fileNumber }) => inspectWal(fs, path, fileNumber, facts, findings));
}

/** @throws CorruptionError if the segment is missing or invalid */
function openSegment({ fs, files, segments }: Inspection, fileNumber: number): ValueLogFile {
  const known = segments.get(fileNumber);
  if (known?.file !== undefined) return known.file;
  const path = files.find((file) => file.kind === 'valueLog' && file.fileNumber === fileNumber)?.path;
  if (path === undefined) {
    throw new CorruptionError(FILE_MISSING, { file: `value-log segment ${fileNumber}`, offset: 0 });
  }
  const file = fs.open(path, 'read');
  const bytes = new Uint8Array(VALUE_LOG_HEADER_BYTES);
  try {
    const count = file.read(bytes, 0, bytes.length, 0);
    return new ValueLogFile(decodeValueLogHeader(bytes.subarray(0, count), path), file);
  } catch (error) {
    file.close();
    throw error;
  }
}
