/** Builds and parses all file names in a workdir. File numbers come from one sequence and are never reused. */

import type { Fs } from '../../base/env.js';
import { RAFT_DIRECTORY, segmentNumber } from '../../base/record-log/raft-log-files.js';

export { BACKUPS_NAME, CURRENT_NAME, LOCK_NAME } from '../../base/files/marker-names.js';

export const CURRENT_TEMP_NAME = 'CURRENT.tmp';
export const MODE_NAME = 'MODE.json';
/** Records the progress of a migration. */
export const PROGRESS_NAME = 'MIGRATION_PROGRESS.json';
/** Exists while a backup is being restored into the workdir. */
export const RESTORING_NAME = 'RESTORING';
export const VALUE_LOG_DIRECTORY = 'vlog';
/**
 * Where a cluster store keeps the tables of Raft snapshots that it receives and sends. It empties both when it starts.
 */
export const INCOMING_DIRECTORY = 'incoming';
export const OUTGOING_DIRECTORY = 'outgoing';
/** Where a cluster store keeps corrupt files until their replicas are repaired. */
export const CORRUPT_DIRECTORY = 'corrupt';
/**
 * Ends the name of a file whose bytes recovery has neither used nor deleted (recovery/orphans.ts,
 * recovery/kept-tails.ts).
 */
export const SET_ASIDE_SUFFIX = '.set-aside';
/** Logs that are kept for watchers. */
export const CHANGES_DIRECTORY = 'changes';
/** In CHANGES_DIRECTORY, the note of which change log the database continues (backup/history/origin.ts). */
export const ORIGIN_NAME = 'origin.json';
/** In CHANGES_DIRECTORY, the times of the last full backup and of the end of the change log (backup/time-notes.ts). */
export const LAST_BACKUP_NAME = 'last-backup.json';
export const LAST_CHECKPOINT_NAME = 'last-checkpoint.json';
/** The name prefixes of the tables in INCOMING_DIRECTORY and OUTGOING_DIRECTORY. */
export const SYSTEM_ROWS = 'system';
export const REGION_ROWS = 'rows';

const OWN_FILE_NAMES: ReadonlyMap<string, RegExp> = new Map([
  [INCOMING_DIRECTORY, new RegExp(`^(?:\\d+-\\d+|${SYSTEM_ROWS}-\\d{6})\\.sst$`)],
  [OUTGOING_DIRECTORY, new RegExp(`^${REGION_ROWS}-\\d{6}\\.sst$`)],
  [CORRUPT_DIRECTORY, /^\d{5,10}\.(?:sst|vlog)$/],
  [
    CHANGES_DIRECTORY,
    /^(?:\d{5,10}\.wal|ingest-\d+\.sst|(?:(?:index|ledger|retention|origin|last-backup|last-checkpoint)\.json|follower)(?:\.tmp)?)$/,
  ],
]);

/**
 * True if NoKV gives this name to files in this subdirectory of a workdir. The subdirectories have ordinary names, so
 * the user may have files in them too. Code that deletes what a listing shows must first check the name here.
 */
export function isOwnFileName(directory: string, name: string): boolean {
  if (directory === RAFT_DIRECTORY) return segmentNumber(name) !== undefined;
  return OWN_FILE_NAMES.get(directory)?.test(name) === true;
}

/**
 * A table that a member has put into a shared workdir for the owner to ingest
 * (library/multi-process/member/remote-ingest.ts).
 */
export interface StagedName {
  /** The id of the member. */
  readonly member: string;
  /** The wall time at which the member began to stage it. */
  readonly stagedMs: number;
}

/** A staged file whose process may still be alive, such as a member that has not connected yet, is kept this long. */
export const STAGED_MS_MAX = 3_600_000;

const STAGED_PATTERN = /^staged-([0-9a-f]{16})-(\d+)-\d+-(?:receipt-)?\d+\.sst$/;

/** Returns the start of the names of one ingest's staged tables. `number` counts the ingests of the member. */
export function stagedPrefix({ member, stagedMs }: StagedName, number: number): string {
  return `staged-${member}-${stagedMs}-${number}-`;
}

export function parseStagedName(name: string): StagedName | undefined {
  const match = STAGED_PATTERN.exec(name);
  return match === null ? undefined : { member: match[1] as string, stagedMs: Number(match[2]) };
}

export function manifestName(fileNumber: number): string {
  return `MANIFEST-${String(fileNumber).padStart(6, '0')}`;
}

export function walName(fileNumber: number): string {
  return `${String(fileNumber).padStart(5, '0')}.wal`;
}

export function tableName(fileNumber: number): string {
  return `${String(fileNumber).padStart(5, '0')}.sst`;
}

export function bucketName(bucket: number): string {
  return `bucket-${String(bucket).padStart(3, '0')}`;
}

export function valueLogName(fileNumber: number): string {
  return `${String(fileNumber).padStart(5, '0')}.vlog`;
}

export type FileKind = 'manifest' | 'wal' | 'table' | 'valueLog';

export interface FileName {
  readonly kind: FileKind;
  readonly fileNumber: number;
}

const PATTERN = /^(?:MANIFEST-(\d{6,10})|(\d{5,10})\.(wal|sst|vlog))$/;

/**
 * Parses the name of a file in a workdir or value-log bucket. Returns undefined if it is not the name of a database
 * file.
 */
export function parseFileName(name: string): FileName | undefined {
  const match = PATTERN.exec(name);
  if (match === null) return undefined;
  if (match[1] !== undefined) return { kind: 'manifest', fileNumber: Number(match[1]) };
  const fileNumber = Number(match[2]);
  switch (match[3]) {
    case 'wal':
      return { kind: 'wal', fileNumber };
    case 'sst':
      return { kind: 'table', fileNumber };
    default:
      return { kind: 'valueLog', fileNumber };
  }
}

/** The number of a bucket directory, or undefined. */
export function parseBucketName(name: string): number | undefined {
  const match = /^bucket-(\d{3,})$/.exec(name);
  return match === null ? undefined : Number(match[1]);
}

/** Path of a value-log segment. */
export function segmentPath(fs: Fs, workdir: string, fileNumber: number, bucket: number): string {
  return fs.join(workdir, VALUE_LOG_DIRECTORY, bucketName(bucket), valueLogName(fileNumber));
}

/** Returns the directory of a file in a workdir. */
export function directoryOf(path: string): string {
  return path.replace(/[\\/][^\\/]*$/, '');
}
