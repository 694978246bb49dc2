/** ImportPositionStore decides where an import resumes, given the positions that its batches in flight have stored. */

import { describe, expect, it } from 'vitest';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { openDb } from '../../../src/engine/db.js';
import { ImportPositionStore, type ImportPosition, START } from '../../../src/tools/import/import-position.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { LocalMachine } from '../../library/multi-process/local-machine.js';

const at = (ordinal: number): ImportPosition => ({
  ordinal,
  offset: 100 * ordinal,
  line: 10 * ordinal,
  rows: 9 * ordinal,
  bad: ordinal,
  expired: 2 * ordinal,
  crc: 4_000_000_000 + ordinal,
});

/** Returns where an import resumes if these batches were written after the start, in this order. */
async function loadedAfter(ordinals: readonly number[]): Promise<ImportPosition | undefined> {
  const db = await openDb(createDbEnv(), '/db');
  const store = new ImportPositionStore(new DbRows(db).notes, 'rows', 'default');
  await db.batch(store.reset(START));
  for (const ordinal of ordinals) await db.batch([store.put(at(ordinal))]);
  const loaded = await store.load();
  await db.close();
  return loaded;
}

describe('ImportPositionStore', () => {
  it('does not combine the positions of two members that import sources of one name', async () => {
    const machine = new LocalMachine();
    await using first = (await machine.open()).db;
    await using second = (await machine.open()).db;
    const one = new ImportPositionStore(new DbRows(first.engine).notes, 'rows', 'default');
    const other = new ImportPositionStore(new DbRows(second.engine).notes, 'rows', 'default');
    await first.batch([...one.reset(START), one.put(at(1))]);
    expect(await other.load()).toEqual(at(1));
    await second.batch([other.put(at(2))]);
    expect(await other.load()).toEqual(START);
  });

  it.each([
    ['at the start, when there is no batch', [], 0],
    ['behind the last batch', [1, 2], 2],
    ['behind the last of many', [1, 2, 3, 4, 5, 6], 6],
    ['before a batch that failed, though the next did not', [1, 2, 4], 2],
    ['before a first batch that failed', [2, 3], 0],
    ['before it when the start was replaced since', [2, 3, 4], 0],
    ['before it when two more failed', [4], 0],
    ['before a second batch that failed, when the start was replaced since', [1, 3, 4], 1],
    ['before a third one that failed, when all behind the start were replaced', [1, 2, 4, 5, 6], 0],
    ['where every batch before is known to be there', [1, 2, 3, 4, 6, 7, 8], 1],
    ['the same, when two failed', [1, 2, 3, 4, 5, 8], 3],
  ])('resumes %s', async (_what, ordinals, expected) => {
    expect(await loadedAfter(ordinals)).toEqual(expected === 0 ? START : at(expected));
  });

  it.each([
    ['nothing is there', [], undefined],
    ['the start is there', [0], 0],
    ['batches follow the start', [0, 1, 2], 2],
    ['a batch behind the start is missing', [0, 2, 3], 0],
    ['one may be missing before all that are there', [2, 3, 4], 0],
    ['only one is there, and three may be missing before it', [4], 0],
    ['all slots are filled', [5, 6, 7, 8], 8],
    ['all slots are filled, with a gap', [5, 6, 8, 11], 6],
  ])('resumes an import that an older version began when %s', async (_what, ordinals, expected) => {
    await using db = await openDb(createDbEnv(), '/db');
    const store = new ImportPositionStore(new DbRows(db).notes, 'rows', 'default');
    for (const ordinal of ordinals) {
      await db.batch([store.put(ordinal === 0 ? START : at(ordinal))]);
    }
    const position = expected === undefined ? undefined : at(expected);
    expect(await store.load()).toEqual(expected === 0 ? START : position);
  });

  it('keeps sources and column families apart, and forgets one of them', async () => {
    await using db = await openDb(createDbEnv(), '/db');
    const { notes } = new DbRows(db);
    const stores = [
      new ImportPositionStore(notes, 'rows', 'default'),
      new ImportPositionStore(notes, 'rows', 'write'),
      new ImportPositionStore(notes, 'other', 'default'),
    ];
    for (const [i, store] of stores.entries()) await db.batch(store.reset(at(i + 1)));
    await db.batch((stores[1] as ImportPositionStore).clear());
    expect(await Promise.all(stores.map((store) => store.load()))).toEqual([at(1), undefined, at(3)]);
  });

  it('begins again when the positions are of several runs', async () => {
    await using db = await openDb(createDbEnv(), '/db');
    const { notes } = new DbRows(db);
    const [one, other] = [1, 2].map((run) => new ImportPositionStore({ ...notes, run }, 'rows', 'default')) as [
      ImportPositionStore,
      ImportPositionStore,
    ];
    await db.batch(one.reset(START));
    for (const ordinal of [1, 2, 3, 4]) await db.batch([one.put(at(ordinal))]);
    expect(await other.load()).toEqual(at(4));
    await db.batch([other.put(at(1))]);
    expect(await one.load()).toEqual(START);
  });

  it.each([
    ['another format', '{"format":2}'],
    ['a missing field', '{"format":1,"ordinal":1}'],
    ['a field of another kind', '{"format":1,"ordinal":-1}'],
  ])('refuses a position of %s', async (_what, value) => {
    await using db = await openDb(createDbEnv(), '/db');
    await db.put('import/default/0/rows', value, { columnFamily: SYSTEM_FAMILY });
    const store = new ImportPositionStore(new DbRows(db).notes, 'rows', 'default');
    await expect(store.load()).rejects.toMatchObject({ code: 'NOKV_FORMAT' });
  });
});
