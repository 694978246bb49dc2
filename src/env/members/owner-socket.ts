/**
 * The socket of the owner. A hard link, as `cp -al` makes it, could lead the members of one workdir to the owner of
 * another, which would store their writes in the wrong database. Members therefore refuse a socket with a second name.
 * The real owner replaces such a socket, so that its own members can still join.
 */

import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import type { Log } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { OWNER_SOCKET_NAME } from '../../base/member-site.js';
import { clearTimeout, setTimeout } from '../real-timers.js';
import { atSocket, type Closable, publishSocket, statOf } from './workdir-sockets.js';

const CHECK_MS = 1000;

/** Like `atSocket`. @throws (rejects) IoError; EMLINK if the socket has a second name */
export function atOwnerSocket<T>(workdir: string, connect: (path: string) => Promise<T>): Promise<T> {
  return atSocket(workdir, OWNER_SOCKET_NAME, (path) =>
    lstatSync(path).nlink > 1 ? Promise.reject(new IoError({ op: 'connect', path, errno: 'EMLINK' })) : connect(path),
  );
}

/**
 * Like `publishSocket`, and publishes a new socket whenever the current one has lost its name or gained a second one.
 * Open connections stay.
 */
export async function publishOwnerSocket(
  workdir: string,
  log: Log,
  listen: (path: string) => Promise<Closable>,
): Promise<Closable> {
  const publish = (): Promise<Closable> => publishSocket(workdir, OWNER_SOCKET_NAME, listen);
  const path = join(workdir, OWNER_SOCKET_NAME);
  let listener: Closable | undefined = await publish();
  const directory = statOf(workdir)?.ino;
  let misses = 0;
  const check = async (): Promise<void> => {
    const isInPlace = statOf(workdir)?.ino === directory;
    const names = statOf(path)?.nlink ?? 0;
    // A new socket would disturb a removal of the workdir that is in progress, so the name must be missing twice in a
    // row.
    misses = names === 0 ? misses + 1 : 0;
    if (isInPlace && listener !== undefined && (names === 1 || misses === 1)) return;
    await listener?.close();
    listener = undefined;
    // This owner must not listen in a directory that has replaced its workdir.
    if (isInPlace) listener = await publish();
  };
  let checking = Promise.resolve();
  const timer: NodeJS.Timeout = setTimeout(() => {
    timer.refresh();
    checking = checking.then(check).catch((error: unknown) => {
      log.write('warn', 'cannot replace the socket of the owner', { message: String(error) });
    });
  }, CHECK_MS).unref();
  return {
    close: async () => {
      clearTimeout(timer);
      await checking;
      await listener?.close();
    },
  };
}
