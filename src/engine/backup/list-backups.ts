/** Lists, verifies and prunes the backups of a directory. */
import type { Env } from '../../base/env.js';
import { CorruptionError, IoError, NokvError } from '../../base/errors.js';
import { checkNames } from '../requests.js';
import { settledPath } from '../files/settled-path.js';
import { BackupDirectory, type ListedBackup } from './backup-directory.js';
import { pieces } from './file-copy.js';
import { type BackupHead, type BackupRecord, type StoredFile, storedName } from './format.js';
import { idsToKeep, seriesOf } from './lineage.js';

/** The description of a backup. */
export interface BackupInfo {
  readonly id: number;
  /** The wall-clock time of the backed-up state, in milliseconds. */
  readonly createdMs: number;
  /** The path of the database that was backed up. */
  readonly workdir: string;
  readonly files: number;
  /** The total size of its files, including those that it shares with other backups. */
  readonly bytes: number;
}

interface ListedInfo extends BackupInfo {
  /**
   * Backups of one database have the same number. The databases are numbered from 1 in the order of their oldest backups, so a prune
   * may change the numbers. Absent if only a part of the record can be read.
   */
  readonly database?: number;
}

/** The description of a backup, or the error if its record cannot be read. */
export type BackupEntry = ListedInfo | { readonly id: number; readonly error: string };

export function infoOf({ id, createdMs, workdir, files }: BackupHead): BackupInfo {
  const bytes = [...files.values()].reduce((sum, one) => sum + one.bytes, 0);
  return { id, createdMs, workdir, files: files.size, bytes };
}

/** Oldest first. @throws NokvError NOKV_NOT_FOUND, NOKV_INVALID; FormatError, CorruptionError */
export function listWith(env: Env, directory: string): BackupEntry[] {
  const backups = BackupDirectory.open(env.fs, settledPath(env.fs, directory));
  const listed = backups.list();
  const all = seriesOf(backups.readAll().records);
  const numbers = new Map(all.flatMap((series, i) => series.map(({ id }) => [id, i + 1] as const)));
  return listed.map((one) => entryOf(one, numbers.get(one.id)));
}

function entryOf({ id, head, error }: ListedBackup, database: number | undefined): BackupEntry {
  if (head === undefined) return { id, error: error?.message ?? '' };
  return database === undefined ? infoOf(head) : { ...infoOf(head), database };
}

export interface VerifyOptions {
  /** Only this backup. Default: all. */
  readonly id?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((bytesDone: number, bytesTotal: number) => void) | undefined;
}

/** A corrupt or missing file of a backup. */
export interface BackupDamage {
  readonly file: string;
  readonly what: string;
  /** The ids of the backups that need the file. */
  readonly backups: readonly number[];
}

export interface VerifyReport {
  readonly isSound: boolean;
  readonly backups: readonly number[];
  readonly files: number;
  readonly bytes: number;
  readonly damage: readonly BackupDamage[];
}

const VERIFY_NAMES = new Set(['id', 'signal', 'onProgress']);

/** Verifies the checksum of every file. @throws the errors of `listWith`; NokvError NOKV_NOT_FOUND for an unknown id */
export async function verifyWith(
  env: Env,
  directory: string,
  options: VerifyOptions = {},
): Promise<VerifyReport> {
  checkNames(options, VERIFY_NAMES);
  const backups = BackupDirectory.open(env.fs, settledPath(env.fs, directory));
  const ids = backups.ids().filter((id) => options.id === undefined || id === options.id);
  if (options.id !== undefined && ids.length === 0) throw noBackup(backups.path, options.id);
  const damage: BackupDamage[] = [];
  const needed = new Map<string, { readonly stored: StoredFile; readonly by: number[] }>();
  for (const id of ids) {
    try {
      for (const [name, stored] of backups.read(id).files) {
        const known = needed.get(name);
        if (known === undefined) needed.set(name, { stored, by: [id] });
        else known.by.push(id);
      }
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      damage.push({
        file: error.file,
        what: String(error.details['what']),
        backups: [id],
      });
    }
  }
  const total = [...needed.values()].reduce((sum, { stored }) => sum + stored.bytes, 0);
  let done = 0;
  for (const [name, { stored, by }] of needed) {
    const file = backups.pathOf(name);
    const what = await faultOf(env, file, stored, options.signal);
    if (what !== undefined) damage.push({ file, what, backups: by });
    done += stored.bytes;
    options.onProgress?.(done, total);
  }
  return {
    isSound: damage.length === 0,
    backups: ids,
    files: needed.size,
    bytes: total,
    damage,
  };
}

