/**
 * The listeners of a shared workdir on the real machine, which are either Unix sockets in the workdir or named pipes.
 */

import { closeSync, openSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Env, Host, MemberSite, OwnerSite } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { LOCK_NAME } from '../../base/files/marker-names.js';
import { readLockRecord } from '../lock/lock-file.js';
import { holderState, isOtherBoot, processExists } from '../lock/lock-record.js';
import { bindSocket } from '../lock/socket-lock.js';
import { removeIfThere } from '../lock/workdir-socket.js';
import { NodeNet } from '../net/node-net.js';
import { NodeClock } from '../node-clock.js';
import { NodeRandom } from '../node-random.js';
import { HAS_NAMED_PIPES, IS_REFUSAL_PROOF, pipePath } from '../platform/sockets.js';
import { clearTimeout, setTimeout } from '../real-timers.js';
import { toIoError } from '../system-error.js';
import { OwnerPipe } from './owner-pipe.js';
import { atOwnerSocket, publishOwnerSocket } from './owner-socket.js';
import { atSocket, type Closable, publishSocket } from './workdir-sockets.js';

/** A connection to a socket is accepted or refused at once, so this only bounds a thread that is blocked. */
const DIAL_MS = 60_000;
/** A probe waits this long for a busy pipe, whose listener then counts as alive. */
const PROBE_MS = 1000;

export interface Transport extends Pick<MemberSite, 'dial' | 'isOwnerless'>, Pick<OwnerSite, 'listen'> {
  readonly workdir: string;
  /**
   * Starts a listener that closes every connection at once, and gives it a name in the workdir. @throws (rejects)
   * IoError
   */
  publish(name: string): Promise<Closable>;
  /** True if there is proof that the listener which the process `pid` has published has ended. */
  isDead(name: string, pid: number): Promise<boolean>;
  /** Like `isDead`, but it may miss a death rather than wait for a listener. */
  isSweepable(name: string, pid: number): Promise<boolean>;
}

type TransportEnv = Pick<Env, 'fs' | 'host' | 'log'>;

export function openTransport(workdir: string, env: TransportEnv): Transport {
  return HAS_NAMED_PIPES ? overPipes(workdir, env) : overSockets(workdir, env);
}

function overSockets(workdir: string, { host, log }: TransportEnv): Transport {
  const net = new NodeNet(log);
  const isDead = (name: string, pid: number): Promise<boolean> =>
    provesEnd(atSocket(workdir, name, probe), () => !processExists(pid));
  return {
    workdir,
    listen: (accept) => publishOwnerSocket(workdir, log, (path) => net.listen({ path }, undefined, accept)),
    dial: (open) =>
      atOwnerSocket(workdir, (path) =>
        net.dial({ path }, undefined, DIAL_MS, (connection) => {
          connection.unref?.();
          return open(connection);
        }),
      ),
    isOwnerless: () => provesEnd(atOwnerSocket(workdir, probe), () => hasNoLocalHolder(workdir, host)),
    publish: (name) => publishSocket(workdir, name, (path) => bind(workdir, path)),
    isDead,
    isSweepable: isDead,
  };
}

/**
 * A holder with another boot id cannot listen on this machine, whatever its host name is. That of a Mac changes with
 * its network.
 */
function hasNoLocalHolder(workdir: string, host: Host): boolean {
  const record = readLockRecord(join(workdir, LOCK_NAME));
  return record === undefined || isOtherBoot(record, host) || holderState(record, host) === 'dead';
}

function overPipes(workdir: string, { fs, log }: TransportEnv): Transport {
  // The application's Env may have a seeded generator or a frozen clock.
  const real = { clock: new NodeClock(), random: new NodeRandom(), net: new NodeNet(log) };
  const owner = new OwnerPipe({ fs, pid: process.pid, pathOf: pipePath, processExists, ...real }, workdir);
  const pathOf = (name: string): string => pipePath(`nokv-${name}`);
  const isGone = (path: string): Promise<boolean> => provesEnd(probe(path), () => false);
  return {
    workdir,
    listen: (accept) => owner.listen(accept),
    dial: (open) => owner.dial(open),
    isOwnerless: async () => (await Promise.all(owner.paths().map(isGone))).every(Boolean),
    publish: async (name) => {
      // The pipe must exist before its file, or the owner could sweep that file away.
      const listener = await bind(workdir, pathOf(name));
      const file = join(workdir, name);
      try {
        closeSync(openSync(file, 'wx'));
      } catch (error) {
        await listener.close();
        throw toIoError('listen', file, error);
      }
      return { close: () => listener.close().then(() => removeIfThere(file)) };
    },
    // A stranger may have taken the name of a dead process's pipe.
    isDead: async (name, pid) => !processExists(pid) || (await isGone(pathOf(name))),
    // The wait for the busy pipe of a blocked member cannot be cancelled, and would keep the owner's thread from
    // ending.
    isSweepable: (_name, pid) => Promise.resolve(!processExists(pid)),
  };
}

function bind(workdir: string, path: string): Promise<Closable> {
  const server = bindSocket(path);
  if (server === undefined) return Promise.reject(new IoError({ op: 'listen', path: workdir, errno: 'ENOTSUP' }));
  return Promise.resolve({ close: () => Promise.resolve(void server.close()) });
}

/** Resolves if a listener accepts a connection or is busy. @throws (rejects) IoError */
function probe(path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const leave = (): void => resolve(void socket.destroy());
    const socket = connect(path, leave);
    const timer = HAS_NAMED_PIPES ? setTimeout(leave, PROBE_MS) : undefined;
    socket.on('close', () => clearTimeout(timer));
    socket.on('error', (error) => reject(toIoError('connect', path, error)));
  });
}

/**
 * True if a probe proves that its listener has ended. A stopped listener's backlog may be full, and another user's
 * listener may be forbidden. Where a full backlog causes a refusal too, the listener's process must also have ended.
 */
async function provesEnd(probing: Promise<void>, hasProcessEnded: () => boolean): Promise<boolean> {
  try {
    await probing;
    return false;
  } catch (error) {
    if (!(error instanceof IoError)) return false;
    if (error.errno !== 'ECONNREFUSED') return error.errno === 'ENOENT';
    return IS_REFUSAL_PROOF || hasProcessEnded();
  }
}
