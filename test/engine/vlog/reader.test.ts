/** Reads of the value log through a database: joined reads of `getMany`, and direct reads of very large values. */

import { describe, expect, it } from 'vitest';
import { CorruptionError, IoError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import { VALUE_LOG_HEADER_BYTES } from '../../../src/engine/vlog/format.js';
import { openSim, text, TINY, WORKDIR } from '../db-fixture.js';

const valueOf = (key: string, length = 3000): string => ''.padEnd(length, `${key}.`);
const valuesOf = (keys: string[]): string[] => keys.map((key) => valueOf(key));
const KEYS = Array.from({ length: 100 }, (_, i) => `k${i}`);

/** A database with the values of `keys` in one segment, in this order. `reads` counts the read calls on it. */
async function openWith(keys: string[], length?: number) {
  const { db, env } = await openSim();
  const { fs } = env;
  for (const key of [...keys, 'last']) await db.put(key, valueOf(key, length));
  await db.flush();
  db.get('last');
  const directory = `${WORKDIR}/vlog/bucket-000`;
  const path = `${directory}/${fs.list(directory)[0]}`;
  return { db, fs, path, reads: fs.injectFault({ op: 'read', path, times: 0 }) };
}

describe('getMany of values in the value log', () => {
  it.each([
    ['neighbours in any order', ['k3', 'k1', 'k2', 'k1', 'k5'], 1],
    ['values far from each other', ['k50', 'k1', 'k10'], 3],
    ['more than one read may take', KEYS, 3],
  ])('reads %s, and caches them', async (_, keys, calls) => {
    const { db, reads } = await openWith(KEYS);
    const values = db.getMany(keys);
    expect(values.map(text)).toEqual(valuesOf(keys));
    expect(new Set(values.map((value) => value?.buffer)).size).toBe(keys.length);
    expect(keys.map((key) => text(db.get(key)))).toEqual(valuesOf(keys));
    expect(reads.matches).toBe(calls);
  });

  it('fails for a corrupt value only when that value is read', async () => {
    const { db, fs, path } = await openWith(KEYS);
    fs.rot(path, 4500, 1);
    expect(() => db.getMany(['k1', 'k2'])).toThrow(CorruptionError);
    expect(db.getMany(['k0', 'k2']).map(text)).toEqual(valuesOf(['k0', 'k2']));
  });

  it('reads the values one by one when the joined read fails', async () => {
    const { db, fs, path } = await openWith(KEYS);
    fs.injectFault({ op: 'read', path, errno: 'EIO' });
    expect(db.getMany(['k0', 'k2']).map(text)).toEqual(valuesOf(['k0', 'k2']));
    fs.injectFault({ op: 'read', path, errno: 'EIO', times: 2 });
    expect(() => db.getMany(['k3', 'k4'])).toThrow(IoError);
    fs.open(path, 'update').truncate(20_000);
    expect(() => db.getMany(['k5', 'k6'])).toThrow('past the end');
  });

  it('agrees with scans through writes, expiry, snapshots and compactions', async () => {
    const { db, env } = await openSim({ ...TINY, valueThreshold: 500 });
    const prng = new Prng(3);
    const anyKey = (): string => `k${prng.below(30)}`;
    let snapshot = db.snapshot();
    for (let i = 1; i <= 300; i++) {
      const expiry = prng.chance(1, 4) ? { ttlMs: 5 } : {};
      if (prng.chance(1, 8)) await db.del(anyKey());
      else await db.put(anyKey(), valueOf(`${i}`, prng.below(2000)), expiry);
      env.clock.advance(1);
      if (i % 70 === 0) await db.compact();
      if (i % 40 === 0) {
        snapshot.close();
        snapshot = db.snapshot();
      }
      for (const options of [{ snapshot }, {}]) {
        const rows = new Map([...db.scan(options)].map((row) => [text(row.key), text(row.value)]));
        const keys = Array.from({ length: 8 }, anyKey);
        expect(db.getMany(keys, options).map(text)).toEqual(keys.map((key) => rows.get(key)));
      }
    }
  });
});

describe('a very large value', () => {
  const LENGTH = 300_000;

  it.each([1, 990, 2000])('has a buffer of its own (key of %i bytes)', async (keyBytes) => {
    const key = 'k'.repeat(keyBytes);
    const { db, reads } = await openWith([key], LENGTH);
    const buffer = db.get(key)?.buffer as ArrayBuffer;
    expect(reads.matches).toBe(2);
    const moved = structuredClone(buffer, { transfer: [buffer] });
    expect(buffer.byteLength).toBe(0);
    expect(text(new Uint8Array(moved))).toBe(valueOf(key, LENGTH));
  });

  it('is refused if any part of its record is corrupt or missing', async () => {
    const { db, fs, path } = await openWith(['k'], LENGTH);
    for (const at of [...Array(40).keys(), 70_000, LENGTH + 28]) {
      fs.rot(path, VALUE_LOG_HEADER_BYTES + at, 1);
      expect(() => db.get('k'), `byte ${at}`).toThrow(CorruptionError);
      fs.rot(path, VALUE_LOG_HEADER_BYTES + at, 1);
    }
    expect(text(db.get('k'))).toBe(valueOf('k', LENGTH));
    for (const size of [LENGTH, 100]) {
      fs.open(path, 'update').truncate(size);
      expect(() => db.get('k')).toThrow('past the end');
    }
  });
});
