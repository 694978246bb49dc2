import { expect, it } from 'vitest';
import type { StoreRuns } from '../../../src/cluster/rpc/messages/follow.js';
import { haveReached, StoreWitness } from '../../../src/tools/cluster-backup/store-witness.js';

type Run = readonly [id: number, segment: number, bytes: number];

const report = (createdMs: number, ...runs: Run[]): StoreRuns => ({
  storeId: 1,
  createdMs,
  runs: runs.map(([id, segment, bytes]) => ({ id, segment, bytes })),
});

const MARK = '1:100:7:3:500';

it.each([
  ['the same state', report(100, [7, 3, 500]), true],
  ['a later segment', report(100, [7, 4, 0]), true],
  ['a restart', report(100, [7, 3, 500], [8, 4, 0]), true],
  ['a younger workdir', report(101, [9, 1, 0]), true],
  ['a snapshot of the running machine', report(100, [7, 3, 499]), false],
  ['a copy from within the run', report(100, [7, 3, 499], [8, 9, 900]), false],
  ['a copy from before the run', report(100, [6, 2, 900], [8, 9, 900]), false],
  ['a copy from before a rejoin', report(99, [9, 9, 900]), false],
  ['a copy from before the upgrade', report(0, [9, 9, 900]), false],
])('compares a mark with %s', async (_name, runs, isKept) => {
  const witness = new StoreWitness(MARK);
  await witness.observe(() => Promise.resolve({ runs }));
  expect([!witness.hasFailed, haveReached([runs], MARK)]).toEqual([isKept, isKept]);
});

it('does not take a delayed answer for a rollback', async () => {
  const witness = new StoreWitness(MARK);
  let deliver = (_result: { runs: StoreRuns }): void => undefined;
  const delayed = witness.observe(() => new Promise<{ runs: StoreRuns }>((end) => (deliver = end)));
  await witness.observe(() => Promise.resolve({ runs: report(100, [7, 3, 700], [8, 4, 10]) }));
  deliver({ runs: report(100, [7, 3, 600]) });
  await delayed;
  expect([witness.hasFailed, witness.text]).toEqual([false, '1:100:8:4:10']);
});

it('takes no proof from malformed marks', () => {
  expect(() => new StoreWitness('1:2')).toThrow('no readable proof');
  expect(haveReached([], '1:2')).toBe(false);
});
