/**
 * Each member that writes listens on a socket of its own in the workdir, and closes every connection at once. The socket proves that the
 * member lives while no owner runs, also to a process in another container.
 */
import { randomUUID } from 'node:crypto';
import { lstatSync, readdirSync, rmdirSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Listener } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { bindSocket } from '../lock/socket-lock.js';
import { removeIfThere } from '../lock/workdir-socket.js';
import { errnoOf, toIoError } from '../system-error.js';
import { removeAtExit } from './exit-cleanup.js';
import { atSocket, SOCKET_DRAFT_PREFIX, publishSocket } from './workdir-sockets.js';

const NAME = /^LOCK\.member-(\d+)-[0-9a-f]{8}$/;
/** Publishing a socket takes milliseconds. A process that has been stopped for this long in the middle of it gets an error. */
const DRAFT_AGE_MS = 3_600_000;

/** Implements `MemberSite.announce`. */
export async function announce(workdir: string): Promise<Pick<Listener, 'close'>> {
  const name = `LOCK.member-${process.pid}-${randomUUID().slice(0, 8)}`;
  const listener = await publishSocket(workdir, name, (path) => {
    const server = bindSocket(path);
    if (server === undefined)
      return Promise.reject(new IoError({ op: 'listen', path: workdir, errno: 'ENOTSUP' }));
    return Promise.resolve({ close: () => Promise.resolve(void server.close()) });
  });
  const keepSocket = removeAtExit(join(workdir, name));
  return {
    close: () => {
      keepSocket();
      return listener.close();
    },
  };
}

/** Implements `MemberSite.livingMembers`. */
export async function livingMembers(workdir: string): Promise<string[]> {
  const living: string[] = [];
  for (const name of namesIn(workdir)) {
    const pid = NAME.exec(name)?.[1];
    if (pid !== undefined && !(await isDead(workdir, name))) living.push(`pid ${pid}`);
  }
  return living;
}

/** Implements `OwnerSite.sweep`. */
export async function sweep(workdir: string): Promise<void> {
  try {
    for (const name of namesIn(workdir)) {
      if (NAME.test(name) && (await isDead(workdir, name))) removeIfThere(join(workdir, name));
      else if (name.startsWith(SOCKET_DRAFT_PREFIX)) removeOldDraft(join(workdir, name), name);
    }
  } catch (error) {
    // The files are harmless, and the next sweep tries again.
    if (!(error instanceof IoError)) throw error;
  }
}

function removeOldDraft(path: string, name: string): void {
  try {
    const found = lstatSync(path);
    if (Date.now() - found.mtimeMs < DRAFT_AGE_MS) return;
    if (found.isSocket()) removeIfThere(path);
    if (!found.isDirectory()) return;
    removeIfThere(join(path, `${name}.socket`));
    rmdirSync(path);
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
  }
}

function namesIn(workdir: string): string[] {
  try {
    return readdirSync(workdir);
  } catch (error) {
    throw toIoError('list', workdir, error);
  }
}

/** Only a refusal proves death. A stopped member's backlog may be full, and another user's socket may be forbidden. */
async function isDead(workdir: string, name: string): Promise<boolean> {
  const probe = (path: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const socket = connect(path, () => resolve(void socket.destroy()));
      socket.on('error', reject);
    });
  try {
    await atSocket(workdir, name, probe);
    return false;
  } catch (error) {
    return error instanceof IoError && /^(ECONNREFUSED|ENOENT)$/.test(error.errno);
  }
}
