/**
 * The database class for byte keys and values. It extends the engine (src/engine/db.ts) and its encodings and
 * collections (encoded-db.ts) with backups. Programs see it through the `Db` interface in open.ts. A database opened
 * with encodings (typed-db.ts) has the same methods.
 */

import { type BackupOptions, type BackupResult, createBackup } from '../../backup/create-backup.js';
import { type BackupFollower, followBackup, type FollowBackupOptions } from '../../backup/log/follow-database.js';
import { guardWrites } from '../../base/arguments/stray-writes.js';
import type { IngestOptions, IngestResult } from '../../engine/external/ingest.js';
import { EncodedDb } from './encoded-db.js';
import { ingestTables } from './ingest/ingest-tables.js';

export class ByteDb extends EncodedDb {
  static {
    guardWrites(this, ['ingest'], (db) => db.strayWrites);
  }

  /**
   * Adds external SST files, from `openTableWriter` or `exportTables`, atomically and durably. The files must not
   * overlap each other. Their rows are newer than every write before the call. If they have keys of a defined
   * collection, its indexes cannot be read until you call its `rebuild`. See docs/guides/external-tables.md.
   * @throws NOKV_INVALID if the files overlap, or if a higher custom version would hide one of their rows.
   * @throws NOKV_NOT_FOUND if a file does not exist.
   * @throws NOKV_CORRUPTION or NOKV_FORMAT if a file is corrupt or too new. The error names it.
   * @throws NOKV_IO or NOKV_READ_ONLY if the workdir cannot be written.
   */
  override ingest(paths: readonly string[], options: IngestOptions = {}): Promise<IngestResult> {
    return ingestTables(this, paths, options, (files, own) => super.ingest(files, own));
  }

  /**
   * Adds a backup to `directory`, which is created if needed and may be `s3://bucket/prefix`. The backup has every
   * write that was acknowledged before the call. Writes continue meanwhile, and a failure does not affect earlier
   * backups. See docs/operations/backups.md.
   *
   * Files are copied, by a reflink where the file system has one. A backup on the database's own disk is lost with
   * that disk.
   * @example
   * ```ts
   * await db.put('user:42', 'Ada');
   * const { id } = await db.backup('./backups');
   * console.log(id); // 1
   * ```
   * @throws NOKV_LOCKED if another backup or a prune is writing to the target.
   * @throws NOKV_MODE if the workdir belongs to a cluster.
   * @throws NOKV_CORRUPTION if a file of the database is corrupt.
   * @throws NOKV_IO or NOKV_NO_SPACE if the target cannot be written, or the copy would take the database's reserve.
   */
  backup(directory: string, options?: BackupOptions): Promise<BackupResult> {
    return createBackup(this.parts, () => this.refresh(), directory, options, this.options.readOnly);
  }

  /**
   * Writes every change to a log in the backup target, about once a second, so that any time from now on can be
   * restored. It takes a full backup whenever the log needs one. The promise resolves when the target has accepted the
   * log. Later errors are retried and never fail a write, so monitor the follower's `stats().lagMs`.
   *
   * - Call it right after `open`. It continues the previous log, but the times at which no follower ran cannot be
   *   restored.
   * - `db.close()` stops the follower like `BackupFollower.stop`. A follower does not keep the process alive.
   * - The follower counts as a watcher, so the change history bridges outages. After a longer outage, the log has a
   *   gap.
   * - After a gap, the log starts again from a full backup.
   * - A write with a custom `version` ends the log, so use `backup` for such a database.
   * @example
   * ```ts
   * const follower = await db.followBackup('./backups', { fullBackupEveryMs: 24 * 3_600_000 });
   * await db.put('order:1', 'paid');
   * await follower.checkpoint(); // waits until the target can restore this write
   * console.log(follower.stats().gaps); // 0
   * await follower.stop();
   * ```
   * @throws NOKV_INVALID if this database already has a follower, with `multiProcess` also in another process.
   * @throws NOKV_LOCKED if the target has another follower.
   * @throws NOKV_IO if the target cannot be written at the start.
   * @throws NOKV_READ_ONLY if the database is read-only.
   * @throws NOKV_MODE if the workdir belongs to a cluster.
   */
  followBackup(target: string, options?: FollowBackupOptions): Promise<BackupFollower> {
    return followBackup(this.parts, target, options);
  }
}
