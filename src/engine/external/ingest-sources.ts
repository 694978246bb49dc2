/**
 * The steps of an ingest that touch the caller's files. In a database that several processes share, the calling member
 * runs them.
 */

import { checkNames } from '../../base/arguments/option-names.js';
import type { Env } from '../../base/env.js';
import { NokvError, typeError } from '../../base/errors.js';
import { refusePlainSource } from '../encryption/single-files.js';
import { tableName } from '../files/file-names.js';
import type { FamilyName } from '../options.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { Tree } from '../tree/tree.js';
import { builtTableOf } from './built-table.js';
import type { IngestJob, PlacedTable } from './ingest-job.js';

/** The options of `Db.ingest`. */
export interface IngestOptions {
  /**
   * Moves the files instead of copying them: they are hard-linked if possible, and the sources are removed at the end.
   * Of a symbolic link, only the link is removed. Default false.
   */
  readonly move?: boolean | undefined;
  /** Checks every checksum and the order of all entries first. Default true. */
  readonly verify?: boolean | undefined;
  /**
   * Aborts the ingest with the signal's reason, changing no row. It has an effect only while the files are verified
   * and copied.
   */
  readonly signal?: AbortSignal | undefined;
}

/** A file that `Db.ingest` has added. */
export interface IngestedTable {
  /** The path as the caller passed it. */
  readonly file: string;
  /** The table's file number in the workdir. */
  readonly fileNumber: number;
  /** The level of the tree in which the table was placed. */
  readonly level: number;
  /** The size of the file. */
  readonly bytes: number;
  /** The column family of its rows. */
  readonly columnFamily: FamilyName;
  /** The number of rows and deletes. */
  readonly entries: number;
  /** The number of range deletes. */
  readonly rangeDeletes: number;
}

/** The result of `Db.ingest`. */
export interface IngestResult {
  /** The ingested tables, in the order of the paths. */
  readonly tables: readonly IngestedTable[];
  /** The highest sequence number of the ingested rows. Snapshots with at least this number see them. */
  readonly seq: number;
  /** The source files that `move` could not remove. */
  readonly leftBehind: readonly string[];
}

export const INGEST_LANE = 'ingest';
const OPTION_NAMES = new Set(['move', 'verify', 'signal']);

/** @throws TypeError, NokvError NOKV_INVALID */
export function checkRequest(paths: readonly string[], options: IngestOptions): IngestOptions {
  checkNames(options, OPTION_NAMES);
  const isList = Array.isArray(paths) && paths.every((path) => typeof path === 'string' && path !== '');
  if (!isList) throw typeError('Cannot ingest: the paths must be an array of strings');
  const { move, verify, signal } = options;
  for (const flag of [move, verify]) {
    if (flag !== undefined && typeof flag !== 'boolean') {
      throw typeError('Cannot ingest: move and verify must be true or false');
    }
  }
  if (signal !== undefined && !(signal instanceof AbortSignal)) {
    throw typeError('Cannot ingest: signal must be an AbortSignal');
  }
  return options;
}

/** Runs an ingest job. The signal asks it to stop. */
export async function placeSources(
  { env, tree }: { readonly env: Env; readonly tree: Tree },
  given: Omit<IngestJob, 'kind' | 'directory' | 'cancel'>,
  signal: AbortSignal | undefined,
): Promise<PlacedTable[]> {
  if (env.encryption !== undefined) for (const { path } of given.sources) refusePlainSource(env.fs, path);
  const flag = new SharedArrayBuffer(4);
  const job: IngestJob = { kind: 'ingest', directory: tree.workdir, cancel: flag, ...given };
  const cancel = (): void => void Atomics.store(new Int32Array(flag), 0, 1);
  signal?.addEventListener('abort', cancel);
  try {
    return (await tree.runJob(() => env.executor.run(INGEST_LANE, job))) as PlacedTable[];
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  } finally {
    signal?.removeEventListener('abort', cancel);
  }
}

/**
 * Rejects a source that is a live table of this workdir, under any path, because `move` would delete it.
 * @throws NokvError NOKV_INVALID
 */
export function checkForeign(tree: Tree, { path, meta }: Pick<PlacedTable, 'path' | 'meta'>): void {
  // The disks of Windows and macOS ignore the case of a name.
  const name = path.split(/[\\/]/).at(-1)?.toLowerCase();
  const isOwn = tree.manifest.version.levels.some((metas) =>
    metas.some((own) => own.identity === meta.identity && tableName(own.fileNumber) === name),
  );
  if (!isOwn) return;
  throw new NokvError('NOKV_INVALID', `Cannot ingest ${path}: it is a table of this database`, {
    hint: 'Export the rows with exportTables, and ingest the files that it makes',
    details: { file: path, offset: 0 },
  });
}

/**
 * Removes the source files, which have been linked or copied by now. Returns those that remain, as `given` spells them.
 */
export async function removeSources(
  { fs, log }: Env,
  placed: readonly PlacedTable[],
  given: readonly string[],
): Promise<string[]> {
  const leftBehind: string[] = [];
  for (const [i, { path }] of placed.entries()) {
    try {
      await fs.removeLater(path);
    } catch (error) {
      leftBehind.push(given[i] as string);
      log.write('warn', 'ingested file not removed', { path, error: String(error) });
    }
  }
  return leftBehind;
}

export function ingestedTableOf(file: string, meta: TableMeta, fileNumber: number, level: number): IngestedTable {
  const { columnFamily, entries, rangeDeletes, bytes } = builtTableOf({ path: file, meta });
  return { file, fileNumber, level, bytes, columnFamily, entries, rangeDeletes };
}
