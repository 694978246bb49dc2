/**
 * The definition of a command: its COMMAND entry and its implementation. There are two kinds. Data commands access
 * nothing but a Keyspace, so they behave the same alone and in MULTI, embedded and on a cluster. Session commands
 * (HELLO, MULTI, CLIENT, INFO ...) access the connection (client.ts).
 *
 * `args[0]` is the name as the client sent it. The arguments point into the connection's input buffer, so anything that
 * must outlive the command has to be copied.
 */

import type { Subcommands } from './arguments/arguments.js';
import { type Backend, COUNT_NONE, type Counting } from './backend.js';
import type { Keyspace } from './keyspace/keyspace.js';
import type { StepwiseRead } from './large-reads/large-read.js';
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
  /**
   * Returns all keys of a call, for commands that `keys` cannot describe. Returns none if the arguments are invalid.
   */
  readonly findKeys?: (args: readonly Buffer[]) => Buffer[];
  readonly group: CommandGroup;
  /** One sentence, for COMMAND DOCS and `nokv redis compat`. */
  readonly summary: string;
  /** The Redis version that introduced the command. */
  readonly since: string;
  /** The form in which the command runs if it reads too much for one turn of the event loop. */
  readonly inSteps?: StepwiseRead;
}

export interface KeyCommand extends CommandSpec {
  readonly kind: 'keys';
  readonly counting: Counting;
  /** Runs the command. It must be synchronous and have no side effects outside the keyspace. Throws RedisError. */
  run(keyspace: Keyspace, args: readonly Buffer[]): Reply;
}

export interface KeyspaceCommand extends CommandSpec {
  readonly kind: 'keyspace';
  /**
   * An asynchronous variant of `run` that is used outside transactions, so that a long command does not block other
   * clients. `args` remain valid while it runs. It runs after the earlier commands of `client`, and may stop early once
   * that is closed.
   */
  readonly runSlowly?: (
    backend: Backend,
    db: number,
    args: readonly Buffer[],
    random: () => number,
    client: { readonly isClosed: boolean },
  ) => Promise<Reply> | undefined;
  /** See KeyCommand.run. */
  run(keyspace: Keyspace, args: readonly Buffer[]): Reply;
}

export type DataCommand = KeyCommand | KeyspaceCommand;

/** A command of a transaction or script, for code that runs only the data commands and so needs no client. */
export type ClosureCommand = DataCommand | (CommandSpec & { readonly kind: 'session' });

/** Runs a data command. @throws RedisError if it fails before its first write, and AbortedError if it fails after it */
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

export const isEval = ({ group, name }: CommandSpec): boolean => group === 'scripting' && name.startsWith('eval');

/** True for the commands that run Lua code. */
export const isScript = (command: CommandSpec): boolean =>
  isEval(command) || (command.group === 'scripting' && command.name.startsWith('fcall'));
