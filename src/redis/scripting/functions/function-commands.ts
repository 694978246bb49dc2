/** FCALL, FCALL_RO and FUNCTION. See docs/guides/redis-scripts.md. */

import { subcommand, word } from '../../arguments/arguments.js';
import { arg, parseInteger } from '../../arguments/data-arguments.js';
import type { DataCommand } from '../../command.js';
import { keyCommand, NO_KEYS } from '../../commands/command-specs.js';
import { OUT_OF_MEMORY } from '../../commands/size-admission.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { RedisError } from '../../protocol/reply.js';
import { Invocation } from '../invocation.js';
import { bound, endOfKeys, FIRST_KEY, type Handler, invokingCommand, WRITING_SCRIPT } from '../script-commands.js';
import type { Scripts } from '../scripts.js';
import { FUNCTION_SUBCOMMANDS } from './function-subcommands.js';
import { readCode, readCounts, readFunction } from './library-rows.js';
import { type FunctionCall, type LibraryCode, nameOf } from './library.js';

function fcall(isReadOnly: boolean): Handler {
  return (scripts, keyspace, args) => {
    const call = findCall(keyspace, args);
    if (parseInteger(arg(args, 2)) === undefined) throw new RedisError('ERR Bad number of keys provided');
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

const manage: Handler = (scripts, keyspace, args) => {
  const run = subcommand('function', FUNCTION_SUBCOMMANDS, args);
  const addsData = ['LOAD', 'RESTORE'].includes(word(args[1]));
  if (addsData && scripts.engine.server.sizeLimit?.isFull === true) return OUT_OF_MEMORY;
  return run(scripts, keyspace, args);
};

/** Without `scripts` the commands are listed, and refuse to run. */
export function functionCommands(scripts: Scripts | undefined): DataCommand[] {
  return [
    invokingCommand(scripts, 'fcall', fcall(false)),
    invokingCommand(scripts, 'fcall_ro', fcall(true)),
    {
      // The flag `may_replicate` makes the periodic sync cover a load, and makes CLIENT PAUSE WRITE hold it.
      ...keyCommand('function', -2, ['noscript', 'may_replicate'], NO_KEYS, bound(scripts, manage)),
      subcommands: FUNCTION_SUBCOMMANDS,
    },
  ];
}
