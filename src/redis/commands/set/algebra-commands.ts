/** SINTER, SUNION, SDIFF, their STORE forms, and SINTERCARD. */

import { arg, countArg, isWord } from '../../arguments/data-arguments.js';
import { COUNT_NONE, COUNT_VALUES } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import { numKeysAt } from '../../key-positions.js';
import { EVENT_GENERIC } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { BAD_NUMKEYS, NEGATIVE_LIMIT, SYNTAX_ERROR } from '../../protocol/error-text.js';
import { RedisError, type Reply, ReplySet } from '../../protocol/reply.js';
import { inIntsetOrder, MemberTable } from '../../types/table/member-table.js';
import { difference, intersection, LEAST_SIZES, union } from '../../types/table/set-algebra.js';
import { ALL_ARGUMENTS, GROW, keyCommand, NO_KEYS, READ } from '../command-specs.js';
import { collectNames } from '../table/reply-size.js';
import { saveTable } from '../table/table-changes.js';

const OPERATIONS = { intersection, union, difference };
type Operation = keyof typeof OPERATIONS;

export function setsOf(keyspace: Keyspace, keys: readonly Buffer[]): MemberTable[] {
  return keys.map((key) => MemberTable.open(keyspace, key, 'set'));
}

function store(keyspace: Keyspace, args: readonly Buffer[], operation: Operation, event: string): Reply {
  const key = arg(args, 1);
  const sets = setsOf(keyspace, args.slice(2));
  keyspace.view.counting = COUNT_NONE;
  const existed = keyspace.has(key);
  const target = new MemberTable(keyspace.replace(key, 'set'));
  target.expectChanges(LEAST_SIZES[operation](sets.map(({ size }) => size)));
  const members = OPERATIONS[operation](sets);
  for (const member of target.isRemote ? readAhead(members, target) : members) target.add(member);
  if (target.size > 0) saveTable(keyspace, key, target, event);
  else if (existed) keyspace.notify(EVENT_GENERIC, 'del', key);
  return target.size;
}

/** On a cluster each fetch runs the command again, so writes before the last one are wasted. */
function readAhead(members: Iterable<Uint8Array>, target: MemberTable): Uint8Array[] {
  const all: Uint8Array[] = [];
  for (const member of members) target.expectChanges(all.push(member));
  return all;
}

/** Parses the arguments of SINTERCARD. A limit of 0 means none. */
export function intersectionCountOf(args: readonly Buffer[]): { keys: Buffer[]; limit: number } {
  const end = 2 + countArg(args, 1, 1, BAD_NUMKEYS);
  if (end > args.length) {
    throw new RedisError("ERR Number of keys can't be greater than number of args");
  }
  let limit = 0;
  for (let i = end; i < args.length; i += 2) {
    if (!isWord(arg(args, i), 'limit') || i + 1 === args.length) throw SYNTAX_ERROR;
    limit = countArg(args, i + 1, 0, NEGATIVE_LIMIT);
  }
  return { keys: args.slice(2, end), limit };
}

function sintercard(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const { keys, limit } = intersectionCountOf(args);
  let count = 0;
  for (const _member of intersection(setsOf(keyspace, keys))) {
    if (++count === limit) break;
  }
  return count;
}

/** A command and its STORE form. */
function bothForms(name: string, operation: Operation): KeyCommand[] {
  const stored = `${name}store`;
  const get: KeyCommand['run'] = (keyspace, args) =>
    new ReplySet(inIntsetOrder(collectNames(OPERATIONS[operation](setsOf(keyspace, args.slice(1))))));
  const put: KeyCommand['run'] = (keyspace, args) => store(keyspace, args, operation, stored);
  return [
    keyCommand(name, -2, READ, ALL_ARGUMENTS, get),
    { ...keyCommand(stored, -3, GROW, ALL_ARGUMENTS, put), counting: COUNT_VALUES },
  ];
}

export const SET_ALGEBRA_COMMANDS: readonly KeyCommand[] = [
  ...bothForms('sinter', 'intersection'),
  ...bothForms('sunion', 'union'),
  ...bothForms('sdiff', 'difference'),
  {
    ...keyCommand('sintercard', -3, [...READ, 'movablekeys'], NO_KEYS, sintercard),
    findKeys: numKeysAt(1),
  },
];
