/** Backup functions for programs and for "nokv backup". Use `Db.backup` to back up an open database. */
import type { Env } from '../base/env.js';
import { hasCode } from '../base/errors.js';
import { Poller } from '../base/time/poll.js';
import { type BackupOptions, type BackupResult, createBackup } from './create-backup.js';
import {
  type BackupEntry,
  type DescribeOptions,
  describeWith,
  listWith,
  type TargetDescription,
} from './list-backups.js';
import { type PruneOptions, type PruneResult, pruneWith } from './prune-backups.js';
import { type RestoreOptions, restoreWith } from './restore/restore-workdir.js';
import type { RestoredBackup } from './restore/restore-result.js';
import { type VerifyOptions, type VerifyReport, verifyWith } from './verify-backups.js';
import { openDb } from '../engine/db.js';
import { createNodeEnv } from '../env/node-env.js';

/**
 * Adds a backup of `workdir` to `directory`, which may be `s3://bucket/prefix`. Another process may be writing to the workdir.
 * @throws the errors of `Db.backup`; NokvError NOKV_NOT_FOUND if there is no database
 */
export async function backupWorkdir(
  workdir: string,
  directory: string,
  options: BackupOptions = {},
): Promise<BackupResult> {
  const env = createNodeEnv();
  const delayMs = (attempts: number): number => attempts * PAUSE_MS;
  return new Poller(env.clock, { attemptsMax: ATTEMPTS_MAX, delayMs }).retry(
    () => backupOnce(env, workdir, directory, options),
    // NOKV_CHANGED means that the writer replaced its files faster than they could be opened, despite many retries.
    (error) => hasCode(error, 'NOKV_CHANGED'),
  );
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
 * Restores the backup of a database or a cluster into `target`, which must be empty or not exist, and verifies every byte. With `at`, it
 * also applies the change log up to that time. The result is an ordinary workdir. A failed restore leaves no files behind.
 * @throws NokvError NOKV_NOT_FOUND, NOKV_INVALID or NOKV_DIFFERENT; CorruptionError naming the corrupt file; FormatError, IoError
 */
export function restoreBackup(
  directory: string,
  target: string,
  options: RestoreOptions = {},
): Promise<RestoredBackup> {
  const env = createNodeEnv();
  return restoreWith(env, directory, target, options).finally(() => env.executor.close());
}

/** Lists the backups in a directory, oldest first. @throws NokvError NOKV_NOT_FOUND, NOKV_INVALID; FormatError */
export function listBackups(directory: string): BackupEntry[] {
  return listWith(createNodeEnv(), directory);
}

/** Like `listBackups`, but for a directory or `s3://bucket/prefix`. @throws the errors of `listBackups` */
export function describeBackups(
  target: string,
  options: DescribeOptions = {},
): Promise<TargetDescription> {
  return describeWith(createNodeEnv(), target, options);
}

/** Reads every file of the backups and reports the corrupt ones. @throws the errors of `listBackups`; IoError */
export function verifyBackups(
  directory: string,
  options: VerifyOptions = {},
): Promise<VerifyReport> {
  return verifyWith(createNodeEnv(), directory, options);
}

/**
 * Removes all backups except the newest `keep` of each database, and the files that only the removed backups needed. A database
 * at another path, or a new one at the same path, counts separately.
 * @throws the errors of `listBackups`; LockedError, IoError
 */
export function pruneBackups(
  directory: string,
  keep: number,
  options: PruneOptions = {},
): Promise<PruneResult> {
  return pruneWith(createNodeEnv(), directory, keep, options);
}
