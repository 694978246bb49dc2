/**
 * A Unix socket in the workdir on which the lock holder listens (Linux). Containers that share a directory see neither
 * each other's pids nor abstract sockets, but any process on the machine can connect to this socket while the holder
 * lives. After the holder's death the file remains and connections are refused.
 *
 * Node removes a server's socket file when the process exits, which would look the same as a manual deletion. The
 * socket is therefore renamed after binding, so that Node does not know its final name.
 *
 * Socket paths are limited to 107 bytes. Longer paths are reached through an open descriptor of the directory.
 */

import { randomUUID } from 'node:crypto';
import { closeSync, constants, openSync, renameSync } from 'node:fs';
import { connect, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { DRAFT_PREFIX } from '../../base/files/marker-names.js';
import { handOverSocket } from '../hand-over.js';
import { deleteFile } from '../platform/deletion.js';
import { errnoOf } from '../system-error.js';
import { bindSocket } from './socket-lock.js';

const PATH_BYTES_MAX = 107;
const NAME_PATTERN = /^LOCK\.socket-[0-9a-f]{8}$/;

/** True for a valid socket name. Names come from the lock file, which is untrusted input. */
export function isSocketName(name: string): boolean {
  return NAME_PATTERN.test(name);
}

/** A listening socket in a workdir. */
export class WorkdirSocket {
  readonly name: string;
  readonly #path: string;
  readonly #server: Server;

  private constructor(directory: string, name: string, server: Server) {
    this.name = name;
    this.#path = join(directory, name);
    this.#server = server;
  }

  /** Listens; undefined where the file system, or a sandbox, has no sockets. Does not keep the process alive. */
  static open(directory: string): WorkdirSocket | undefined {
    const id = randomUUID().slice(0, 8);
    const name = `LOCK.socket-${id}`;
    const draft = DRAFT_PREFIX + id;
    let server: Server | undefined;
    try {
      server = atShortPath(directory, draft, bindSocket);
      if (server === undefined) return undefined;
      // Only a user who may write the socket can probe it.
      handOverSocket(join(directory, draft));
      renameSync(join(directory, draft), join(directory, name));
      return new WorkdirSocket(directory, name, server);
    } catch {
      // Node's permission model, or a directory that may not be read.
      server?.close();
      return undefined;
    }
  }

  /** Closes the socket and removes its file. Call it only once. */
  close(): void {
    this.#server.close();
    removeIfThere(this.#path);
  }
}

/** Removes a file of the lock, such as the socket of a holder that is dead or closing. */
export function removeIfThere(path: string): void {
  try {
    deleteFile(path);
  } catch (error) {
    // The file was removed manually.
    if (errnoOf(error) === undefined) throw error;
  }
}

/**
 * The result of a probe. `listening`: the holder lives. `refused`: it is dead. `unknown`: the file is missing or access
 * is denied.
 */
export type SocketAnswer = 'listening' | 'refused' | 'unknown';

/** Probes a socket, and calls `tell` once with the result in a later turn of the event loop. */
export function probeSocket(directory: string, name: string, onAnswer: (answer: SocketAnswer) => void): void {
  let socket: Socket;
  try {
    socket = atShortPath(directory, name, (path) => connect(path));
  } catch {
    onAnswer('unknown');
    return;
  }
  socket.on('connect', () => {
    socket.destroy();
    onAnswer('listening');
  });
  socket.on('error', (error) => {
    const errno = errnoOf(error);
    // EAGAIN means that the accept backlog is full, because the holder is busy or stopped.
    if (errno === 'EAGAIN') onAnswer('listening');
    else onAnswer(errno === 'ECONNREFUSED' ? 'refused' : 'unknown');
  });
}

/** Binding and connecting look the path up before they return. */
function atShortPath<T>(directory: string, name: string, call: (path: string) => T): T {
  const path = join(directory, name);
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return call(path);
  const descriptor = openSync(directory, constants.O_RDONLY);
  try {
    return call(`/proc/self/fd/${descriptor}/${name}`);
  } finally {
    closeSync(descriptor);
  }
}
