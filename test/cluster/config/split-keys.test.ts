import { describe, expect, it } from 'vitest';
import { compareArrays } from '../../../src/base/bytes/bytes.js';
import { evenSplitKeys } from '../../../src/cluster/config/topology-file.js';

const textsOf = (regions: number): string[] => evenSplitKeys(regions).map((key) => new TextDecoder().decode(key));

describe('even split keys', () => {
  it('divide digits and letters evenly', () => {
    expect(textsOf(1)).toEqual([]);
    expect(textsOf(2)).toEqual(['i']);
    expect(textsOf(4)).toEqual(['9', 'i', 'r']);
    expect(textsOf(12).slice(0, 4)).toEqual(['3', '6', '9', 'c']);
  });

  it.each([2, 9, 10, 36, 100, 1000, 10_000])('give %d regions similar shares', (regions) => {
    const keys = evenSplitKeys(regions);
    expect(keys).toHaveLength(regions - 1);
    keys.forEach((key, i) => {
      if (i > 0) expect(compareArrays(keys[i - 1] as Uint8Array, key)).toBeLessThan(0);
    });
    // Count how many strings of three such characters fall into each region.
    const counts = new Map<number, number>();
    const texts = textsOf(regions);
    let region = 0;
    for (let i = 0; i < 36 ** 3; i++) {
      const text = i.toString(36).padStart(3, '0');
      while (region < texts.length && (texts[region] as string) <= text) region++;
      counts.set(region, (counts.get(region) ?? 0) + 1);
    }
    expect(counts.size).toBe(regions);
    const found = [...counts.values()];
    expect(Math.max(...found)).toBeLessThanOrEqual(2 * Math.min(...found));
  });
});
