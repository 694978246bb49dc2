/**
 * Decides who gets the files that root creates in another user's workdir. hand-over.ts carries the decision out. The
 * functions throw system errors.
 *
 * A workdir is recognized by its files, so all threads and processes agree without sharing state. A new entry goes to
 * the owner and group of the directory in which it really lies. A user who redirects the entry with a link therefore
 * gets no file in another's directory.
 */

import { existsSync, lstatSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import type { FileAccess } from '../base/env.js';
import { BACKUPS_NAME, CURRENT_NAME, LOCK_NAME } from '../base/files/marker-names.js';

/** The deepest files of a workdir are those in `vlog/bucket-000`. */
const DEPTH_MAX = 3;
const GROUP_WRITE = 0o020;

const isOfRoot = ({ uid, gid }: Stats): boolean => uid === 0 && gid === 0;

/**
 * Returns the workdir that contains `path`. Returns undefined if there is none, or if the directory of `path` belongs
 * to root alone.
 */
export function foreignWorkdirOf(path: string): string | undefined {
  let directory = dirname(resolve(path));
  if (isOfRoot(statSync(directory)) || basename(path).startsWith(BACKUPS_NAME)) return undefined;
  const has = (...names: string[]): boolean => existsSync(join(directory, ...names));
  for (let depth = 0; depth < DEPTH_MAX && !has(BACKUPS_NAME); depth++) {
    if (has(CURRENT_NAME)) return directory;
    // A new workdir has only its lock. A backup target has locks too, in itself and in its folder `log`.
    if (has(LOCK_NAME)) return has('..', BACKUPS_NAME) ? undefined : directory;
    directory = dirname(directory);
  }
  return undefined;
}

/**
 * Returns the access that an entry needs in `directory`, which is a real path. Returns undefined if the entry has that
 * access.
 */
export function inheritedAccess(entry: Stats, directory: string): FileAccess | undefined {
  const parent = lstatSync(directory);
  if (!parent.isDirectory() || isOfRoot(parent)) return undefined;
  const { uid, gid } = parent;
  const classes = isWrittenByGroup(directory, parent) ? 0o770 : 0o700;
  const own = entry.mode & 0o7777;
  const mode = own | (classes & (entry.isDirectory() ? 0o777 : 0o666));
  return uid === entry.uid && gid === entry.gid && mode === own ? undefined : { mode, uid, gid };
}

/**
 * True if the group may write to the directory, unless the directory's owner runs the database and keeps the group from
 * writing it.
 */
function isWrittenByGroup(directory: string, { mode, uid }: Stats): boolean {
  if ((mode & GROUP_WRITE) === 0) return false;
  const current = lstatSync(join(directory, CURRENT_NAME), { throwIfNoEntry: false });
  return uid === 0 || current?.uid !== uid || (current.mode & GROUP_WRITE) !== 0;
}
