import { expect, it } from 'vitest';
import { NodeAsyncContext } from '../../src/env/node-async-context.js';

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

it('gives each function its own tag and those of the functions around it', async () => {
  const context = new NodeAsyncContext();
  const [outer, inner, other] = [{ name: 'outer' }, { name: 'inner' }, { name: 'other' }];
  const later = () => turn().then(() => context.tags());
  const seen = await Promise.all([
    context.run(other, later),
    context.run(outer, () => turn().then(() => context.run(inner, later))),
    later(),
  ]);
  expect(seen).toEqual([[other], [outer, inner], []]);
});

it('works again after a function has thrown, and drops the tags of settled functions', async () => {
  const context = new NodeAsyncContext();
  const [first, second] = [{ name: 'first' }, { name: 'second' }];
  let leftBehind: Promise<unknown> | undefined;
  const failing = context.run(first, () => {
    leftBehind = turn().then(() => context.run(second, () => turn().then(() => context.tags())));
    throw new Error('failed');
  });
  await expect(failing).rejects.toThrow('failed');
  expect(await leftBehind).toEqual([second]);
});
