/** Decides whether a client may run or queue a command now. The checks are in the same order as in Redis. */

import { subcommandError, subcommandFault } from '../arguments/arguments.js';
import type { Client, Entry } from '../client.js';
import { isDeniedWhenFull, OUT_OF_MEMORY } from '../commands/size-admission.js';
import { ASTRAY, NOAUTH, shown, wrongArity } from '../protocol/error-text.js';
import { RedisError } from '../protocol/reply.js';

const FOR_SUBSCRIBERS = /^([ps]?(un)?subscribe|ping|quit|reset)$/;
const WITH_SUBCOMMANDS =
  /^(acl|client|command|config|function|latency|memory|module|object|pubsub|script|slowlog|xgroup|xinfo)$/;
/** To Redis a monitor is a kind of replica. */
const MONITOR_ON_KEYS = new RedisError("ERR Replica can't interact with the keyspace");

export function refusalOf(client: Client, entry: Entry, args: readonly Buffer[]): RedisError | undefined {
  const { command } = entry;
  const isQueued = client.transaction.isOpen;
  if (args.length < entry.argsMin || args.length > entry.argsMax) return wrongArity(entry.name);
  const fault = isQueued ? subcommandFault(command.subcommands, args) : undefined;
  if (fault !== undefined) return subcommandError(entry.name, fault, args);
  if (!client.isAuthenticated && !entry.isForStrangers) return NOAUTH;
  const denial = client.guard?.rights.denialOf(command, args);
  if (denial !== undefined) return denial;
  if (client.isAstray && command.kind !== 'session') return ASTRAY;
  if (entry.isForbiddenInMulti && isQueued && !entry.isAboutTransaction) {
    return new RedisError('ERR Command not allowed inside a transaction');
  }
  if (client.server.sizeLimit?.isFull === true && isDeniedWhenFull(client, entry)) return OUT_OF_MEMORY;
  if (client.isOnlyListening && !FOR_SUBSCRIBERS.test(entry.name)) return notForSubscribers(entry, args);
  if (command.kind === 'session') return isQueued ? command.refuse?.(client, args) : undefined;
  return client.server.monitors.has(client) ? MONITOR_ON_KEYS : undefined;
}

function notForSubscribers({ name }: Entry, [, second]: readonly Buffer[]): RedisError {
  const hasSubcommand = second !== undefined && WITH_SUBCOMMANDS.test(name);
  const full = hasSubcommand ? `${name}|${shown(second, 32).toLowerCase()}` : name;
  return new RedisError(
    `ERR Can't execute '${full}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`,
  );
}
