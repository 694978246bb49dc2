/** A pause of the process or its machine makes a running sync look long, but says nothing about the disk. */

import { expect, it, vi } from 'vitest';
import { FaultWorld, IDS } from './fault-world.js';

it.each([
  ['one long pause', 1, 10_000, 600],
  ['several short pauses', 3, 900, 120],
])('raises no disk alarm after %s in the middle of a sync', async (_, pauses, pauseMs, syncMs) => {
  const world = new FaultWorld(6, 0);
  const client = await world.begin();
  const id = IDS.find((one) => one !== world.leader()) as number;
  const { store, regions } = world.node(id);
  const raise = vi.spyOn(regions.alarms, 'raise');
  for (let i = 0; i < pauses; i++) {
    // With this delay, a tick is due before the sync ends.
    world.machine(id).delaySyncs(syncMs);
    await world.settled(client.put('a', 'x'));
    expect(store.syncer.isSyncing).toBe(true);
    world.machine(id).delaySyncs(0);
    world.machine(id).process?.stall(pauseMs * 1000);
    await world.pass(pauseMs + 1000);
  }
  expect(raise.mock.calls).toEqual([]);
});

it('still notices a disk that hangs across a pause', async () => {
  const world = new FaultWorld(6, 0);
  const client = await world.begin();
  const id = IDS.find((one) => one !== world.leader()) as number;
  world.machine(id).delaySyncs(60_000);
  await world.settled(client.put('a', 'x'));
  await world.until(() => world.node(id).store.syncer.isSyncing);
  world.machine(id).process?.stall(10_000_000);
  await world.pass(14_000);
  expect(world.alarms(id)).toContain('disk-error');
});
