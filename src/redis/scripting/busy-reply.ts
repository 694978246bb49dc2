/** The replies that other clients get while a slow script is paused (slow-scripts.ts). */
import type { Client, Entry } from '../session/client.js';
import { word } from '../commands/arguments.js';
import { OK, RedisError, type Reply } from '../protocol/reply.js';
import type { SlowScripts } from './slow-scripts.js';

const BUSY = new RedisError(
  'BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.',
);

/** Returns the reply for a command that arrives during a pause, or undefined if it may run normally. Requires `slow.isPaused`. */
export function busyReply(
  slow: SlowScripts,
  client: Client,
  entry: Entry,
  args: readonly Buffer[],
): Reply | undefined {
  const { transaction } = client;
  if (slow.isPausedFor(client)) return undefined;
  if (
    entry.name === 'script' &&
    args.length === 2 &&
    word(args[1]) === 'KILL' &&
    !transaction.isOpen
  ) {
    slow.kill();
    return OK;
  }
  if (!slow.isBusy || entry.command.flags.includes('allow_busy')) return undefined;
  entry.rejected++;
  if (entry.name === 'exec') return transaction.abort(BUSY);
  if (transaction.isOpen) transaction.isBroken = true;
  return BUSY;
}
