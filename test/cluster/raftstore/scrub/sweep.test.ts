/** The schedule that the scrub and the comparison of replicas share. */

import { describe, expect, it } from 'vitest';
import { Sweep } from '../../../../src/cluster/raftstore/scrub/sweep.js';
import { SimClock } from '../../../../src/tools/sim/env/sim-clock.js';

const IDS = Array.from({ length: 100 }, (_, i) => i);

function start(clock: SimClock, visited: number[], intervalMs = 6_400, bytesPerSecond = 1e9): Sweep {
  const sweep = new Sweep(clock, { intervalMs, bytesPerSecond });
  void sweep.run(async (isDue) => {
    for (const id of IDS.filter(isDue)) {
      visited.push(id);
      await sweep.pace(1_000);
    }
  });
  return sweep;
}

describe('a sweep', () => {
  it('visits every item once per interval, whatever the wall clock does meanwhile', async () => {
    const [clock, visited] = [new SimClock(), [] as number[]];
    start(clock, visited);
    await clock.run(3_000);
    clock.jumpWall(-86_400_000);
    await clock.run(3_350);
    expect(visited.toSorted((a, b) => a - b)).toEqual(IDS);
  });

  it('completes a pass on a node that restarts many times per interval', async () => {
    const [clock, visited] = [new SimClock(), [] as number[]];
    for (let life = 0; life < 13; life++) {
      const sweep = start(clock, visited);
      await clock.run(530);
      sweep.close();
    }
    expect(new Set(visited).size).toBe(IDS.length);
    expect(visited.length).toBeLessThan(1.5 * IDS.length);
  });

  it('keeps its rate, and reports how far it is behind', async () => {
    const [clock, visited] = [new SimClock(), [] as number[]];
    const sweep = start(clock, visited, 6_400, 2_000);
    await clock.run(10_000);
    expect(visited).toHaveLength(20);
    expect(sweep.metrics.behind_ms).toBeGreaterThan(5_000);
  });

  it('does nothing with an interval of 0, and leaves no timer after close', async () => {
    const [clock, visited] = [new SimClock(), [] as number[]];
    start(clock, visited, 0);
    start(clock, visited).close();
    await clock.run(10_000);
    expect([visited, clock.pendingTimers]).toEqual([[], 0]);
  });
});
