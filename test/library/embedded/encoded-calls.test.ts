import { describe, expect, it } from 'vitest';
import { hasCode } from '../../../src/base/errors.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { newEnv, openBytes, openTexts } from './fixture.js';

const JSON_ROWS = { keyEncoding: 'ordered', valueEncoding: 'json' } as const;
/** A custom encoding, as programs that were ported from other stores have. */
const UPPER = {
  encode: (text: string) => text.toUpperCase(),
  decode: (bytes: Uint8Array) => Buffer.from(bytes).toString().toLowerCase(),
};

describe('a database of bytes', () => {
  it('accepts encodings per call', async () => {
    await using db = await openBytes();
    await db.put(['a', 2], { n: 2 }, JSON_ROWS);
    await db.put(['a', 10], { n: 10 }, { ...JSON_ROWS, ifAbsent: true });
    await db.batch([{ type: 'put', key: ['a', 1], value: { n: 1 } }], JSON_ROWS);
    await db.batch([{ type: 'put', key: 'plain', value: { n: 0 }, valueEncoding: 'json' }]);
    expect(db.get(['a', 2], JSON_ROWS)).toEqual({ n: 2 });
    expect(db.getMany([['a', 1], ['b']], JSON_ROWS)).toEqual([{ n: 1 }, undefined]);
    expect(db.has(['a', 10], { keyEncoding: 'ordered' })).toBe(true);
    expect(db.get('plain', { valueEncoding: 'utf8' })).toBe('{"n":0}');
    const scan = db.scan({ ...JSON_ROWS, prefix: ['a'], gt: ['a', 1] });
    expect([...scan]).toEqual([
      { key: ['a', 2], value: { n: 2 } },
      { key: ['a', 10], value: { n: 10 } },
    ]);
    const iterator = db.iterator(JSON_ROWS);
    expect([iterator.seek(['a', 3]), iterator.key, iterator.value]).toEqual([...[true, ['a', 10], { n: 10 }]]);
    iterator.close();
    const versions = db.versions(['a', 2], JSON_ROWS);
    expect(Array.from(versions, ({ value }) => value)).toEqual([{ n: 2 }]);
    await db.deleteRange(['a'], ['a', 3], { keyEncoding: 'ordered' });
    await db.del(['a', 10], { ...JSON_ROWS, ifValue: { n: 10 } });
    expect([...db.scan()].length).toBe(1);
  });

  it('accepts encodings per call in a transaction', async () => {
    await using db = await openBytes();
    await db.transaction((txn) => {
      txn.put([1], { n: 1 }, JSON_ROWS);
      txn.put([2], { n: 2 }, JSON_ROWS);
      txn.del([1], { keyEncoding: 'ordered' });
      expect(txn.get([2], JSON_ROWS)).toEqual({ n: 2 });
      expect(txn.getMany([[1], [2]], JSON_ROWS)).toEqual([undefined, { n: 2 }]);
      expect(txn.has([1], { keyEncoding: 'ordered' })).toBe(false);
      expect([...txn.scan(JSON_ROWS)]).toEqual([{ key: [2], value: { n: 2 } }]);
      expect(txn.iterator(JSON_ROWS).first()).toBe(true);
      txn.deleteRange([1], [3], { keyEncoding: 'ordered' });
    });
    expect([...db.scan()]).toEqual([]);
  });

  it('treats an undefined encoding as none, and still refuses unknown options', async () => {
    await using db = await openBytes();
    await db.put('a', 'b', { valueEncoding: undefined });
    expect(db.get('a', { keyEncoding: undefined })).toEqual(new Uint8Array([98]));
    expect(() => db.get('a', { valueEncoding: 'utf8', snapshto: 1 } as object)).toThrow('snapshot');
  });
});

describe('a batch with encodings', () => {
  it('leaves its operations unchanged, and still refuses their unknown fields', async () => {
    await using db = await openTexts();
    const put = Object.freeze({ type: 'put', key: 'a', value: { n: 1 } } as const);
    await db.batch([put]);
    expect(db.get('a')).toEqual({ n: 1 });
    const misspelled = { ttl: 1, ...put };
    await expect(db.batch([misspelled])).rejects.toThrow('unknown name "ttl"');
  });
});

describe('custom encodings', () => {
  it('apply to keys and values', async () => {
    await using db = await openDb(newEnv(), '/db', { keyEncoding: UPPER, valueEncoding: UPPER });
    await db.put('Ab', 'Cd');
    expect([...db.scan({ prefix: 'a' })]).toEqual([{ key: 'ab', value: 'cd' }]);
  });

  it('must not produce the reserved keys of collections', async () => {
    const keyEncoding = { encode: (key: number) => Uint8Array.of(255, key), decode: () => 0 };
    await using db = await openDb(newEnv(), '/db', { keyEncoding });
    await db.put(254, 'a');
    await expect(db.put(255, 'a')).rejects.toThrow('belong to collections');
    await db.collection('a').put(255, 'a');
  });
});

describe('errors', () => {
  it('name the key that cannot be encoded, or whose value cannot', async () => {
    await using db = await openTexts();
    const circle: unknown[] = [];
    circle.push(circle);
    await expect(db.put('ada', 5n)).rejects.toThrow(/^Cannot use the value of key 'ada' as json: /);
    await expect(db.put('ada', circle)).rejects.toThrow("key 'ada'");
    await expect(db.put(7 as unknown as string, 1)).rejects.toThrow(
      new TypeError('Cannot use key 7 as utf8: it is no string'),
    );
    const ordered = db.collection('ordered', { keyEncoding: 'ordered' });
    expect(() => ordered.get(['a', NaN])).toThrow(
      new TypeError("Cannot use key [ 'a', NaN ] as ordered: NaN has no place in an order"),
    );
    const byJson = db.collection('json', { keyEncoding: 'json' });
    expect(() => byJson.scan({ prefix: 'a' })).toThrow('such keys have no common prefixes');
  });

  it('name the row that cannot be decoded, instead of returning a wrong value', async () => {
    await using db = await openBytes();
    await db.put('ada', 'no json');
    await db.put(Uint8Array.of(0xc0), '1');
    const failure = (call: () => unknown): unknown => {
      try {
        return call();
      } catch (error) {
        return hasCode(error, 'NOKV_ENCODING') ? (error as Error).message : error;
      }
    };
    expect(failure(() => db.get('ada', { valueEncoding: 'json' }))).toMatch(
      /^Cannot read the value of key 'ada' as json: /,
    );
    expect(failure(() => [...db.scan({ valueEncoding: 'json' })])).toContain('key ada');
    expect(failure(() => [...db.scan({ keyEncoding: 'utf8' })])).toBe('Cannot read key \\xc0 as utf8: it is not UTF-8');
    // A scan that ends with an error releases its resources.
    expect(db.stats().readers.scans).toBe(0);
  });
});
