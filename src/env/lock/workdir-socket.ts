/**
 * A Unix socket in the workdir at which the holder of its lock listens (Linux). Containers that share a directory see neither
 * each other's pids nor the abstract sockets of each other's network, but any process of the machine can connect to this
 * one as long as the holder lives, and is refused afterwards: the file of a dead process stays, and nobody answers.
 *
 * Node removes the file that a server was bound to when the process ends, so that it would be missing after a process that
 * ended without closing, as after somebody who deleted it by hand. So it has its name from a rename, of which Node knows nothing.
 *
 * The system takes socket paths of 107 bytes. Longer ones go through an open descriptor of the directory.
 */
import { randomUUID } from 'node:crypto';
import { closeSync, constants, openSync, renameSync, unlinkSync } from 'node:fs';
import { connect, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { bindSocket } from './socket-lock.js';
import { errnoOf } from '../system-error.js';

const PATH_BYTES_MAX = 107;
const NAME_PATTERN = /^LOCK\.socket-[0-9a-f]{8}$/;

/** Is it the name of such a socket? Names come from a file that anybody may have written. */
export function isSocketName(name: string): boolean {
  return NAME_PATTERN.test(name);
}

/** A socket that is listened at. */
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
    const draft = `LOCK.new-${id}`;
    let server: Server | undefined;
    try {
      server = atShortPath(directory, draft, bindSocket);
      if (server === undefined) return undefined;
      renameSync(join(directory, draft), join(directory, name));
      return new WorkdirSocket(directory, name, server);
    } catch {
      // Node's permission model, or a directory that may not be read.
      server?.close();
      return undefined;
    }
  }

  /** Removes the file, too. Once only. */
  close(): void {
    this.#server.close();
    removeSocket(this.#path);
  }
}

/** Of a dead holder, or one that ends. */
export function removeSocket(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    // Somebody removed it by hand.
    if (errnoOf(error) === undefined) throw error;
  }
}

/** listening: somebody lives there. refused: nobody does any more. unknown: no such file, or no right to connect. */
export type SocketAnswer = 'listening' | 'refused' | 'unknown';

/** Calls `tell` once, in a later turn of the event loop. */
export function askSocket(
  directory: string,
  name: string,
  tell: (answer: SocketAnswer) => void,
): void {
  let socket: Socket;
  try {
    socket = atShortPath(directory, name, (path) => connect(path));
  } catch {
    tell('unknown');
    return;
  }
  socket.on('connect', () => {
    socket.destroy();
    tell('listening');
  });
  socket.on('error', (error) => {
    const errno = errnoOf(error);
    // EAGAIN: more wait there than the system keeps, because the holder is busy or stopped.
    if (errno === 'EAGAIN') tell('listening');
    else tell(errno === 'ECONNREFUSED' ? 'refused' : 'unknown');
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
