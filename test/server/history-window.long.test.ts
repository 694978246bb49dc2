/** The history window is a setting of the cluster, which PD and a single region follow while they run. */

import { expect, it } from 'vitest';
import { Prng } from '../../src/base/prng.js';
import { timestampOf } from '../../src/base/time/timestamp.js';
import { SafePoint } from '../../src/cluster/raftstore/peer-maintenance.js';
import type { RegionMeta } from '../../src/cluster/raftstore/region/metadata.js';
import { BLANK_RECORD } from '../../src/cluster/rpc/messages/cluster-record.js';
import { openInspection } from '../../src/engine/inspect/open-inspection.js';
import { ClusterAdmin } from '../../src/library/client/admin/cluster-admin.js';
import { readKeptHistory } from '../../src/tools/diagnose/inspect/kept-history.js';
import { SeedHooks } from '../../src/tools/sim/hooks.js';
import { SimulatedCluster, timesOf } from '../support/simulated-cluster.js';
import { spaceReport } from '../support/space-report.js';
import { text } from '../support/utf8.js';

const TIMES = timesOf(250);

it.each([[[]], [['n']]])('is followed after a change and a restart, with regions cut at %j', async (cuts) => {
  const world = new SimulatedCluster({ cuts, stores: [1], times: TIMES });
  world.world.simulation = new SeedHooks({ historyMs: 10_000 }, new Prng(1));
  await world.start();
  const env = world.clientEnv();
  const db = await world.connect();
  const admin = new ClusterAdmin(world.addresses, { env });
  await world.settled(db.put('a', 'old'.repeat(1000)));
  for (const wrong of [59_999, 31 * 86_400_000, NaN]) {
    await expect(world.settled(admin.setHistory(wrong))).rejects.toThrow('from 1 minute to 30 days');
  }
  await world.settled(admin.setHistory(60_000));
  const asOf = env.clock.nowMs();
  await world.pass(100);
  await world.settled(db.put('a', 'new'));
  world.kill(1);
  world.kill('pd');
  await world.restart(1, 'pd');
  const historyBytes = async (): Promise<number | undefined> => {
    await world.settled(world.nodes.get(1)!.db.db.flush());
    // A database closes the executor of its Env, so the reader needs one of its own.
    const beside = { ...world.storeEnvs.get(1)!, executor: world.clientEnv().executor };
    const kept = await world.settled(readKeptHistory(beside, '/store'));
    expect(kept?.windowMs).toBe(60_000);
    const inspection = openInspection(beside, '/store', {});
    const report = spaceReport(inspection, 0.5, kept);
    inspection.close();
    return report.history_bytes;
  };

  await world.pass(45_000);
  expect(text(await world.settled(db.get('a', { asOf })))).toMatch(/^old/);
  expect(await historyBytes()).toBeGreaterThan(2000);
  await world.pass(30_000);
  await expect(world.settled(db.get('a', { asOf }))).rejects.toMatchObject({
    code: 'NOKV_CHANGED',
  });
  expect(await historyBytes()).toBe(0);
  await world.settled(db.close());
});

it('lets a new leader of a single region advance the safe point before it has led for a whole window', () => {
  const [nowMs, weekMs] = [Date.UTC(2027, 0), 7 * 86_400_000];
  const cluster = { record: { ...BLANK_RECORD, history: { value: weekMs, revision: 1 } } };
  const region = {
    keepsHistory: false,
    maxVersion: timestampOf(nowMs),
    safePoint: 0,
  } as RegionMeta;
  const safePoint = new SafePoint(cluster);
  const after = (ms: number): number => safePoint.next(region, ms, nowMs + ms);
  expect([0, 540_000, 600_000].map(after)).toEqual([0, 0, timestampOf(nowMs + 600_000 - weekMs)]);
  cluster.record = { ...BLANK_RECORD, history: { value: 60_000, revision: 2 } };
  expect(after(660_000)).toBe(region.maxVersion);
});
