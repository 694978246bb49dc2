import { describe, expect, it } from 'vitest';
import type { Call } from '../../../src/cluster/rpc/messages/calls.js';
import { TimeWorld } from './time-world.js';

const DAY_MS = 86_400_000;
const [LOW, HIGH] = [
  [1, 2, 3],
  [4, 5, 6],
];
const TIMESTAMP = { kind: 'timestamp', count: 1, above: 0, oldest: 0 } as const;
const ID = { kind: 'ids', count: 1 } as const;

async function ask(world: TimeWorld, call: Call): Promise<number> {
  const asked = world.admin().call('numbers', world.addresses[0] ?? '', call);
  return (await world.settled(asked)).first;
}

describe('a PD that starts with empty disks', () => {
  it('gives out nothing until all keys are reported, and then only new ids', async () => {
    const world = new TimeWorld(1, [LOW, HIGH]);
    const db = await world.begin();
    await world.settled(world.admin().split(Buffer.from('t')));
    // The first write of a client checks the recorded encodings, which lie in the last region.
    await world.settled(db.put('a', 'first'));
    const unused = await ask(world, ID);
    world.killAll(['pd', ...HIGH]);
    await world.rebuildPd();
    await world.pass(3_000);
    for (const call of [ID, TIMESTAMP]) {
      await expect(ask(world, call)).rejects.toThrow(/empty disks.*the region after region \d+$/);
    }
    await world.settled(db.put('a', 'single regions go on'));
    // The wait is not forgotten in a restart.
    world.kill('pd');
    await world.restart('pd');
    await world.pass(3_000);
    await expect(ask(world, ID)).rejects.toThrow(/empty disks/);
    await world.restart(...HIGH);
    await world.pass(3_000);
    expect(await ask(world, ID)).toBeGreaterThan(unused);
  });

  it('never reuses the id of a region that was merged away, however often it is rebuilt', async () => {
    const world = new TimeWorld(5, [LOW, LOW]);
    await world.begin();
    for (let rebuilds = 0; rebuilds < 2; rebuilds++) {
      const regionId = (await ask(world, ID)) + 1;
      await world.settled(world.admin().split(Buffer.from('t')));
      await world.settled(world.admin().merge(regionId, 2));
      world.kill('pd');
      await world.rebuildPd();
      await world.pass(3_000);
      expect(await ask(world, ID)).toBeGreaterThan(regionId);
    }
  });

  it('continues above a timestamp that was only read at, though all clocks are behind it', async () => {
    const world = new TimeWorld(2, [LOW, LOW]);
    await world.begin();
    world.jumpClocks(world.all, 3 * DAY_MS);
    await world.pass(3_000);
    const before = await ask(world, TIMESTAMP);
    world.kill('pd');
    world.jumpClocks(world.all, -3 * DAY_MS);
    await world.rebuildPd();
    await world.pass(2_000);
    expect(await ask(world, TIMESTAMP)).toBeGreaterThan(before);
  });

  it('serves at once when an operator says so', async () => {
    const world = new TimeWorld(3, [LOW, HIGH]);
    await world.begin();
    const before = await ask(world, TIMESTAMP);
    world.killAll(['pd', ...HIGH]);
    await world.rebuildPd(true);
    await world.pass(2_000);
    expect(await ask(world, TIMESTAMP)).toBeGreaterThan(before);
    expect(await ask(world, ID)).toBe(1_000_000);
  });

  it('delays a new cluster by little more than its elections', async () => {
    const world = new TimeWorld(4, [LOW, LOW]);
    const startMs = world.nowMs;
    await world.begin();
    expect(await ask(world, ID)).toBe(1_000_000);
    expect(world.nowMs - startMs).toBeLessThan(2_500);
  });
});