async function faultOf(
  { fs, clock }: Env,
  path: string,
  { bytes, crc32 }: StoredFile,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const stat = fs.stat(path);
  if (stat === undefined) return 'file is missing';
  if (stat.bytes !== bytes) return `file has ${stat.bytes} bytes instead of ${bytes}`;
  const file = fs.open(path, 'read');
  try {
    const steps = pieces(file, 0, bytes, () => signal?.throwIfAborted());
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) await clock.nextTurn();
    return step.value === crc32
      ? undefined
      : (checksumMismatch(path, crc32, step.value).details['what'] as string);
  } catch (error) {
    // A sector that cannot be read.
    if (error instanceof IoError && error.errno === 'EIO') return 'file cannot be read';
    throw error;
  } finally {
    file.close();
  }
}

export function checksumMismatch(file: string, expected: number, actual: number): CorruptionError {
  return new CorruptionError(
    'file is not what was backed up',
    { file, offset: 0, expected, actual },
    { hint: CORRUPTION_HINT },
  );
}

export const CORRUPTION_HINT =
  'Restore another backup; the next backup replaces the file, if the database still has it';

export interface PruneResult {
  readonly kept: readonly number[];
  readonly removed: readonly number[];
  /** The total size of the files that were deleted. */
  readonly removedBytes: number;
  /** The kept backups with a file that is missing or has the wrong size. Absent if there are none. */
  readonly damaged?: readonly number[];
}

export interface PruneOptions {
  /**
   * If true, `keep` counts the backups of all databases together, which also removes those of an abandoned database. Default
   * false.
   */
  readonly acrossDatabases?: boolean | undefined;
}

const PRUNE_NAMES = new Set(['acrossDatabases']);

/**
 * Removes all backups but the newest `keep` of each database. A backup with a missing file, or a file of the wrong size, does not
 * count towards `keep`. A corrupt record is removed once it is older than the newest `keep` backups. A record that is unreadable
 * for another reason, such as a newer format, stays. @throws the errors of `listWith`; LockedError
 */
export async function pruneWith(
  env: Env,
  directory: string,
  keep: number,
  options: PruneOptions = {},
): Promise<PruneResult> {
  checkNames(options, PRUNE_NAMES);
  const { acrossDatabases = false } = options;
  if (typeof acrossDatabases !== 'boolean') {
    throw new TypeError('Cannot prune: acrossDatabases must be true or false');
  }
  if (!Number.isSafeInteger(keep) || keep < 1) {
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot keep ${keep} backups: it must be a whole number of at least 1`,
    );
  }
  const backups = await BackupDirectory.claim(env, settledPath(env.fs, directory), false);
  try {
    const { records, errors } = backups.readAll();
    const incomplete = incompleteIds(backups, records);
    const kept = idsToKeep(acrossDatabases ? [records] : seriesOf(records), keep, incomplete);
    const oldest = records.at(-keep)?.id ?? 0;
    const removed = backups.ids().filter((id) => {
      const error = errors.get(id);
      return error === undefined ? !kept.has(id) : error instanceof CorruptionError && id < oldest;
    });
    for (const id of removed) backups.forget(id);
    const removedBytes = backups.removeUnused();
    backups.finish();
    const result = { kept: backups.ids(), removed, removedBytes };
    const keptIncomplete = result.kept.filter((id) => incomplete.has(id));
    return keptIncomplete.length === 0 ? result : { ...result, damaged: keptIncomplete };
  } finally {
    backups.close();
  }
}

/** The ids of the backups with a file that is missing or has the wrong size. Reads no file contents. */
function incompleteIds(backups: BackupDirectory, records: readonly BackupRecord[]): Set<number> {
  const present = new Set(backups.stored().map(storedName));
  const lacksFile = ({ files }: BackupRecord): boolean =>
    [...files.keys()].some((name) => !present.has(name));
  return new Set(records.filter(lacksFile).map(({ id }) => id));
}

export function noBackup(directory: string, id: number): NokvError {
  return new NokvError(
    'NOKV_NOT_FOUND',
    `Cannot read backup ${id} of ${directory}: it is not there`,
    {
      hint: 'See "nokv backup list"',
      details: { directory, id },
    },
  );
}
