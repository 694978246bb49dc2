import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { MIB } from '../../src/base/limits.js';
import { Prng } from '../../src/base/prng.js';
import { TransientMap } from '../../src/base/transient-map.js';

const oldBytes = (): number =>
  getHeapSpaceStatistics().find((space) => space.space_name === 'old_space')?.space_used_size ?? NaN;

describe('TransientMap', () => {
  it('holds the same entries as a Map, in the same order', () => {
    const random = new Prng(1);
    const [map, model] = [new TransientMap<number, number>(), new Map<number, number>()];
    for (let step = 1; step <= 4000; step++) {
      const key = random.below(30);
      for (const one of [map, model]) {
        if (step === 2000) one.clear();
        else if (step % 2 === 0) one.set(key, step);
        else one.delete(key);
      }
      if (step % 50 !== 0) continue;
      expect([[...map], map.values(), map.size]).toEqual([[...model], [...model.values()], model.size]);
      expect([map.get(key), map.has(key)]).toEqual([model.get(key), model.has(key)]);
    }
  });

  it('lets minor collections free deleted values after a full collection', () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as (options?: { type: 'minor' }) => void;
    const map = new TransientMap<number, number[]>();
    collect();
    const before = oldBytes();
    // The values take 16 MB. A plain Map has nearly all of them promoted.
    for (let burst = 0; burst < 400; burst++) {
      for (let key = 0; key < 50; key++) map.set(key, new Array<number>(100).fill(burst));
      for (let key = 0; key < 50; key++) map.delete(key);
      if (burst % 10 === 0) collect({ type: 'minor' });
    }
    expect(oldBytes() - before).toBeLessThan(2 * MIB);
  });
});
