/**
 * Decides who may use the sockets and write the head file of a shared workdir: exactly the users who may write that
 * directory.
 */

import { statSync } from 'node:fs';
import { giveTo } from '../node-access.js';

const STICKY = 0o1000;

/**
 * Gives a new file the workdir's owner and group, as far as this process may, and returns the permission bits of its
 * writers. `chown` must change that file, and must not follow a link. It throws system errors.
 */
export function admitWriters(workdir: string, chown: (uid: number, gid: number) => void): number {
  const directory = statSync(workdir);
  const hasGroup = giveTo(directory, chown);
  // In a sticky directory such as /tmp, other users can add files, but cannot change the database.
  const writers = (directory.mode & STICKY) === 0 ? directory.mode & 0o022 : 0;
  if (writers === 0o022) return 0o666;
  return writers === 0o020 && hasGroup ? 0o660 : 0o600;
}
