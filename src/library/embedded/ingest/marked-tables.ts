/**
 * Copies the tables that hold a definition, with its indexes marked for a rebuild. An ingested definition replaces the
 * one that the ingest has marked, so it must carry the marks itself. A kill could otherwise leave readable indexes that
 * lack the rows of the target.
 */

import type { Env } from '../../../base/env.js';
import { runSliced } from '../../../base/time/sliced-work.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { rewriteTable } from '../../../engine/external/rewrite-table.js';
import type { EntryCursor } from '../../../engine/iterators/entry-cursor.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { TableMeta } from '../../../engine/sst/table-meta.js';
import { TableReader } from '../../../engine/sst/table-reader.js';
import { definitionIfReadable, encodeDefinition, withStaleIndexes } from '../../indexes/format/definition.js';
import { classifyKey } from '../../indexes/tools/tools.js';
import { collectionStartsIn, keyOfRow } from './table-collections.js';

interface CopyOptions {
  /**
   * Returns the path for the copy of a file. The ingest never sees that file, so this function must refuse one that
   * `move` may not remove. The caller removes the copies.
   */
  readonly newPath: (file: string, meta: TableMeta) => string | Promise<string>;
  /** Removes the originals of the copies after the ingest. */
  readonly move: boolean | undefined;
  readonly signal: AbortSignal | undefined;
}

/**
 * Runs `ingest` on the files, with a marked copy in place of each that holds a definition. The result names the given
 * files. @throws (rejects) the errors of `markedTable` and of `ingest`
 */
export async function ingestMarkedTables<
  Result extends { readonly tables: readonly { readonly file: string }[]; readonly leftBehind: readonly string[] },
>(
  env: Env,
  files: readonly string[],
  options: CopyOptions,
  ingest: (paths: readonly string[]) => Promise<Result>,
): Promise<Result> {
  const paths: string[] = [];
  for (const file of files) paths.push(await markedTable(env, file, options));
  const result = await ingest(paths);
  const leftBehind = [...result.leftBehind];
  for (const file of options.move === true ? new Set(files.filter((one, i) => one !== paths[i])) : []) {
    await env.fs.removeLater(file).catch(() => leftBehind.push(file));
  }
  return { ...result, tables: result.tables.map((table, i) => ({ ...table, file: files[i] as string })), leftBehind };
}

/**
 * Returns `path` itself if the table needs no marks. Otherwise it writes a marked copy to the path that `newPath`
 * returns, and returns that path.
 * @throws (rejects) CorruptionError, FormatError, IoError; the errors of `newPath`; the reason of `signal`
 */
async function markedTable(env: Env, path: string, { newPath, signal }: CopyOptions): Promise<string> {
  const reader = TableReader.openAlone(env.fs, path);
  try {
    // The ingest refuses a table that a flush or a compaction has written, and its error should name the original.
    if (reader.properties().external === undefined || reader.meta.valueLog.length > 0) return path;
    for (const row of collectionStartsIn(reader)) {
      if (markedValueOf(row) === undefined) continue;
      const [corruption] = await runSliced(reader.verifyInSlices(), env.clock, { signal });
      if (corruption !== undefined) throw corruption;
      const copy = await newPath(path, reader.meta);
      await rewriteTable(env, reader, copy, markedValueOf, signal);
      return copy;
    }
    return path;
  } finally {
    reader.close();
  }
}

/** Returns the marked value if the row is a definition with an unmarked index. */
function markedValueOf(row: EntryCursor): Uint8Array | undefined {
  const { keyBytes, keyStart, valueBytes, valueStart, valueLength } = row;
  if (row.kind !== KIND_PUT || keyBytes[keyStart] !== FAMILY_DEFAULT) return undefined;
  const found = classifyKey(keyOfRow(row));
  if (found?.kind !== 'definition') return undefined;
  const value = valueBytes.subarray(valueStart, valueStart + valueLength);
  const definition = definitionIfReadable(value, found.path.at(-1) as string);
  if (definition?.indexes.some(({ state }) => state !== 'stale') !== true) return undefined;
  return encodeDefinition(withStaleIndexes(definition));
}
