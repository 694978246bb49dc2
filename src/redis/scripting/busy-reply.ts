/** The replies that other clients get while a slow script is paused (slow-scripts.ts). */

import { word } from '../arguments/arguments.js';
import type { Client, Entry } from '../client.js';
import { OK, RedisError, type Reply, ReplyMap } from '../protocol/reply.js';
import { statsReply } from './functions/function-subcommands.js';
import type { SlowScripts } from './slow-scripts.js';

const BUSY_SCRIPT = busyError('SCRIPT');
const BUSY_FUNCTION = busyError('FUNCTION');

/**
 * Returns the reply for a command that arrives during a pause, or undefined if it may run normally. Requires
 * `slow.isPaused`.
 */
export function busyReply(slow: SlowScripts, client: Client, entry: Entry, args: readonly Buffer[]): Reply | undefined {
  const { transaction } = client;
  if (slow.isPausedFor(client)) return undefined;
  const control = args.length === 2 && !transaction.isOpen ? controlReply(slow, entry, word(args[1])) : undefined;
  if (control !== undefined) return control;
  if (!slow.isBusy || entry.command.flags.includes('allow_busy')) return undefined;
  const busy = slow.pausedRuns[0]?.call === undefined ? BUSY_SCRIPT : BUSY_FUNCTION;
  entry.rejected++;
  if (entry.name === 'exec') return transaction.abort(busy);
  if (transaction.isOpen) transaction.isBroken = true;
  return busy;
}

/** Answers SCRIPT KILL while a script is paused, and FUNCTION KILL and FUNCTION STATS while a function is paused. */
function controlReply(slow: SlowScripts, { name }: Entry, subcommand: string): Reply | undefined {
  const runs = slow.pausedRuns.filter(({ call }) => name === (call ? 'function' : 'script'));
  const [first] = runs;
  if (first !== undefined && subcommand === 'KILL') {
    slow.kill(runs);
    return OK;
  }
  if (first?.call === undefined || subcommand !== 'STATS') return undefined;
  const running = new ReplyMap([
    ['name', first.call.name],
    ['command', first.call.args],
    ['duration_ms', Math.round(first.spentMs)],
  ]);
  return statsReply(running, first.call.counts);
}

function busyError(command: string): RedisError {
  return new RedisError(`BUSY Redis is busy running a script. You can only call ${command} KILL or SHUTDOWN NOSAVE.`);
}
