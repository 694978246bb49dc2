/** COMMAND: the table of commands, as clients read it. */

import { categoriesOf } from '../acl/categories.js';
import { helpSubcommand, type Subcommands, subcommand, word } from '../arguments/arguments.js';
import type { CommandCaller, SessionCommand } from '../client.js';
import type { TableEntry } from '../command-table.js';
import type { CommandSpec } from '../command.js';
import { keySpecsOf, keysWithFlags, type KeySpec } from '../key-access.js';
import { SYNTAX_ERROR } from '../protocol/error-text.js';
import { MatchBudget, withinMatchTime } from '../protocol/glob-pattern.js';
import { RedisError, type Reply, ReplyMap, ReplySet, SimpleString } from '../protocol/reply.js';
import { scriptableCommand } from './session-command.js';

type Handler = (client: CommandCaller, args: readonly Buffer[]) => Reply;

/** The ten fields of Redis 7. */
function infoOf({ command }: TableEntry): Reply {
  const { name, arity, flags, keys } = command;
  return [
    name,
    arity,
    // Redis hides this flag, too.
    new ReplySet(flags.filter((flag) => flag !== 'may_replicate').map(simple)),
    ...keys,
    new ReplySet(categoriesOf(name).map((category) => new SimpleString(`@${category}`))),
    new ReplySet([]),
    new ReplySet(keySpecsOf(command).map(keySpecReply)),
    new ReplySet([]),
  ];
}

function keySpecReply({ flags, first, last, step }: KeySpec): Reply {
  return new ReplyMap([
    ['flags', new ReplySet(flags.map(simple))],
    [
      'begin_search',
      new ReplyMap([
        ['type', 'index'],
        ['spec', new ReplyMap([['index', first]])],
      ]),
    ],
    [
      'find_keys',
      new ReplyMap([
        ['type', 'range'],
        [
          'spec',
          new ReplyMap([
            ['lastkey', last < 0 ? last : last - first],
            ['keystep', step],
            ['limit', 0],
          ]),
        ],
      ]),
    ],
  ]);
}

function simple(text: string): SimpleString {
  return new SimpleString(text);
}

function named(client: CommandCaller, args: readonly Buffer[]): (TableEntry | undefined)[] {
  return args.length === 2
    ? [...client.server.table.entries]
    : args.slice(2).map((name) => client.server.table.find(name));
}

function info(client: CommandCaller, args: readonly Buffer[]): Reply {
  return named(client, args).map((entry) => (entry === undefined ? null : infoOf(entry)));
}

function docs(client: CommandCaller, args: readonly Buffer[]): Reply {
  const known = named(client, args).filter((entry) => entry !== undefined);
  return new ReplyMap(
    known.map(({ command: { name, summary, since, group } }) => [
      name,
      new ReplyMap([
        ['summary', summary],
        ['since', since],
        ['group', group],
      ]),
    ]),
  );
}

/** Its own name, and those of its subcommands, such as `config|get`. */
function namesOf({ name, subcommands = {} }: CommandSpec): string[] {
  return [name, ...Object.keys(subcommands).map((sub) => `${name}|${sub.toLowerCase()}`)];
}

function list(client: CommandCaller, args: readonly Buffer[]): Reply {
  let names = client.server.table.entries.flatMap(({ command }) => namesOf(command));
  if (args.length > 2) {
    if (args.length !== 5 || word(args[2]) !== 'FILTERBY') return SYNTAX_ERROR;
    const value = args[4] as Buffer;
    const text = value.toString('latin1').toLowerCase();
    switch (word(args[3])) {
      case 'PATTERN': {
        const [pattern, budget] = [Buffer.from(text), new MatchBudget()];
        names = withinMatchTime(client.server, () =>
          names.filter((name) => budget.matches(pattern, Buffer.from(name))),
        );
        break;
      }
      case 'ACLCAT':
        names = names.filter((name) => categoriesOf(name).includes(text));
        break;
      case 'MODULE':
        names = [];
        break;
      default:
        return SYNTAX_ERROR;
    }
  }
  return names;
}

/** @throws RedisError unless the arguments are a call of a command with keys */
function keysOfCall(client: CommandCaller, args: readonly Buffer[]): ReturnType<typeof keysWithFlags> {
  const call = args.slice(2);
  const entry = client.server.table.find(call[0] as Buffer);
  if (entry === undefined) throw new RedisError('ERR Invalid command specified');
  if (entry.command.keys[0] === 0 && entry.command.findKeys === undefined) {
    throw new RedisError('ERR The command has no key arguments');
  }
  if (call.length < entry.argsMin || call.length > entry.argsMax) {
    throw new RedisError('ERR Invalid number of arguments specified for command');
  }
  return keysWithFlags(entry.command, call);
}

function getKeys(client: CommandCaller, args: readonly Buffer[]): Reply {
  return keysOfCall(client, args).map(([key]) => key);
}

function getKeysAndFlags(client: CommandCaller, args: readonly Buffer[]): Reply {
  return keysOfCall(client, args).map(([key, flags]) => [key, new ReplySet(flags.map(simple))]);
}

const SUBCOMMANDS: Subcommands<Handler> = {
  COUNT: [2, ({ server }) => server.table.entries.length],
  INFO: [-2, info],
  DOCS: [-2, docs],
  LIST: [-2, list],
  GETKEYS: [-3, getKeys],
  GETKEYSANDFLAGS: [-3, getKeysAndFlags],
  HELP: helpSubcommand('COMMAND', [
    '(no subcommand) -- Return details about all commands.',
    'COUNT -- Return the total number of commands in this server.',
    'LIST [FILTERBY (ACLCAT|PATTERN|MODULE) <value>] -- Return the names of commands.',
    'INFO [<command-name> ...] -- Return details about commands.',
    'DOCS [<command-name> ...] -- Return documentation of commands.',
    'GETKEYS <full-command> -- Return the keys from a full command.',
    'GETKEYSANDFLAGS <full-command> -- Return the keys and what the command does with them.',
  ]),
};

export const COMMAND_COMMANDS: readonly SessionCommand[] = [
  {
    ...scriptableCommand('command', -1, ['loading', 'stale'], (client, args) =>
      args.length === 1
        ? client.server.table.entries.map(infoOf)
        : subcommand('command', SUBCOMMANDS, args)(client, args),
    ),
    subcommands: SUBCOMMANDS,
  },
];
