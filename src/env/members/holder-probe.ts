/** Finds out whether the lock of a workdir has a living holder, without competing for the lock. */

import { connect } from 'node:net';
import type { Host } from '../../base/env.js';
import { holderOf } from '../lock/directory-lock.js';
import { socketLockName } from '../lock/socket-lock.js';
import { HAS_ABSTRACT_SOCKETS } from '../platform/sockets.js';
import { errnoOf } from '../system-error.js';

/**
 * Implements `MemberSite.isHolderAlive`. On Linux it probes the lock's abstract socket, because the LOCK file cannot
 * show the end of a holder in a worker thread or in another container. `workdir` is a real path.
 */
export function isHolderAlive(workdir: string, host: Host): Promise<boolean> {
  if (!HAS_ABSTRACT_SOCKETS) return Promise.resolve(holderOf(workdir, host) !== undefined);
  return new Promise((resolve) => {
    const socket = connect(socketLockName(workdir), () => {
      socket.destroy();
      resolve(true);
    });
    // A holder accepts no connection while it replays the WAL, so its backlog may be full.
    socket.on('error', (error) => resolve(errnoOf(error) === 'EAGAIN'));
  });
}
