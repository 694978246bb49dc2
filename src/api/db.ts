/**
 * The database class for byte keys and values. It extends the engine (src/engine/db.ts) and its encodings and collections
 * (encoded-db.ts) with backups. Programs see it through the `Db` interface in open.ts. A database opened with encodings
 * (typed-db.ts) has the same methods.
 */
import { type BackupOptions, type BackupResult, createBackup } from '../backup/create-backup.js';
import {
  type BackupFollower,
  followBackup,
  type FollowBackupOptions,
} from '../backup/log/follow-database.js';
import { EncodedDb } from './encoded-db.js';

export class Db extends EncodedDb {
  /**
   * Adds a backup of the current state to `directory`, which is created if needed. Writes continue during the backup, and a
   * failure does not affect earlier backups. See docs/reference/api.md.
   * @throws NokvError NOKV_INVALID or NOKV_MODE; LockedError, CorruptionError, IoError
   */
  backup(directory: string, options?: BackupOptions): Promise<BackupResult> {
    return createBackup(this.parts, () => this.refresh(), directory, options);
  }

  /**
   * Writes every change to a log in the backup target, about once a second, so that any time from now on can be restored. It takes a
   * full backup when the log needs one. The promise resolves when the target has accepted the log; later errors are retried. `close`
   * stops the follower. See docs/reference/api.md.
   * @throws (rejects) NokvError NOKV_INVALID or NOKV_MODE; LockedError if the target has a follower; ReadOnlyError, IoError
   */
  followBackup(target: string, options?: FollowBackupOptions): Promise<BackupFollower> {
    return followBackup(this.parts, target, options);
  }
}
