/** FCALL, FCALL_RO and FUNCTION. See docs/guides/redis-scripts.md. */
import { OUT_OF_MEMORY } from '../../cache/admission.js';
import type { DataCommand, KeyCommand } from '../../command.js';
import { subcommand, word } from '../../commands/arguments.js';
import { keyCommand, NO_KEYS } from '../../commands/command-specs.js';
import { arg, parseInteger } from '../../commands/data-arguments.js';
import { numKeysAt } from '../../key-positions.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { RedisError, type Reply } from '../../protocol/reply.js';
import { Invocation } from '../invocation.js';
import {
  endOfKeys,
  EVAL_FLAGS,
  FIRST_KEY,
  NO_INTERPRETER,
  WRITING_SCRIPT,
} from '../script-commands.js';
import type { Scripts } from '../scripts.js';
import { FUNCTION_SUBCOMMANDS } from './function-subcommands.js';
import { type FunctionCall, type LibraryCode, nameOf } from './library.js';
import { readCode, readCounts, readFunction } from './library-rows.js';

type Run = (scripts: Scripts, keyspace: Keyspace, args: readonly Buffer[]) => Reply;

function fcall(isReadOnly: boolean): Run {
  return (scripts, keyspace, args) => {
    const call = findCall(keyspace, args);
    if (parseInteger(arg(args, 2)) === undefined)
      throw new RedisError('ERR Bad number of keys provided');
    const end = endOfKeys(args);
    const hasNoWrites = call.flags.includes('no-writes');
    if (isReadOnly && !hasNoWrites) throw WRITING_SCRIPT;
    const invocation = scripts.once(args, () => new Invocation(call));
    // Each run on a cluster finds the function at its own snapshot.
    invocation.script = call;
    const keys = args.slice(FIRST_KEY, end);
    return scripts.engine.run(keyspace, invocation, keys, args.slice(end), hasNoWrites);
  };
}

function findCall(keyspace: Keyspace, args: readonly Buffer[]): FunctionCall {
  const found = readFunction(keyspace, nameOf(arg(args, 1)));
  if (found === undefined) throw new RedisError('ERR Function not found');
  const { name, flags, library, sha } = found;
  return {
    name,
    flags,
    library,
    sha,
    args,
    readCode: (): LibraryCode => {
      const [text] = readCode(keyspace, [library]);
      return { name: library, sha, text: text as Uint8Array };
    },
    readCounts: () => readCounts(keyspace),
  };
}

const manage: Run = (scripts, keyspace, args) => {
  const run = subcommand('function', FUNCTION_SUBCOMMANDS, args);
  const addsData = ['LOAD', 'RESTORE'].includes(word(args[1]));
  if (addsData && scripts.engine.server.sizeLimit?.isFull === true) return OUT_OF_MEMORY;
  return run(scripts, keyspace, args);
};

/** Without `scripts` the commands are listed, and refuse to run. */
export function functionCommands(scripts: Scripts | undefined): DataCommand[] {
  const bound =
    (run: Run): KeyCommand['run'] =>
    (keyspace, args) =>
      scripts === undefined ? NO_INTERPRETER : run(scripts, keyspace, args);
  const callCommand = (name: string, isReadOnly: boolean, summary: string): KeyCommand => {
    const flags = [isReadOnly ? 'readonly' : 'may_replicate', ...EVAL_FLAGS] as const;
    return {
      ...keyCommand(
        'scripting',
        name,
        -3,
        flags,
        NO_KEYS,
        '7.0.0',
        summary,
        bound(fcall(isReadOnly)),
      ),
      findKeys: numKeysAt(2),
    };
  };
  const summary = 'Loads, lists and deletes function libraries.';
  return [
    callCommand('fcall', false, 'Runs a function.'),
    callCommand('fcall_ro', true, 'Runs a function that only reads.'),
    {
      // The flag `may_replicate` makes the periodic sync cover a load, and makes CLIENT PAUSE WRITE hold it.
      ...keyCommand(
        'scripting',
        'function',
        -2,
        ['noscript', 'may_replicate'],
        NO_KEYS,
        '7.0.0',
        summary,
        bound(manage),
      ),
      subcommands: FUNCTION_SUBCOMMANDS,
    },
  ];
}
