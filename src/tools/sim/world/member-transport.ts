/**
 * Connects simulated members to their owner, either through a Unix socket, or through a named pipe with the real
 * handshake.
 */

import type { Env, Net } from '../../../base/env.js';
import { IoError } from '../../../base/errors.js';
import { OWNER_SOCKET_NAME } from '../../../base/member-site.js';
import { OwnerPipe, type PipeEnv } from '../../../env/members/owner-pipe.js';
import type { Transport } from '../../../env/members/transport.js';

const DIAL_MS = 60_000;

export function simTransport(
  env: Env & { readonly net: Net },
  workdir: string,
  hasPipes: boolean,
): Pick<Transport, 'listen' | 'dial' | 'isOwnerless'> {
  const net = env.net as PipeEnv['net'];
  if (!hasPipes) {
    const path = env.fs.join(workdir, OWNER_SOCKET_NAME);
    return {
      listen: (accept) => net.listen({ path }, undefined, accept),
      dial: (open) => net.dial({ path }, undefined, DIAL_MS, open),
      isOwnerless: () => refusesAll(net, [path]),
    };
  }
  // Every process id counts as reused, so members also dial the pipes of dead owners.
  const machine = { pathOf: (name: string) => `/pipe/${name}`, processExists: () => true };
  const pipe = new OwnerPipe({ ...env, ...machine, net, pid: env.host.pid }, workdir);
  return {
    listen: (accept) => pipe.listen(accept),
    dial: (open) => pipe.dial(open),
    isOwnerless: () => refusesAll(net, pipe.paths()),
  };
}

async function refusesAll(net: PipeEnv['net'], paths: readonly string[]): Promise<boolean> {
  const ignore = (): void => undefined;
  for (const path of paths) {
    try {
      await net.dial({ path }, undefined, DIAL_MS, (connection) => {
        connection.destroy();
        return { onData: ignore, onDrain: ignore, onEnd: ignore, onClose: ignore };
      });
      return false;
    } catch (error) {
      if (!(error instanceof IoError) || error.errno !== 'ECONNREFUSED') return false;
    }
  }
  return true;
}
