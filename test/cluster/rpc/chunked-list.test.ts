import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { ChunkedList } from '../../../src/cluster/rpc/chunked-list.js';

it('behaves like a sorted array while it grows to several chunks and shrinks to nothing', () => {
  const random = new Prng(1);
  const list = new ChunkedList<number>();
  const model: number[] = [];
  const insert = (): void => {
    const value = random.below(1_000_000);
    const index = list.countWhile((one) => one < value);
    list.insert(index, value);
    model.splice(model.findLastIndex((one) => one < value) + 1, 0, value);
  };
  const compare = (): void => {
    expect(list.all).toEqual(model);
    expect(model.map((_, i) => list.get(i))).toEqual(model);
    expect([list.get(-1), list.get(list.length)]).toEqual([undefined, undefined]);
  };
  for (let i = 0; i < 2_500; i++) {
    insert();
    if (i % 250 === 0) compare();
  }
  compare();
  model[2_499] = 1_000_000;
  list.set(2_499, 1_000_000);
  compare();
  while (model.length > 0) {
    const index = random.below(model.length);
    list.remove(index);
    model.splice(index, 1);
    if (model.length % 250 === 0) compare();
  }
  insert();
  compare();
});
