/** Compares the counted tree with a sorted array, and measures the cost of its operations. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { NO_BYTES, PAGE_BYTES_MAX, VALUE_BYTES_MAX } from '../../../src/redis/rows/page.js';
import { type TreeEntry, TreeRows } from '../../../src/redis/types/tree/tree-rows.js';
import { Tree } from '../../../src/redis/types/tree/tree.js';
import { seeds } from '../../support/depth.js';
import { text } from '../../support/utf8.js';
import { FetchingStore } from './fetching-store.js';

const bytes = (text: string): Buffer => Buffer.from(text);
const line = ({ key, value }: TreeEntry): string => `${text(key) ?? ''}=${value.length}`;
const numbered = (i: number): Buffer => bytes(String(i).padStart(16, '0'));

function withTree<T>(store: FetchingStore, work: (tree: Tree) => T): T {
  return store.run((collection) => {
    const body = collection.isNew ? Buffer.alloc(4) : Buffer.from(collection.body);
    const rows = new TreeRows(collection, body.readUInt32LE());
    const tree = new Tree(rows, body.subarray(4));
    const result = work(tree);
    body.writeUInt32LE(rows.next);
    collection.save(Buffer.concat([body.subarray(0, 4), tree.root]));
    return result;
  });
}

function built(count: number, isRemote = true): FetchingStore {
  const store = new FetchingStore(isRemote);
  withTree(store, (tree) =>
    tree.build(Array.from({ length: count }, (_, i) => ({ key: numbered(i), value: NO_BYTES }))),
  );
  return store;
}

describe('a counted tree', () => {
  it.each(seeds(3, 6))('acts as a sorted array, and leaks no row: seed %i', (seed) => {
    const random = new Prng(seed);
    const store = new FetchingStore(seed % 2 === 0);
    const prefixes = [[0], [125], [0, 46, 48, 133, 134, 800]][seed % 3]!;
    const newKey = (): string =>
      'k'.repeat(prefixes[random.below(prefixes.length)]!) + (random.chance(1, 50) ? '' : String(random.below(2000)));
    const keys = [...new Set(Array.from({ length: random.below(600) }, newKey))].sort();
    const values = new Map(keys.map((key) => [key, '']));
    const lines = (some: string[]): string => some.map((key) => `${key}=${values.get(key)!.length}`).join();
    withTree(store, (tree) => tree.build(keys.map((key) => ({ key: bytes(key), value: NO_BYTES }))));
    for (let step = 0; step < 700 || keys.length > 0; step++) {
      const from = random.below(keys.length + 1);
      const to = from + random.below(random.chance(1, 10) ? 150 : 10);
      const key = (random.chance(1, 3) ? keys[from] : undefined) ?? newKey();
      const rank = keys.filter((other) => other < key).length;
      const isThere = keys[rank] === key;
      const found = withTree(store, (tree) => [
        tree.size,
        text(tree.get(bytes(key))),
        tree.rank(bytes(key)),
        tree.rankAfter(bytes(key)),
        [...tree.entries(from, to, true)].map(line).join(),
      ]);
      const range = lines(keys.slice(from, to).reverse());
      expect(found).toEqual([keys.length, isThere ? values.get(key) : undefined, rank, rank + Number(isThere), range]);
      if (step < 700 && random.chance(9, 10)) {
        const value = 'v'.repeat(random.chance(1, 4) ? VALUE_BYTES_MAX : random.below(20));
        expect(withTree(store, (tree) => tree.put(bytes(key), bytes(value)))).toBe(!isThere);
        keys.splice(rank, Number(isThere), key);
        values.set(key, value);
      } else if (random.chance(3, 4)) {
        expect(withTree(store, (tree) => tree.delete(bytes(key)))).toBe(isThere);
        keys.splice(rank, Number(isThere));
      } else {
        withTree(store, (tree) => tree.deleteRanks(from, to));
        keys.splice(from, to - from);
      }
      if (step % 100 > 0) continue;
      expect(withTree(store, (tree) => [...tree.entries()].map(line).join())).toBe(lines(keys));
      expect(store.rows('T').filter((row) => row.length > PAGE_BYTES_MAX)).toEqual([]);
    }
    expect(store.rows('T')).toEqual([]);
  });

  it.each([1, -1])('fills its pages with keys that come in steps of %i', (step) => {
    const store = new FetchingStore();
    withTree(store, (tree) => {
      for (let i = 0; i < 3000; i++) tree.put(numbered(3000 + i * step));
    });
    expect(store.rows('T').length).toBe(built(3000).rows('T').length);
  });

  it('merges sparse pages, down to no row', () => {
    const store = built(3000, false);
    withTree(store, (tree) => {
      for (let i = 0; i < 3000; i++) if (i % 300 !== 0) tree.delete(numbered(i));
    });
    expect(store.rows('T')).toEqual([]);
    expect(withTree(store, (tree) => text(tree.at(9)?.key))).toBe(text(numbered(2700)));
  });

  it('fetches a range level by level', () => {
    const store = built(20_000);
    expect(withTree(store, (tree) => tree.slice(5000, 15_000).length)).toBe(10_000);
    expect(store.cost.fetches).toBe(2);
  });

  it('reads little of a huge key for its neighbours', () => {
    const store = new FetchingStore();
    const huge = Buffer.alloc(2_000_000, 'k');
    withTree(store, (tree) => tree.put(huge));
    for (let i = 0; i < 100; i++) {
      withTree(store, (tree) => tree.put(bytes(`${'k'.repeat(100)}${i}`)));
      expect(store.cost.bytesRead).toBeLessThan(40_000);
    }
    expect(withTree(store, (tree) => huge.equals(tree.at(100)!.key))).toBe(true);
    expect(withTree(store, (tree) => tree.delete(huge.subarray(1)))).toBe(false);
    expect(withTree(store, (tree) => tree.delete(huge))).toBe(true);
  });
});
