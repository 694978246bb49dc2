/**
 * The database of bytes: the engine's calls (src/engine/db.ts), encodings and collections (encoded-db.ts), and those that stand
 * on them. Each of these is a call to a file of its own. Programs see it as the interface of open.ts; a database opened with
 * encodings (typed-db.ts) has the same calls.
 */
import {
  type BackupOptions,
  type BackupResult,
  createBackup,
} from '../engine/backup/create-backup.js';
import { EncodedDb } from './encoded-db.js';

export class Db extends EncodedDb {
  /**
   * Adds a backup of this moment to the directory of backups `directory`, which is made when it is not there; writes
   * go on. docs/reference/api.md
   * @throws NokvError NOKV_INVALID, NOKV_MODE; LockedError, CorruptionError, IoError; earlier backups stay whole
   */
  backup(directory: string, options?: BackupOptions): Promise<BackupResult> {
    return createBackup(this.parts, () => this.refresh(), directory, options);
  }
}
