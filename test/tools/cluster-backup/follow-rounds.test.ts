/** The pure parts of a cluster's follower: what a round reads, and how it is sorted in bounded memory. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import { bytesOf, sortedRuns } from '../../../src/tools/cluster-backup/follow/change-sorter.js';
import { checkSameEra, decodePosition, encodePosition } from '../../../src/tools/cluster-backup/follow/era.js';
import { type ResolvedRange, ResolveTsAnswers } from '../../../src/tools/cluster-backup/follow/resolved-ts.js';
import { catchUpSpan, floorsOf, planRound } from '../../../src/tools/cluster-backup/follow/round-plan.js';

/** The timestamp of a second after an arbitrary beginning. */
const at = (second: number): number => timestampOf(1_800_000_000_000 + 1000 * second);

function region(regionId: number, last: number, from?: number, to = 0): ResolvedRange {
  return {
    ...{ regionId, rangeVersion: 1, term: 1, start: undefined, end: undefined, address: '' },
    ...{ voters: [1], votersOutgoing: [], maxVersion: at(last), safePoint: 0, ownTimeMs: 0 },
    unordered: from === undefined ? { from: 0, to: 0 } : { from: at(from), to: at(to) },
  };
}

describe('the answers for one timestamp', () => {
  /** Peer `peerId` of regions 1 and 2 is in `term`. */
  function add(answers: ResolveTsAnswers, peerId: number, term: number, ...resolved: ResolvedRange[]) {
    const terms = [1, 2].map((regionId) => ({ regionId, peerId, term }));
    const state = { offsetMs: 0, bans: 0, restoreRevision: 0, isRestoring: false };
    answers.add(`store ${peerId}`, {
      kind: 'survey',
      ...state,
      stores: [],
      locks: [],
      runs: { storeId: peerId, createdMs: 0, runs: [] },
      applied: [],
      terms,
      resolved,
    });
    return answers.resolveTs()?.ranges;
  }
  const leader = { ...region(1, 0), voters: [1, 2, 3] };

  it('do not believe a deposed leader', () => {
    const answers = new ResolveTsAnswers();
    expect(add(answers, 1, 1, leader)).toBeUndefined();
    expect(add(answers, 2, 2)).toBeUndefined();
    expect(add(answers, 4, 1)).toBeUndefined();
    expect(add(answers, 3, 2, { ...leader, term: 2 })).toMatchObject([{ address: 'store 3' }]);
  });

  it('need both quorums of a joint configuration', () => {
    const answers = new ResolveTsAnswers();
    add(answers, 1, 1, { ...leader, votersOutgoing: [1, 4, 5] });
    expect([add(answers, 2, 1), add(answers, 5, 1)?.length]).toEqual([undefined, 1]);
  });

  it('cover every key once', () => {
    const [answers, m, p] = [new ResolveTsAnswers(), Buffer.from('m'), Buffer.from('p')];
    expect(add(answers, 1, 1, { ...region(2, 0), start: m })).toBeUndefined();
    expect(add(answers, 1, 1, { ...region(1, 0), end: p })).toMatchObject([
      { regionId: 1, start: undefined, end: p },
      { regionId: 2, start: p, end: undefined },
    ]);
  });
});

describe('the plan of a round from second 100 to second 200', () => {
  const plan = (ranges: ResolvedRange[], earlier: ResolvedRange[] = []) =>
    planRound(ranges, at(100), at(200), floorsOf(earlier));

  it('reads only the regions that have changed', () => {
    expect(plan([region(1, 100), region(2, 101), region(3, 90, 50, 95)])).toMatchObject({
      ranges: [{ regionId: 2, above: at(100) }],
      upTo: at(200),
      isOrdered: true,
    });
  });

  it('stays ordered up to an outage', () => {
    expect(plan([region(1, 160, 150, 170)])).toMatchObject({ upTo: at(150) - 1, isOrdered: true });
  });

  it('ends an unordered stretch at the first timestamp that no region refuses', () => {
    const ranges = [region(1, 150, 120, 160), region(2, 110, 90, 120), region(3, 180, 170, 190)];
    expect(plan(ranges)).toMatchObject({ upTo: at(160), isOrdered: false });
    expect(plan([...ranges, region(4, 160, 155, 201)])).toBeUndefined();
  });

  it('looks for late writes below the position, but not below an earlier round', () => {
    const late = region(1, 99, 40, 120);
    expect(plan([late])?.ranges).toMatchObject([{ above: at(40) - 1 }]);
    expect(plan([late], [region(1, 98)])?.ranges).toMatchObject([{ above: at(98) }]);
    expect(plan([late], [region(1, 99)])).toMatchObject({ ranges: [], isOrdered: true });
    expect(plan([{ ...late, safePoint: at(60) }])?.ranges).toMatchObject([{ above: at(40) }]);
  });

  it('reports a gap if the safe point may have passed a change', () => {
    const gap = 'no longer keeps the changes';
    expect(() => plan([{ ...region(1, 150), safePoint: at(101) }])).toThrow(gap);
    expect(() => plan([{ ...region(1, 99, 40, 120), safePoint: at(97) }])).toThrow(gap);
    expect(plan([{ ...region(1, 50), safePoint: at(150) }])?.ranges).toEqual([]);
  });
});

it('sorts changes in runs of bounded size, and loses none', async () => {
  const random = new Prng(1);
  const rows = Array.from({ length: 500 }, () => {
    const bytes = new Uint8Array(1);
    return { version: 1 + random.below(1000), key: bytes, value: bytes, expiresAt: 0 };
  });
  const versionsOf = (some: readonly { version: number }[]) => some.map(({ version }) => version);
  const runs: number[][] = [];
  for await (const run of sortedRuns([{ family: 16, rows }], 200 * bytesOf(rows[0]!))) runs.push(versionsOf(run));
  const expected = [0, 200, 400].map((from) => versionsOf(rows.slice(from, from + 200)));
  expect(runs).toEqual(expected.map((run) => run.sort((a, b) => a - b)));
});

it.each([
  [30, [30]],
  [100, [60, 40]],
  [3200, [400, 1200, 1600]],
  [320_000, [40_000, 120_000, 160_000]],
])('reads a backlog of %i seconds in at most three rounds', (seconds, expected) => {
  const spans: number[] = [];
  for (let left = at(seconds) - at(0); left > 0; left -= spans.at(-1) as number) {
    spans.push(catchUpSpan(left, spans.at(-1)));
  }
  expect(spans).toEqual(expected.map((one) => at(one) - at(0)));
});

it('continues a log only in the same era', () => {
  const era = { bans: 1, restoreRevision: 2, offsetMs: 3 };
  const position = { era, quietFrom: 4, marker: { id: '0123456789abcdef', counter: 5 } };
  expect(decodePosition(encodePosition(position))).toEqual(position);
  expect(() => decodePosition('1 2 3')).toThrow('cannot continue');
  expect(() => checkSameEra(era, { ...era, bans: 0 })).not.toThrow();
  expect(() => checkSameEra(era, { ...era, offsetMs: 4 })).toThrow('realigned');
});
