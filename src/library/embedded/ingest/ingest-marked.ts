/**
 * Ingests tables with keys of collections into a workdir, and marks the indexes that they bypass. The marked copies of
 * tables (marked-tables.ts) are staged in the workdir, where they are encrypted like its other files.
 */

import type { Env } from '../../../base/env.js';
import type { Db } from '../../../engine/db.js';
import { checkForeign, type IngestOptions, type IngestResult } from '../../../engine/external/ingest-sources.js';
import { removeTablesLater } from '../../../engine/external/remove-tables.js';
import { parseStagedName, STAGED_MS_MAX, stagedPrefix } from '../../../engine/files/file-names.js';
import { settledFile } from '../../../engine/files/settled-path.js';
import type { TableMeta } from '../../../engine/sst/table-meta.js';
import { bytePlaceOf } from '../byte-place.js';
import { IngestMarks } from './mark-ingested.js';
import { ingestMarkedTables } from './marked-tables.js';

/** Stands for the id of a member in the staged names of the copies. */
const NO_MEMBER = '0'.repeat(16);

/** @throws (rejects) as Db.ingest */
export async function ingestMarked(
  db: Db,
  files: readonly string[],
  { move, signal }: IngestOptions,
  ingest: (paths: readonly string[]) => Promise<IngestResult>,
  marks = new IngestMarks(
    () => Promise.resolve(bytePlaceOf(db)),
    () => undefined,
  ),
): Promise<IngestResult> {
  const { env, tree, workdir } = db.parts;
  await removeAbandonedCopies(env, workdir);
  const prefix = stagedPrefix({ member: NO_MEMBER, stagedMs: env.clock.nowMs() }, env.random.u32());
  const copies: string[] = [];
  const newPath = (path: string, meta: TableMeta): string => {
    checkForeign(tree, { path: settledFile(env.fs, path), meta });
    copies.push(env.fs.join(workdir, `${prefix}${copies.length}.sst`));
    return copies.at(-1) as string;
  };
  try {
    return await ingestMarkedTables(env, files, { newPath, move, signal }, async (paths) => {
      await marks.before(env, paths, signal);
      return marks.after(ingest(paths));
    });
  } finally {
    const left = copies.filter((path) => env.fs.lstat(path) !== undefined);
    await removeTablesLater(env, left);
  }
}

/** Removes the copies that a killed process has left. Their originals remain until an ingest has succeeded. */
function removeAbandonedCopies(env: Env, workdir: string): Promise<void> {
  const oldestMs = env.clock.nowMs() - STAGED_MS_MAX;
  const names = env.fs.list(workdir).filter((name) => {
    const staged = parseStagedName(name);
    return staged?.member === NO_MEMBER && staged.stagedMs < oldestMs;
  });
  const paths = names.map((name) => env.fs.join(workdir, name));
  return removeTablesLater(env, paths);
}
