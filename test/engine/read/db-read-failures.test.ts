/** Tests how scans and iterators behave when they reach a table that cannot be read. */

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { ClosedError, CorruptionError } from '../../../src/base/errors.js';
import type { Db } from '../../../src/engine/db.js';
import type { DbIterator } from '../../../src/engine/read/db-iterator.js';
import type { Row } from '../../../src/engine/read/row.js';
import type { Scan } from '../../../src/engine/read/scan.js';
import { TableReader } from '../../../src/engine/sst/table-reader.js';
import { thrownBy } from '../../support/outcomes.js';
import { type OpenedDb, openSim, text, TINY, WORKDIR } from '../db-fixture.js';

const ROWS = 600;
const DAMAGED = 300;
const name = (i: number): string => `key${String(i).padStart(4, '0')}`;
const names = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, i) => name(from + i));
const keysOf = (rows: readonly Row[]): (string | undefined)[] => rows.map((row) => text(row.key));

function fileWith(opened: OpenedDb, needle: string): { path: string; at: number } {
  for (const file of opened.env.fs.list(WORKDIR).filter((one) => one.endsWith('.sst'))) {
    const path = `${WORKDIR}/${file}`;
    const at = Buffer.from(opened.env.fs.readFile(path)).indexOf(needle);
    if (at >= 0) return { path, at };
  }
  return expect.fail();
}

let opened: OpenedDb;
let db: Db;

/** The tables of one level have a corrupt block in the middle. Rows [0, good) come before it. */
let good: number;

beforeEach(async () => {
  opened = await openSim({ ...TINY, autoCompaction: false, cacheBytes: 0 });
  db = opened.db;
  for (let i = 0; i < ROWS; i++) await db.put(name(i), `value ${i}.`.padEnd(90, '.'));
  await db.compact();
  const { path, at } = fileWith(opened, `value ${DAMAGED}.`);
  opened.env.fs.rot(path, at, 1);
  const scan = db.scan();
  good = 0;
  expect(() => {
    while (scan.next() !== undefined) good++;
  }).toThrow(CorruptionError);
  scan.close();
  expect(good).toBeGreaterThan(DAMAGED - 10);
  expect(good).toBeLessThanOrEqual(DAMAGED);
});

afterEach(() => db.close());

describe.each<[string, (use: (iterator: DbIterator) => void) => void]>([
  ['a database', (use) => use(db.iterator())],
  ['a transaction', (use) => db.view((txn) => use(txn.iterator()))],
])('an iterator of %s', (_, withIterator) => {
  /** Checks that the iterator is invalid, does not skip the corrupt block, and can be positioned again. */
  function expectNowhere(iterator: DbIterator): void {
    expect(iterator.valid).toBe(false);
    expect(() => iterator.key).toThrow(RangeError);
    expect(() => iterator.value).toThrow(RangeError);
    expect([iterator.next(), iterator.prev(), iterator.valid]).toEqual([false, false, false]);
    expect(iterator.first() && text(iterator.key)).toBe(name(0));
    expect(iterator.last() && text(iterator.key)).toBe(name(ROWS - 1));
    iterator.close();
  }

  it('is invalid after next has failed', () => {
    withIterator((iterator) => {
      expect(iterator.seek(name(good - 2))).toBe(true);
      expect(iterator.next() && text(iterator.key)).toBe(name(good - 1));
      expect(() => iterator.next()).toThrow(CorruptionError);
      expectNowhere(iterator);
    });
  });

  it('is invalid after prev has failed', () => {
    withIterator((iterator) => {
      expect(iterator.last()).toBe(true);
      const down = (): void => {
        while (iterator.prev()) expect(text(iterator.key)).not.toBe(name(DAMAGED));
      };
      expect(down).toThrow(CorruptionError);
      expectNowhere(iterator);
    });
  });

  it.each<[string, (iterator: DbIterator) => void]>([
    ['seek', (iterator) => iterator.seek(name(DAMAGED))],
    ['seekForPrev', (iterator) => iterator.seekForPrev(name(DAMAGED))],
  ])('is invalid after %s has failed', (_name, move) => {
    withIterator((iterator) => {
      expect(iterator.seek(name(5))).toBe(true);
      expect(() => move(iterator)).toThrow(CorruptionError);
      expectNowhere(iterator);
    });
  });
});

