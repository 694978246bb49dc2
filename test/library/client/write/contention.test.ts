/** Tests which rows a call asks the leaders to reserve after it has lost. */

import { expect, it } from 'vitest';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import { Contention } from '../../../../src/library/client/write/contention.js';
import { asRead, type ReserveRequest } from '../../../../src/library/client/write/reserve-rows.js';

/** Returns the ranges that a call reserves after it has lost on each of these keys in turn. */
async function rangesAfter(keys: string[], isLarge = false): Promise<string[]> {
  const requests: ReserveRequest[] = [];
  const calls = {
    timeoutMs: 1000,
    rangeOf: () => ({ start: undefined, end: undefined }),
    reserve: (request: ReserveRequest) => Promise.resolve(void requests.push(request)),
  };
  const { clock, random } = createNodeEnv();
  const contention = new Contention({ calls, clock, random });
  for (const key of keys) {
    const operation = { type: 'del', family: 1, key: Buffer.from(key) } as const;
    contention.onConflict({ conditions: [], operations: [operation] }, [asRead(operation)], 0);
  }
  contention.isLarge = isLarge;
  await contention.reserve(0);
  const show = (bound?: Uint8Array) => Buffer.from(bound ?? []).toString();
  return requests[0]!.reads.flatMap(({ rows }) => ('key' in rows ? [] : [`${show(rows.start)} ${show(rows.end)}`]));
}

it.each([
  [['job/17', 'job/17', 'job/17'], []],
  [['job/17', 'job/18'], []],
  [['job/17', 'job/18', 'job/19'], ['job/1 job/2']],
  [
    ['job/17', 'job/18', 'job/19', 'job/20'],
    ['job/1 job/2', 'job/ job0'],
  ],
])('after losses on %j, reserves the ranges %j', async (keys, ranges) => {
  expect(await rangesAfter(keys)).toEqual(ranges);
});

it('drops these ranges when the write becomes large, because its turn then has no time limit', async () => {
  expect(await rangesAfter(['job/17', 'job/18', 'job/19'], true)).toEqual([]);
});
