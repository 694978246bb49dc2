/**
 * A transaction that reserves a hot key stalls the write queue of an embedded database. Renewals must not wait in that
 * queue.
 */

import { expect, it } from 'vitest';
import { openDb } from '../../../src/library/embedded/open.js';
import { ENGINE, SimulatedWorld } from '../../support/simulated-world.js';

it('keeps a lock whose lease is shorter than a reservation', async () => {
  const world = new SimulatedWorld(1);
  const db = await world.settled(openDb(world.clientEnv(), '/db', ENGINE));
  const play = async (): Promise<void> => {
    const lock = await db.lock('job', { ttlMs: 300 });
    const writes: Promise<void>[] = [];
    await db.transaction(
      async (txn) => {
        txn.put('k', 'slow');
        await Promise.resolve();
        writes.push(db.put('k', 'plain'));
        await world.nap(1000);
      },
      { retries: 1 },
    );
    await Promise.all(writes);
    expect(db.stats().write.stall_ms).toBeCloseTo(1000);
    expect(lock.signal.aborted).toBe(false);
    expect(await db.tryLock('job')).toBeUndefined();
  };
  await world.settled(play());
});

it('keeps the lease of renewals that have passed a stalled proclaim', async () => {
  const world = new SimulatedWorld(1);
  const db = await world.settled(openDb(world.clientEnv(), '/db', ENGINE));
  const play = async (): Promise<void> => {
    const election = db.election('job');
    const leadership = await election.campaign('old', { ttlMs: 300 });
    const writes: Promise<void>[] = [];
    await db.transaction(
      async (txn) => {
        txn.put('k', 'slow');
        await Promise.resolve();
        writes.push(db.put('k', 'plain'), leadership.proclaim('new'));
        await world.nap(1000);
      },
      { retries: 1 },
    );
    await Promise.all(writes);
    expect(leadership.isHeld).toBe(true);
    expect(await db.tryLock('job')).toBeUndefined();
    expect(await election.leader()).toEqual({ value: 'new', token: leadership.token });
  };
  await world.settled(play());
});
