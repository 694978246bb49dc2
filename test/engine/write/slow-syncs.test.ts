import { expect, it } from 'vitest';
import { openDb } from '../../../src/engine/db.js';
import { slowRequestsIn } from '../../../src/tools/diagnose/slow-report.js';
import { SimulatedWorld } from '../../support/simulated-world.js';

it('records the slow syncs of an embedded database for nokv slow', async () => {
  const world = new SimulatedWorld(1);
  const machine = world.machineAt('10.0.0.1');
  const { env } = machine.start();
  const db = await world.settled(openDb(env, '/db', { durability: 'disk' }));
  const report = (sinceMs: number) => slowRequestsIn({ ...db.stats() }, sinceMs, env.clock.nowMs());
  machine.delaySyncs(2000);
  for (let i = 0; i < 5; i++) await world.settled(db.put('secret', 'v'));
  expect(report(60_000).records).toMatchObject([{ node: 'process', call: 'sync', cause: 'disk' }]);
  expect(JSON.stringify(report(60_000))).not.toContain('secret');
  await world.pass(2000);
  expect(report(1000).records).toEqual([]);
  expect(slowRequestsIn({ write: {} }, 1000, 0).nodes).toMatchObject([{ problem: expect.any(String) as unknown }]);
});
