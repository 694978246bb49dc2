/** The conformance tests for every RowStore. `open` returns an empty store and its clock. */

import { expect, it } from 'vitest';
import type { StoredRow } from '../../../src/engine/read/row.js';
import type { RowRange } from '../../../src/engine/requests.js';
import type { RowStore } from '../../../src/tools/row-store/row-store.js';
import { utf8 } from '../../support/utf8.js';

interface OpenedStore {
  readonly store: RowStore;
  readonly nowMs: () => number;
}

const text = (row: StoredRow | undefined): string | undefined =>
  row && `${String(Buffer.from(row.key))}=${String(Buffer.from(row.value))}@${row.expiresAt}`;

async function scanned(store: RowStore, range: RowRange): Promise<(string | undefined)[]> {
  const rows: StoredRow[] = [];
  for await (const page of store.scan(range)) {
    expect(page.length).toBeGreaterThan(0);
    rows.push(...page);
  }
  return rows.map(text);
}

export function rowStoreCases(open: () => Promise<OpenedStore>): void {
  it('reads what was put, with its expiry time', async () => {
    const { store, nowMs } = await open();
    const expiresAt = nowMs() + 60_000;
    await store.put(utf8('a'), utf8('1'));
    await store.put(utf8('b'), utf8('2'), { expiresAt });
    expect(text(await store.get(utf8('a')))).toBe('a=1@0');
    expect(text(await store.get(utf8('b')))).toBe(`b=2@${expiresAt}`);
    expect(await scanned(store, {})).toEqual(['a=1@0', `b=2@${expiresAt}`]);
    await store.del(utf8('a'));
    await store.del(utf8('never there'));
    expect(await store.get(utf8('a'))).toBeUndefined();
    await store.close();
  });

  it('writes batches in order, also if they are in flight together', async () => {
    const { store } = await open();
    const batches = Array.from({ length: 20 }, (_, i) =>
      store.batch([
        { type: 'put', key: 'last', value: String(i) },
        { type: 'put', key: `row:${i}`, value: '' },
        { type: 'del', key: `row:${i - 1}` },
      ]),
    );
    await Promise.all(batches);
    expect(await scanned(store, {})).toEqual(['last=19@0', 'row:19=@0']);
    await store.close();
  });

  it('scans a range in either direction, up to a limit, with or without values', async () => {
    const { store } = await open();
    const keys = Array.from({ length: 700 }, (_, i) => String(i).padStart(3, '0'));
    await store.batch(keys.map((key) => ({ type: 'put', key, value: `v${key}` })));
    const rowOf = (key: string): string => `${key}=v${key}@0`;
    expect(await scanned(store, {})).toEqual(keys.map(rowOf));
    expect(await scanned(store, { reverse: true })).toEqual(keys.map(rowOf).reverse());
    const range = { gte: '010', lt: '020' };
    expect(await scanned(store, range)).toEqual(keys.slice(10, 20).map(rowOf));
    expect(await scanned(store, { ...range, reverse: true, limit: 2 })).toEqual(['019', '018'].map(rowOf));
    expect(await scanned(store, { prefix: '69', limit: 3, keysOnly: true })).toEqual(['690=@0', '691=@0', '692=@0']);
    expect(await scanned(store, { limit: 0 })).toEqual([]);
    expect(await scanned(store, { prefix: 'none' })).toEqual([]);
    await store.close();
  });

  it('keeps column families apart', async () => {
    const { store } = await open();
    await store.put(utf8('k'), utf8('lock'), { columnFamily: 'lock' });
    expect(await store.get(utf8('k'))).toBeUndefined();
    expect(text(await store.get(utf8('k'), { columnFamily: 'lock' }))).toBe('k=lock@0');
    expect(await scanned(store, { columnFamily: 'lock' })).toEqual(['k=lock@0']);
    await store.close();
  });

  it('scans the snapshot of its start', async () => {
    const { store } = await open();
    const keys = Array.from({ length: 1000 }, (_, i) => String(i).padStart(4, '0'));
    await store.batch(keys.map((key) => ({ type: 'put', key, value: 'old' })));
    let rows = 0;
    for await (const page of store.scan({})) {
      if (rows === 0) await store.batch(keys.map((key) => ({ type: 'del', key })));
      rows += page.length;
      expect(new Set(page.map(({ value }) => String(Buffer.from(value))))).toEqual(new Set(['old']));
    }
    expect(rows).toBe(1000);
    await store.close();
  });
}
