/**
 * Gives what root creates to the user who could not use it otherwise. For any other user, these functions do nothing
 * extra. They throw system errors.
 *
 *  - A private copy goes to the owner and group of its source, but only in a directory of that owner, who could replace
 *    it anyway. Elsewhere, root may have chosen the place to keep the copy out of that user's reach.
 *  - An entry of a workdir goes to the owner and group of its directory (workdir-owner.ts). It is created as a draft
 *    and gets its name only afterwards, so a kill never leaves a file of the database that its user cannot open.
 *
 * That user may control the directories on the way, and could redirect a path with a link at any moment. The owner is
 * therefore changed through a descriptor, and the place of the opened file decides. For copies, callers pass paths
 * without symbolic links.
 */

import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmdirSync,
  type Stats,
  unlinkSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { FileAccess } from '../base/env.js';
import { DRAFT_PREFIX } from '../base/files/marker-names.js';
import { applyAccess, withEntry } from './node-access.js';
import { HAS_DESCRIPTOR_PATHS } from './platform/files.js';
import { errnoOf } from './system-error.js';
import { foreignWorkdirOf, inheritedAccess } from './workdir-owner.js';

/**
 * The errors of a path that is a link or has vanished, and of a file system that keeps no owners or does not trust
 * root.
 */
const IMPOSSIBLE = /^(ELOOP|EMLINK|ENOENT|ENOTDIR|ENXIO|EPERM|EACCES|EINVAL|ENOTSUP|EOPNOTSUPP|ENOSYS)$/;

/** The flag with which Linux opens an entry of any type without using it. Node has no constant for it. */
const O_PATH = 0o10000000;

const hasRootId = (): boolean => ifPossible(() => process.geteuid?.()) === 0;
/** Only a process that began as root is checked again, because it may give up its privileges. */
const WAS_ROOT = hasRootId();
const isRoot = (): boolean => WAS_ROOT && hasRootId();

const isWanted = (limit: FileAccess | undefined): limit is FileAccess =>
  limit !== undefined && (limit.uid > 0 || limit.gid > 0) && isRoot();

/**
 * True if a new copy in `directory` is handed over. A copy that stays root's changes only its group, so it is enough
 * that the directory belongs to that group.
 */
function isPlaceOf(directory: string, limit: FileAccess): boolean {
  const { uid, gid } = lstatSync(directory);
  return uid === limit.uid || (limit.uid === 0 && gid === limit.gid);
}

/**
 * Returns the bits of `mode` that the umask permits, or 0 if the umask is unknown. `process.umask()` is no alternative,
 * because it clears the umask for a moment, while other threads may create files.
 */
function withinUmask(mode: number): number {
  const status = HAS_DESCRIPTOR_PATHS ? ifPossible(() => readFileSync('/proc/self/status', 'latin1')) : undefined;
  return mode & ~parseInt(/^Umask:\s*(\d+)/m.exec(status ?? '')?.[1] ?? '777', 8);
}

/**
 * Changes the owner and the group, and then adds the group's bits of `mode`, as far as the limit allows. The entry
 * could not have those bits earlier, because they would have applied to the group of root.
 */
function changeOwner(descriptor: number, limit: FileAccess, mode: number): void {
  fchownSync(descriptor, limit.uid, limit.gid);
  const found = fstatSync(descriptor);
  const missing = mode & limit.mode & 0o070 & ~found.mode;
  if (missing !== 0 && found.gid === limit.gid) fchmodSync(descriptor, (found.mode & 0o7777) | missing);
}

/** Hands over a file that the caller has just created as a copy. */
export function handOverNew(descriptor: number, path: string, limit: FileAccess | undefined): void {
  if (!isWanted(limit)) return;
  ifPossible(() => {
    if (isPlaceOf(dirname(placeOf(descriptor, path)), limit)) changeOwner(descriptor, limit, withinUmask(0o666));
  });
}

/** Implements `Fs.handOver`. */
export function handOver(path: string, limit: FileAccess | undefined, groupMode = 0): void {
  if (!isWanted(limit)) return;
  withEntryOfRoot(path, constants.O_RDONLY, (descriptor, found) => {
    if ((found.isDirectory() || found.isFile()) && placeOf(descriptor, path) === resolve(path)) {
      changeOwner(descriptor, limit, groupMode);
    }
  });
}

/**
 * Creates a file and returns its descriptor. `flags` must include O_EXCL. The file is a private copy if it has a limit.
 */
export function createFile(path: string, flags: number, mode: number, limit?: FileAccess): number {
  const draft = limit === undefined ? draftFor(path) : undefined;
  const descriptor = openSync(draft ?? path, flags, mode);
  try {
    if (draft === undefined) {
      handOverNew(descriptor, path, limit);
    } else {
      handOverToDirectory(descriptor, draft);
      renameSync(draft, path);
    }
    return descriptor;
  } catch (error) {
    closeSync(descriptor);
    if (draft !== undefined) ifPossible(() => unlinkSync(draft));
    throw error;
  }
}

