/** Backups on the disks of this machine: for programs, and for "nokv backup". Making one of an open database is Db.backup. */
import type { Env } from '../base/env.js';
import { hasCode } from '../base/errors.js';
import {
  type BackupOptions,
  type BackupResult,
  createBackup,
} from '../engine/backup/create-backup.js';
import {
  type BackupEntry,
  type BackupInfo,
  listWith,
  type PruneOptions,
  type PruneResult,
  pruneWith,
  type VerifyOptions,
  type VerifyReport,
  verifyWith,
} from '../engine/backup/list-backups.js';
import { type RestoreOptions, restoreWith } from '../engine/backup/restore-backup.js';
import { openDb } from '../engine/db.js';
import { createNodeEnv } from '../env/node-env.js';

/**
 * Adds a backup of a workdir, which another process may have open and write to.
 * @throws as Db.backup; NokvError NOKV_NOT_FOUND when there is no database
 */
export async function backupWorkdir(
  workdir: string,
  directory: string,
  options: BackupOptions = {},
): Promise<BackupResult> {
  const env = createNodeEnv();
  for (let attempt = 1; ; attempt++) {
    try {
      return await backupOnce(env, workdir, directory, options);
    } catch (error) {
      // A writer that flushes faster than its files can be opened; each of them tried many times already.
      if (!hasCode(error, 'NOKV_CHANGED') || attempt === ATTEMPTS_MAX) throw error;
    }
    await env.clock.sleep(PAUSE_MS * attempt);
  }
}

const ATTEMPTS_MAX = 10;
const PAUSE_MS = 50;

async function backupOnce(
  env: Env,
  workdir: string,
  directory: string,
  options: BackupOptions,
): Promise<BackupResult> {
  const db = await openDb(env, workdir, { readOnly: true });
  try {
    return await createBackup(db.parts, () => db.refresh(), directory, options);
  } finally {
    await db.close();
  }
}

/**
 * Makes a backup an ordinary workdir: `target`, which must be empty or absent. Every byte is checked. Returns which backup it was.
 * @throws NokvError NOKV_NOT_FOUND, NOKV_INVALID; CorruptionError naming the damaged file, FormatError, IoError: then nothing is left
 */
export function restoreBackup(
  directory: string,
  target: string,
  options: RestoreOptions = {},
): Promise<BackupInfo> {
  return restoreWith(createNodeEnv(), directory, target, options);
}

/** The backups of a directory, oldest first. @throws NokvError NOKV_NOT_FOUND, NOKV_INVALID; FormatError */
export function listBackups(directory: string): BackupEntry[] {
  return listWith(createNodeEnv(), directory);
}

/** Reads every file of the backups, and says which are damaged. @throws as listBackups, IoError */
export function verifyBackups(
  directory: string,
  options: VerifyOptions = {},
): Promise<VerifyReport> {
  return verifyWith(createNodeEnv(), directory, options);
}

/**
 * Removes all backups but the newest `keep` of each database, and the files that only they needed. A database at another path, or a
 * new one at the same path, counts separately. @throws as listBackups, LockedError, IoError
 */
export function pruneBackups(
  directory: string,
  keep: number,
  options: PruneOptions = {},
): Promise<PruneResult> {
  return pruneWith(createNodeEnv(), directory, keep, options);
}
