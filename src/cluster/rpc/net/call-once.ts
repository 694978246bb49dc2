/** Sends one request over a connection of its own. Stores use this for their rare admin requests to other stores. */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { addressOf } from '../address.js';
import type { Request, RpcResponse } from '../messages/calls.js';
import type { CallerIdentity } from './caller.js';
import { ClientConnection } from './client-connection.js';
import { TurnOutbox } from './turn-outbox.js';

/** @throws (rejects) as openCaller; NokvError NOKV_TIMEOUT if no response arrives within `request.leftMs` */
export async function callOnce(
  env: Env,
  address: string,
  identity: CallerIdentity,
  request: Request,
): Promise<RpcResponse> {
  const outbox = new TurnOutbox(env.clock);
  const ignore = (): undefined => undefined;
  const connection = await ClientConnection.open(env, outbox, addressOf(address), identity, ignore);
  const close = (reason?: Error): void => {
    connection.caller.close(reason);
  };
  const timer = env.clock.setTimer(request.leftMs, () => {
    close(new NokvError('NOKV_TIMEOUT', `Cannot reach ${address}: it did not respond in time`));
  });
  try {
    if (!connection.isOpen) throw new NokvError('NOKV_IO', `Cannot reach ${address}: it closed the connection`);
    return await new Promise<RpcResponse>((onResponse, onConnectionLost) => {
      connection.send({ request: () => request, onResponse, onConnectionLost });
    });
  } finally {
    timer.cancel();
    close();
  }
}
