/** The claims by which plain writes keep new locks off their rows (docs/internals/waiting.md). */

import { expect, it } from 'vitest';
import { type Needs, Reservations } from '../../../../src/cluster/raftstore/execute/reservations.js';

const needs = (holder: number, names: Iterable<string>): Needs => ({
  holder,
  rows: { names: new Set(names), spans: [] },
});

it('keeps a row claimed until its last claim has ended', () => {
  const queue = new Reservations<never>();
  const range = {
    holder: 0,
    rows: { names: new Set<string>(), spans: [{ start: 'b', end: 'c' }] },
  };
  const blocked = (): boolean[] => [needs(0, 'a'), needs(0, 'b'), range].map((one) => queue.blocksPrewrite(one));
  queue.claim(needs(1, 'ab'), 0);
  queue.claim(needs(1, 'ab'), 0);
  queue.claim(needs(2, 'a'), 0);
  expect(blocked()).toEqual([true, true, true]);
  queue.release(1, 0);
  expect(blocked()).toEqual([true, false, false]);
  queue.expire(1000);
  expect([...blocked(), queue.isEmpty]).toEqual([false, false, false, true]);
});

it('records a limited number of rows', () => {
  const queue = new Reservations<never>();
  const rows = Array.from({ length: 100_000 }, (_, i) => String(i));
  queue.claim(needs(1, rows), 0);
  queue.claim(needs(2, 'a'), 0);
  expect(queue.blocksPrewrite(needs(0, 'a'))).toBe(false);
  queue.release(1, 0);
  queue.claim(needs(2, 'a'), 0);
  expect(queue.blocksPrewrite(needs(0, 'a'))).toBe(true);
});
