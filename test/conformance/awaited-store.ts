/**
 * One suite for the embedded database and the client of a cluster: code with `await` and `for await` runs on both. A
 * store starts empty.
 */

import { describe, expect, it } from 'vitest';
import type { BatchInput, DeleteOptions, Key, PutOptions, Value } from '../../src/base/arguments/types.js';
import type { ScanOptions } from '../../src/engine/requests.js';

type Maybe<T> = T | Promise<T>;
type Pair = { readonly key: Uint8Array; readonly value: Uint8Array };

export interface AwaitedStore {
  get(key: Key): Maybe<Uint8Array | undefined>;
  getMany(keys: readonly Key[]): Maybe<(Uint8Array | undefined)[]>;
  has(key: Key): Maybe<boolean>;
  put(key: Key, value: Value, options?: Omit<PutOptions, 'version'>): Promise<void>;
  del(key: Key, options?: Omit<DeleteOptions, 'version'>): Promise<void>;
  batch(operations: readonly BatchInput[]): Promise<void>;
  scan(options?: Omit<ScanOptions, 'snapshot' | 'version'>): AsyncIterable<Pair>;
}

export interface OpenedStore {
  readonly store: AwaitedStore;
  /** Advances the store's clock. */
  advance(ms: number): Promise<void>;
  /** Waits for a promise, and advances simulated time if necessary. */
  settled<T>(promise: Promise<T>): Promise<T>;
}

const text = (bytes: Uint8Array | undefined): string | undefined =>
  bytes === undefined ? undefined : Buffer.from(bytes).toString('latin1');

async function rowsOf(scan: AsyncIterable<Pair>): Promise<string[]> {
  const rows: string[] = [];
  for await (const { key, value } of scan) rows.push(`${text(key)}=${text(value)}`);
  return rows;
}

const UNMET = { name: 'ConflictError', code: 'NOKV_CONFLICT', outcome: 'none', retryable: false };

