import { describe, expect, it } from 'vitest';
import { text, TINY } from '../db-fixture.js';
import { openForTest } from '../open-for-test.js';

const LAZY = { ...TINY, autoCompaction: false };
const KEYS = Array.from({ length: 50 }, (_, i) => `key${i}`);

describe('flush and compaction', () => {
  it('leave one entry of an ordinary key that was overwritten', async () => {
    const { db } = await openForTest(LAZY);
    for (let round = 0; round < 20; round++) {
      for (const key of KEYS) await db.put(key, `value${round}`);
      if (round % 5 === 4) await db.flush();
    }
    await db.compact();
    expect(db.stats().entries).toBe(KEYS.length);
    for (const key of KEYS) expect(text(db.get(key))).toBe('value19');
  });

  it('leave nothing of keys that were deleted, one by one or as a range', async () => {
    const { db } = await openForTest(LAZY);
    for (const key of KEYS) await db.put(key, 'value');
    await db.flush();
    for (const key of KEYS.slice(0, 25)) await db.del(key);
    await db.flush();
    await db.deleteRange('key', 'kez');
    await db.compact();
    expect(db.stats().entries).toBe(0);
    expect(db.stats().lsm.levels.every((level) => level.tables === 0)).toBe(true);
  });

  it('leave nothing of what has expired', async () => {
    const { db, env } = await openForTest(LAZY);
    for (const key of KEYS) await db.put(key, 'old');
    await db.flush();
    for (const key of KEYS) await db.put(key, 'value', { ttlMs: 1000 });
    env.clock.advance(1000);
    await db.compact();
    expect(db.stats().entries).toBe(0);
  });

  it('keep what an open snapshot sees, and not longer', async () => {
    const { db } = await openForTest(LAZY);
    for (const key of KEYS) await db.put(key, 'old');
    const snapshot = db.snapshot();
    for (const value of ['between', 'new']) for (const key of KEYS) await db.put(key, value);
    await db.compact();
    expect(db.stats().entries).toBe(2 * KEYS.length);
    for (const key of KEYS) expect(text(db.get(key, { snapshot }))).toBe('old');
    snapshot.close();
    await db.compact();
    expect(db.stats().entries).toBe(KEYS.length);
  });

  it('keep the newest ordinary entry beneath managed versions', async () => {
    const { db, env } = await openForTest({ ...LAZY, valueThreshold: 64 });
    const large = 'large'.repeat(100);
    for (const value of ['first', 'last']) for (const key of KEYS) await db.put(key, value);
    await db.put('large', large);
    await db.put('gone', 'value');
    await db.del('gone');
    await db.put('covered', 'value');
    await db.deleteRange('covered', 'coveree');
    await db.put('brief', 'value', { ttlMs: 1000 });
    const later = 1_000_000;
    const all = [...KEYS, 'large', 'gone', 'covered', 'brief'];
    for (const key of all) await db.put(key, 'managed', { version: later });
    await db.deleteRange('a', 'z', { version: later + 1 });
    await db.flush();
    const before = (key: string): string | undefined => text(db.get(key, { version: later - 1 }));
    for (let round = 0; round < 2; round++) {
      for (const key of KEYS) expect(before(key)).toBe('last');
      expect(['large', 'gone', 'covered'].map(before)).toEqual([large, undefined, undefined]);
      expect(before('brief')).toBe(round === 0 ? 'value' : undefined);
      for (const key of all) expect(text(db.get(key, { version: later }))).toBe('managed');
      for (const key of all) expect(db.get(key)).toBeUndefined();
      env.clock.advance(1000);
      await db.compact();
    }
  });

  it('keep every managed version and its deletes', async () => {
    const { db } = await openForTest(LAZY);
    for (let version = 10; version <= 50; version += 10) {
      for (const key of KEYS) {
        if (version === 30) await db.del(key, { version });
        else await db.put(key, `v${version}`, { version });
      }
      await db.flush();
    }
    await db.compact();
    expect(db.stats().entries).toBe(5 * KEYS.length);
    for (const key of KEYS) {
      const read = (version: number): string | undefined => text(db.get(key, { version }));
      expect([5, 15, 25, 35, 45, 55].map(read)).toEqual([undefined, 'v10', 'v20', undefined, 'v40', 'v50']);
    }
  });

  it('keep the newest of two writes of one managed version', async () => {
    const { db } = await openForTest(LAZY);
    await db.put('key', 'first', { version: 10 });
    await db.flush();
    await db.put('key', 'second', { version: 10 });
    await db.compact();
    expect(text(db.get('key', { version: 10 }))).toBe('second');
    expect(db.stats().entries).toBe(1);
  });
});
