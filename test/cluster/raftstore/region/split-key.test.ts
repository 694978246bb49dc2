import { describe, expect, it } from 'vitest';
import { containsKey, type UserRange } from '../../../../src/base/key-range.js';
import { Prng } from '../../../../src/base/prng.js';
import { chooseSplitKey } from '../../../../src/cluster/raftstore/region/split-key.js';
import { KeySamples } from '../../../../src/cluster/raftstore/status/traffic-meter.js';

const WHOLE: UserRange = { start: undefined, end: undefined };
const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');
const textOf = (key: Uint8Array | undefined): string | undefined => key && Buffer.from(key).toString('latin1');
const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${String(i).padStart(4, '0')}`);

/** Every key has the weight 1, and the region is split above `limit` keys. */
function splitOf(keys: readonly string[], limit: number, region = WHOLE): string | undefined {
  const samples = [...keys].sort().map((key) => ({ key: bytesOf(key), weight: 1 }));
  return textOf(chooseSplitKey(samples, region, keys.length / limit));
}

/** Adds the keys one by one, and splits like a leader. Returns the keys of each region. */
function grow(keys: readonly string[], limit: number): string[][] {
  const regions = [{ ...WHOLE, keys: [] as string[] }];
  for (const key of keys) {
    const at = regions.findIndex((region) => containsKey(region, bytesOf(key)));
    const region = regions[at]!;
    const cut = region.keys.push(key) > limit ? splitOf(region.keys, limit, region) : undefined;
    if (cut === undefined) continue;
    const lower = { ...region, end: bytesOf(cut), keys: region.keys.filter((one) => one < cut) };
    const upper = { ...region, start: bytesOf(cut), keys: region.keys.filter((one) => one >= cut) };
    regions.splice(at, 1, lower, upper);
  }
  return regions.map((region) => region.keys);
}

function shuffled(keys: readonly string[]): string[] {
  const random = new Prng(1);
  const ranked = keys.map((key) => ({ key, rank: random.below(2 ** 30) }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ key }) => key);
}

describe('a split by size', () => {
  it('is near the middle, where the neighbours share the shortest prefix', () => {
    expect(splitOf(numbered('row', 100), 99)).toBe('row005');
    expect(splitOf([...numbered('apple/', 40), ...numbered('apricot/', 60)], 99)).toBe('apr');
  });

  it('creates no sliver beside one large row', () => {
    expect(splitOf(['a', ...Array<string>(500).fill('b'), 'c'], 100)).toBeUndefined();
  });

  describe.each([
    ['a queue', (count: number) => numbered('bull:mail:', count)],
    ['a hash tag', (count: number) => numbered('{a}', count)],
    ['a collection', (count: number) => ['board', ...numbered('board\0id', count - 1)]],
  ])('of %s', (_, group) => {
    it('waits until the group is four times the limit', () => {
      expect(splitOf(group(399), 100)).toBeUndefined();
      expect(splitOf(group(400), 100)).toBe(group(400).at(-1)!.replace(/\d+$/, '02'));
    });

    it('cuts other keys away when they are a quarter of the limit', () => {
      expect(splitOf([...group(200), ...numbered('~', 24)], 100)).toBeUndefined();
      expect(splitOf([...group(200), ...numbered('~', 26)], 100)).toBe('~');
    });
  });

  it('does not wait in a group that a bound already divides', () => {
    const keys = numbered('user:5', 101);
    expect(splitOf(keys, 100, { start: bytesOf('user:'), end: bytesOf('v') })).toBeUndefined();
    expect(splitOf(keys, 100, { start: bytesOf('user:4'), end: undefined })).toBe('user:5005');
    expect(splitOf(keys, 100, { start: undefined, end: bytesOf('user:6') })).toBe('user:5005');
  });

  it('keeps every queue of a growing cluster in one region', () => {
    const sizes = [5, 300, 40, 120, 20, 60, 250, 10, 90];
    const regions = grow(shuffled(sizes.flatMap((size, i) => numbered(`bull:q${i}:`, size))), 100);
    const queues = regions.flatMap((keys) => [...new Set(keys.map((key) => key.split(':')[1]))]);
    expect(queues).toHaveLength(sizes.length);
    expect(regions.length).toBeGreaterThanOrEqual(5);
  });

  it.each(['a/long/common/prefix/', 'app:tenant:users:', '\0\0\0\0'])(
    'divides the rows under the prefix %j evenly',
    (prefix) => {
      const keys = numbered(prefix, 1500);
      for (const order of [keys, shuffled(keys)]) {
        const sizes = grow(order, 50).map(({ length }) => length);
        // A region that was cut from the first, larger one splits again at its next write.
        expect(sizes.filter((size) => size > 50).length).toBeLessThanOrEqual(1);
        expect(Math.min(...sizes)).toBeGreaterThan(50 / 4);
      }
    },
  );
});

describe('a split by load', () => {
  function sampled(keys: readonly string[], needsLocality: boolean): KeySamples {
    const samples = new KeySamples();
    for (let i = 0; i < 16 * 256; i++) samples.record(bytesOf(keys[i % keys.length]!), needsLocality);
    return samples;
  }

  it('divides the group of Redis commands only at four times the limit', () => {
    const samples = sampled(numbered('bull:mail:', 21), true);
    expect(samples.splitKey(WHOLE, 3.9)).toBeUndefined();
    expect(textOf(samples.splitKey(WHOLE, 4))).toBe('bull:mail:001');
  });

  it.each([
    ['a defined collection only at four times the limit', ['\0i1', '\0r', '\0z'], 4],
    ['plain nested collections at once', ['\0a', '\0b', '\0c'], 1.1],
  ])('divides %s', (_name, parts, overload) => {
    const keys = parts.map((part) => Buffer.from(`\xff\xffusers\xfe${part}\xffkey`, 'latin1'));
    const samples = new KeySamples();
    for (let i = 0; i < 16 * 256; i++) samples.record(keys[i % keys.length]);
    expect([1.1, 3.9, 4].find((load) => samples.splitKey(WHOLE, load) !== undefined)).toBe(overload);
  });

  it('divides the group of native requests at once', () => {
    expect(textOf(sampled(numbered('user:', 21), false).splitKey(WHOLE, 1.1))).toBe('user:001');
  });

  it('ignores the samples that an earlier split has left outside the region', () => {
    const region = { start: undefined, end: bytesOf('b') };
    expect(sampled(['a', 'b', 'c'], false).splitKey(region, 2)).toBeUndefined();
  });
});
