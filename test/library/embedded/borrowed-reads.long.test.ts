/**
 * Reads that do not give each value its own memory: `get` with `reuse: true`, and the encodings that decode in place.
 */

import { describe, expect, it, onTestFinished } from 'vitest';
import type { OpenOptions } from '../../../src/engine/options.js';
import { attachReader } from '../../../src/library/embedded/attach.js';
import { openDb } from '../../../src/library/embedded/open.js';
import type { Db, Reader } from '../../../src/library/types/embedded.js';
import type { Row } from '../../../src/library/types/rows.js';
import { text } from '../../engine/db-fixture.js';
import { ThreadHub, WRITER } from '../../engine/threads/thread-hub.js';
import { newEnv } from './fixture.js';

const REUSE = { reuse: true };
const JSON_VALUES = { valueEncoding: 'json' } as const;
/** Short and long values in tables, values in the value log, and one that exceeds the reused buffer. */
const LENGTHS = [3, 64, 65, 201, 1500, 4096, 16_384, 300_000];
/** Returns a JSON text of this many characters. */
const jsonOf = (length: number): string => `"${`${length}`.repeat(length).slice(0, length - 2)}"`;

const PLACES: readonly (readonly [string, boolean, OpenOptions])[] = [
  ['a memtable', false, {}],
  ['tables and the value log', true, {}],
  ['tables, without a cache', true, { cacheBytes: 0, valueThreshold: 500_000 }],
  ['compressed tables, with one chunk of cache', true, { cacheBytes: 70_000, compression: 'lz4' }],
];

