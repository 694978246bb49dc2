/** Opens a workdir for commands that write. A command's own options override those of an options file. */
import type { Fs } from '../base/env.js';
import { hasCode, NokvError } from '../base/errors.js';
import { type Db, openDb } from '../engine/db.js';
import { CURRENT_NAME } from '../engine/files/file-names.js';
import { foreignNameIn, lostCurrent } from '../engine/inspect/workdir-files.js';
import type { OpenOptions } from '../engine/options.js';
import { settledPath } from '../engine/files/settled-path.js';
import { createNodeEnv } from '../env/node-env.js';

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
}

/**
 * Opens with the options of `optionsFile`, if any, overridden by `own`.
 * @throws the errors of `open`, `loadOptions` and `mustHaveRoom`
 */
export async function openWorkdir(
  workdir: string,
  optionsFile: string | undefined,
  { amongFiles = false, ...own }: OwnOptions = {},
): Promise<Db> {
  const given = optionsFile === undefined ? {} : await loadOptions(optionsFile);
  const options = { ...given, ...own };
  const env = createNodeEnv();
  if (options.createIfMissing !== false && !amongFiles) mustHaveRoom(env.fs, workdir);
  try {
    return await openDb(env, workdir, options);
  } catch (error) {
    throw hasCode(error, 'NOKV_NOT_FOUND') ? notFound(env.fs, workdir, error) : error;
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

/** Replaces the engine's error, whose hint names a library option, with one for the command line. Data files prove a database. */
function notFound(fs: Fs, workdir: string, cause: unknown): NokvError {
  const lost = fs.stat(workdir)?.isDirectory === true ? lostCurrent(fs, workdir) : undefined;
  if (lost !== undefined) return lost;
  return new NokvError('NOKV_NOT_FOUND', 'Cannot open: there is no database', {
    details: { workdir },
    hint: `Check the path ${workdir}; "nokv put --create" and "nokv import" create a database`,
    cause,
  });
}
