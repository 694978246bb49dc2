/** Every read API returns buffers that the caller owns: each has its own memory, of exactly its length. */

import { describe, expect, it } from 'vitest';
import type { Db } from '../../../src/engine/db.js';
import { openForTest } from '../open-for-test.js';

/** These lengths cover values on V8's heap, small values, values with their own block, and values in the value log. */
const LENGTHS = [0, 8, 64, 72, 400, 1536, 5000, 70_000];
const longKey = (length: number): string => `row:${length}:${'k'.repeat(length % 100)}`;
const valueOf = (length: number): Uint8Array => Uint8Array.from({ length }, (_, i) => (i * 31 + length) % 251);

/** Every API that returns keys or values. */
const WAYS: Readonly<Record<string, (db: Db, key: string) => unknown[]>> = {
  get: (db, key) => [db.get(key), db.get(key)],
  getMany: (db, key) => db.getMany([key, key]),
  'get of a snapshot': (db, key) => {
    using snapshot = db.snapshot();
    return [db.get(key, { snapshot })];
  },
  scan: (db) => [...db.scan()].flatMap((row) => [row.key, row.value]),
  'scan of keys': (db) => [...db.scan({ keysOnly: true })].map((row) => row.key),
  'reverse scan': (db) => [...db.scan({ reverse: true })].flatMap((row) => [row.key, row.value]),
  iterator: (db, key) => {
    using iterator = db.iterator();
    iterator.seek(key);
    return [iterator.key, iterator.value, iterator.value];
  },
  transaction: (db, key) => {
    const transaction = db.begin();
    const before = transaction.get(key);
    transaction.put('own', valueOf(200));
    const rows = [...transaction.scan()].flatMap((row) => [row.key, row.value]);
    const own = [transaction.get('own'), transaction.get('own')];
    transaction.rollback();
    return [before, ...own, ...rows];
  },
  versions: (db, key) => [...db.versions(key)].map(({ value }) => value),
  storedEntries: (db) => [...db.storedEntries()].flatMap(({ key, value }) => [key, value]),
};

async function openFilled(isFlushed: boolean): Promise<Db> {
  const { db } = await openForTest({ cacheBytes: 1024 * 1024 });
  await Promise.all(LENGTHS.map((length) => db.put(longKey(length), valueOf(length))));
  if (isFlushed) await db.flush();
  return db;
}

describe.each([
  ['a memtable', false],
  ['tables and the value log', true],
])('out of %s', (_, isFlushed) => {
  it.each(Object.keys(WAYS))('%s returns unshared memory', async (name) => {
    const db = await openFilled(isFlushed);
    const way = WAYS[name] as (db: Db, key: string) => unknown[];
    for (const length of LENGTHS) {
      const found = way(db, longKey(length)).filter((one) => one !== undefined) as Uint8Array[];
      expect(found.length).toBeGreaterThan(0);
      const buffers = new Set<ArrayBufferLike>();
      for (const bytes of found) {
        if (bytes.length === 0) continue;
        expect(bytes.buffer).toBeInstanceOf(ArrayBuffer);
        expect([bytes.byteOffset, bytes.buffer.byteLength]).toEqual([0, bytes.byteLength]);
        buffers.add(bytes.buffer);
      }
      expect(buffers.size).toBe(found.filter((bytes) => bytes.length > 0).length);
      // Detaching or overwriting the returned buffers must not affect later reads.
      for (const { buffer } of found.slice(0, 1)) structuredClone(buffer, { transfer: [buffer] as [ArrayBuffer] });
      for (const bytes of found.slice(1)) if (bytes.length > 0) bytes.fill(0xff);
      for (const one of LENGTHS) {
        const value = db.get(longKey(one)) as Uint8Array;
        expect(Buffer.compare(value, valueOf(one)), `${one} bytes`).toBe(0);
      }
    }
  });

  it('values can be viewed as typed arrays', async () => {
    const db = await openFilled(isFlushed);
    for (const length of LENGTHS) {
      const { buffer, byteOffset, byteLength } = db.get(longKey(length)) as Uint8Array;
      expect(new Float64Array(buffer, byteOffset, byteLength / 8)).toHaveLength(length / 8);
    }
  });
});
