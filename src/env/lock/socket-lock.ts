/**
 * A lock that the kernel releases when the process ends: a listening Unix socket in Linux's abstract namespace, where a
 * name exists only while its socket is open. It covers one network namespace, so it does not work between containers.
 *
 * `listen` with `exclusive` binds synchronously, even in a cluster worker, and `listening` shows the result at once.
 * The error arrives only later, so the reason for a failure is determined by binding a second, unique name.
 */

import { createHash, randomUUID } from 'node:crypto';
import { createServer } from 'node:net';
import type { Server } from 'node:net';
import { HAS_ABSTRACT_SOCKETS } from '../platform/locks.js';

/** 'held': another socket has the name. 'unavailable': this platform or sandbox has no such sockets. */
export type SocketLock = Server | 'held' | 'unavailable';

/** Returns the abstract name on which the holder of a directory's lock listens. */
export function socketLockName(realPath: string): string {
  return `\0nokv-${createHash('sha256').update(realPath).digest('hex').slice(0, 40)}`;
}

/** Tries to take the lock of a directory, given by its real path. */
export function trySocketLock(realPath: string): SocketLock {
  if (!HAS_ABSTRACT_SOCKETS) return 'unavailable';
  const server = bindSocket(socketLockName(realPath));
  if (server !== undefined) return server;
  const probe = bindSocket(`\0nokv-probe-${randomUUID()}`);
  if (probe === undefined) return 'unavailable';
  probe.close();
  return 'held';
}

/** A listening server that does not keep the process alive, or undefined. */
export function bindSocket(path: string): Server | undefined {
  const server = createServer((socket) => socket.destroy());
  server.on('error', () => undefined);
  server.listen({ path, exclusive: true });
  if (!server.listening) return undefined;
  server.unref();
  return server;
}
