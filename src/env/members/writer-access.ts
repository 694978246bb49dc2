/** Decides who may use the sockets and write the head file of a shared workdir: exactly the users who may write that directory. */
import { statSync } from 'node:fs';
import { errnoOf } from '../system-error.js';

const STICKY = 0o1000;

/**
 * Gives a new file the workdir's owner and group, as far as this process may, and returns the permission bits of its writers. `chown` must
 * change that file, and must not follow a link. It throws system errors.
 */
export function admitWriters(workdir: string, chown: (uid: number, gid: number) => void): number {
  const { uid, gid, mode } = statSync(workdir);
  const tryChown = (user: number): boolean => {
    try {
      chown(user, gid);
      return true;
    } catch (error) {
      if (errnoOf(error) === undefined) throw error;
      return false;
    }
  };
  // Only root may give a file away, but its owner may choose among its own groups.
  const hasGroup = tryChown(uid) || tryChown(-1);
  // In a sticky directory such as /tmp, other users can add files, but cannot change the database.
  const all = (mode & 0o022) === 0o022 && (mode & STICKY) === 0 ? 0o066 : 0;
  return 0o600 | (hasGroup && (mode & 0o020) !== 0 ? 0o060 : 0) | all;
}
