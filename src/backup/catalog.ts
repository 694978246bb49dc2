/**
 * The records of a backup target, of both versions, and the objects that they need. A record that cannot be read is an
 * entry too.
 */

import { CorruptionError, FormatError, IoError, type NokvError } from '../base/errors.js';
import type { ObjectStore, StoredObject } from '../base/object-store.js';
import { type ClusterBackupRecord, decodeClusterRecord, isClusterRecord } from './cluster-backup.js';
import { type BackupRecord, decodeRecord, FILES_FOLDER, recordName } from './format.js';
import { readAhead } from './target/read-ahead.js';
import { backupIds, locationOf } from './target/target.js';

export type CatalogEntry =
  | { readonly kind: 'workdir'; readonly id: number; readonly record: BackupRecord }
  | { readonly kind: 'cluster'; readonly id: number; readonly record: ClusterBackupRecord }
  | { readonly kind: 'unreadable'; readonly id: number; readonly error: NokvError };

/** Oldest first. */
export type Catalog = readonly CatalogEntry[];

/** An object as a record describes it. */
export interface NeededObject extends StoredObject {
  readonly crc32: number;
}

export function decodeEntry(id: number, bytes: Uint8Array, file: string): CatalogEntry {
  try {
    return isClusterRecord(bytes)
      ? { kind: 'cluster', id, record: { ...decodeClusterRecord(bytes, file), id } }
      : { kind: 'workdir', id, record: { ...decodeRecord(bytes, file), id } };
  } catch (error) {
    return unreadableEntry(id, error);
  }
}

/**
 * Returns the entry for an error that concerns only this record. Rethrows any other error, such as an unreachable
 * server.
 */
export function unreadableEntry(id: number, error: unknown): CatalogEntry {
  if (error instanceof CorruptionError || error instanceof FormatError || error instanceof IoError) {
    return { kind: 'unreadable', id, error };
  }
  throw error;
}

/** Returns undefined if there is no such backup. */
export async function readEntry(
  store: ObjectStore,
  id: number,
  signal?: AbortSignal,
): Promise<CatalogEntry | undefined> {
  try {
    const bytes = await store.get(recordName(id), signal);
    return bytes && decodeEntry(id, bytes, locationOf(store, recordName(id)));
  } catch (error) {
    signal?.throwIfAborted();
    return unreadableEntry(id, error);
  }
}

/** Yields the entries, oldest first, so that the caller need not hold all records in memory. */
export async function* readEntries(store: ObjectStore, signal?: AbortSignal): AsyncGenerator<CatalogEntry, void, void> {
  const read = (id: number): Promise<CatalogEntry | undefined> => readEntry(store, id, signal);
  for await (const [, entry] of readAhead(await backupIds(store, signal), read, () => 0)) {
    if (entry !== undefined) yield entry;
  }
}

export async function readCatalog(store: ObjectStore, signal?: AbortSignal): Promise<Catalog> {
  const entries: CatalogEntry[] = [];
  for await (const entry of readEntries(store, signal)) entries.push(entry);
  return entries;
}

export function workdirRecords(catalog: Catalog): BackupRecord[] {
  return catalog.flatMap((entry) => (entry.kind === 'workdir' ? [entry.record] : []));
}

export function neededObjects(entry: CatalogEntry): readonly NeededObject[] {
  if (entry.kind === 'unreadable') return [];
  if (entry.kind === 'cluster') return entry.record.tables;
  return [...entry.record.files].map(([name, { bytes, crc32 }]) => ({
    name: FILES_FOLDER + name,
    bytes,
    crc32,
  }));
}

/**
 * Returns the names of all objects that the backups need, or undefined if a record is unreadable, because it may need
 * any object.
 */
export function neededNames(catalog: Catalog): Set<string> | undefined {
  if (catalog.some(({ kind }) => kind === 'unreadable')) return undefined;
  return new Set(catalog.flatMap(neededObjects).map(({ name }) => name));
}
