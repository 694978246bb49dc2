/**
 * The tables that the edits of a manifest have added and removed. It reads the manifest and lists the directory, and
 * opens no other file, so it works on a database that cannot be opened.
 *
 * A live writer deletes a file only after the edit that removes it. So a file counts as missing or corrupt only if a
 * manifest that was read afterwards still names it.
 */

import { runSliced } from '../../../base/time/sliced-work.js';
import type { Finding } from '../../../engine/corruption/findings.js';
import { FILE_MISSING } from '../../../engine/corruption/findings.js';
import { tableName } from '../../../engine/files/file-names.js';
import { ReadOnlyFs } from '../../../engine/files/read-only-fs.js';
import type { Inspection } from '../../../engine/inspect/open-inspection.js';
import { inspectNamedTable, recordedTable, type ReportedTable } from '../../../engine/inspect/table-report.js';
import type { VersionEdit } from '../../../engine/manifest/version-edit.js';
import type { TableMeta } from '../../../engine/sst/table-meta.js';
import { unlockWorkdir } from '../../../engine/unlock-workdir.js';
import { inspect, inspectorEnv } from './workdir.js';

const ONLY_MANIFEST = { tables: false, logs: false, valueLog: false, withoutCurrent: true };

/** The time that a table has spent in one level. A table that moves to another level has a second placement. */
export interface Placement {
  readonly meta: TableMeta;
  readonly level: number;
  /** The indexes of the edits that added the table to the level, and removed it. */
  readonly added: number;
  removed: number | undefined;
}

export interface TableHistory {
  /** The name of the manifest's file, or undefined if there is none. */
  readonly manifest: string | undefined;
  /** The edits up to the first corrupt one. The first is a snapshot of the whole state. */
  readonly edits: readonly VersionEdit[];
  /** In the order of the edits that added them. */
  readonly placements: readonly Placement[];
  /** The problems of the manifest, and the current tables whose files are missing or have the wrong length. */
  readonly findings: readonly Finding[];
}

/** @throws the errors of `openInspection` */
export function readTableHistory(workdir: string): TableHistory {
  return inspect(workdir, ONLY_MANIFEST, (inspection) => {
    const { manifest, findings } = inspection;
    const corrupt = manifest.findings.filter(({ file }) => file === manifest.path);
    const end = corrupt.reduce((first, { offset }) => Math.min(first, offset), Infinity);
    const edits = manifest.edits.filter(({ offset }) => offset < end).map(({ edit }) => edit);
    return {
      manifest: manifest.path && findings.nameOf(manifest.path),
      edits,
      placements: placementsOf(edits),
      findings: [...findings.all, ...faultyTables(inspection)],
    };
  });
}

function placementsOf(edits: readonly VersionEdit[]): Placement[] {
  const all: Placement[] = [];
  const latest = new Map<number, Placement>();
  for (const [index, { removeTables = [], addTables = [] }] of edits.entries()) {
    for (const { fileNumber } of removeTables) (latest.get(fileNumber) as Placement).removed = index;
    for (const { level, meta } of addTables) {
      const placement = { meta, level, added: index, removed: undefined };
      all.push(placement);
      latest.set(meta.fileNumber, placement);
    }
  }
  return all;
}

function faultyTables({ workdir, version, files }: Inspection): Finding[] {
  const lengths = new Map(files.map(({ name, bytes }) => [name, bytes]));
  const lengthOf = (meta: TableMeta): number | undefined => lengths.get(tableName(meta.fileNumber));
  const suspects = version.levels.flat().filter((meta) => lengthOf(meta) !== meta.bytes);
  return stillNamed(workdir, suspects).map((meta) => {
    const [file, bytes] = [tableName(meta.fileNumber), lengthOf(meta)];
    if (bytes === undefined) return { kind: 'missing', file, offset: 0, what: FILE_MISSING };
    const what = `file has ${bytes} bytes instead of ${meta.bytes}`;
    return { kind: 'damage', file, offset: 0, what };
  });
}

/** Reads the manifest again, and returns those of the tables that it names. */
function stillNamed(workdir: string, tables: readonly TableMeta[]): TableMeta[] {
  if (tables.length === 0) return [];
  const named = inspect(workdir, ONLY_MANIFEST, ({ version }) => version.levels.flat());
  const identities = new Map(named.map(({ fileNumber, identity }) => [fileNumber, identity]));
  return tables.filter(({ fileNumber, identity }) => identities.get(fileNumber) === identity);
}

export interface PlacedTable {
  readonly table: ReportedTable;
  /** True if the database no longer has the table. The report then has only what the manifest recorded. */
  readonly isRemoved: boolean;
  readonly findings: readonly Finding[];
}

/**
 * Reads and verifies every block of a table, as `sst inspect` does. @throws (rejects) IoError; the reason of the signal
 */
export async function readPlacedTable(
  workdir: string,
  { meta, level, removed }: Placement,
  signal: AbortSignal,
): Promise<PlacedTable> {
  if (removed === undefined) {
    const { fs, clock } = unlockWorkdir(inspectorEnv(), workdir);
    const work = inspectNamedTable(new ReadOnlyFs(fs), workdir, meta, level);
    const { table, findings } = await runSliced(work, clock, { signal });
    if (findings.length === 0 || stillNamed(workdir, [meta]).length > 0) return { table, isRemoved: false, findings };
  }
  return { table: recordedTable(meta, level), isRemoved: true, findings: [] };
}
