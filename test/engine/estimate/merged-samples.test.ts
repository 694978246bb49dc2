import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { MergedSamples, type Samples } from '../../../src/engine/estimate/merged-samples.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { compareSampleKeys } from '../../../src/engine/sst/size-samples.js';

const sampleOf = (key: string, bytes: number) => ({
  family: FAMILY_DEFAULT,
  key,
  bytes,
  isSeparated: false,
});

it('follows sources that come and go, and that share keys', () => {
  const random = new Prng(1);
  const key = (): string => String(random.below(30));
  const merged = new MergedSamples();
  let sources: Samples[] = [];
  for (let round = 0; round < 300; round++) {
    const added = Array.from({ length: random.below(3) }, () =>
      Array.from({ length: random.below(20) }, () => sampleOf(key(), random.below(1000) / 32)),
    );
    sources = [...sources.filter(() => random.below(5) > 0), ...added];
    merged.update(sources);
    const [start, end] = [key(), key()];
    const inside = sources.flat().filter((one) => one.key >= start && one.key < end);
    const found = merged.samplesIn(start, end);
    expect(merged.bytesIn(start, end)).toBe(inside.reduce((sum, { bytes }) => sum + bytes, 0));
    expect(found).toEqual(found.toSorted(compareSampleKeys));
    expect(found).toHaveLength(inside.length);
    expect(inside.filter((one) => !found.includes(one))).toEqual([]);
  }
});

it('reads few of the known samples when a source is replaced', () => {
  let reads = 0;
  const known = Array.from({ length: 10_000 }, (_, i) => ({
    ...sampleOf('', 1),
    get key(): string {
      reads++;
      return String(i);
    },
  }));
  const merged = new MergedSamples();
  merged.update([known, [sampleOf('3', 1)]]);
  reads = 0;
  merged.update([known, [sampleOf('5', 7)]]);
  expect(reads).toBeLessThan(100);
  expect(merged.bytesIn(undefined, undefined)).toBe(10_007);
});
