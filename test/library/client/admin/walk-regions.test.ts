import { expect, it } from 'vitest';
import { regionChanged, walkRegions } from '../../../../src/library/client/admin/walk-regions.js';
import { text, utf8 } from '../../../support/utf8.js';

/**
 * Walks a cluster whose regions begin at the letters of `layouts[i]` during visit i. The region changes during a visit
 * to "!".
 */
async function walk(layouts: readonly string[]): Promise<{ ranges: string; visits: number }> {
  let visits = 0;
  const results = await walkRegions((key) => {
    const layout = layouts[Math.min(visits++, layouts.length - 1)] as string;
    if (layout === '!') return Promise.reject(regionChanged());
    const [cuts, at] = [layout.split(''), key === undefined ? '' : text(key)];
    const [start, end] = [cuts.findLast((cut) => cut <= at), cuts.find((cut) => cut > at)];
    const region = { start: start ? utf8(start) : undefined, end: end ? utf8(end) : undefined };
    return Promise.resolve({ region, name: `${start ?? ''}-${end ?? ''}` });
  });
  return { ranges: results.map(({ name }) => name).join(' '), visits };
}

it.each([
  ['a region that splits during its visit', ['cf', 'cf', '!', 'cfk'], '-c c-f f-k k-', 5],
  ['a merge with a region that was visited', ['cfk', 'cfk', 'ck'], '-c c-k k-', 4],
  ['a merge that is split again elsewhere', ['cfk', 'cfk', 'cdk'], '-c c-d d-k k-', 6],
  ['a merge of all regions', ['cfk', 'cfk', 'cfk', ''], '-', 4],
])('covers each key once after %s', async (_, layouts, ranges, visits) => {
  expect(await walk(layouts)).toEqual({ ranges, visits });
});

it('outlasts any number of changes while it advances', async () => {
  const cuts = 'abcdefghijklmnopqrst';
  const { ranges } = await walk(cuts.split('').flatMap(() => ['!', cuts]));
  expect(ranges.split(' ')).toHaveLength(cuts.length + 1);
});

it('gives up on a region that changes during every visit', async () => {
  await expect(walk(['c', '!'])).rejects.toMatchObject({ code: 'NOKV_EPOCH' });
});
