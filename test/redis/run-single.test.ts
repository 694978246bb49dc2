import { expect, it } from 'vitest';
import type { DataCommand } from '../../src/redis/command.js';
import { ROW_BYTES } from '../../src/redis/keyspace/memory-guard.js';
import { firstStepOf } from '../../src/redis/run-single.js';

it('declares the first keys of a large MGET, and the least and the greatest of the others', () => {
  const args = 'MGET m n o p z q a r'.split(' ').map((text) => Buffer.from(text));
  const first = firstStepOf({ name: 'mget' } as DataCommand, args, 2 * ROW_BYTES);
  expect(first.join(' ')).toBe('MGET m n o a z');
});
