import { describe, expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import type { Operator } from '../../../src/pd/schedule/operator.js';
import {
  DEFAULT_SCHEDULE,
  type ClusterSnapshot,
  type RegionInfo,
  weightOf,
} from '../../../src/pd/schedule/snapshot.js';
import { schedule } from '../../../src/pd/schedule/schedule.js';
import { runDataDriven } from '../../datadriven.js';
import { operatorText, readDrawing, readMs, refusalText } from './drawing.js';

describe('schedule', () => {
  it('plans the operators that each described cluster needs, and says why', () => {
    runDataDriven(new URL('testdata/schedule', import.meta.url), ({ args, input }) => {
      const options = {
        replicas: Number(args.get('replicas') ?? 3),
        deadMs: readMs(args.get('dead') ?? '30m'),
        isBalancing: !args.has('still'),
        mergeMs: 3_600_000,
        mergeBytes: DEFAULT_SCHEDULE.mergeBytes,
        regionsMin: Number(args.get('many') ?? 100),
        snapshotsMax: Number(args.get('snapshots') ?? DEFAULT_SCHEDULE.snapshotsMax),
      };
      const resting = new Set([Number(args.get('resting') ?? 0)]);
      const plan = schedule(readDrawing(input), options, [], resting);
      const lines = [
        ...plan.operators.map(operatorText),
        ...plan.later.map((operator) => `later: ${operatorText(operator)}`),
        ...plan.refused.map((refusal) => `refused: ${refusalText(refusal)}`),
      ];
      return lines.join('\n') || 'nothing';
    });
  });

  it.each([1, 2, 3, 4, 5])('balances 200 regions on 5 stores, and then stops: seed %i', (seed) => {
    const random = new Prng(seed);
    const begun = randomPicture(random, 5, 200);
    const { picture, steps } = settle(begun);
    for (const shares of [sizesOf(picture), leadersOf(picture)]) {
      expect(Math.max(...shares) / Math.min(...shares)).toBeLessThanOrEqual(1.1);
    }
    // No region is moved twice.
    const moved = steps
      .filter(({ kind }) => kind === 'move')
      .map(({ regionId, from }) => `${regionId} ${from}`);
    expect(new Set(moved).size).toBe(moved.length);
  });

  it.each([1, 2, 3])('spreads the load of busy regions: seed %i', (seed) => {
    const random = new Prng(seed);
    const { picture: still } = settle(randomPicture(random, 3, 100));
    const regions = still.regions.map((region) => ({
      ...region,
      load: random.chance(1, 10) ? 2_000 + random.below(2_000) : random.below(50),
    }));
    const { picture } = settle({ ...still, regions });
    const loads = sharesOf(picture, ({ leader, load }, id) => (leader === id ? load : 0));
    // The loads of the stores differ by less than one busy region.
    expect(Math.max(...loads) - Math.min(...loads)).toBeLessThan(2_500);
    const leaders = leadersOf(picture);
    expect(Math.max(...leaders) - Math.min(...leaders)).toBeLessThanOrEqual(1);
  });

  it('gives a new store its share, and empties one that is drained', () => {
    const { picture: five } = settle(randomPicture(new Prng(7), 5, 60));
    const { picture: six } = settle({ ...five, stores: [...five.stores, storeOf(6)] });
    const sizes = sizesOf(six);
    expect(Math.max(...sizes) / Math.min(...sizes)).toBeLessThanOrEqual(1.1);
    const stores = six.stores.map((store) => ({ ...store, isDrained: store.storeId === 2 }));
    const { picture: drained } = settle({ ...six, stores });
    expect(drained.regions.filter(({ voters }) => voters.includes(2))).toEqual([]);
    expect(drained.regions.every(({ voters }) => new Set(voters).size === 3)).toBe(true);
  });
});

const storeOf = (storeId: number): ClusterSnapshot['stores'][number] => ({
  storeId,
  host: '',
  silentMs: 0,
  isReporting: true,
  isDrained: false,
  freeBytes: undefined,
});

/** Builds a cluster whose regions are all on the first three stores, with most leaders on the first. */
function randomPicture(random: Prng, stores: number, regions: number): ClusterSnapshot {
  return {
    stores: Array.from({ length: stores }, (_, i) => storeOf(i + 1)),
    regions: Array.from({ length: regions }, (_, i) => ({
      regionId: i + 1,
      bytes: (10 + random.below(90)) * MIB,
      leader: random.chance(2, 3) ? 1 : 2,
      isStale: false,
      load: 0,
      voters: [1, 2, 3],
      ready: [1, 2, 3],
      lost: [],
      learners: [],
      settledMs: 3_600_000,
      unsplitMs: 0,
    })),
  };
}

/** Applies the planned operators until the scheduler plans no more. */
function settle(begun: ClusterSnapshot): { picture: ClusterSnapshot; steps: readonly Operator[] } {
  let picture = begun;
  const steps: Operator[] = [];
  for (let round = 0; round < 1000; round++) {
    const { operators, later } = schedule(picture, DEFAULT_SCHEDULE);
    if (operators.length + later.length === 0) return { picture, steps };
    steps.push(...operators);
    const byRegion = new Map(operators.map((operator) => [operator.regionId, operator]));
    const regions = picture.regions.map((region) => after(region, byRegion.get(region.regionId)));
    picture = { ...picture, regions };
  }
  throw new Error('the schedule does not converge');
}

function after(region: RegionInfo, operator: Operator | undefined): RegionInfo {
  if (operator === undefined) return region;
  const { kind, from, to } = operator;
  if (kind === 'lead') return { ...region, leader: to };
  const voters = region.voters.filter((id) => id !== from);
  if (to !== 0) voters.push(to);
  const leader = region.leader === from ? (voters[0] as number) : region.leader;
  return { ...region, voters, ready: voters, leader };
}

const sharesOf = (picture: ClusterSnapshot, share: (region: RegionInfo, id: number) => number) =>
  picture.stores.map(({ storeId }) =>
    picture.regions.reduce((sum, region) => sum + share(region, storeId), 0),
  );
const sizesOf = (picture: ClusterSnapshot): readonly number[] =>
  sharesOf(picture, (region, id) => (region.voters.includes(id) ? weightOf(region) : 0));
const leadersOf = (picture: ClusterSnapshot): readonly number[] =>
  sharesOf(picture, ({ leader }, id) => Number(leader === id));
