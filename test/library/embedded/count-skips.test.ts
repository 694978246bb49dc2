/**
 * `count` skips over the rows of plain blocks. It must agree with a scan beside every kind of entry that ends such a
 * skip.
 */

import { afterAll, afterEach, describe, expect, it, vi } from 'vitest';
import { FlatCursor } from '../../../src/engine/tree/flat-cursor.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { startEmbedded } from '../../conformance/forms.js';
import { IS_REPLAY, seeds } from '../../support/depth.js';

const ROWS = 4000;
const keyOf = (n: number): string => `row:${String(n).padStart(5, '0')}`;

let [runs, skipped] = [0, 0];

afterEach(() => void vi.restoreAllMocks());
// The random writes of a single seed may leave nothing to skip, so the average of all seeds proves that counts do skip.
afterAll(() => {
  if (!IS_REPLAY) expect(skipped).toBeGreaterThan(runs * ROWS);
});

it.each(seeds(1, 40))('counts the rows that a scan returns (seed %i)', async (seed) => {
  const form = await startEmbedded('one process');
  const db = form.db as unknown as Db;
  const skipRows = vi.spyOn(FlatCursor.prototype, 'skipRows');
  let state = seed * 7919;
  runs++;
  const below = (n: number): number => (state = (state * 48_271) % 2_147_483_647) % n;
  const write = (from: number, rows: number, call: (key: string) => Promise<void>) =>
    form.settled(Promise.all(Array.from({ length: rows }, (_, i) => call(keyOf(from + i)))));
  const snapshots = [db.snapshot()];
  await write(0, ROWS, (key) => db.put(key, 'v'));
  for (let step = 0; step < 40; step++) {
    const [from, rows, kind] = [below(ROWS), 1 + below(step % 2 === 0 ? 3 : 900), below(9)];
    if (kind < 2) await write(from, rows, (key) => db.put(key, 'w'));
    else if (kind < 4) await write(from, rows, (key) => db.del(key));
    else if (kind < 6) await write(from, rows, (key) => db.put(key, 't', { ttlMs: 1 + below(99) }));
    else if (kind === 6) await write(from, rows, (key) => db.put(key, 'm', { version: 1 + step }));
    else if (kind === 7) snapshots.push(db.snapshot());
    else if (step > 30) await form.settled(db.deleteRange(keyOf(from), keyOf(from + rows)));
    if (below(2) === 0) await form.settled(below(3) === 0 ? db.compact() : db.flush());
    await form.settled(form.advance(below(20)));
    for (const snapshot of [undefined, ...snapshots]) {
      const lower = below(ROWS);
      const bounds = below(2) === 0 ? {} : { gte: keyOf(lower), lt: keyOf(lower + below(ROWS)) };
      const range = { ...bounds, ...(snapshot && { snapshot }) };
      const expected = [...db.scan({ ...range, keysOnly: true })].length;
      expect(await form.settled(db.count(range))).toBe(expected);
      for (const { value } of skipRows.mock.results) skipped += value as number;
      skipRows.mockClear();
    }
  }
  for (const snapshot of snapshots) snapshot.close();
});

describe('on compacted rows', () => {
  async function start(options: { ttlMs?: number } = {}) {
    const form = await startEmbedded('one process');
    const db = form.db as unknown as Db;
    const keys = Array.from({ length: ROWS }, (_, i) => keyOf(i));
    await form.settled(Promise.all(keys.map((key) => db.put(key, 'v', options))));
    await form.settled(db.compact());
    const skipRows = vi.spyOn(FlatCursor.prototype, 'skipRows');
    const count = async (range = {}) => {
      skipRows.mockClear();
      const rows = await form.settled(db.count(range));
      const skipped = skipRows.mock.results.reduce((sum, { value }) => sum + Number(value), 0);
      return { rows, skipsMost: skipped > 0.8 * rows };
    };
    return { form, db, count };
  }

  it('skips rows unless a range tombstone overlaps the counted range', async () => {
    const { form, db, count } = await start();
    await form.settled(db.deleteRange(keyOf(2000), keyOf(2100)));
    for (const step of [() => Promise.resolve(), () => db.flush()]) {
      await form.settled(step());
      expect(await count({ lt: keyOf(2000) })).toEqual({ rows: 2000, skipsMost: true });
      expect(await count({ gte: keyOf(2100) })).toEqual({ rows: ROWS - 2100, skipsMost: true });
      expect((await count({ lte: keyOf(2200) })).rows).toBe(2101);
    }
  });

  it('skips rows with an expiry time only until it has passed', async () => {
    const { form, db, count } = await start({ ttlMs: 60_000 });
    using _keepsRows = db.snapshot();
    expect(await count()).toEqual({ rows: ROWS, skipsMost: true });
    await form.settled(form.advance(60_000));
    expect((await count()).rows).toBe(0);
  });
});
