/**
 * Opens a workdir for commands that write, either as one of the processes that share it or alone. A command's own
 * options override those of an options file.
 */

import type { Env, Fs } from '../../base/env.js';
import { hasCode, LockedError, NokvError } from '../../base/errors.js';
import { hasHadMembers, isUnsharable, mustHaveNoMembers } from '../../base/files/living-members.js';
import { type Db, openDb } from '../../engine/db.js';
import { CURRENT_NAME } from '../../engine/files/file-names.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { foreignNameIn, lostCurrent } from '../../engine/files/workdir-files.js';
import type { OpenOptions } from '../../engine/options.js';
import { createNodeEnv } from '../../env/node-env.js';

/** Loads options from a TOML file. @throws NokvError NOKV_INVALID naming file, line and key; NOKV_NOT_FOUND; IoError */
export async function loadOptions(path: string): Promise<OpenOptions> {
  const { fs } = createNodeEnv();
  // The parser is imported lazily because it is slow to load.
  const file = settledPath(fs, path);
  const { readOptions } = await import('./options-file.js');
  return readOptions(fs, file);
}

/** The options that the command itself sets. */
export interface OwnOptions extends OpenOptions {
  /** Allows creating a database in a directory that holds other files. Default false. */
  readonly amongFiles?: boolean;
  /** Refuses a database that members share, instead of joining them. Default false. */
  readonly alone?: boolean;
}

/**
 * Opens with the options of `optionsFile`, if any, overridden by `own`.
 * @throws the errors of `open`, `loadOptions` and `mustHaveRoom`
 */
export async function openWorkdir(
  workdir: string,
  optionsFile: string | undefined,
  { amongFiles = false, alone = false, ...own }: OwnOptions = {},
): Promise<Db> {
  const given = optionsFile === undefined ? {} : await loadOptions(optionsFile);
  const options = { ...given, ...own };
  const env = createNodeEnv();
  if (options.createIfMissing !== false && !amongFiles) mustHaveRoom(env.fs, workdir);
  try {
    return await (alone ? openAlone : joinOrOpen)(env, workdir, options);
  } catch (error) {
    throw hasCode(error, 'NOKV_NOT_FOUND') ? notFound(env.fs, workdir, error) : error;
  }
}

/**
 * Opens the database as a member if members have ever used it, even if none lives now. A command that held the lock as
 * an ordinary writer would keep the application from starting, or from taking over.
 */
async function joinOrOpen(env: Env, workdir: string, options: OpenOptions): Promise<Db> {
  if (options.multiProcess !== true && !hasHadMembers(env.fs, settledPath(env.fs, workdir))) {
    try {
      return await openDb(env, workdir, options);
    } catch (error) {
      // The first owner of a workdir holds the lock for a while before it creates the head file.
      if (!(error instanceof LockedError) || error.details['multiProcess'] !== true) throw error;
    }
  }
  const { openMember } = await import('./member-db.js');
  try {
    return await openMember(env, workdir, { ...options, multiProcess: true });
  } catch (error) {
    if (!isUnsharable(error)) throw error;
    return openAlone(env, workdir, options);
  }
}

/**
 * @throws NokvError NOKV_NOT_FOUND, or CorruptionError if data files prove that the workdir has lost its file CURRENT
 */
export function mustHaveDatabase(fs: Fs, workdir: string): void {
  const path = settledPath(fs, workdir);
  if (fs.stat(path)?.isDirectory !== true || fs.stat(fs.join(path, CURRENT_NAME)) === undefined) {
    throw notFound(fs, workdir, undefined);
  }
}

/**
 * Opens the database for this process only, whatever the option `multiProcess` says.
 * @throws the errors of `open`; LockedError also while members live between two owners
 */
export async function openAlone(env: Env, workdir: string, options: OpenOptions): Promise<Db> {
  const db = await openDb(env, workdir, { ...options, multiProcess: false });
  try {
    if (!db.options.readOnly) await mustHaveNoMembers(env, db.workdir);
    return db;
  } catch (error) {
    // A failure to close is only a consequence of the original error, so it is not reported.
    await db.close().catch(() => undefined);
    throw error;
  }
}

/**
 * A mistyped path must not put a database among the files of something else.
 * @throws NokvError NOKV_INVALID when the workdir is a directory with other files and no database
 */
export function mustHaveRoom(fs: Fs, workdir: string): void {
  if (fs.stat(workdir)?.isDirectory !== true) return;
  if (fs.stat(fs.join(workdir, CURRENT_NAME)) !== undefined) return;
  const found = foreignNameIn(fs, workdir);
  if (found === undefined) return;
  throw new NokvError('NOKV_INVALID', 'Cannot create a database: the directory holds other files', {
    details: { workdir, found },
    hint: `Name a directory that is empty or absent; or give --among-files (${found} is in ${workdir})`,
  });
}

/**
 * Replaces the engine's error, whose hint names a library option, with one for the command line. Data files prove a
 * database.
 */
function notFound(fs: Fs, workdir: string, cause: unknown): NokvError {
  const lost = fs.stat(workdir)?.isDirectory === true ? lostCurrent(fs, workdir) : undefined;
  if (lost !== undefined) return lost;
  return new NokvError('NOKV_NOT_FOUND', 'Cannot open: there is no database', {
    details: { workdir },
    hint: `Check the path ${workdir}; "nokv put --create" and "nokv import" create a database`,
    cause,
  });
}
