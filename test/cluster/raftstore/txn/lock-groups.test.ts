import { describe, expect, it } from 'vitest';
import { LockGroups, mayOverlap } from '../../../../src/cluster/raftstore/mvcc/lock-table.js';

const keyOf = (i: number): Buffer => Buffer.from(String(i).padStart(5, '0'));

describe('the lock groups of a transaction', () => {
  it('let a search skip most locks that were added in key order, and vanish with their locks', () => {
    const own = new LockGroups(keyOf(0));
    const owner = { start: 1, primaryFamily: 0, primaryKey: keyOf(0), untilMs: 0 };
    const groups = Array.from({ length: 5000 }, (_, i) => own.add(`${i}`, { ...owner, family: 0, key: keyOf(i) }));
    const near = (family: number, from: number, to: number) =>
      [...own.groups].filter((group) => mayOverlap(group, { family, start: keyOf(from), end: keyOf(to) }));
    expect(near(0, 3000, 3001)).toEqual([groups[3000]]);
    expect(near(0, 1023, 1025)).toEqual([groups[1023], groups[1024]]);
    expect(near(0, 5000, 6000)).toEqual([]);
    expect(near(1, 0, 6000)).toEqual([]);
    for (const [i, group] of groups.entries()) own.remove(`${i}`, group);
    expect(own.groups.size).toBe(0);
  });
});
