/** CONFIG: the settings of config.ts. */

import { helpSubcommand, type Subcommands, subcommand } from '../arguments/arguments.js';
import type { Client, SessionCommand } from '../client.js';
import type { SettingChange } from '../config/config.js';
import { wrongArity } from '../protocol/error-text.js';
import { withinMatchTime } from '../protocol/glob-pattern.js';
import { OK, RedisError, type Reply, ReplyMap } from '../protocol/reply.js';
import { sessionCommand } from './session-command.js';

type Handler = (client: Client, args: readonly Buffer[]) => Reply | Promise<Reply>;

function get({ server }: Client, args: readonly Buffer[]): Reply {
  return new ReplyMap(withinMatchTime(server, () => server.config.matching(args.slice(2))));
}

function set(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  if (args.length % 2 === 1) return wrongArity('config|set');
  const pairs: [string, string][] = [];
  for (let i = 2; i < args.length; i += 2) {
    const name = (args[i] as Buffer).toString().toLowerCase();
    pairs.push([name, (args[i + 1] as Buffer).toString()]);
  }
  return change(client, pairs);
}

/** Returns settings to the values with which the gateways have started. Redis lacks this subcommand. */
function unset(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  return change(
    client,
    args.slice(2).map((name) => [name.toString().toLowerCase(), null]),
  );
}

function change({ server }: Client, pairs: readonly SettingChange[]): Reply | Promise<Reply> {
  const problem = (server.group?.settings ?? server.config).setAll(pairs);
  // A lowered limit is enforced by this gateway, even if no client writes.
  if (pairs.some(([name]) => name.startsWith('maxmemory'))) server.sizeLimit?.activate();
  if (problem instanceof Promise) return problem.then(() => OK);
  return problem === undefined ? OK : new RedisError(`ERR ${problem}`);
}

function resetStatistics({ server }: Client): Reply {
  server.counters.reset();
  const { lookups } = server.backend;
  if (lookups !== undefined) lookups.hits = lookups.misses = 0;
  for (const entry of server.table.entries) entry.resetMetrics();
  return OK;
}

const SUBCOMMANDS: Subcommands<Handler> = {
  GET: [-3, get],
  SET: [-4, set],
  UNSET: [-3, unset],
  RESETSTAT: [2, resetStatistics],
  REWRITE: [2, () => new RedisError('ERR The server is running without a config file')],
  HELP: helpSubcommand('CONFIG', [
    'GET <pattern> -- Return parameters matching the glob-like <pattern> and their values.',
    'SET <directive> <value> -- Set the configuration <directive> to <value>.',
    'UNSET <directive> [<directive> ...] -- Return to the value of the flag, or to the default.',
    'RESETSTAT -- Reset statistics reported by the INFO command.',
  ]),
};

export const CONFIG_COMMANDS: readonly SessionCommand[] = [
  {
    ...sessionCommand('config', -2, ['admin', 'noscript', 'loading', 'stale'], (client, args) => {
      client.handshake.hasSentConfig = true;
      return subcommand('config', SUBCOMMANDS, args)(client, args);
    }),
    subcommands: SUBCOMMANDS,
  },
];
