/**
 * The rule of `--own-user-only`: a node serves only the processes of the operating system's user that runs it, and
 * those of root. A node without a secret thereby keeps its rows as private as its workdir.
 */

import type { CallerCheck, Env, SocketOwners } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { ThrottledLog } from '../../base/throttled-log.js';

const ROOT_UID = 0;
/** The limit on log lines about refused callers per minute. */
const REFUSALS_LOGGED_MAX = 100;

export const CANNOT_TELL_USERS =
  'this system does not tell which user has opened a connection, so every user of this machine can read and change the data';

/** Resolves to undefined, after a warning in the log, if the system cannot tell the user of a connection. */
export async function ownUserCheck(env: Pick<Env, 'net' | 'log' | 'clock'>): Promise<CallerCheck | undefined> {
  const owners = await env.net?.socketOwners?.();
  if (owners === undefined) {
    env.log.write('warn', CANNOT_TELL_USERS, { hint: 'Give the nodes a secret' });
    return undefined;
  }
  const log = new ThrottledLog(env.log, env.clock, REFUSALS_LOGGED_MAX);
  return async (ends) => {
    const uid = await owners.ownerOf(ends);
    if (uid === owners.ownUid || uid === ROOT_UID) return undefined;
    // A check of the port closes its connection at once, so an unknown user is common.
    const level = uid === undefined ? 'info' : 'warn';
    log.write(String(uid), level, 'a local client was refused', { address: ends.remoteAddress, uid: uid ?? 'unknown' });
    return refusalOf(owners, uid);
  };
}

function refusalOf({ ownUid }: SocketOwners, uid: number | undefined): NokvError {
  const rule = `Cannot connect: the node serves only its own user (uid ${ownUid}) and root`;
  const hint =
    'Run the client as that user, or stop the nodes and repeat "nokv cluster up" or "nokv migrate run" with --let-everybody-in. ' +
    'To serve other machines, start the node with a secret instead of --own-user-only';
  return uid === undefined
    ? new NokvError('NOKV_BUSY', `${rule}, and has not found the user of this connection`, { hint, retryable: true })
    : new NokvError('NOKV_REFUSED', `${rule}, not uid ${uid}`, { hint });
}
