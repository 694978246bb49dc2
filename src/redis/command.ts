/**
 * What a command is: its entry in COMMAND, and how it runs. Two kinds: data commands see keys and values through a
 * keyspace and nothing else, so they run alike alone, in MULTI, embedded and in a cluster; connection commands (HELLO,
 * MULTI, CLIENT, INFO ...) see the session (session.ts).
 *
 * `args[0]` is the name as the client wrote it. Arguments lie in the connection's input until the command returned:
 * what must live longer is copied (a view copies what it is given).
 */
import { type Backend, COUNT_NONE, type Counting } from './backend.js';
import type { Subcommands } from './commands/arguments.js';
import type { Keyspace } from './keyspace/keyspace.js';
import { AbortedError, RedisError, type Reply } from './protocol/reply.js';

export type CommandGroup =
  | 'connection'
  | 'generic'
  | 'string'
  | 'bitmap'
  | 'hash'
  | 'list'
  | 'set'
  | 'sorted-set'
  | 'stream'
  | 'geo'
  | 'hyperloglog'
  | 'pubsub'
  | 'scripting'
  | 'transactions'
  | 'server';

/** Redis' own flag words, as COMMAND INFO lists them. */
export type CommandFlag =
  | 'write'
  | 'readonly'
  | 'denyoom'
  | 'admin'
  | 'fast'
  | 'noscript'
  | 'loading'
  | 'stale'
  | 'no_auth'
  | 'skip_monitor'
  | 'skip_slowlog'
  | 'allow_busy'
  | 'no_async_loading'
  | 'blocking'
  | 'movablekeys'
  | 'pubsub'
  | 'may_replicate'
  | 'no_mandatory_keys'
  | 'no_multi';

export interface CommandSpec {
  /** Lower case. */
  readonly name: string;
  /** Number of arguments with the name; negative: at least that many. */
  readonly arity: number;
  /** Lets MULTI and scripts refuse a bad subcommand before it runs. */
  readonly subcommands?: Subcommands<unknown>;
  readonly flags: readonly CommandFlag[];
  /** Where the keys are, as COMMAND says it: [0, 0, 0] for none; last -1 is the last argument. */
  readonly keys: readonly [first: number, last: number, step: number];
  /** All keys of a call, where `keys` cannot say it. None for bad arguments. */
  readonly findKeys?: (args: readonly Buffer[]) => Buffer[];
  readonly group: CommandGroup;
  /** One sentence, for COMMAND DOCS and `nokv redis compat`. */
  readonly summary: string;
  /** Version of Redis that has it first. */
  readonly since: string;
}

export interface KeyCommand extends CommandSpec {
  readonly kind: 'keys';
  readonly counting: Counting;
  /** Synchronous, without effects but through the keyspace; throws RedisError. */
  run(keyspace: Keyspace, args: readonly Buffer[]): Reply;
}

export interface KeyspaceCommand extends CommandSpec {
  readonly kind: 'keyspace';
  /**
   * As `run`, alone and not in a transaction, where it may take long: others are served meanwhile. `args` stay as they are.
   * It may end early when nobody waits any more (`isWanted`).
   */
  readonly runSlowly?: (
    backend: Backend,
    db: number,
    args: readonly Buffer[],
    random: () => number,
    isWanted: () => boolean,
  ) => Promise<Reply> | undefined;
  /** As KeyCommand.run. */
  run(keyspace: Keyspace, args: readonly Buffer[]): Reply;
}

export type DataCommand = KeyCommand | KeyspaceCommand;

/** @throws RedisError when it has changed nothing, else AbortedError */
export function runData(command: DataCommand, keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const { writes } = keyspace;
  keyspace.view.counting = command.kind === 'keys' ? command.counting : COUNT_NONE;
  keyspace.view.onCommand?.(command.flags);
  try {
    return command.run(keyspace, args);
  } catch (error) {
    if (error instanceof RedisError && keyspace.writes !== writes) throw new AbortedError(error);
    throw error;
  }
}
