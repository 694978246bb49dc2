/** The large form of a sorted set against a map, and what its operations cost. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { ScoredMember } from '../../../src/redis/types/zset/score-key.js';
import { SortedSet } from '../../../src/redis/types/zset/sorted-set.js';
import { seeds } from '../../support/depth.js';
import { FetchingStore } from './fetching-store.js';

const SCORES = [-Infinity, -Number.MAX_VALUE, -1, -5e-324, -0, 0, 5e-324, 1 - 2 ** -53, 1, Infinity];

const numbered = (i: number): Buffer => Buffer.from(`member:${i}`);
const pairOf = ({ member, score }: ScoredMember) => [Buffer.from(member).toString(), score] as const;

function read<T>(store: FetchingStore, work: (set: SortedSet) => T): T {
  return store.run((collection) => work(new SortedSet(collection)));
}

function change(store: FetchingStore, work: (set: SortedSet) => unknown): void {
  read(store, (set) => {
    work(set);
    set.save();
  });
}

function filled(count: number): FetchingStore {
  const store = new FetchingStore();
  change(store, (set) =>
    set.fill(
      Array.from({ length: count }, (_, i) => ({ member: numbered(i), score: i })),
      count,
    ),
  );
  return store;
}

describe('a sorted set', () => {
  it.each(seeds(1, 2))('acts as a sorted map, and leaks no row: seed %i', (seed) => {
    const random = new Prng(seed);
    const store = filled(300);
    const model = new Map(read(store, (set) => set.slice(0, 300).map(pairOf)));
    const inOrder = () => [...model].sort((a, b) => a[1] - b[1] || (a[0] < b[0] ? -1 : 1));
    for (let step = 0; step < 600; step++) {
      const name = `${random.chance(1, 4) ? 'x'.repeat(300) : 'member'}:${random.below(300)}`;
      const member = Buffer.from(name);
      const score = SCORES[random.below(20)] ?? random.below(300);
      const pairs = inOrder();
      expect(
        read(store, (set) => [
          set.score(member),
          set.rank(member) ?? -1,
          set.countBelowScore(score, false),
          set.countBelowScore(score, true),
        ]),
      ).toEqual([
        model.get(name),
        pairs.findIndex((pair) => pair[0] === name),
        pairs.filter((pair) => pair[1] < score).length,
        pairs.filter((pair) => pair[1] <= score).length,
      ]);
      if (random.chance(3, 4)) {
        change(store, (set) => set.set(member, score));
        if (model.get(name) !== score) model.set(name, score);
      } else if (random.chance(9, 10)) {
        change(store, (set) => set.delete([member, member]));
        model.delete(name);
      } else {
        const from = random.below(model.size - 15);
        change(store, (set) => set.deleteRanks(from, from + 15));
        for (const pair of pairs.slice(from, from + 15)) model.delete(pair[0]);
      }
    }
    expect(read(store, (set) => [...set.entries()].map(pairOf))).toEqual(inOrder());
    change(store, (set) => set.set(Buffer.from('last'), 0));
    change(store, (set) => set.delete([...model.keys()].map((name) => Buffer.from(name))));
    // The last two are the tags of member and name rows under a hashed name.
    expect(['m', 's', 'T', '\xed', '\xee'].map((tag) => store.rows(tag).length)).toEqual([1, 1, 0, 0, 0]);
  });

  it('is one row while it is small', () => {
    const store = filled(30);
    change(store, (set) => set.set(numbered(3), 99));
    expect(store.cost).toMatchObject({ reads: 0, writes: 1 });
  });

  it('touches a few rows for one member, and fetches many members together', () => {
    const store = filled(20_000);
    expect(read(store, (set) => set.score(numbered(12_345)))).toBe(12_345);
    expect(store.cost.reads).toBe(1);
    expect(read(store, (set) => set.rank(numbered(12_345)))).toBe(12_345);
    expect(store.cost.reads).toBe(3);
    change(store, (set) => set.set(Buffer.from('new'), 777));
    expect(store.cost.bytesWritten).toBeLessThan(3000);
    change(store, (set) => set.deleteRanks(0, 1));
    expect(store.cost.writes).toBe(7);

    const updates = Array.from({ length: 1000 }, (_, i) => ({
      member: numbered(19 * i),
      score: 7 * i,
    }));
    change(store, (set) => {
      set.prefetchUpdates(updates);
      for (const { member, score } of updates) set.set(member, score);
    });
    expect(store.cost.fetches).toBeLessThan(8);
    expect(store.cost.writes).toBeLessThan(2000);
    change(store, (set) => set.delete(updates.map(({ member }) => member)));
    expect(store.cost.fetches).toBeLessThan(8);
    change(store, (set) => set.deleteRanks(1000, 4000));
    expect(store.cost.fetches).toBeLessThan(10);
  });
});
