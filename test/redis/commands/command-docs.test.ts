/** The table from which commands get their group, version and summary. */

import { expect, it } from 'vitest';
import { commandTable } from '../../../src/redis/all-commands.js';
import { docsOf } from '../../../src/redis/commands/command-docs.js';
import { DATA_COMMANDS } from '../../../src/redis/commands/data-commands.js';
import { redisCommands } from '../../../src/redis/commands/redis-commands.js';

it('puts each command into the group that it has in Redis', () => {
  const table = commandTable(DATA_COMMANDS);
  const misplaced = redisCommands().filter(({ name, group }) => {
    const entry = table.find(Buffer.from(name));
    return entry !== undefined && entry.command.group !== group;
  });
  expect(misplaced).toEqual([]);
});

it('refuses a command without a row', () => {
  expect(() => docsOf('nope')).toThrow('the command nope has no row');
});
