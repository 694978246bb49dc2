/** The commands of the gateway in one table, and how they compare with those of Redis. */

import type { Command } from './client.js';
import { CommandTable } from './command-table.js';
import type { DataCommand } from './command.js';
import { ACL_COMMAND } from './commands/acl.js';
import { CLIENT_COMMANDS } from './commands/client.js';
import { COMMAND_COMMANDS } from './commands/command-info.js';
import { CONFIG_COMMANDS } from './commands/config.js';
import { CONNECTION_COMMANDS } from './commands/connection.js';
import { INFO_COMMANDS } from './commands/info.js';
import type { MemoryMetrics } from './commands/memory-stats.js';
import { objectCommands } from './commands/object.js';
import { PUBSUB_COMMANDS } from './commands/pubsub.js';
import { PARTLY, reasonOf, redisCommands } from './commands/redis-commands.js';
import { SENTINEL_COMMANDS } from './commands/sentinel.js';
import { SERVER_COMMANDS } from './commands/server.js';
import { TRANSACTION_COMMANDS } from './commands/transactions.js';
import { WAIT_AOF_COMMAND } from './commands/wait-aof.js';
import { functionCommands } from './scripting/functions/function-commands.js';
import { scriptCommands } from './scripting/script-commands.js';
import type { Scripts } from './scripting/scripts.js';

/**
 * Builds the table from the built-in commands and `dataCommands`. The other parameters are needed only to run commands.
 */
export function commandTable(
  dataCommands: readonly DataCommand[],
  scripts?: Scripts,
  memory = (): MemoryMetrics => ({ rss: 0, heapUsed: 0, heapTotal: 0 }),
): CommandTable<Command> {
  return new CommandTable<Command>([
    ...dataCommands,
    ...scriptCommands(scripts),
    ...functionCommands(scripts),
    ...objectCommands(memory),
    ...CONNECTION_COMMANDS,
    ...TRANSACTION_COMMANDS,
    ...CLIENT_COMMANDS,
    ...COMMAND_COMMANDS,
    ...CONFIG_COMMANDS,
    ...INFO_COMMANDS,
    ...PUBSUB_COMMANDS,
    ...SENTINEL_COMMANDS,
    ...SERVER_COMMANDS,
    ACL_COMMAND,
    WAIT_AOF_COMMAND,
  ]);
}

/** Returns, for each Redis command that is not in the table, the reason why it is unsupported. */
export function missingCommands(table: CommandTable): ReadonlyMap<string, string> {
  const missing = redisCommands().filter(({ name }) => table.find(Buffer.from(name)) === undefined);
  return new Map(missing.map((command) => [command.name, reasonOf(command)]));
}

export interface Compatibility {
  readonly name: string;
  readonly group: string;
  readonly support: 'yes' | 'partly' | 'no';
  /** What is missing, or why it is; empty for `yes`. */
  readonly note: string;
}

/** Every command of Redis 7.4. */
export function compatibility(table: CommandTable): Compatibility[] {
  const missing = missingCommands(table);
  return redisCommands().map(({ name, group }) => {
    const reason = missing.get(name);
    if (reason !== undefined) return { name, group, support: 'no', note: reason };
    const partly = PARTLY[name];
    if (partly !== undefined) return { name, group, support: 'partly', note: partly };
    return { name, group, support: 'yes', note: '' };
  });
}
