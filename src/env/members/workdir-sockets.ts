/**
 * The Unix sockets in a shared workdir.
 *
 * A thread cannot set the umask, which decides the permissions of a new socket. A socket is therefore bound in a
 * private directory, gets its owner and its permissions there, and only then moves to its name. Node does not know that
 * name, so it leaves the file behind when the process exits. Connections to it are then refused.
 *
 * The path of a socket has about 100 bytes at most. A longer one is reached through an open descriptor of its directory
 * on Linux, and through a temporary symbolic link elsewhere.
 */

import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fstatSync,
  lchownSync,
  lstatSync,
  mkdtempSync,
  openSync,
  renameSync,
  rmdirSync,
  type Stats,
  symlinkSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import type { Listener } from '../../base/env.js';
import { hasCode, IoError } from '../../base/errors.js';
import { ignoreLockFiles } from '../lock/git-ignore.js';
import { removeIfThere } from '../lock/workdir-socket.js';
import { SOCKET_PATH_BYTES_MAX } from '../platform/sockets.js';
import { errnoOf, toIoError } from '../system-error.js';
import { admitWriters } from './writer-access.js';

/** The lock removes its own drafts after seconds, so the private directories have another prefix. */
export const SOCKET_DRAFT_PREFIX = 'LOCK.draft-';

const OTHER_WRITERS = 0o022;

export type Closable = Pick<Listener, 'close'>;

/**
 * Calls `listen` with a path to bind, and publishes that socket under `name`. It replaces a socket of that name.
 * @throws (rejects) IoError
 */
export async function publishSocket(
  workdir: string,
  name: string,
  listen: (path: string) => Promise<Closable>,
): Promise<Closable> {
  const path = join(workdir, name);
  let listener: Closable | undefined;
  ignoreLockFiles(workdir);
  try {
    await atDraft(workdir, async (socket, refusal) => {
      listener = await listen(socket);
      try {
        // No connection has been accepted yet, because that takes a turn of the event loop.
        if (refusal !== undefined && (lstatSync(socket).mode & OTHER_WRITERS) !== 0) throw refusal;
        const mode = admitWriters(workdir, (uid, gid) => lchownSync(socket, uid, gid));
        chmodSync(socket, mode);
        renameSync(socket, path);
      } catch (error) {
        await listener.close();
        throw error;
      }
    });
  } catch (error) {
    throw toIoError('listen', path, error);
  }
  const { ino } = lstatSync(path, { throwIfNoEntry: false }) ?? {};
  return {
    close: async () => {
      // The listener stops first, so that a hard link never becomes the only name of a live socket (owner-socket.ts).
      const closing = listener?.close();
      // The workdir may have been replaced, and the name may then be the socket of another database.
      if (lstatSync(path, { throwIfNoEntry: false })?.ino === ino) removeIfThere(path);
      await closing;
    },
  };
}

/**
 * Calls `use` with a path in a private directory. A full disk has no block for that directory, although a socket needs
 * none, and the database must still open. If no other user can write the workdir, the path then lies in the workdir
 * itself, and `use` must throw `refusal` if the umask admits other users to the socket.
 */
async function atDraft(
  workdir: string,
  use: (socket: string, refusal: Error | undefined) => Promise<void>,
): Promise<void> {
  let draft: string;
  try {
    draft = mkdtempSync(join(workdir, SOCKET_DRAFT_PREFIX));
  } catch (error) {
    const refusal = toIoError('listen', workdir, error);
    return inDirectory(workdir, (directory, descriptor) => {
      const { uid, mode } = fstatSync(descriptor);
      const isPrivate = uid === process.geteuid?.() && (mode & OTHER_WRITERS) === 0;
      if (!hasCode(refusal, 'NOKV_NO_SPACE') || !isPrivate) throw refusal;
      return use(join(directory, SOCKET_DRAFT_PREFIX + randomUUID()), refusal);
    });
  }
  try {
    await inDirectory(draft, (directory, descriptor) => {
      mustBeOwn(descriptor, draft);
      // Node removes the bound path when the listener closes, so the name must be one that no other directory has.
      return use(join(directory, `${basename(draft)}.socket`), undefined);
    });
  } finally {
    removeDraft(draft);
  }
}

/** The workdir's owner may have replaced the private directory with one of its own. */
function mustBeOwn(descriptor: number, path: string): void {
  if (fstatSync(descriptor).uid !== process.geteuid?.()) throw new IoError({ op: 'listen', path, errno: 'EPERM' });
  // The umask may have taken away even the owner's permissions.
  fchmodSync(descriptor, 0o700);
}

function removeDraft(draft: string): void {
  try {
    rmdirSync(draft);
  } catch (error) {
    // The owner removes it later (presence.ts).
    if (errnoOf(error) === undefined) throw error;
  }
}

/**
 * Calls `connect` with a short path of the socket `name`. @throws (rejects) IoError; ENOENT if the name is no socket,
 * such as a link
 */
export async function atSocket<T>(workdir: string, name: string, connect: (path: string) => Promise<T>): Promise<T> {
  const path = join(workdir, name);
  try {
    if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() !== true) {
      throw new IoError({ op: 'connect', path, errno: 'ENOENT' });
    }
    if (Buffer.byteLength(path) <= SOCKET_PATH_BYTES_MAX) return await connect(path);
    return await inDirectory(workdir, (directory) => connect(join(directory, name)));
  } catch (error) {
    throw error instanceof IoError
      ? new IoError({ op: 'connect', path, errno: error.errno })
      : toIoError('connect', path, error);
  }
}

/** Calls `use` with a short path of the directory. On Linux, no other process can redirect that path. */
async function inDirectory<T>(directory: string, use: (short: string, descriptor: number) => Promise<T>): Promise<T> {
  const descriptor = openSync(directory, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  try {
    const byDescriptor = `/proc/self/fd/${descriptor}`;
    return await (existsSync(byDescriptor)
      ? use(byDescriptor, descriptor)
      : throughLink(directory, (short) => use(short, descriptor)));
  } finally {
    closeSync(descriptor);
  }
}

/** The temporary directory of a macOS user has a long path, so the link lies in /tmp. */
export async function throughLink<T>(directory: string, use: (short: string) => Promise<T>): Promise<T> {
  const place = mkdtempSync('/tmp/nokv-');
  const link = join(place, 'd');
  try {
    symlinkSync(directory, link);
    return await use(link);
  } finally {
    removeIfThere(link);
    rmdirSync(place);
  }
}

/** Returns undefined after any system error. It follows no link. */
export function statOf(path: string): Stats | undefined {
  try {
    return lstatSync(path);
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    return undefined;
  }
}
