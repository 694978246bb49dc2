/**
 * Reflinks on the real disk. A reflink is a file of its own that shares blocks with its source until either is written,
 * as on XFS, Btrfs and ZFS. Node can make one only on Linux.
 */

import { closeSync, constants, copyFileSync, fstatSync, unlinkSync } from 'node:fs';
import type { FileAccess } from '../base/env.js';
import { createFile, linkTo } from './hand-over.js';
import { applyAccess, creationMode } from './node-access.js';
import { FILE_MODE } from './node-file.js';
import { HAS_DESCRIPTOR_PATHS } from './platform/files.js';

/**
 * Implements `Fs.reflink`. Node gives the new file the mode and the owner of its source. This function therefore
 * creates the file first, as for any copy, has Node fill it through the descriptor, and then sets its access back.
 * @throws system errors
 */
export function reflink(from: string, to: string, limit: FileAccess | undefined): boolean {
  if (!HAS_DESCRIPTOR_PATHS) return false;
  const flags = constants.O_RDWR | constants.O_CREAT | constants.O_EXCL;
  const descriptor = createFile(to, flags, creationMode(to, FILE_MODE, limit), limit);
  try {
    const { mode, uid, gid } = fstatSync(descriptor);
    copyFileSync(from, linkTo(descriptor), constants.COPYFILE_FICLONE_FORCE);
    applyAccess(descriptor, fstatSync(descriptor), { mode: mode & 0o777, uid, gid });
    return true;
  } catch {
    // File systems refuse with many different errors. If the disk has failed, the caller's copy reports that.
  } finally {
    closeSync(descriptor);
  }
  unlinkSync(to);
  return false;
}
