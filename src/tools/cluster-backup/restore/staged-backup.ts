/**
 * Presents the backup of a workdir as tables for a cluster. Such a backup consists of the files of an LSM tree, with
 * deletes, old versions and value-log pointers. So it is restored into a temporary workdir, and each table is built
 * from the visible rows when it is needed.
 */

import { BACKUP_FAMILIES } from '../../../backup/cluster-backup.js';
import type { BackupRecord } from '../../../backup/format.js';
import { copyBackup } from '../../../backup/restore/copy-backup.js';
import { openBorrowing, scanOf } from '../../../backup/restore/database-sink.js';
import type { RestoreMeter } from '../../../backup/restore/restore-meter.js';
import { type RestoreTable, wholeRangeOf } from '../../../backup/restore/restore-parts.js';
import { newStagingPath, removeAbandoned, stagingEnv, withStaging } from '../../../backup/restore/staging-directory.js';
import { SYSTEM_FAMILY } from '../../../base/arguments/families.js';
import type { Env, Fs } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { FIRST_KEY, type RowRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import type { ObjectStore } from '../../../base/object-store.js';
import { CATALOG_KEY } from '../../../base/rows/catalog-key.js';
import { STORE_KEY } from '../../../cluster/raftstore/region/store-rows.js';
import { identityText } from '../../../cluster/rpc/messages/cluster-record.js';
import type { Db } from '../../../engine/db.js';
import { ContentDigest } from '../../../engine/digest/content-digest.js';
import { digestText } from '../../../engine/digest/row-digest.js';
import type { Snapshot } from '../../../engine/read-state/snapshot.js';
import { type PlainRow, tableOfRows } from './table-of-rows.js';

const TABLE_BYTES = 8 * MIB;
/** What a row adds to a table beside its key and value. */
const ROW_BYTES = 16;
/** The event loop gets a turn after this many steps of a digest. */
const TURN_STEPS = 16;

/**
 * The directory has the same name in every run for a cluster, so that the next run removes what a killed one has left.
 */
export function stagingPath(fs: Fs, parent: string, identity: number): string {
  return fs.join(parent, stagingName(identity));
}

const stagingName = (identity: number): string => `nokv-restore-${identityText(identity)}`;

/**
 * Returns a new staging path for the check of a finished restore, and removes what killed checks have left. Each check
 * has its own directory, because several start scripts may repeat the restore at once. @throws (rejects) IoError
 */
export async function newCheckPath(env: Env, parent: string, identity: number): Promise<string> {
  const prefix = `${stagingName(identity)}-check-`;
  await removeAbandoned(env, parent, prefix);
  return newStagingPath(env, parent, prefix);
}

/**
 * Stages a backup in `directory`, passes its tables and its encoded users to `work`, and removes the directory.
 * @throws (rejects) NokvError NOKV_INVALID for the backup of a cluster node; the errors of a restore into a workdir,
 * and of `work`
 */
export function withStagedTables<T>(
  env: Env,
  store: ObjectStore,
  record: BackupRecord,
  directory: string,
  meter: RestoreMeter,
  work: (tables: readonly RestoreTable[], users: Uint8Array | undefined) => Promise<T>,
): Promise<T> {
  return withStaging(env, directory, async () => {
    const workdir = env.fs.join(directory, 'workdir');
    env.fs.makeDirectory(workdir);
    const staging = stagingEnv(env, store.sealing !== undefined);
    await copyBackup(staging, store, record, workdir, meter);
    const db = await openStaged(staging, workdir, record.id);
    try {
      const snapshot = db.snapshot();
      const tables: RestoreTable[] = [];
      for (const family of BACKUP_FAMILIES) {
        for await (const table of tablesIn(env, db, snapshot, family)) {
          meter.signal?.throwIfAborted();
          tables.push(table);
        }
      }
      return await work(tables, db.get(CATALOG_KEY, { columnFamily: SYSTEM_FAMILY }));
    } finally {
      await db.close();
    }
  });
}

/**
 * Opens a restored backup as a source of rows for a cluster. @throws (rejects) NokvError NOKV_INVALID for the backup of
 * a cluster node
 */
export async function openStaged(env: Env, workdir: string, id: number): Promise<Db> {
  const db = await openBorrowing(env, workdir, { readOnly: true });
  try {
    if (db.has(STORE_KEY, { columnFamily: SYSTEM_FAMILY })) throw backupOfNode(id);
    return db;
  } catch (error) {
    await db.close();
    throw error;
  }
}

/** Divides a column family into tables, and computes their digests from the database. */
async function* tablesIn(
  env: Env,
  db: Db,
  snapshot: Snapshot,
  family: number,
): AsyncGenerator<RestoreTable, void, void> {
  const { start: lowest = FIRST_KEY, end } = wholeRangeOf(family);
  let start: Uint8Array | undefined = lowest;
  while (start !== undefined) {
    const totals = new ContentDigest();
    const sizeOf = (): number => totals.bytes + totals.rows * ROW_BYTES;
    const walk = db.entryReader().digest(scanOf({ family, start, end }), snapshot.createdMs, totals);
    const first: Uint8Array = start;
    try {
      let isMore = walk.step();
      for (let steps = 1; isMore && sizeOf() < TABLE_BYTES; steps++) {
        if (steps % TURN_STEPS === 0) await env.clock.nextTurn();
        isMore = walk.step();
      }
      start = isMore ? walk.nextKey : undefined;
    } finally {
      walk.close();
    }
    const range = { family, start: first, end: start ?? end };
    const { rows, earliestExpiry } = totals;
    if (rows === 0) continue;
    yield {
      name: `the rows of ${db.workdir}`,
      family,
      first,
      bytes: sizeOf(),
      rows,
      digest: digestText(totals),
      earliestExpiry,
      read: async () => {
        await env.clock.nextTurn();
        return tableOfRows(env, family, rowsIn(db, snapshot, range));
      },
    };
  }
}

function* rowsIn(db: Db, snapshot: Snapshot, range: RowRange): Generator<PlainRow, void, void> {
  const iterator = db.iterator({ ...scanOf(range), snapshot });
  try {
    for (let isThere = iterator.first(); isThere; isThere = iterator.next()) yield iterator;
  } finally {
    iterator.close();
  }
}

function backupOfNode(id: number): NokvError {
  return new NokvError(
    'NOKV_INVALID',
    `Cannot restore backup ${id} into a cluster: it holds the workdir of one store, which may lack rows and transactions`,
    { hint: 'Take backups of a cluster with "nokv backup create --cluster"' },
  );
}
