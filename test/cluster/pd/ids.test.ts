import { describe, expect, it } from 'vitest';
import { Ids } from '../../../src/cluster/pd/tso/ids.js';
import { OldestReads } from '../../../src/cluster/raftstore/txn/oldest-reads.js';

function raise(ids: Ids): number {
  const bound = ids.boundFor(1);
  ids.raised(bound);
  return bound;
}

describe('Ids', () => {
  it('are given once, also by the next leader', () => {
    const ids = new Ids(0);
    expect(ids.take(1)).toBe(0);
    const bound = raise(ids);
    const first = ids.take(3);
    expect(ids.take(1)).toBe(first + 3);
    expect(ids.take(5000)).toBe(0);
    const next = new Ids(bound);
    raise(next);
    expect(next.take(1)).toBe(bound);
  });

  it('pass over those that are in use', () => {
    const ids = new Ids(0);
    ids.markUsed(7);
    ids.markUsed(2_000_000);
    raise(ids);
    expect(ids.take(1)).toBe(2_000_001);
  });

  it.each([0, -1, 0.5, 1e9])('are not %d', (count) => {
    expect(() => new Ids(0).take(count)).toThrow(/count is out of range/);
  });
});

describe('OldestReads', () => {
  it('remembers for a minute, and knows nothing in its first one', () => {
    const reads = new OldestReads(0);
    expect(reads.at(59_000)).toBeUndefined();
    reads.record(60_000, 500);
    reads.record(60_500, 300);
    reads.record(61_100, 900);
    reads.record(61_100, 0);
    expect(reads.at(62_000)).toBe(300);
    expect(reads.at(121_500)).toBe(900);
    expect(reads.at(130_000)).toBe(0);
  });
});
