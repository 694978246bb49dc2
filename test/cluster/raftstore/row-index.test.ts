/** A RowIndex finds the same ranges occupied before and after it has sorted its rows. */

import { expect, it, vi } from 'vitest';
import { RowIndex } from '../../../src/cluster/raftstore/row-index.js';

it('finds a row of every range that has one, and loads the rows once', () => {
  const rows = [
    [2, 3],
    [1, 7],
    [1, 2],
    [3, 0],
    [1, 5],
  ] as const;
  const load = vi.fn(() => rows.map(([family, byte]) => ({ family, key: Uint8Array.of(byte) })));
  const index = new RowIndex(load);
  const bounds = [undefined, 0, 2, 3, 5, 6, 7, 8];
  const keyOf = (byte?: number) => (byte === undefined ? undefined : Uint8Array.of(byte));
  for (const family of [1, 0, 2, 3, 4]) {
    for (const [start, end] of bounds.flatMap((one) => bounds.map((other) => [one, other]))) {
      const within = rows.filter(([own, byte]) => own === family && byte >= (start ?? 0) && byte < (end ?? 256));
      const range = { family, start: keyOf(start), end: keyOf(end) };
      const all = index.filter(range).map(({ key }) => key[0]);
      expect(all.sort()).toEqual(within.map(([, byte]) => byte).sort());
      const found = index.find(range);
      expect(within.length === 0 ? [undefined] : within).toContainEqual(found && [found.family, found.key[0]]);
    }
  }
  expect(load).toHaveBeenCalledOnce();
});
