/** Tests that the transactions of a defined collection neither repeat work nor wait without need. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { WriteSet } from '../../../src/engine/concurrency/write-set.js';
import { WriteBuffer } from '../../../src/library/client/txn/write-buffer.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { newEnv } from '../embedded/fixture.js';
import { CITY, cluster, defineUsers, EMAIL, keyAt, userAt, type Users } from './fixture.js';

async function upsert(users: Users): Promise<void> {
  const [byEmail, byCity] = [await users.index('email', EMAIL), await users.index('city', CITY)];
  await users.transaction(async (txn) => {
    for (let i = 0; i < 20; i++) {
      const n = i % 10;
      const found = [await txn.in(byEmail).get([`${n}@x`]), await txn.in(byCity).get([`c${n % 3}`, n])];
      for (const row of found) expect(row?.key).toBe(i === n ? undefined : keyAt(n));
      txn.put(keyAt(n), userAt(n));
    }
  });
}

it('an embedded lookup does not take the list of all writes of its transaction', async () => {
  await using db = await openDb(newEnv(), '/db');
  const lists = vi.spyOn(WriteSet.prototype, 'sorted');
  onTestFinished(() => lists.mockRestore());
  await upsert(await defineUsers(db));
  expect(lists).toHaveBeenCalledTimes(0);
});

it('a lookup on a cluster does not take the list of all writes of its transaction', async () => {
  const { db, settled } = await cluster();
  const users = await settled(defineUsers(db));
  await settled(users.index('email', EMAIL).then(() => users.index('city', CITY)));
  const lists = vi.spyOn(WriteBuffer.prototype, 'operations', 'get');
  onTestFinished(() => lists.mockRestore());
  await settled(upsert(users));
  expect(lists.mock.calls.length).toBeLessThan(5);
});

it.each(['their rows', 'the definition'])('retries on different rows overlap after a change of %s', async (changed) => {
  const { db, other, settled, advance } = await cluster();
  const [users, rival] = [await settled(defineUsers(db)), await settled(defineUsers(other))];
  let [running, most] = [0, 0];
  const update = (key: string): Promise<void> => {
    let attempts = 0;
    return users.transaction(async (txn) => {
      txn.put(key, { email: key });
      await txn.get(key);
      if (++attempts === 1) {
        await advance(50);
        await (changed === 'their rows' ? rival.put(key, {}) : rival.index('email', EMAIL));
        return advance(200);
      }
      most = Math.max(most, ++running);
      await advance(300);
      running--;
    });
  };
  await settled(Promise.all(['a', 'b', 'c', 'd'].map(update)));
  expect(most).toBe(4);
});
