import { describe, expect, it } from 'vitest';
import type { Env } from '../../../src/base/env.js';
import { Prng } from '../../../src/base/prng.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { SimNet } from '../../../src/tools/sim/net/sim-net.js';
import { EventQueue } from '../../../src/tools/sim/world/event-queue.js';
import { Machine } from '../../../src/tools/sim/world/machine.js';
import { World } from '../../../src/tools/sim/world/world.js';

const LINK = { delayUs: 100, jitterUs: 400, bytesPerUs: 100, lossPerMille: 0 };

function createMachine(world: World, options = {}): Machine {
  return new Machine(world, new SimNet(world, LINK), 'a', '10.0.0.1', options);
}

describe('EventQueue', () => {
  it('gives events by time, then by age, without those that were cancelled', () => {
    const random = new Prng(3);
    const queue = new EventQueue();
    const expected: { atUs: number; i: number }[] = [];
    for (let i = 0; i < 5000; i++) {
      const atUs = random.below(200);
      const event = queue.add(atUs, undefined, 0, () => undefined);
      if (random.chance(2, 3)) event.cancel();
      else expected.push({ atUs, i });
    }
    expected.sort((a, b) => a.atUs - b.atUs || a.i - b.i);
    expect(queue.size).toBeLessThan(4000);
    expect(queue.take(-1)).toBeUndefined();
    const taken = expected.map(() => queue.take(1000));
    expect(taken.map((event) => event?.atUs)).toEqual(expected.map(({ atUs }) => atUs));
    const orders = taken.map((event) => event?.order ?? 0);
    expect(orders).toEqual(expected.map(({ i }) => i + 1));
    expect(queue.take(1000)).toBeUndefined();
  });
});

describe('World', () => {
  it('lets all microtasks of an event run before the next one', async () => {
    const world = new World(1);
    const seen: string[] = [];
    const chain = async (name: string): Promise<void> => {
      for (let i = 0; i < 50; i++) await Promise.resolve();
      seen.push(name);
    };
    for (const name of ['a', 'b', 'c']) {
      world.at(10, undefined, 0, () => {
        seen.push(`${name} begins`);
        void chain(name);
      });
    }
    await world.run(1);
    expect(seen).toEqual(['a begins', 'a', 'b begins', 'b', 'c begins', 'c']);
  });

  it('stops early if its condition holds, and otherwise at the end of the given time', async () => {
    const world = new World(1);
    let count = 0;
    for (let i = 1; i <= 10; i++) world.at(i * 1000, undefined, 0, () => count++);
    await world.run(100, () => count === 3);
    expect([count, world.nowUs]).toEqual([3, 3000]);
    await world.run(100);
    expect([count, world.nowUs]).toEqual([10, 103_000]);
  });

  it('passes on what an event throws', async () => {
    const world = new World(1);
    world.at(5, undefined, 0, () => {
      throw new Error('broken');
    });
    await expect(world.run(1)).rejects.toThrow('broken');
  });
});

describe('Machine', () => {
  it('has clocks that drift and jump, and timers that are never early', async () => {
    const world = new World(1);
    const { env } = createMachine(world, { driftPpm: 100_000, wallOffsetMs: -5000 }).start();
    const startMs = env.clock.nowMs();
    let firedMs = 0;
    env.clock.setTimer(1100, () => (firedMs = env.clock.monotonicMs()));
    await world.run(1000);
    expect(firedMs).toBe(0);
    await world.run(9000);
    expect(firedMs).toBeGreaterThanOrEqual(1100);
    expect(firedMs).toBeLessThan(1101);
    expect(env.clock.monotonicMs()).toBeCloseTo(11_000);
    expect(env.clock.nowMs() - startMs).toBe(11_000);
  });

  async function writeTwo(env: Env): Promise<string[]> {
    const done: string[] = [];
    env.fs.makeDirectory('/d');
    env.fs.syncDirectory('/d');
    env.fs.syncDirectory('/');
    const file = env.fs.open('/d/f', 'create');
    env.fs.syncDirectory('/d');
    file.write(Buffer.from('one'), 0, 3, 0);
    await file.sync();
    done.push('synced');
    file.write(Buffer.from('two'), 0, 3, 3);
    return done;
  }

  it('loses with the power what was not synced, and with a kill nothing', async () => {
    for (const [death, content] of [
      [{ kind: 'power', policy: LOSE_UNSYNCED }, 'one'],
      [{ kind: 'power', policy: KEEP_UNSYNCED }, 'onetwo'],
      [{ kind: 'kill' }, 'onetwo'],
    ] as const) {
      const world = new World(1);
      const machine = createMachine(world);
      const done = writeTwo(machine.start().env);
      await world.run(1000);
      await expect(done).resolves.toEqual(['synced']);
      machine.die(death);
      const { env } = machine.start();
      expect(Buffer.from(env.fs.readFile('/d/f')).toString()).toBe(content);
    }
  });

  it('takes time for a sync', async () => {
    const world = new World(1);
    const { env } = createMachine(world, { syncUs: 3000, syncSpreadUs: 0 }).start();
    const file = env.fs.open('/f', 'create');
    let doneMs = 0;
    void file.sync().then(() => (doneMs = env.clock.monotonicMs()));
    await world.run(1000);
    expect(doneMs).toBeGreaterThanOrEqual(3);
  });

  it('ends everything of a process that dies in the middle of a call, and that call has no effect', async () => {
    const world = new World(1);
    const machine = createMachine(world);
    const { env } = machine.start();
    const heard: string[] = [];
    env.clock.setTimer(10, () => heard.push('timer'));
    const file = env.fs.open('/f', 'create');
    machine.dieAtCall(2, { kind: 'kill' });
    file.write(Buffer.from('a'), 0, 1, 0);
    expect(() => file.write(Buffer.from('b'), 0, 1, 1)).toThrow(/EIO/);
    await world.run(1000);
    expect([heard, machine.isRunning, machine.isUp]).toEqual([[], false, true]);
    expect(Buffer.from(machine.start().env.fs.readFile('/f')).toString()).toBe('a');
  });
});
