/** Clients that move money between two hundred accounts, and count it, while something happens to the regions. */

import { expect } from 'vitest';
import type { ClusterClient } from '../../../../src/library/client/index.js';
import type { SimulatedCluster } from '../../../support/simulated-cluster.js';

const ACCOUNTS = Array.from({ length: 200 }, (_, i) => `k${String(i).padStart(3, '0')}`);
const EACH = 100;

const amountOf = (value: Uint8Array | undefined): number => Number(Buffer.from(value ?? []));

/** It is all there, in every look. */
export async function expectAllMoney(db: ClusterClient): Promise<void> {
  const rows = await db.scan().take(1000);
  const sum = rows.reduce((so, { value }) => so + amountOf(value), 0);
  expect(sum).toBe(ACCOUNTS.length * EACH);
}

export async function whileMoneyMoves(
  world: SimulatedCluster,
  db: ClusterClient,
  work: () => Promise<void>,
): Promise<void> {
  const rows = ACCOUNTS.map((key) => ({ type: 'put', key, value: String(EACH) }) as const);
  await world.settled(db.batch(rows));
  let isOver = false;
  let looks = 0;
  const trade = async (first: number): Promise<void> => {
    for (let i = first; !isOver; i = (i + 37) % ACCOUNTS.length) {
      const [from = '', to = ''] = [ACCOUNTS[i], ACCOUNTS[(i * 7 + 3) % ACCOUNTS.length]];
      if (from === to) continue;
      await db.transaction(async (txn) => {
        const [has = 0, had = 0] = (await txn.getMany([from, to])).map(amountOf);
        txn.put(from, String(has - 1));
        txn.put(to, String(had + 1));
      });
    }
  };
  const count = async (): Promise<void> => {
    for (; !isOver; looks++) await expectAllMoney(db);
  };
  const running = Promise.allSettled([trade(0), trade(50), trade(150), count()]);
  await work();
  await world.pass(1_000);
  isOver = true;
  const ends = await world.settled(running);
  expect(ends.filter(({ status }) => status === 'rejected')).toEqual([]);
  expect(looks).toBeGreaterThan(10);
  await world.settled(expectAllMoney(db));
}
