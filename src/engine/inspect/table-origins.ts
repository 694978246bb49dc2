/** The origin of each table, as far as the manifest records it. A manifest rewrite discards this history. */
import type { VersionEdit } from '../manifest/version-edit.js';

export interface TableOrigin {
  /** "flush", "compaction l0-runs", "ingest", "replace": the reason of the edit that named the table first. */
  readonly how: string;
  /** Wall milliseconds. */
  readonly at_ms: number;
  /** The tables that the same edit removed. */
  readonly from_tables: readonly number[];
}

/** By file number. A table that only changes its level keeps its origin. */
export function tableOrigins(edits: readonly VersionEdit[]): Map<number, TableOrigin> {
  const origins = new Map<number, TableOrigin>();
  for (const { snapshot, reason, timeMs, addTables = [], removeTables = [] } of edits) {
    if (snapshot === true) continue;
    const replaced = removeTables.map(({ fileNumber }) => fileNumber);
    for (const { meta } of addTables) {
      if (replaced.includes(meta.fileNumber)) continue;
      origins.set(meta.fileNumber, { how: reason, at_ms: timeMs, from_tables: replaced });
    }
  }
  return origins;
}