describe('an iterator over a table whose range tombstones can not be read', () => {
  it('is invalid, in either direction', async () => {
    await db.close();
    opened = await openSim({ ...TINY, autoCompaction: false, cacheBytes: 0 });
    db = opened.db;
    for (let i = 20; i < 60; i++) await db.put(name(i), 'v', { version: 5 });
    await db.deleteRange(name(30), name(32), { version: 6 });
    await db.flush();
    for (let i = 0; i < 20; i++) await db.put(name(i), 'v', { version: 5 });
    const read = vi.spyOn(TableReader.prototype, 'rangeTombstones').mockImplementation(() => {
      throw new CorruptionError('tombstones', { file: 'f', offset: 0 });
    });
    const iterator = db.iterator();
    const moves = [
      () => iterator.next(),
      () => iterator.last(),
      () => iterator.seek(name(40)),
      () => iterator.seekForPrev(name(40)),
    ];
    for (const move of moves) {
      expect(iterator.seek(name(19))).toBe(true);
      expect(move).toThrow(CorruptionError);
      expect(iterator.valid).toBe(false);
      expect(() => iterator.key).toThrow(RangeError);
      expect([iterator.next(), iterator.prev(), iterator.valid]).toEqual([false, false, false]);
    }
    read.mockRestore();
    expect(iterator.last() && text(iterator.key)).toBe(name(59));
    iterator.close();
  });
});

describe.each<[string, (use: (scan: Scan) => void) => void]>([
  ['a database', (use) => use(db.scan())],
  ['a transaction', (use) => db.view((txn) => use(txn.scan()))],
])('a scan of %s', (_, withScan) => {
  it('returns a short batch only at the end, and throws the failure on every later call', () => {
    withScan((scan) => {
      expect(keysOf(scan.take(100))).toEqual(names(0, 100));
      const failure = thrownBy(() => scan.take(1000));
      expect(failure).toBeInstanceOf(CorruptionError);
      expect(scan.take(0)).toEqual([]);
      for (const call of [() => scan.take(1), () => scan.next(), () => [...scan]]) {
        expect(thrownBy(call)).toBe(failure);
      }
      expect(db.stats().readers.scans).toBe(0);
      scan.close();
      expect(thrownBy(() => scan.next())).toBe(failure);
    });
  });

  it('yields every row before the failure, and then throws', () => {
    withScan((scan) => {
      const rows: Row[] = [];
      const pass = (): void => {
        for (const row of scan) rows.push(row);
      };
      expect(pass).toThrow(CorruptionError);
      expect(keysOf(rows)).toEqual(names(0, good));
      expect(pass).toThrow(CorruptionError);
      expect(rows).toHaveLength(good);
    });
  });
});

describe('a scan', () => {
  it('yields every row before the failure as an async iterable, and then throws', async () => {
    const rows: Row[] = [];
    const scan = db.scan();
    const pass = async (): Promise<void> => {
      for await (const row of scan) rows.push(row);
    };
    await expect(pass()).rejects.toThrow(CorruptionError);
    expect(keysOf(rows)).toEqual(names(0, good));
    await expect(pass()).rejects.toThrow(CorruptionError);
    expect(rows).toHaveLength(good);
    expect(db.stats().readers.scans).toBe(0);
  });

  it('does not skip the corrupt block in reverse', () => {
    const scan = db.scan({ reverse: true });
    const rows: Row[] = [];
    expect(() => {
      for (const row of scan) rows.push(row);
    }).toThrow(CorruptionError);
    expect(keysOf(rows)).toEqual(names(ROWS - rows.length, ROWS).reverse());
    expect(rows.length).toBeGreaterThan(ROWS - DAMAGED - 20);
    expect(() => scan.take(1)).toThrow(CorruptionError);
    expect(() => scan.next()).toThrow(CorruptionError);
  });

  it('reports no error if it is closed before the corrupt block', () => {
    const scan = db.scan({ gte: name(good - 4) });
    expect(text(scan.next()?.key)).toBe(name(good - 4));
    scan.close();
    expect(scan.next()).toBeUndefined();
  });

  it('ends normally if its limit comes before the corrupt block', () => {
    const scan = db.scan({ limit: good });
    expect(keysOf(scan.take(1000))).toEqual(names(0, good));
    expect(scan.next()).toBeUndefined();
  });

  it('reports that the database was closed before it reached the corrupt block', async () => {
    const scan = db.scan({ gte: name(good - 4) });
    scan.next();
    await db.close();
    expect(() => scan.take(1)).toThrow(ClosedError);
  });
});

describe('opening a reader', () => {
  it('leaves nothing open when an option is refused', async () => {
    await db.put('z', '1');
    await db.flush();
    const opens = vi.spyOn(TableReader.prototype, 'pin');
    expect(() => db.scan({ version: -1 })).toThrow(RangeError);
    expect(() => db.iterator({ version: -1 })).toThrow(RangeError);
    expect(opens).not.toHaveBeenCalled();
    db.scan({ limit: 1 }).next();
    expect(opens).toHaveBeenCalled();
    opens.mockRestore();
  });
});
