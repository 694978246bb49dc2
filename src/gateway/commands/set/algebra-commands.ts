/** SINTER, SUNION, SDIFF, their STORE forms, and SINTERCARD. */
import { COUNT_NONE, COUNT_VALUES } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import { numKeysAt } from '../../key-positions.js';
import { EVENT_GENERIC } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { RedisError, type Reply, ReplySet } from '../../reply.js';
import { inIntsetOrder, MemberTable } from '../../types/table/member-table.js';
import { difference, intersection, union } from '../../types/table/set-algebra.js';
import { ALL_ARGUMENTS, GROW, keyCommand, NO_KEYS, READ } from '../command-specs.js';
import { arg, clamp, integerArg, isWord, SYNTAX_ERROR } from '../data-arguments.js';
import { collectNames } from '../table/reply-size.js';
import { saveTable } from '../table/table-changes.js';

type Operation = (sets: readonly MemberTable[]) => Iterable<Uint8Array>;

const NO_KEY_COUNT = new RedisError('ERR numkeys should be greater than 0');
const BAD_LIMIT = new RedisError("ERR LIMIT can't be negative");

function setsOf(keyspace: Keyspace, keys: readonly Buffer[]): MemberTable[] {
  return keys.map((key) => MemberTable.open(keyspace, key, 'set'));
}

function store(
  keyspace: Keyspace,
  args: readonly Buffer[],
  operation: Operation,
  event: string,
): Reply {
  const key = arg(args, 1);
  const sets = setsOf(keyspace, args.slice(2));
  keyspace.view.counting = COUNT_NONE;
  const existed = keyspace.has(key);
  const target = new MemberTable(keyspace.replace(key, 'set'));
  for (const member of operation(sets)) target.add(member);
  if (target.size > 0) saveTable(keyspace, key, target, event);
  else if (existed) keyspace.notify(EVENT_GENERIC, 'del', key);
  return target.size;
}

function sintercard(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const end = 2 + clamp(integerArg(args, 1, NO_KEY_COUNT));
  if (end <= 2) throw NO_KEY_COUNT;
  if (end > args.length) {
    throw new RedisError("ERR Number of keys can't be greater than number of args");
  }
  let limit = 0;
  for (let i = end; i < args.length; i += 2) {
    if (!isWord(arg(args, i), 'limit') || i + 1 === args.length) throw SYNTAX_ERROR;
    limit = clamp(integerArg(args, i + 1, BAD_LIMIT));
    if (limit < 0) throw BAD_LIMIT;
  }
  let count = 0;
  for (const _member of intersection(setsOf(keyspace, args.slice(2, end)))) {
    if (++count === limit) break;
  }
  return count;
}

/** A command and its STORE form. */
function bothForms(name: string, what: string, operation: Operation): KeyCommand[] {
  const stored = `${name}store`;
  const get: KeyCommand['run'] = (keyspace, args) =>
    new ReplySet(inIntsetOrder(collectNames(operation(setsOf(keyspace, args.slice(1))))));
  const put: KeyCommand['run'] = (keyspace, args) => store(keyspace, args, operation, stored);
  return [
    keyCommand('set', name, -2, READ, ALL_ARGUMENTS, '1.0.0', `Get the ${what} of sets`, get),
    {
      ...keyCommand(
        'set',
        stored,
        -3,
        GROW,
        ALL_ARGUMENTS,
        '1.0.0',
        `Store the ${what} of sets`,
        put,
      ),
      counting: COUNT_VALUES,
    },
  ];
}

export const SET_ALGEBRA_COMMANDS: readonly KeyCommand[] = [
  ...bothForms('sinter', 'intersection', intersection),
  ...bothForms('sunion', 'union', union),
  ...bothForms('sdiff', 'difference', difference),
  {
    ...keyCommand(
      'set',
      'sintercard',
      -3,
      [...READ, 'movablekeys'],
      NO_KEYS,
      '7.0.0',
      'Count the intersection of sets',
      sintercard,
    ),
    findKeys: numKeysAt(1),
  },
];
