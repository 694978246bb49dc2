/** The estimate of the data size. */

import { describe, expect, it } from 'vitest';
import { SizeSample } from '../../../src/redis/cache/size-sample.js';
import { keyId } from '../../../src/redis/rows/key-id.js';
import { sampledSize } from '../../../src/redis/types/sampled-size.js';

function put(sample: SizeSample, key: string, bytes: number, expiresAt = 0): void {
  const row = Buffer.from(key);
  sample.set(keyId(row), row, bytes, expiresAt);
}

describe('a size sample', () => {
  it('is exact while all keys fit, through overwrites, deletes and expiry', () => {
    const sample = new SizeSample();
    put(sample, 'a', 100);
    put(sample, 'b', 200, 50);
    put(sample, 'c', 400, 70);
    put(sample, 'a', 800);
    expect([sample.bytes, sample.expiring]).toEqual([1400, 2]);
    sample.expire(50);
    expect([sample.bytes, sample.expiring]).toEqual([1200, 1]);
    sample.delete(keyId(Buffer.from('a')));
    sample.expire(70);
    expect([sample.bytes, sample.expiring]).toEqual([0, 0]);
  });

  it('stays small and close to the sum of very unequal sizes', () => {
    const sample = new SizeSample(4096);
    let sum = 0;
    for (let i = 0; i < 50_000; i++) {
      const bytes = i % 5000 === 0 ? 1e6 : 70 + (i % 1000);
      put(sample, `key:${i}`, 500);
      put(sample, `key:${i}`, bytes);
      sum += bytes;
    }
    expect(sample.keys.size).toBeLessThanOrEqual(4096);
    expect(Math.abs(sample.bytes / sum - 1)).toBeLessThan(0.04);
    // Only the keys that stand for themselves may be chosen from the sample.
    expect([...sample.keys.values()].filter(({ name }) => name !== undefined)).toHaveLength(10);
    sample.deleteDatabases(1);
    expect([sample.bytes, sample.isTooCoarseFor(1e6), sample.isTooCoarseFor(1e9)]).toEqual([0, true, false]);
  });
});

describe('the size of a list or stream', () => {
  it('counts an outlier of the sample once', () => {
    expect(sampledSize(500, 100, 5, 1000)).toBe(100_000);
    expect(sampledSize(1e6 + 400, 1e6, 5, 1000)).toBe(1e6 + 99_900);
  });
});
