/**
 * Each member that writes has a listener of its own, which has a name in the workdir (transport.ts). The listener
 * proves that the member lives while no owner runs. A socket proves that also to a process in another container.
 */

import { randomUUID } from 'node:crypto';
import { lstatSync, readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Listener } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { removeIfThere } from '../lock/workdir-socket.js';
import { errnoOf, toIoError } from '../system-error.js';
import { removeAtExit } from './exit-cleanup.js';
import type { Transport } from './transport.js';
import { SOCKET_DRAFT_PREFIX } from './workdir-sockets.js';

const NAME = /^LOCK\.member-(\d+)-[0-9a-f]{8}$/;
/**
 * From member protocol 4 on, a zero precedes the process id. The owner thus knows the protocol of a member that has not
 * connected, and release 0.10.0 still recognizes the name and reads the same id.
 */
const OWN_PREFIX = 'LOCK.member-0';
/**
 * Publishing a socket takes milliseconds. A process that has been stopped for this long in the middle of it gets an
 * error.
 */
const DRAFT_AGE_MS = 3_600_000;

/** Implements `MemberSite.announce`. */
export async function announce(transport: Transport): Promise<Pick<Listener, 'close'>> {
  const name = `${OWN_PREFIX}${process.pid}-${randomUUID().slice(0, 8)}`;
  const listener = await transport.publish(name);
  const keepSocket = removeAtExit(join(transport.workdir, name));
  return {
    close: () => {
      keepSocket();
      return listener.close();
    },
  };
}

/** Implements `MemberSite.livingMembers`. */
export async function livingMembers(transport: Transport): Promise<string[]> {
  return livingAmong(transport, namesIn(transport.workdir));
}

/** Implements `OwnerSite.hasOlderMember`. */
export async function hasOlderMember(transport: Transport): Promise<boolean> {
  const older = namesIn(transport.workdir).filter((name) => !name.startsWith(OWN_PREFIX));
  return (await livingAmong(transport, older)).length > 0;
}

async function livingAmong(transport: Transport, names: readonly string[]): Promise<string[]> {
  const living: string[] = [];
  for (const name of names) {
    const pid = NAME.exec(name)?.[1];
    if (pid !== undefined && !(await transport.isDead(name, Number(pid)))) living.push(`pid ${Number(pid)}`);
  }
  return living;
}

/** Implements `OwnerSite.sweep`. */
export async function sweep(transport: Transport): Promise<void> {
  const { workdir } = transport;
  try {
    for (const name of namesIn(workdir)) {
      const pid = NAME.exec(name)?.[1];
      if (pid !== undefined && (await transport.isSweepable(name, Number(pid)))) removeIfThere(join(workdir, name));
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