/** Creates one directory. It belongs to a private copy if it has a limit. */
export function createDirectory(path: string, mode: number, limit?: FileAccess): void {
  const draft = limit === undefined ? draftFor(path) : undefined;
  mkdirSync(draft ?? path, mode);
  if (draft === undefined) {
    if (isWanted(limit) && isPlaceOf(dirname(path), limit)) handOver(path, limit, withinUmask(0o777));
    return;
  }
  try {
    withEntryOfRoot(draft, constants.O_RDONLY | constants.O_DIRECTORY, (descriptor) => {
      // A directory with content is another one of root, which was renamed to the draft.
      if (readdirSync(HAS_DESCRIPTOR_PATHS ? linkTo(descriptor) : draft).length === 0) {
        handOverToDirectory(descriptor, draft);
      }
    });
    renameSync(draft, path);
  } catch (error) {
    ifPossible(() => rmdirSync(draft));
    throw error;
  }
}

/**
 * Gives an entry that the caller has just created to the owner and group of its directory. The lock uses it for its own
 * drafts.
 */
export function handOverToDirectory(descriptor: number, path: string): void {
  if (!isRoot()) return;
  ifPossible(() => {
    const found = fstatSync(descriptor);
    const access = inheritedAccess(found, dirname(placeOf(descriptor, path)));
    if (access !== undefined) applyAccess(descriptor, found, access);
  });
}

/**
 * Like `handOverToDirectory`, for a socket that the caller has just bound. It works only on Linux, which can open a
 * socket.
 */
export function handOverSocket(path: string): void {
  if (!HAS_DESCRIPTOR_PATHS || !isRoot()) return;
  withEntryOfRoot(path, O_PATH, (descriptor, found) => {
    const access = inheritedAccess(found, dirname(placeOf(descriptor, path)));
    if (access === undefined || !found.isSocket()) return;
    // Such a descriptor does not work with fchown.
    chownSync(linkTo(descriptor), access.uid, access.gid);
    chmodSync(linkTo(descriptor), access.mode);
  });
}

/**
 * True if a hard link would bring a file with the wrong owner or mode into another user's workdir. Root cannot hand
 * such a file over without giving away the source too, so the caller must copy it. `source` describes the file at
 * `from`.
 */
export function isForeignLink(from: string, source: Stats, to: string): boolean {
  const workdir = workdirToHandOver(to);
  if (workdir === undefined) return false;
  // A subdirectory such as `changes` keeps second names of the workdir's own files.
  if (dirname(resolve(to)) !== workdir && workdirToHandOver(from) === workdir) return false;
  return inheritedAccess(source, realpathSync(dirname(to))) !== undefined;
}

function workdirToHandOver(path: string): string | undefined {
  return isRoot() ? ifPossible(() => foreignWorkdirOf(path)) : undefined;
}

/**
 * Returns a temporary name for a new entry that must be handed over. If the entry exists, there is none, so that the
 * creation fails as usual. Only the holder of a workdir's lock creates entries, so the name is still free when the
 * draft is renamed. The exception is a directory that is nested in a workdir without belonging to it, such as another
 * workdir. If another process creates that directory first, the rename replaces the directory if it is still empty, and
 * otherwise fails with ENOTEMPTY.
 */
function draftFor(path: string): string | undefined {
  if (workdirToHandOver(path) === undefined) return undefined;
  if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) return undefined;
  return join(dirname(path), DRAFT_PREFIX + randomUUID());
}

/** Calls `work` with the opened entry, if it belongs to root and is neither kind of link. */
function withEntryOfRoot(path: string, flags: number, work: (descriptor: number, found: Stats) => void): void {
  ifPossible(() => {
    withEntry(path, flags, (descriptor, found) => {
      // A file with a second name may be a hard link to any file of root.
      if (found.uid === 0 && (found.isDirectory() || found.nlink === 1)) work(descriptor, found);
    });
  });
}

/** Returns a path that leads to the open file itself, whatever has happened to its name. Only Linux has such paths. */
export function linkTo(descriptor: number): string {
  return `/proc/self/fd/${descriptor}`;
}

/** Returns the real path of an open file. Only Linux tells it without resolving the path a second time. */
function placeOf(descriptor: number, path: string): string {
  return HAS_DESCRIPTOR_PATHS ? readlinkSync(linkTo(descriptor)) : realpathSync(path);
}

/** Returns undefined if the system refuses the work, or the permission model of Node or Deno does. */
function ifPossible<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    const { code, name } = error as NodeJS.ErrnoException;
    const isDenied = code === 'ERR_ACCESS_DENIED' || name === 'NotCapable';
    if (isDenied || IMPOSSIBLE.test(errnoOf(error) ?? '')) return undefined;
    throw error;
  }
}
