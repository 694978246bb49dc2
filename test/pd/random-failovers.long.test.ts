import { describe, expect, it } from 'vitest';
import { Prng } from '../../src/base/prng.js';
import { wallMsOf } from '../../src/raftstore/region/timestamp.js';
import type { PdLink } from '../../src/pd/link/pd-link.js';
import { Timestamps } from '../../src/pd/tso/timestamps.js';
import { all, patch, type Undo } from '../patch.js';
import { PdWorld } from './pd-world.js';

/** Asks again and again until it is told to stop. */
async function askOn(pd: PdWorld, client: PdLink, random: Prng, isOver: () => boolean) {
  let above = 0;
  while (!isOver()) {
    const first = await pd.ask(client, 1 + random.below(20), above);
    // Now and then versions are a little ahead.
    const isAhead = first !== undefined && random.below(50) === 0;
    above = isAhead ? first + random.below(1e8) : 0;
    await pd.nap(random.below(20));
  }
}

/** Something happens to a member, mostly to the one that leads. */
function disturb(pd: PdWorld, random: Prng): void {
  const member = (random.below(3) > 0 ? pd.leader() : undefined) ?? 1 + random.below(3);
  const machine = pd.machine(member);
  const forMs = 50 + random.below(1500);
  switch (random.below(5)) {
    case 0:
      pd.crash(member, forMs);
      return;
    case 1:
      pd.crash(member, forMs, random.u32());
      return;
    case 2:
      // It wakes up, and still believes that it leads.
      pd.cutOff(member, forMs + 300);
      machine.process?.stall(forMs * 1000);
      return;
    case 3:
      pd.cutOff(member, forMs);
      return;
    default:
      machine.jumpClock(random.below(7_200_000) - 3_600_000);
  }
}

/** The only member loses power, and comes back with its clock a day behind. Returns how far timestamps got by that. */
async function setBack(pd: PdWorld): Promise<number> {
  await pd.startAll();
  const client = pd.client(undefined, 3000);
  const first = await pd.settled(pd.ask(client, 10));
  pd.machine(1).jumpClock(-86_400_000);
  pd.crash(1, 100, 7);
  const second = await pd.settled(pd.ask(client, 10));
  return wallMsOf(second ?? 0) - wallMsOf(first ?? 0);
}

/** What was given out is bounded in memory only: pd#4885, #8836. */
const keepNoBound = (): Undo =>
  all(
    patch(Timestamps.prototype, 'boundFor', () => () => 1),
    patch(
      Timestamps.prototype,
      'raised',
      (original) =>
        function (this: Timestamps) {
          original.call(this, Number.MAX_SAFE_INTEGER);
        },
    ),
  );

describe('timestamps of a control plane', () => {
  it('are given by one member, also after a power cut with the clock set back', async () => {
    const pd = new PdWorld(1, 1);
    expect(await setBack(pd)).toBeLessThan(1000);
    expect(pd.judge).toMatchObject({ count: 20, problem: '' });
  });

  it('would step back then without a durable bound', async () => {
    const undo = keepNoBound();
    try {
      const pd = new PdWorld(1, 1);
      await setBack(pd);
      expect(pd.judge.problem).not.toBe('');
    } finally {
      undo();
    }
  });

  it.each([1, 2, 3])('never repeat or step back, seed %i', async (seed) => {
    const random = new Prng(seed);
    const pd = new PdWorld(seed, 3, () => ({
      wallOffsetMs: random.below(2000) - 1000,
      driftPpm: random.below(200) - 100,
    }));
    await pd.startAll();
    let isOver = false;
    // Some know one member only, and wait long: they are who believes a leader that was overruled.
    const loyal = pd.addresses.map((address) => pd.client([address], 1500));
    const clients = [pd.client(), pd.client(), ...loyal];
    const asking = clients.map((client) => askOn(pd, client, random, () => isOver));
    for (let i = 0; i < 25; i++) {
      await pd.world.run(200 + random.below(2000));
      disturb(pd, random);
    }
    // When the faults are over, everybody is answered again.
    await pd.world.run(5000);
    isOver = true;
    await pd.settled(Promise.all(asking));
    expect(pd.judge.problem).toBe('');
    for (const client of clients.slice(0, 2))
      expect(await pd.settled(pd.ask(client))).toBeDefined();
    expect(pd.judge.count).toBeGreaterThan(20_000);
    expect(pd.term).toBeGreaterThan(5);
  });
});
