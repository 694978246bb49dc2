/** Deletes work on a full disk, and their space comes back. */

import { describe, expect, it } from 'vitest';
import { MIB } from '../../../../src/base/limits.js';
import { openEmbeddedBackend } from '../../../../src/redis/backend/embedded/embedded-backend.js';
import { killAndReopen, type OpenedDb, openSim } from '../../../engine/db-fixture.js';
import { type Peer, Peers } from '../../push/peers.js';

const SMALL = 'x'.repeat(1500);
/** A value of this size goes to the value log. */
const LARGE = 'x'.repeat(4000);

const names = (count: number, from = 0): string[] => Array.from({ length: count }, (_, i) => `k${from + i}`);

/** Writes the keys k`from` and on until a write fails, and returns how many were stored. */
async function fill(client: Peer, value: string, from = 0): Promise<number> {
  for (let count = 0; ; count += 10) {
    const replies = await client.ask(...names(10, from + count).map((key) => `SET ${key} ${value}`));
    if (replies.includes('MISCONF')) return count;
  }
}

async function connected({ db, env }: OpenedDb) {
  const backend = await openEmbeddedBackend(env, db);
  return {
    db,
    env,
    backend,
    client: new Peers(env, backend, () => env.clock.nextTurn()).connect(),
  };
}

async function full(value: string, ...first: string[]) {
  const { db, env } = await openSim();
  env.fs.setCapacity(MIB);
  const served = await connected({ db, env });
  await served.client.ask('PING', ...first);
  const count = await fill(served.client, value);
  // Small values take the last bytes above the reserve.
  await fill(served.client, 'x'.repeat(200), 1e6);
  while ((await served.client.ask(`SET last ${'x'.repeat(200)}`)) === 'OK') continue;
  const reclaim = async (): Promise<void> => {
    for (let i = 0; i < 4; i++) {
      await served.env.clock.run(1000);
      await served.db.settle();
    }
  };
  return { ...served, count, reclaim };
}

describe('a gateway on a full disk', () => {
  it.each([
    ['small', SMALL],
    ['large', LARGE],
  ])('accepts FLUSHALL, and reclaims the space of %s values', async (_size, value) => {
    const { client, count, reclaim } = await full(value);
    expect(await client.ask('FLUSHALL', 'DBSIZE')).toBe('OK, 0');
    await reclaim();
    expect(await fill(client, value)).toBeGreaterThan(0.8 * count);
  });

  it.each([
    ['small', SMALL, 0.95],
    ['large', LARGE, 0.5],
  ])('accepts DEL, and reclaims the space of %s values', async (_size, value, share) => {
    const { client, count, reclaim } = await full(value);
    const deleted = Math.floor(share * count);
    for (let from = 0; from < deleted; from += 100) {
      const part = names(Math.min(100, deleted - from), from);
      expect(await client.ask(`DEL ${part.join(' ')}`)).toBe(String(part.length));
    }
    await reclaim();
    expect(await fill(client, value, 2e6)).toBeGreaterThan(0.6 * deleted);
    expect(await client.ask(`GET k${deleted}`)).toBe(value);
  });

  it('fails only the commands that store data, and leaves no trace of them', async () => {
    const { client } = await full(LARGE, `HSET h f ${LARGE}`, 'SET t 1 EX 1000');
    const size = Number(await client.ask('DBSIZE'));
    const [before, after] = [`SET a ${LARGE}`, `SET k1 y${LARGE}`];
    expect(await client.ask(before, 'DEL k0 h t', after, 'EXISTS a k0 h t', 'STRLEN k1', 'DBSIZE')).toMatch(
      new RegExp(`^MISCONF .*NOKV_NO_SPACE.*, 3, MISCONF .*, 0, 4000, ${size - 3}$`),
    );
    expect(await client.ask('MULTI', 'DEL k1', before, 'EXEC', 'EXISTS k1')).toMatch(/MISCONF .*, 1$/);
  });

  it('starts although it has to count the keys again, and accepts a delete as the first command', async () => {
    const before = await full(LARGE);
    await before.db.del('k1');
    const opened = await killAndReopen(before);
    opened.env.fs.setCapacity(opened.env.fs.usedBytes + MIB / 5);
    const { client } = await connected(opened);
    expect(await client.ask('DEL k0 k1')).toBe('1');
    expect(await client.ask(`SET a ${LARGE}`)).toMatch(/^MISCONF /);
  });
});
