import { describe, expect, it } from 'vitest';
import { NodeClocks } from '../../../../src/cluster/raftstore/time/node-clocks.js';
import { SIM_START_MS, SimClock } from '../../../../src/tools/sim/env/sim-clock.js';

const DAY_MS = 86_400_000;

/**
 * How far the confirmed time is from the true one, for node 1 of `size`. `skews`: of nodes 1, 2 and so on; the others
 * are silent.
 */
function confirmedSkew(size: number, [own = 0, ...others]: readonly number[]): number | undefined {
  const clock = new SimClock();
  clock.jumpWall(own);
  const clocks = new NodeClocks(clock, 1);
  others.forEach((skewMs, i) => clocks.record(i + 2, SIM_START_MS + skewMs));
  const timeMs = clocks.confirmedBy(() => Array.from({ length: size }, (_, i) => i + 1)).nowMs();
  return timeMs === 0 ? undefined : timeMs - SIM_START_MS;
}

describe('the confirmed time', () => {
  it.each([
    ['the own clock, for a node that is alone', 1, [DAY_MS], DAY_MS],
    ['the own clock, while that is close to the others', 3, [900, 0, 0], 900],
    ['that of the others, if the own clock is ahead', 3, [DAY_MS, 0, 0], 0],
    ['that of the others, if the own clock is behind', 3, [-DAY_MS, 0, 0], 0],
    ['the earlier one of two', 3, [DAY_MS, 0], 0],
    ['later, when a majority is', 3, [0, DAY_MS, DAY_MS], DAY_MS],
    ['not moved by half of the clocks', 4, [DAY_MS, DAY_MS, 0], 0],
    ['unknown until the clock of another node arrives', 3, [0], undefined],
    ['unknown from two clocks of four', 4, [DAY_MS, DAY_MS], undefined],
    ['the earliest of three clocks that are no majority', 9, [DAY_MS, DAY_MS, 0], 0],
  ])('is %s', (_name, size, skews, expected) => {
    expect(confirmedSkew(size, skews)).toBe(expected);
  });

  it('advances a reading by the monotonic clock, and drops it after ten seconds', () => {
    const clock = new SimClock();
    const clocks = new NodeClocks(clock, 1);
    const time = clocks.confirmedBy(() => [1, 2, 3]);
    clocks.record(2, SIM_START_MS);
    expect(time.nowMs()).toBe(SIM_START_MS);
    clock.jumpWall(DAY_MS);
    expect(time.nowMs()).toBe(SIM_START_MS);
    clock.advance(9_000);
    expect(time.nowMs()).toBe(SIM_START_MS + 9_000);
    clock.advance(2_000);
    expect([time.nowMs(), clocks.knownStores]).toEqual([0, [1]]);
  });

  it('includes the largest offset that it has received', () => {
    const clocks = new NodeClocks(new SimClock(), 1, 5);
    clocks.raiseOffset(DAY_MS);
    clocks.raiseOffset(7);
    expect(clocks.confirmedBy(() => [1]).nowMs()).toBe(SIM_START_MS + DAY_MS);
  });

  it('is never one that timestamps cannot hold', () => {
    expect(confirmedSkew(1, [100 * 365 * DAY_MS])).toBeLessThan(0);
  });
});
