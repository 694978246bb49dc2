/** The function of a transaction need not await its own commit. Vitest fails the file on an unhandled rejection. */
import { expect, it } from 'vitest';
import { SplitWorld } from './split-world.js';

it('retries a conflict of a commit that the function did not await, without an unhandled rejection', async () => {
  const world = await new SplitWorld(1, ['n']).start();
  const db = await world.connect();
  let runs = 0;
  const running = db.transaction(async (txn) => {
    await txn.get('a');
    if (runs++ === 0) await db.put('a', 'other');
    txn.put('a', Uint8Array.of(runs));
    void txn.commit();
  });
  await world.settled(running);
  expect(await world.settled(db.get('a'))).toEqual(Uint8Array.of(2));
});
