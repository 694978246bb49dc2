/** WAITAOF, which makes the earlier writes of a client survive a power loss, whatever `appendfsync` says. */

import { arg, countArg, positionArg } from '../arguments/data-arguments.js';
import { timeoutArg } from '../arguments/timeout-argument.js';
import { ALL_KEYS } from '../backend.js';
import type { Client, SessionCommand } from '../client.js';
import { NOT_POSITIVE } from '../protocol/error-text.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import { sessionCommand } from './session-command.js';

const WAIT = Buffer.from('wait');
const BAD_LOCAL = new RedisError('ERR value is out of range, value must between 0 and 1');
/** The reply inside a transaction or a script, whose writes are not committed yet. */
const NOTHING_SYNCED: Reply = [0, 0];

function checkArguments(args: readonly Buffer[], nowMs: number): void {
  if (![0, 1].includes(positionArg(args, 1))) throw BAD_LOCAL;
  countArg(args, 2, 0, NOT_POSITIVE);
  timeoutArg(args, 3, 'milliseconds', nowMs);
}

async function syncAndCount(client: Client, waitArgs: readonly Buffer[]): Promise<Reply> {
  const { server } = client;
  const { backend } = server;
  // Writes may still be pending. An embedded key count waits for all of them, and a cluster runs a client's closures in
  // order.
  if (backend.updateAtOnce === undefined) await backend.update([], () => undefined, client);
  else await backend.update(ALL_KEYS, (view) => view.size(0), client);
  await server.save();
  // A replica syncs a write before it acknowledges it, so WAIT already gives the count.
  const wait = server.table.find(WAIT)?.command as SessionCommand;
  return [1, await wait.run(client, waitArgs)];
}

function waitAof(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  checkArguments(args, client.server.clock.nowMs());
  if (client.lastCommand === 'exec') return NOTHING_SYNCED;
  return syncAndCount(client, [WAIT, Buffer.from(arg(args, 2)), Buffer.from(arg(args, 3))]);
}

export const WAIT_AOF_COMMAND: SessionCommand = {
  ...sessionCommand('waitaof', 4, [], waitAof),
  runInScript: ({ server }, args) => {
    checkArguments(args, server.clock.nowMs());
    return NOTHING_SYNCED;
  },
};
