/** Against what COMMAND GETKEYSANDFLAGS and COMMAND INFO of Redis 7.4 answer. */

import { describe, expect, it } from 'vitest';
import { commandTable } from '../../src/redis/all-commands.js';
import { DATA_COMMANDS } from '../../src/redis/commands/data-commands.js';
import { keySpecsOf, keysWithFlags } from '../../src/redis/key-access.js';

const table = commandTable(DATA_COMMANDS);

function keysAndFlags(call: string): string[] {
  const args = call.split(' ').map((word) => Buffer.from(word));
  const entry = table.find(args[0] as Buffer);
  if (entry === undefined) throw new Error(`there is no ${call}`);
  return keysWithFlags(entry.command, args).map(([key, flags]) => `${key.toString()} ${flags.join(' ')}`);
}

describe('keysWithFlags', () => {
  it.each([
    ['get a', ['a RO access']],
    ['set a b', ['a OW update']],
    ['set a b EX 10 get', ['a RW access update']],
    ['set get get', ['get OW update']],
    ['mset a b c d', ['a OW update', 'c OW update']],
    ['del a b', ['a RM delete', 'b RM delete']],
    ['strlen a', ['a RO']],
    ['append a b', ['a RW insert']],
    ['getdel a', ['a RW access delete']],
    ['expire a 10', ['a RW update']],
    ['rename a b', ['a RW access delete', 'b OW update']],
    ['renamenx a b', ['a RW access delete', 'b OW insert']],
    ['copy a b', ['a RO access', 'b OW update']],
    ['bitop and a b c', ['a OW update', 'b RO access', 'c RO access']],
    ['sort a by store store b store c', ['a RO access', 'c OW update']],
    ['bitfield a get u8 0', ['a RO access']],
    ['bitfield a get u8 0 incrby u8 0 1', ['a RW access update']],
    ['georadius a 1 1 1 m store b storedist c', ['a RO access', 'c OW update']],
    ['pfmerge a b', ['a RW access insert', 'b RO access']],
    ['watch a b', ['a RO', 'b RO']],
    ['ping', []],
  ])('%s', (call, expected) => {
    expect(keysAndFlags(call)).toEqual(expected);
  });
});

describe('keySpecsOf', () => {
  it('matches the command: writes are flagged, and all keys of its entry are listed', () => {
    for (const { command } of table.entries) {
      const specs = keySpecsOf(command);
      expect(specs.length > 0, command.name).toBe(command.keys[0] > 0);
      const writes = specs.some(({ flags }) => flags[0] !== 'RO' && flags[0] !== 'not_key');
      if (specs.length > 0) expect(writes, command.name).toBe(command.flags.includes('write'));
      const first = Math.min(...specs.map((spec) => spec.first));
      if (specs.length > 0) expect(first, command.name).toBe(command.keys[0]);
    }
  });
});
