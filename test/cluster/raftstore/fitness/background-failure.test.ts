/** A store keeps serving while its flushes or compactions fail, so only an alarm tells the operator of the fault. */

import { expect, it } from 'vitest';
import { healthOf } from '../../../../src/server/store/node-endpoint.js';
import { FaultWorld } from './fault-world.js';

async function start() {
  const world = new FaultWorld(6, 0);
  const client = await world.begin();
  const id = world.leader();
  const { db } = world.node(id).db;
  const writeAndFlush = async (): Promise<void> => {
    await world.settled(client.put('a', 'x'));
    await world.settled(db.flush().catch(() => undefined));
  };
  return { world, id, db, disk: world.machine(id).disk, writeAndFlush };
}

it('raises an alarm while flushes keep failing', async () => {
  const { world, id, disk, writeAndFlush } = await start();
  const fault = disk.injectFault({ op: 'write', path: '.sst', errno: 'EIO', times: Infinity });
  await writeAndFlush();
  await world.pass(3000);
  expect(healthOf(world.node(id))).toMatch(/^background-failed: .*EIO/);
  fault.cancel();
  await world.pass(1000);
  expect(healthOf(world.node(id))).toBe('');
});

it('raises an alarm while compactions keep failing', async () => {
  const { world, id, db, disk, writeAndFlush } = await start();
  await writeAndFlush();
  const [table] = db.parts.tree.manifest.version.levels.flat();
  const path = db.parts.tree.tablePath(table!.fileNumber);
  const fault = disk.injectFault({ op: 'open', path, errno: 'EACCES', times: Infinity });
  for (let i = 0; i < db.options.l0CompactionTrigger; i++) await writeAndFlush();
  await world.pass(3000);
  expect(healthOf(world.node(id))).toMatch(/^background-failed: .*EACCES/);
  fault.cancel();
  await world.pass(1000);
  expect(healthOf(world.node(id))).toBe('');
});

it('raises no alarm for a flush that succeeds when it is repeated', async () => {
  const { world, id, disk, writeAndFlush } = await start();
  const fault = disk.injectFault({ op: 'write', path: '.sst', errno: 'EIO' });
  await writeAndFlush();
  await world.pass(300);
  expect([fault.hits, world.alarms(id)]).toEqual([1, []]);
});
