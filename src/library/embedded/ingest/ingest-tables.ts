/**
 * Implements `ingest` of the public API, which marks the indexes that the tables bypass. Only tables that reach into
 * the keys of collections load the code for that (ingest-marked.ts).
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import type { Env } from '../../../base/env.js';
import { COLLECTIONS_MARK } from '../../../base/rows/collection-key.js';
import type { Db } from '../../../engine/db.js';
import { refusePlainSource } from '../../../engine/encryption/single-files.js';
import { checkRequest, type IngestOptions, type IngestResult } from '../../../engine/external/ingest-sources.js';
import { settledFile } from '../../../engine/files/settled-path.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../engine/key.js';
import { TableReader } from '../../../engine/sst/table-reader.js';
import { ingestMarked } from './ingest-marked.js';

/** The event loop gets a turn after this many files have been opened. */
const FILES_PER_TURN = 100;

/** `ingest` adds tables to `db` without regard to indexes. @throws (rejects) as Db.ingest */
export async function ingestTables(
  db: Db,
  paths: readonly string[],
  options: IngestOptions,
  ingest: (paths: readonly string[], options: IngestOptions) => Promise<IngestResult>,
): Promise<IngestResult> {
  const { env } = db.parts;
  // A call that cannot succeed marks nothing, and `ingest` names the cause.
  if (db.options.readOnly || db.isClosed) return ingest(paths, options);
  const own = { ...checkRequest(paths, options) };
  own.signal?.throwIfAborted();
  const given = [...paths];
  const files = given.map((path) => settledFile(env.fs, path));
  let needsMarks = false;
  for (const [i, file] of files.entries()) {
    if (env.fs.stat(file)?.isDirectory !== false) return ingest(given, own);
    if (reachesCollections(env, file)) needsMarks = true;
    if ((i + 1) % FILES_PER_TURN === 0) await env.clock.nextTurn();
  }
  if (!needsMarks) return ingest(given, own);
  const result = await ingestMarked(db, files, own, (marked) => ingest(marked, own));
  // The result names the files as the caller has spelled them.
  return {
    tables: result.tables.map((table, i) => ({ ...table, file: given[i] as string })),
    seq: result.seq,
    leftBehind: result.leftBehind.map((file) => given[files.indexOf(file)] ?? file),
  };
}

function reachesCollections({ fs, encryption }: Env, file: string): boolean {
  if (encryption !== undefined) refusePlainSource(fs, file);
  const reader = TableReader.openAlone(fs, file);
  try {
    const { lower, upper } = reader.meta;
    const first = encodeKey(FAMILY_DEFAULT, COLLECTIONS_MARK);
    return (lower[0] as number) <= FAMILY_DEFAULT && compareArrays(upper, first) > 0;
  } finally {
    reader.close();
  }
}
