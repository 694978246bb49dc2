/**
 * The stepwise form of SORT without STORE. The elements and their weights are held in memory, and the values of GET are
 * streamed.
 */

import { arg } from '../../arguments/data-arguments.js';
import type { StepwiseRead } from '../../large-reads/large-read.js';
import { sortInSteps } from '../../large-reads/merge-sort.js';
import type { Steps } from '../../large-reads/steps.js';
import { comparisonOf, limitOf, lookUp, optionsOf, scoreOf, type SortOptions, sourceOf } from '../sort/sort.js';
import { arrayOf, ranksOfPart } from './ranges.js';

export const sort: StepwiseRead = async (steps, args) => {
  const { keyspace } = steps;
  const options = optionsOf(args, false);
  const { keepsOrder, gets } = options;
  const source = await steps.run(() => sourceOf(keyspace, arg(args, 1)));
  const limit = limitOf(source, options);
  const count = limit[1] - limit[0];
  let select = (from: number, to: number): Uint8Array[] => {
    const isReverse = options.isDescending && !source.isSet;
    const ranks = isReverse ? ([source.size - limit[1], source.size - limit[0]] as const) : limit;
    const elements = source.range(...ranksOfPart(ranks, isReverse, from, to));
    return isReverse ? elements.reverse() : elements;
  };
  if (!keepsOrder) {
    const elements = await steps.collect(source.size, (from, to) => source.range(from, to));
    const order = await orderOf(steps, elements, options);
    select = (from, to) => order.slice(limit[0] + from, limit[0] + to).map((i) => elements[i] as Uint8Array);
  }
  await steps.stream(arrayOf(count * Math.max(1, gets.length)), count, (from, to) => {
    const elements = select(from, to);
    if (gets.length > 0) return lookUp(keyspace, gets, elements).map((value) => value ?? null);
    // The sorted elements are in memory, and would not count towards the size of the step.
    for (const { length } of elements) keyspace.onRow(length);
    return elements;
  });
};

/** Returns the indexes of the elements in their sorted order. */
async function orderOf(steps: Steps, elements: Uint8Array[], options: SortOptions): Promise<number[]> {
  const { by, isAlpha } = options;
  const { length } = elements;
  const weights =
    by === undefined
      ? elements
      : await steps.collect(length, (from, to) => lookUp(steps.keyspace, [by], elements.slice(from, to)));
  const scores = new Float64Array(isAlpha ? 0 : length);
  const indexes: number[] = [];
  await steps.each(length, (from, to) => {
    for (let i = from; i < to; i++) {
      if (!isAlpha) scores[i] = scoreOf(weights[i]);
      indexes.push(i);
    }
  });
  return sortInSteps(steps, indexes, comparisonOf(elements, weights, scores, options));
}