export function describeAwaitedStore(name: string, open: () => Promise<OpenedStore>): void {
  /** Defines a test that gets a new store and runs in that store's time. */
  const test = (title: string, body: (opened: OpenedStore) => Promise<void>): void =>
    it(title, async () => {
      const opened = await open();
      await opened.settled(body(opened));
    });

  describe(`${name}, as a store that is awaited`, () => {
    test('returns the last value that was put, and nothing for a deleted key', async ({ store }) => {
      expect(await store.get('a')).toBeUndefined();
      await store.put('a', '1');
      await store.put(Buffer.from([0, 1, 255]), Buffer.from([0, 255]));
      await store.put('a', '2');
      await store.put('empty', '');
      await store.put('b', '3');
      await store.del('b');
      await store.del('never there');
      const keys = ['a', 'b', Buffer.from([0, 1, 255]), 'empty'];
      const values = await store.getMany(keys);
      expect(values.map(text)).toEqual(['2', undefined, '\0ÿ', '']);
      expect([await store.has('empty'), await store.has('b')]).toEqual([true, false]);
      expect(await store.getMany([])).toEqual([]);
    });

    test('writes all of a batch or nothing', async ({ store }) => {
      await store.put('gone', '1');
      await store.batch([
        { type: 'put', key: 'a', value: '1' },
        { type: 'del', key: 'gone' },
        { type: 'put', key: 'a', value: '2' },
      ]);
      expect(await rowsOf(store.scan())).toEqual(['a=2']);
      const bad = [{ type: 'put', key: 'b', value: '1' } as const, { type: 'put', key: '' } as never];
      await expect(store.batch(bad)).rejects.toThrow();
      expect(await rowsOf(store.scan())).toEqual(['a=2']);
      await store.batch([]);
    });

    test('scans by prefix and bounds, in both directions, up to a limit', async ({ store }) => {
      const keys = ['a', 'b', 'ba', 'bb', 'c', '\xff', 'b\0'].map((key) => Buffer.from(key, 'latin1'));
      for (const key of keys) await store.put(key, 'v');
      const scanned = async (options: ScanOptions): Promise<string> =>
        (await rowsOf(store.scan(options))).map((row) => row.slice(0, -2)).join(' ');
      expect(await scanned({})).toBe('a b b\0 ba bb c ÿ');
      expect(await scanned({ reverse: true })).toBe('ÿ c bb ba b\0 b a');
      expect(await scanned({ prefix: 'b' })).toBe('b b\0 ba bb');
      expect(await scanned({ prefix: Buffer.from([255]) })).toBe('ÿ');
      expect(await scanned({ prefix: 'b', reverse: true, limit: 2 })).toBe('bb ba');
      expect(await scanned({ gt: 'b', lte: 'bb' })).toBe('b\0 ba bb');
      expect(await scanned({ gte: 'b', lt: 'bb' })).toBe('b b\0 ba');
      expect(await scanned({ gt: 'b', lte: 'bb', reverse: true })).toBe('bb ba b\0');
      expect(await scanned({ gt: 'c', lt: 'b' })).toBe('');
      expect(await scanned({ prefix: 'b', gte: 'ba' })).toBe('ba bb');
      expect(await scanned({ limit: 0 })).toBe('');
      expect(await rowsOf(store.scan({ keysOnly: true, limit: 1 }))).toEqual(['a=']);
    });

    test('lets keys expire', async ({ store, advance }) => {
      await store.put('a', '1', { ttlMs: 5_000 });
      await store.batch([{ type: 'put', key: 'b', value: '1', ttlMs: 50_000 }]);
      await store.put('c', '1');
      expect(await rowsOf(store.scan())).toEqual(['a=1', 'b=1', 'c=1']);
      await advance(6_000);
      expect(await store.get('a')).toBeUndefined();
      await store.put('a', '2', { ifAbsent: true });
      await advance(60_000);
      expect(await rowsOf(store.scan())).toEqual(['a=2', 'c=1']);
    });

    test('writes only if a condition holds', async ({ store }) => {
      await store.put('a', '1', { ifAbsent: true });
      const absent = { ...UNMET, details: { reason: 'condition', key: 'a' } };
      await expect(store.put('a', '2', { ifAbsent: true })).rejects.toMatchObject(absent);
      await expect(store.put('a', '2', { ifValue: '0' })).rejects.toMatchObject(UNMET);
      await expect(store.put('none', '2', { ifValue: '' })).rejects.toMatchObject(UNMET);
      await store.put('a', '2', { ifValue: '1' });
      await expect(store.del('a', { ifValue: '1' })).rejects.toMatchObject(UNMET);
      expect(text(await store.get('a'))).toBe('2');
      await store.del('a', { ifValue: Buffer.from('2') });
      expect(await store.get('a')).toBeUndefined();
      await store.put('a', '3', { ifAbsent: false });
      await expect(store.put('a', '3', { ifAbsent: true, ifValue: '1' })).rejects.toThrow(/either/);
      await expect(store.put('a', '3', { ifAbsent: 1 as never })).rejects.toThrow(TypeError);
    });

    test('takes an undefined ifValue to mean that the key is absent', async ({ store }) => {
      const absent = { ifValue: undefined };
      await store.put('a', '1', absent);
      await store.put('b', '1', { ...absent, ifAbsent: true });
      for (const options of [absent, { ...absent, ifAbsent: true }, { ...absent, ifAbsent: false }]) {
        await expect(store.put('a', '2', options)).rejects.toMatchObject(UNMET);
        await expect(store.del('a', options)).rejects.toMatchObject(UNMET);
        const batch = store.batch([{ type: 'del', key: 'b', ...options }]);
        await expect(batch).rejects.toMatchObject(UNMET);
      }
      expect(await rowsOf(store.scan())).toEqual(['a=1', 'b=1']);
    });

    test('evaluates the conditions of a batch against the state before it', async ({ store }) => {
      await store.put('a', '1');
      await store.batch([
        { type: 'put', key: 'a', value: '2', ifValue: '1' },
        { type: 'put', key: 'a', value: '3', ifValue: '1' },
        { type: 'put', key: 'b', value: '1', ifAbsent: true },
        { type: 'put', key: 'c', value: '1' },
      ]);
      const half = store.batch([
        { type: 'put', key: 'c', value: '2', ifValue: '1' },
        { type: 'del', key: 'b', ifValue: '7' },
      ]);
      await expect(half).rejects.toMatchObject({ details: { reason: 'condition', key: 'b' } });
      expect(await rowsOf(store.scan())).toEqual(['a=3', 'b=1', 'c=1']);
    });

    test('evaluates a condition after the writes that were issued before it', async ({ store }) => {
      const key = Buffer.from('a');
      const value = Buffer.from('2');
      const first = store.put('a', '1');
      const second = store.put(key, value, { ifValue: '1' });
      key.fill(0);
      value.fill(0);
      await Promise.all([first, second]);
      expect(await rowsOf(store.scan())).toEqual(['a=2']);
    });

    test('accepts the empty key, which sorts first', async ({ store }) => {
      await store.put('a', '1');
      await store.put('', '0', { ifAbsent: true });
      await expect(store.put('', '1', { ifAbsent: true })).rejects.toMatchObject(UNMET);
      expect([text(await store.get('')), await store.has('')]).toEqual(['0', true]);
      expect(await rowsOf(store.scan({ reverse: true }))).toEqual(['a=1', '=0']);
      expect(await rowsOf(store.scan({ lte: '' }))).toEqual(['=0']);
      expect(await rowsOf(store.scan({ gt: '' }))).toEqual(['a=1']);
      expect(await rowsOf(store.scan({ lt: '' }))).toEqual([]);
      await store.del('');
      expect(await rowsOf(store.scan())).toEqual(['a=1']);
    });

    test('refuses invalid arguments', async ({ store }) => {
      await expect(store.put('x'.repeat(65_536), 'v')).rejects.toThrow(RangeError);
      await expect(store.put('a', 5 as never)).rejects.toThrow(TypeError);
      await expect(store.put('a', 'v', { ttl: 5 } as never)).rejects.toThrow(/did you mean "ttlMs"/);
      await expect(store.put('a', 'v', { ttlMs: -1 })).rejects.toThrow(RangeError);
      await expect((async () => store.get('\ud800'))()).rejects.toThrow(TypeError);
      await expect((async () => rowsOf(store.scan({ limit: -1 })))()).rejects.toThrow(RangeError);
      expect(await rowsOf(store.scan())).toEqual([]);
    });
  });
}
