/** Counts the rows that a change of one member reads and writes. */

import { expect, it } from 'vitest';
import { MeteredStore } from './metered-store.js';

function filled(command: 'hset' | 'zadd'): MeteredStore {
  const store = new MeteredStore();
  for (let i = 0; i < 300; i++) store.run(command, 'key', i, i);
  return store;
}

it('writes only the head when a field is set to the value that it has', () => {
  const store = filled('hset');
  expect(store.costOf(() => store.run('hset', 'key', 17, 17)).writes).toBe(1);
  for (const value of ['18', '1', '', '180']) {
    expect(store.costOf(() => store.run('hset', 'key', 17, value)).writes).toBe(2);
    expect(store.run('hget', 'key', 17)).toBe(value);
  }
});

it('reads a member row once for an increment', () => {
  const store = filled('hset');
  const readsOf = (...words: (string | number)[]): number => store.costOf(() => store.run(...words)).reads;
  expect(readsOf('hincrby', 'key', 17, 1)).toBe(readsOf('hset', 'key', 17, 0));
});

it('sees its own changes when one command names a member several times', () => {
  const store = filled('zadd');
  expect(store.run('zadd', 'key', 'ch', 1, 'new', 2, 'new', 1, 'new', 1, 'new')).toBe(3);
  expect([store.run('zcard', 'key'), store.run('zcount', 'key', 1, 1)]).toEqual([301, 2]);
});