describe.each(PLACES)('out of %s', (_, isFlushed, options) => {
  async function openFilled(): Promise<{ db: Db; reader: Reader }> {
    const env = newEnv();
    const hub = new ThreadHub();
    const db = await openDb({ ...env, threads: hub.thread(WRITER) }, '/db', options);
    await Promise.all(LENGTHS.map((length) => db.put(`row ${length}`, jsonOf(length))));
    await db.put('empty', '');
    await db.put('invalid', Uint8Array.of(0x22, 0xff, 0x22));
    await db.put('replacement', '"\uFFFD é"');
    if (isFlushed) await db.flush();
    const reader = attachReader({ ...env, threads: hub.thread(2) }, db.handle, {}) as Reader;
    onTestFinished(() => {
      reader.close();
      return db.close();
    });
    return { db, reader };
  }

  it('a reused value can be overwritten or transferred without harm', async () => {
    const { db, reader } = await openFilled();
    for (const rows of [db, reader, db, reader]) {
      for (const length of [...LENGTHS, ...[...LENGTHS].reverse()]) {
        const value = rows.get(`row ${length}`, REUSE) as Uint8Array;
        expect(text(value) === jsonOf(length), `${length} bytes`).toBe(true);
        expect(value.byteOffset).toBe(0);
        const buffer = value.buffer as ArrayBuffer;
        new Uint8Array(buffer).fill(0xff);
        if (length === 65) structuredClone(buffer, { transfer: [buffer] });
        expect(text(rows.get('empty', REUSE))).toBe('');
      }
      expect(rows.get('absent', REUSE)).toBeUndefined();
    }
  });

  it('a reused value stays until the next get with reuse', async () => {
    const { db } = await openFilled();
    const value = db.get('row 4096', REUSE) as Uint8Array;
    for (const length of LENGTHS) db.get(`row ${length}`, JSON_VALUES);
    await db.put('row 16384', value, { ifValue: jsonOf(16_384) });
    expect(text(db.get('row 16384'))).toBe(jsonOf(4096));
    expect(db.get('row 1500', REUSE)?.buffer).toBe(value.buffer);
  });

  it('text and JSON are decoded in place, and checked', async () => {
    const { db, reader } = await openFilled();
    using transaction = db.begin();
    const ways = [
      (key: string) => db.get(key, JSON_VALUES),
      (key: string) => transaction.get(key, JSON_VALUES),
      (key: string) => JSON.parse(db.get(key, { valueEncoding: 'utf8' }) as string) as unknown,
    ];
    for (const get of ways) {
      for (const length of LENGTHS) {
        expect(get(`row ${length}`) === JSON.parse(jsonOf(length)), `${length} bytes`).toBe(true);
      }
      expect(get('replacement')).toBe('\uFFFD é');
      expect(() => get('invalid')).toThrow(/value of key 'invalid'.*not UTF-8/);
    }
    await db.collection('numbers', JSON_VALUES).put('one', [1]);
    expect(reader.collection('numbers', JSON_VALUES).get('one')).toEqual([1]);
    expect(reader.collection('numbers', JSON_VALUES).get('two')).toBeUndefined();
  });

  it('MessagePack and ordered values do not refer to the memory that they were decoded from', async () => {
    const { db } = await openFilled();
    const bytes = new Uint8Array(100).fill(7);
    const packed = [bytes, new Float64Array([1.5]), 'é'.repeat(80), new Map([[1, 2n ** 70n]])];
    const cases = [
      ['msgpack', packed],
      ['ordered', [bytes, 'é']],
    ] as const;
    for (const [valueEncoding, value] of cases) {
      const rows = db.collection(valueEncoding, { keyEncoding: 'ordered', valueEncoding });
      await rows.put([bytes], value as never);
      if (isFlushed) await db.flush();
      const [row] = rows.scan();
      const found = [rows.get([bytes]), row?.value, row?.key] as Uint8Array[][];
      expect(found).toEqual([value, value, [bytes]]);
      for (const [first] of found) expect(first?.buffer.byteLength).toBe(bytes.length);
    }
  });

  it('a scan with reuse keeps decoded values that refer to their bytes', async () => {
    await using db = await openDb(newEnv(), '/db');
    const values = Array.from({ length: 300 }, (_, i) => Buffer.alloc(500, i));
    await db.batch(values.map((value, i) => ({ type: 'put', key: `${1000 + i}`, value })));
    const valueEncoding = {
      encode: (value: Buffer): Uint8Array => value,
      decode: (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
    };
    expect([...db.scan({ valueEncoding, reuse: true })].map(({ value }) => value)).toEqual(values);
  });

  it('scans decode in place, and continue after a row that cannot be decoded', async () => {
    const { db } = await openFilled();
    const typed = { keyEncoding: 'utf8', valueEncoding: 'utf8' } as const;
    const expected = LENGTHS.map((length) => `row ${length}=${jsonOf(length)}`).sort();
    const isExpected = (rows: Iterable<Row<string, string>>): boolean =>
      Array.from(rows, ({ key, value }) => `${key}=${value}`)
        .sort()
        .join() === expected.join();
    const range = { ...typed, prefix: 'row' };
    using transaction = db.begin();
    const awaited = [];
    for await (const row of db.scan(range)) awaited.push(row);
    expect(isExpected(awaited)).toBe(true);
    expect(isExpected([...db.scan({ ...range, reuse: true })])).toBe(true);
    expect(isExpected(db.scan({ ...range, reverse: true }).take(99))).toBe(true);
    expect(isExpected(transaction.scan(range))).toBe(true);

    using scan = db.scan(typed);
    expect(() => scan.take(3)).toThrow(/value of key 'invalid'.*not UTF-8/);
    expect(scan.next()).toEqual({ key: 'replacement', value: '"\uFFFD é"' });
  });

  it('a custom key decoder may read from the database during a scan', async () => {
    const { db } = await openFilled();
    const decode = (bytes: Uint8Array): string | undefined => db.get('row 16384') && text(bytes);
    const keyEncoding = { encode: (key: string | undefined) => key ?? '', decode };
    const [row] = db.scan({ keyEncoding, valueEncoding: 'utf8', prefix: 'row 4096' });
    expect(row?.value === jsonOf(4096)).toBe(true);
  });
});

it('a transaction that decodes in place reads its own writes, and its reads can conflict', async () => {
  await using db = await openDb(newEnv(), '/db', { keyEncoding: 'utf8', valueEncoding: 'json' });
  await Promise.all(['a', 'b', 'c', 'd'].map((key) => db.put(key, key)));
  const transaction = db.begin();
  transaction.put('a', 1);
  transaction.del('b');
  transaction.deleteRange('c', 'd');
  await db.put('d', 'newer');
  const found = ['a', 'b', 'c', 'd'].map((key) => transaction.get(key));
  expect(found).toEqual([1, undefined, undefined, 'd']);
  await expect(transaction.commit()).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
});

it('a batch that has to wait keeps the reused bytes that it was given', async () => {
  await using db = await openDb(newEnv(), '/db', { memtableBytes: 65_536, memtableCount: 2 });
  await Promise.all(['a', 'b', 'c'].map((key) => db.put(key, key)));
  const fill = Array.from({ length: 300 }, (_, i) => db.put(`fill ${i}`, '.'.repeat(1000)));
  expect(db.stats().write.queue_depth).toBeGreaterThan(0);
  const reused = (key: string): Uint8Array => db.get(key, REUSE) as Uint8Array;
  const batches = [
    db.batch([{ type: 'put', key: 'copy', value: reused('a') }]),
    db.batch([{ type: 'del', key: reused('a') }]),
    db.batch([
      { type: 'put', key: 'new', value: '', ifAbsent: true },
      { type: 'deleteRange', start: reused('b'), end: 'bb' },
    ]),
  ];
  reused('c');
  await Promise.all([...fill, ...batches]);
  expect(db.getMany(['copy', 'a', 'b', 'c']).map(text)).toEqual(['a', undefined, undefined, 'c']);
});

it('the iterator of a typed scan inherits the iterator helpers, as a generator does', async () => {
  await using db = await openDb(newEnv(), '/db', JSON_VALUES);
  const helpers = Object.getPrototypeOf(Object.getPrototypeOf([].values())) as object;
  using scan = db.scan();
  expect(Object.prototype.isPrototypeOf.call(helpers, scan[Symbol.iterator]())).toBe(true);
});

it('a snapshot of a read-only database serves borrowed reads', async () => {
  const env = newEnv();
  await using db = await openDb(env, '/db');
  await db.put('key', jsonOf(5000));
  await using follower = await openDb(env, '/db', { readOnly: true });
  using snapshot = follower.snapshot();
  await db.put('key', '2');
  follower.refresh();
  expect(follower.get('key', JSON_VALUES)).toBe(2);
  expect(text(follower.get('key', { snapshot, reuse: true }))).toBe(jsonOf(5000));
  expect(follower.get('key', { snapshot, ...JSON_VALUES })).toBe(JSON.parse(jsonOf(5000)));
});

it('a scan that decodes in place restores escaped and long keys, each in its own memory', async () => {
  await using db = await openDb(newEnv(), '/db');
  const keys = ['\0\x01', 'a', 'é'.repeat(100), '\uFFFD'];
  const texts = db.collection('texts', { keyEncoding: 'utf8', ...JSON_VALUES });
  await Promise.all(keys.map((key, i) => texts.put(key, i)));
  expect([...texts.scan()]).toEqual(keys.map((key, value) => ({ key, value })));
  const rows = [...texts.scan({ keyEncoding: 'bytes' })];
  expect(rows.map(({ key }) => Buffer.from(key).toString())).toEqual(keys);
});

it('only get accepts reuse', async () => {
  await using db = await openDb(newEnv(), '/db');
  expect(() => db.getMany(['key'], REUSE as object)).toThrow(/unknown name "reuse"/);
  expect(() => db.has('key', REUSE as object)).toThrow(/unknown name "reuse"/);
});
