/**
 * Opens the head file of a shared workdir (library/multi-process/head.ts). Members keep it open across takeovers, so
 * NoKV never deletes it, and replaces it only if it is unusable. No symbolic link is followed.
 */

import { randomUUID } from 'node:crypto';
import { closeSync, constants, fchmodSync, fchownSync, fstatSync, lstatSync, openSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import type { FsFile, HeadFile } from '../../base/env.js';
import { DRAFT_PREFIX } from '../../base/files/marker-names.js';
import { HEAD_NAME } from '../../base/member-site.js';
import { removeIfThere } from '../lock/workdir-socket.js';
import { NodeFile } from '../node-file.js';
import { isFileAt } from '../platform/files.js';
import { errnoOf, toIoError } from '../system-error.js';
import { admitWriters } from './writer-access.js';

const SAFELY = constants.O_NOFOLLOW | constants.O_NONBLOCK;

/** Implements `MemberSite.openHead`. */
export function openHead(workdir: string): FsFile | undefined {
  const path = join(workdir, HEAD_NAME);
  try {
    // A read-only member asks before each read while there is no head, and a failed `open` would cost an exception.
    if (lstatSync(path, { throwIfNoEntry: false })?.isFile() !== true) return undefined;
    return new NodeFile(path, openSync(path, constants.O_RDONLY | SAFELY));
  } catch (error) {
    throw toIoError('open', path, error);
  }
}

/** Implements `OwnerSite.createHead`. */
export function createHead(workdir: string): HeadFile {
  const path = join(workdir, HEAD_NAME);
  try {
    const descriptor = openExisting(path) ?? replace(workdir, path);
    return Object.assign(new NodeFile(path, descriptor), {
      isDisplaced: () => isDisplaced(path, descriptor),
    });
  } catch (error) {
    throw toIoError('open', path, error);
  }
}

function isDisplaced(path: string, descriptor: number): boolean {
  try {
    return !isFileAt(path, descriptor);
  } catch (error) {
    throw toIoError('stat', path, error);
  }
}

function openExisting(path: string): number | undefined {
  // Windows has no O_NOFOLLOW.
  if (lstatSync(path, { throwIfNoEntry: false })?.isFile() !== true) return undefined;
  let descriptor: number;
  try {
    descriptor = openSync(path, constants.O_RDWR | SAFELY);
  } catch (error) {
    if (/^(ENOENT|ELOOP|EMLINK|ENXIO|EACCES|EPERM)$/.test(errnoOf(error) ?? '')) return undefined;
    throw error;
  }
  const found = fstatSync(descriptor);
  // A file with a second name may be the head of a hard-linked copy of the workdir, or any file of root.
  if (found.isFile() && found.nlink === 1) return descriptor;
  closeSync(descriptor);
  return undefined;
}

/**
 * Windows refuses to replace a file that members have open, but lets that file move. They treat a missing head like an
 * empty one.
 */
function renameOver(draft: string, path: string): void {
  try {
    renameSync(draft, path);
  } catch (error) {
    if (errnoOf(error) !== 'EPERM' || lstatSync(path).isDirectory()) throw error;
    const old = `${draft}-old`;
    renameSync(path, old);
    renameSync(draft, path);
    removeIfThere(old);
  }
}

function replace(workdir: string, path: string): number {
  const draft = join(workdir, DRAFT_PREFIX + randomUUID());
  const descriptor = openSync(draft, constants.O_RDWR | constants.O_CREAT | constants.O_EXCL, 0o600);
  try {
    // The head reveals no data, and read-only members of other users need it.
    fchmodSync(descriptor, 0o444 | admitWriters(workdir, (uid, gid) => fchownSync(descriptor, uid, gid)));
    renameOver(draft, path);
    return descriptor;
  } catch (error) {
    closeSync(descriptor);
    removeIfThere(draft);
    throw error;
  }
}
