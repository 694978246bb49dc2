import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { clusterView } from '../../../src/cli/top/cluster-view.js';
import { processView } from '../../../src/cli/top/process-view.js';
import { readings } from '../../../src/cli/top/readings.js';
import { graphLines } from '../../../src/cli/top/view.js';
import { NO_TRAFFIC } from '../../../src/cluster/rpc/messages/status.js';
import { p99Ms } from '../../../src/env/metrics/stats-fields.js';
import { clusterSurvey } from '../../../src/tools/diagnose/cluster-survey.js';
import { openSim, reopen, TINY } from '../../engine/db-fixture.js';
import { leaderStatus, regionStatus, statusesOf } from '../../library/client/admin/node-statuses.js';

describe('the views of nokv top', () => {
  it('give the rates of one interval, also across a restart', async () => {
    let sim = await openSim({ ...TINY, hotKeySampling: 1 });
    const view = processView(() => Promise.resolve({ ...sim.db.stats() }));
    const work = async (count: number, ms: number): ReturnType<typeof view.sample> => {
      for (let i = 0; i < count; i++) await sim.db.put('hot', String(sim.db.get('other')));
      sim.env.clock.advance(ms);
      return view.sample();
    };
    expect(await work(7, 1000)).toBeUndefined();
    const first = await work(100, 2000);
    expect(first).toMatchObject({ state: 'ok', writes_per_second: 50, reads_per_second: 50 });
    expect(first && (await view.details(first)).join('\n')).toMatch(/^write +\d+ +hot$/m);
    await sim.db.close();
    sim = await reopen(sim);
    const second = await work(10, 500);
    expect(graphLines(view, [second, first, undefined, second], 24)[1]).toBe('WRITES/s         20  █ ▄');
  });

  it('show why writers wait, and accept stats with missing fields', async () => {
    const view = processView(() =>
      Promise.resolve({ write: { throttle_mode: 'stop', throttle_reason: 'L0 tables 48/48' } }),
    );
    await view.sample();
    expect(await view.sample()).toMatchObject({
      state: 'STOP L0 tables 48/48',
      writes_per_second: null,
    });
  });

  it('compute the percentile of the interval only', () => {
    const now = [{ buckets: { 0.5: 98, 2: 1, 16: 1, 512: 50 } }];
    expect([p99Ms(now), p99Ms(now, [{ buckets: { 512: 50 } }]), p99Ms(now, now)]).toEqual([512, 2, null]);
  });

  it('count a replicated write once, and show a store that is down', async () => {
    const traffic = { ...NO_TRAFFIC, writes: 30 };
    const statuses = statusesOf(
      [{ ...leaderStatus(1, ['', ''], [1, 2, 3]), traffic }],
      [regionStatus(1, ['', ''], [1, 2, 3], { traffic })],
      undefined,
    );
    const view = clusterView(
      () => Promise.resolve(clusterSurvey(statuses, undefined, 0)),
      () => Promise.resolve({ read_p99_ms: null, write_p99_ms: null }),
    );
    const sample = await view.sample();
    expect(sample).toMatchObject({
      writes_per_second: 30,
      state: '1 store down, 1 region degraded',
    });
    expect(sample && (await view.details(sample)).join('\n')).toMatch(/^3 +s3 +down( +-){7}$/m);
  });
});

describe('readings', () => {
  const down = new NokvError('NOKV_BUSY', 'nobody answers');

  it('fails if the first request fails', async () => {
    await expect(readings(() => Promise.reject(down), 0, new AbortController().signal).next()).rejects.toBe(down);
  });

  it('continues through later failures, and ends at a signal without waiting for a response', async () => {
    const quit = new AbortController();
    let calls = 0;
    const take = (): Promise<number> => {
      if (++calls === 4) return new Promise(() => quit.abort());
      return calls === 2 ? Promise.reject(down) : Promise.resolve(calls);
    };
    const seen: unknown[] = [];
    for await (const { sample, error } of readings(take, 0, quit.signal)) seen.push(sample ?? error);
    expect(seen).toEqual([1, down, 3]);
  });
});
