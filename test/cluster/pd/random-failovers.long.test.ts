import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { wallMsOf } from '../../../src/base/time/timestamp.js';
import type { PdLink } from '../../../src/cluster/pd/link/pd-link.js';
import { Timestamps } from '../../../src/cluster/pd/tso/timestamps.js';
import { repetitions } from '../../support/depth.js';
import { all, patch, type Undo } from '../../support/patch.js';
import { PdWorld } from './pd-world.js';

/** Requests timestamps in a loop until `isOver` returns true. */
async function askOn(pd: PdWorld, client: PdLink, random: Prng, isOver: () => boolean) {
  let above = 0;
  while (!isOver()) {
    const first = await pd.ask(client, 1 + random.below(20), above);
    // Some requests demand a timestamp slightly ahead of the current one.
    const isAhead = first !== undefined && random.below(50) === 0;
    above = isAhead ? first + random.below(1e8) : 0;
    await pd.nap(random.below(20));
  }
}

/** Injects a fault into a member, usually the leader. */
function disturb(pd: PdWorld, random: Prng): void {
  const member = (random.below(3) > 0 ? pd.pdLeader() : undefined) ?? 1 + random.below(3);
  const machine = pd.pdMachine(member);
  const forMs = 50 + random.below(1500);
  switch (random.below(5)) {
    case 0:
      pd.crash(member, forMs);
      return;
    case 1:
      pd.crash(member, forMs, random.u32());
      return;
    case 2:
      // After the stall, the member still believes that it leads.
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

/**
 * Cuts the power of the only member and restarts it with its clock a day behind. Returns how far timestamps advanced.
 */
async function setBack(pd: PdWorld): Promise<number> {
  await pd.start();
  const client = pd.client(undefined, 3000);
  const first = await pd.settled(pd.ask(client, 10));
  pd.pdMachine(1).jumpClock(-86_400_000);
  pd.crash(1, 100, 7);
  const second = await pd.settled(pd.ask(client, 10));
  return wallMsOf(second ?? 0) - wallMsOf(first ?? 0);
}

/** Plants a bug that keeps the upper bound of issued timestamps only in memory: pd#4885, #8836. */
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

describe('PD timestamps', () => {
  it('increase on a single member, also after a power loss with the clock set back', async () => {
    const pd = new PdWorld(1, 1);
    expect(await setBack(pd)).toBeLessThan(1000);
    expect(pd.judge).toMatchObject({ count: 20, problem: '' });
  });

  it('would go backwards in that case without a durable bound', async () => {
    const undo = keepNoBound();
    try {
      const pd = new PdWorld(1, 1);
      await setBack(pd);
      expect(pd.judge.problem).not.toBe('');
    } finally {
      undo();
    }
  });

  it.each(Array.from({ length: repetitions(1, 3) }, (_, i) => i + 1))(
    'never repeat or go backwards, seed %i',
    async (seed) => {
      const random = new Prng(seed);
      const pd = new PdWorld(seed, 3, () => ({
        wallOffsetMs: random.below(2000) - 1000,
        driftPpm: random.below(200) - 100,
      }));
      await pd.start();
      let isOver = false;
      // These clients know one member and have a long timeout, so they would accept a response from a deposed leader.
      const loyal = pd.addresses.map((address) => pd.client([address], 1500));
      const clients = [pd.client(), pd.client(), ...loyal];
      // The last client is so distant that it uses witnesses.
      await pd.setVersion(5);
      pd.setDistance(clients.length, 1000);
      const asking = clients.map((client) => askOn(pd, client, random, () => isOver));
      for (let i = 0; i < 25; i++) {
        await pd.pass(200 + random.below(2000));
        disturb(pd, random);
      }
      // Once the faults have ended, PD serves the clients again.
      await pd.pass(5000);
      isOver = true;
      await pd.settled(Promise.all(asking));
      expect(pd.judge.problem).toBe('');
      for (const client of clients.slice(0, 2)) expect(await pd.settled(pd.ask(client))).toBeDefined();
      expect(pd.judge.count).toBeGreaterThan(20_000);
      expect(pd.term).toBeGreaterThan(5);
    },
  );
});
