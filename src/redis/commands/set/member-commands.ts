/** The commands on the members of a set. */

import { arg } from '../../arguments/data-arguments.js';
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../../protocol/error-text.js';
import { type Reply, ReplySet } from '../../protocol/reply.js';
import { MemberTable } from '../../types/table/member-table.js';
import { GROW_FAST, keyCommand, ONE_KEY, READ, READ_FAST, TWO_KEYS, WRITE_FAST } from '../command-specs.js';
import { popCountArg } from '../pop-arguments.js';
import { randomCountArg, randomMembers, randomNames, randomSlot } from '../table/random-members.js';
import { allNames } from '../table/reply-size.js';
import { deleteMembers, saveTable } from '../table/table-changes.js';
import { scanTable } from '../table/table-scan.js';

function setOf(keyspace: Keyspace, args: readonly Buffer[]): MemberTable {
  return MemberTable.open(keyspace, arg(args, 1), 'set');
}

function sadd(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const set = setOf(keyspace, args);
  const before = set.size;
  set.rows?.prefetch(() => args.slice(2));
  for (let i = 2; i < args.length; i++) set.add(arg(args, i));
  if (set.size > before) saveTable(keyspace, arg(args, 1), set, 'sadd');
  return set.size - before;
}

function smove(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const [from, to, member] = [arg(args, 1), arg(args, 2), arg(args, 3)];
  const source = setOf(keyspace, args);
  if (source.size === 0) return 0;
  if (from.equals(to)) return Number(source.has(member));
  const target = MemberTable.open(keyspace, to, 'set');
  if (source.delete([member]) === 0) return 0;
  saveTable(keyspace, from, source, 'srem');
  if (target.add(member)) saveTable(keyspace, to, target, 'sadd');
  return 1;
}

function smismember(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return membershipsOf(setOf(keyspace, args), args.slice(2));
}

export function membershipsOf(set: MemberTable, members: readonly Buffer[]): Reply[] {
  set.rows?.prefetch(() => members);
  return members.map((member) => Number(set.has(member)));
}

function spop(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length > 3) throw SYNTAX_ERROR;
  if (args.length === 3) return new ReplySet(popSeveral(keyspace, args));
  const set = setOf(keyspace, args);
  if (set.size === 0) return null;
  const member = set.nameAt(randomSlot(keyspace, set.size));
  set.delete([member]);
  saveTable(keyspace, arg(args, 1), set, 'spop');
  return member;
}

function popSeveral(keyspace: Keyspace, args: readonly Buffer[]): Uint8Array[] {
  const count = popCountArg(args);
  const set = setOf(keyspace, args);
  if (set.size === 0 || count === 0) return [];
  let members: Uint8Array[];
  if (count >= set.size) {
    members = allNames(set);
    set.clear();
  } else {
    set.expectChanges(count);
    members = randomMembers(keyspace, set.size, count, (slots) => set.namesAt(() => slots));
    set.delete(members);
  }
  saveTable(keyspace, arg(args, 1), set, 'spop');
  return members;
}

function srandmember(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length > 3) throw SYNTAX_ERROR;
  const count = args.length === 2 ? undefined : randomCountArg(args);
  return randomNames(keyspace, setOf(keyspace, args), count);
}

export const SET_MEMBER_COMMANDS: readonly KeyCommand[] = [
  keyCommand('sadd', -3, GROW_FAST, ONE_KEY, sadd),
  keyCommand('srem', -3, WRITE_FAST, ONE_KEY, (keyspace, args) => deleteMembers(keyspace, args, setOf(keyspace, args))),
  keyCommand('smove', 4, WRITE_FAST, TWO_KEYS, smove),
  keyCommand('spop', -2, WRITE_FAST, ONE_KEY, spop),
  keyCommand('sismember', 3, READ_FAST, ONE_KEY, (keyspace, args) => Number(setOf(keyspace, args).has(arg(args, 2)))),
  keyCommand('smismember', -3, READ_FAST, ONE_KEY, smismember),
  keyCommand('scard', 2, READ_FAST, ONE_KEY, (keyspace, args) => setOf(keyspace, args).size),
  keyCommand('smembers', 2, READ, ONE_KEY, (keyspace, args) => new ReplySet(allNames(setOf(keyspace, args)))),
  keyCommand('srandmember', -2, READ, ONE_KEY, srandmember),
  keyCommand('sscan', -3, READ, ONE_KEY, (keyspace, args) => scanTable(keyspace, args, () => setOf(keyspace, args))),
];
