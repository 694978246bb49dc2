/**
 * The locked target to which a workdir is being backed up. A plain directory (backup-directory.ts) takes files by a
 * reflink or a copy in a worker thread. Any other target (object-destination.ts) takes them by an upload. File names
 * are those in `files/`.
 */

import type { Fs, FsFile } from '../../base/env.js';
import type { BackupFileJob, BackupFileResult } from '../../engine/copy/file-copy.js';
import type { VersionEdit } from '../../engine/manifest/version-edit.js';
import type { TableMeta } from '../../engine/sst/table-meta.js';
import type { BackupHead, StoredFile } from '../format.js';

/** What the running backup does for its destination. */
export interface Transfer {
  /**
   * True if another process may delete or replace the files of the database, so that only `fileOf` is sure to reach
   * them.
   */
  readonly isReader: boolean;
  /**
   * Runs a job, and reads the file of the database with this number. Without a number, the job reads a file of the
   * backup.
   */
  run(job: Omit<BackupFileJob, 'cancel'>, fileNumber?: number): Promise<BackupFileResult>;
  /** Like `run`, but `execute` runs the job, and reads its source by path. */
  runWith(
    job: Omit<BackupFileJob, 'cancel'>,
    execute: (job: BackupFileJob) => Promise<BackupFileResult>,
  ): Promise<BackupFileResult>;
  /** Returns an open file of the database. It is valid until the next `await`. */
  fileOf(fileNumber: number): FsFile;
  /**
   * Counts transferred bytes towards the rate limit. @throws (rejects) if the backup was aborted or the database was
   * closed
   */
  pace(bytes: number): Promise<void>;
}

export interface Destination {
  /** True if an earlier run may have been interrupted, so there may be unreferenced files. */
  readonly wasCutOff: boolean;
  /** True if `prepare` may take a file by a reflink. */
  readonly mayLink: boolean;
  /** Takes the tables that are written from memtables, under a temporary name. */
  readonly scratch: Pick<Fs, 'open' | 'remove'>;
  /** Returns the path or URL of a file. */
  pathOf(name: string): string;
  /** Returns the files of earlier backups whose length matches their name. */
  stored(): StoredFile[];
  /** Returns `FileStat.hardLinkId` of a stored file. */
  hardLinkIdOf(stored: StoredFile): string | undefined;
  /** Reads a stored file, and returns true if its checksum is right. */
  isSound(stored: StoredFile, transfer: Transfer): Promise<boolean>;
  /** Returns the description of a stored table. */
  metaOf(stored: StoredFile, transfer: Transfer): Promise<TableMeta>;
  /** The first step of storing a file: it validates the content and computes the checksum. */
  prepare(job: BackupFileJob, fileNumber: number, transfer: Transfer): Promise<BackupFileResult>;
  /** The second step: it stores the file under its final name, and replaces a corrupt file of that name. */
  keep(job: BackupFileJob, stored: StoredFile, transfer: Transfer): Promise<void>;
  /** Deletes the files that `keep` created. A replacement stays, because other backups may need it. */
  undo(): Promise<void>;
  /** Deletes the files that no backup needs and `isWanted` rejects. Deletes nothing while any record is unreadable. */
  removeUnused(isWanted: (stored: StoredFile) => boolean): Promise<void>;
  /** Returns one more than the highest existing id. */
  nextId(): number;
  /** Commits a backup by writing its record. */
  add(head: BackupHead, edit: VersionEdit): Promise<void>;
  /** Marks the change as complete. */
  finish(): Promise<void>;
  /** Releases the lock. Idempotent. */
  close(): Promise<void>;
}
