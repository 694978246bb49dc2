/** Tests which results of a function of `modify` count as the new value. */

import { describe, expect, it } from 'vitest';
import { type Modifier, resultOf } from '../../../src/engine/concurrency/modify-function.js';

const decode = () => ({
  done: true,
  jobs: [{ id: 2 }, { id: 1 }],
  tags: [] as string[],
  meta: { n: 1 } as object | undefined,
  byId: new Map([[1, { id: 1 }]]),
  chunks: [Uint8Array.of(1)],
});
type Fn = (row: ReturnType<typeof decode>) => unknown;
const run = (fn: Fn): unknown => resultOf(fn as Modifier, decode());

describe('a function that has changed its argument', () => {
  it.each<Fn>([
    (row) => row.jobs.pop(),
    (row) => row.jobs.reverse(),
    (row) => row.chunks.shift(),
    (row) => (row.tags = []),
    (row) => Object.assign(row.byId.get(1) as object, { id: 2 }),
    (row) => {
      const { meta } = row;
      row.meta = undefined;
      return meta;
    },
  ])('may not return a part of it: %s', async (fn) => {
    expect(() => run(fn)).toThrow('returned a part of its argument');
    await expect(run((row) => Promise.resolve(row).then(fn))).rejects.toThrow('returned a part of its argument');
  });

  it('may return the argument or a new object', () => {
    expect(run((row) => (row.jobs.pop(), row))).toMatchObject({ jobs: [{ id: 2 }] });
    expect(run((row) => ({ ...row, last: row.jobs.pop() }))).toMatchObject({ jobs: [{ id: 2 }], last: { id: 1 } });
    const append = (list: unknown): unknown => ((list as number[]).push(3), (list as number[]).slice(1));
    expect(resultOf(append, [1, 2])).toEqual([2, 3]);
  });
});

describe('a function that has changed an array', () => {
  type OfList = (list: unknown[]) => unknown;
  const runOn = (stored: unknown[], fn: OfList): unknown => resultOf(fn as Modifier, structuredClone(stored));

  it.each<OfList>([
    (list) => list.splice(0, 1),
    (list) => list.splice(1, 1),
    (list) => list.splice(-2),
    (list) => list.splice(1, 1, 9),
  ])('may not return the elements that it has removed: %s', (fn) => {
    expect(() => runOn([1, 2, 3], fn)).toThrow('returned a part of its argument');
    expect(() => runOn([{ id: 1 }, { id: 2 }, { id: 3 }], fn)).toThrow('returned a part of its argument');
  });

  it('may return a new array with other elements', () => {
    const rest: OfList = (list) => (list.shift(), [...list]);
    expect([runOn([1, 2], rest), runOn([1, 1], rest), runOn([1], rest)]).toEqual([[2], [1], []]);
    expect(runOn([1, 2], (list) => (list.push(2), [...new Set(list)]))).toEqual([1, 2]);
    expect(runOn([1, 2], (list) => [list.pop(), ...list])).toEqual([2, 1]);
    expect(runOn([1, 2, 3], (list) => list.slice(1))).toEqual([2, 3]);
    expect(runOn([1, 3, 2], (list) => list.sort().slice(0, 1))).toEqual([1]);
    expect(runOn([1, 2], (list) => (list.push(3), list.filter((n) => n === 2)))).toEqual([2]);
  });
});

describe('a function whose change happens to have no effect', () => {
  it.each<Fn>([
    (row) => (row.meta ??= {}),
    (row) => row.tags.sort(),
    (row) => row.byId.set(1, row.byId.get(1)!),
    (row) => Object.assign(row.meta!, { n: 1 }),
  ])('may not return a part of its argument either: %s', (fn) => {
    expect(() => run(fn)).toThrow('returned a part of its argument');
  });

  it('may return a copy of a part', () => {
    expect(run((row) => ({ ...row.meta }))).toEqual({ n: 1 });
  });
});

it.each<Fn>([
  (row) => row.jobs.splice(0, 1),
  (row) => row.tags.splice(0, 1),
  (row) => row.jobs.filter(({ id }) => id > 1),
])('refuses an array in place of an object: %s', (fn) => {
  expect(() => run(fn)).toThrow('returned an array in place of an object');
});

it.each<Fn>([(row) => (row.done = true), (row) => row.jobs.length, () => null, () => 'text', () => 1n])(
  'refuses a primitive in place of an object: %s',
  (fn) => {
    expect(() => run(fn)).toThrow('in place of an object');
  },
);

it('accepts only a string in place of bytes, and anything in place of a primitive', () => {
  const replace = (stored: unknown, result: unknown): unknown => resultOf(() => result, stored);
  expect([replace(Uint8Array.of(1), 'a'), replace(null, 1), replace(1, { a: 1 })]).toEqual(['a', 1, { a: 1 }]);
  expect(() => replace(Uint8Array.of(1), 1)).toThrow('in place of an object');
});
