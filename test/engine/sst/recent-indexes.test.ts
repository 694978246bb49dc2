import { expect, it, onTestFinished, vi } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { BlockIndex } from '../../../src/engine/sst/block-index.js';
import { RecentIndexes } from '../../../src/engine/sst/recent-indexes.js';
import { build, lowerBound, openBuilt, randomEntries } from './table-model.js';

/**
 * Three tables with the same path. `read` checks a table's entries through a new reader, and returns the number of
 * decoded indexes.
 */
function tables() {
  const decode = vi.spyOn(BlockIndex, 'decode');
  onTestFinished(() => decode.mockRestore());
  const all = [1, 2, 3].map((seed) => {
    const entries = randomEntries(new Prng(seed), 500, 1, 200);
    return { entries, built: build(entries, { identity: String(seed).repeat(16) }) };
  });
  return (indexes: RecentIndexes, table: number): number => {
    const { entries, built } = all[table]!;
    const reader = openBuilt(built);
    decode.mockClear();
    indexes.load(reader);
    const cursor = reader.newCursor();
    for (const { key } of entries) {
      cursor.seek(key, 0, key.length);
      expect(cursor.seq).toBe(entries[lowerBound(entries, key)]!.seq);
    }
    cursor.close();
    reader.close();
    return decode.mock.calls.length;
  };
}

it('decodes the index of each table once', () => {
  const [read, indexes] = [tables(), new RecentIndexes()];
  expect([0, 1, 0, 2, 1, 2].map((table) => read(indexes, table))).toEqual([1, 1, 0, 1, 0, 0]);
});

it('keeps only the last index beyond its limit', () => {
  const [read, indexes] = [tables(), new RecentIndexes(1)];
  expect([0, 0, 1, 1, 0].map((table) => read(indexes, table))).toEqual([1, 0, 1, 0, 1]);
});
