/**
 * EVAL in its four forms, and SCRIPT. SCRIPT is a data command, too, so that it keeps its place among the others in
 * MULTI.
 */

import { helpSubcommand, subcommand, type Subcommands, word } from '../arguments/arguments.js';
import { arg, positionArg } from '../arguments/data-arguments.js';
import type { CommandFlag, DataCommand, KeyCommand } from '../command.js';
import { keyCommand, NO_KEYS } from '../commands/command-specs.js';
import { numKeysAt } from '../key-positions.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { OK, RedisError, type Reply } from '../protocol/reply.js';
import { Invocation } from './invocation.js';
import { type Scripts, SHA_DIGITS } from './scripts.js';

export type Handler = (scripts: Scripts, keyspace: Keyspace, args: readonly Buffer[]) => Reply;

const NO_SCRIPT = new RedisError('NOSCRIPT No matching script. Please use EVAL.');
const NO_INTERPRETER = new RedisError('ERR this gateway was started without Lua');
export const WRITING_SCRIPT = new RedisError('ERR Can not execute a script with write flag using *_ro command.');
export const FIRST_KEY = 3;
const EVAL_FLAGS: readonly CommandFlag[] = ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'movablekeys'];

function evaluate(isBySha: boolean, isReadOnly: boolean): Handler {
  return (scripts, keyspace, args) => {
    const given = arg(args, 1);
    if (isBySha && given.length !== SHA_DIGITS) throw NO_SCRIPT;
    const end = endOfKeys(args);
    const invocation = scripts.once(args, () => {
      const script = isBySha ? scripts.find(given) : scripts.add(keyspace, given);
      if (script === undefined) throw NO_SCRIPT;
      return new Invocation(script);
    });
    const hasNoWrites = invocation.script.flags?.includes('no-writes');
    if (isReadOnly && hasNoWrites === false) throw WRITING_SCRIPT;
    const keys = args.slice(FIRST_KEY, end);
    return scripts.engine.run(keyspace, invocation, keys, args.slice(end), hasNoWrites ?? isReadOnly);
  };
}

export function endOfKeys(args: readonly Buffer[]): number {
  const end = FIRST_KEY + positionArg(args, 2);
  if (end > args.length) throw new RedisError("ERR Number of keys can't be greater than number of args");
  if (end < FIRST_KEY) throw new RedisError("ERR Number of keys can't be negative");
  return end;
}

function flush(scripts: Scripts, _keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length > 3 || (args.length === 3 && !['SYNC', 'ASYNC'].includes(word(args[2])))) {
    return new RedisError('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
  }
  scripts.flush();
  return OK;
}

function debug(mode: string): Reply {
  if (mode === 'NO') return OK;
  if (mode !== 'YES' && mode !== 'SYNC') return new RedisError('ERR Use SCRIPT DEBUG YES/SYNC/NO');
  return new RedisError('ERR SCRIPT DEBUG is not supported by nokv: there is no debugger; use redis.log');
}

const SCRIPT: Subcommands<Handler> = {
  LOAD: [3, (scripts, keyspace, args) => scripts.load(keyspace, arg(args, 2)).sha],
  EXISTS: [-3, (scripts, _keyspace, args) => args.slice(2).map((sha) => Number(scripts.find(sha) !== undefined))],
  FLUSH: [-2, flush],
  // While there is a script to kill, busy-reply.ts answers.
  KILL: [2, () => new RedisError('NOTBUSY No scripts in execution right now.')],
  DEBUG: [3, (_scripts, _keyspace, args) => debug(word(args[2]))],
  HELP: helpSubcommand('SCRIPT', [
    'EXISTS <sha1> [<sha1> ...] -- Tell which of the scripts are in the cache.',
    'FLUSH [ASYNC|SYNC] -- Empty the cache.',
    'KILL -- End the script that is running, and undo its writes.',
    'LOAD <script> -- Put a script into the cache without running it.',
  ]),
};

const script: Handler = (scripts, keyspace, args) =>
  scripts.once(args, () => subcommand('script', SCRIPT, args)(scripts, keyspace, args));

/** Without `scripts` the commands are listed, and refuse to run. */
export function scriptCommands(scripts: Scripts | undefined): DataCommand[] {
  return [
    invokingCommand(scripts, 'eval', evaluate(false, false)),
    invokingCommand(scripts, 'evalsha', evaluate(true, false)),
    invokingCommand(scripts, 'eval_ro', evaluate(false, true)),
    invokingCommand(scripts, 'evalsha_ro', evaluate(true, true)),
    {
      ...keyCommand('script', -2, ['noscript'], NO_KEYS, bound(scripts, script)),
      subcommands: SCRIPT,
    },
  ];
}

/** Binds a command to the scripts of a gateway. Without them, the command returns an error. */
export function bound(scripts: Scripts | undefined, run: Handler): KeyCommand['run'] {
  return (keyspace, args) => (scripts === undefined ? NO_INTERPRETER : run(scripts, keyspace, args));
}

/** Defines a form of EVAL or FCALL. */
export function invokingCommand(scripts: Scripts | undefined, name: string, run: Handler): KeyCommand {
  const flags = [name.endsWith('_ro') ? 'readonly' : 'may_replicate', ...EVAL_FLAGS] as const;
  return { ...keyCommand(name, -3, flags, NO_KEYS, bound(scripts, run)), findKeys: numKeysAt(2) };
}
