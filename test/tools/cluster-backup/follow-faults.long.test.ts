/**
 * Every prefix of a cluster's log is a state that a snapshot read could have shown, whatever happens to the cluster and
 * the follower.
 */

import { expect, it } from 'vitest';
import type { LogFollower } from '../../../src/backup/log/follower.js';
import { Prng } from '../../../src/base/prng.js';
import { isHistoryGone } from '../../../src/library/client/history-hold.js';
import type { ClusterClient } from '../../../src/library/client/index.js';
import { timesOf } from '../../support/simulated-cluster.js';
import { apply, FollowedWorld, type Rows, rowsAfter, rowsOf } from './followed-world.js';

const ACCOUNTS = ['b', 'd', 'h', 'j', 'l', 'o', 'r', 'v', 'x'];
const EACH = 100;
/** The counters are in different regions. Their writer always increments the first one first, without a transaction. */
const [FIRST, SECOND] = ['a-count', 'z-count'];
/** So little memory makes the follower divide its rounds whenever it is behind. */
const OPTIONS = { sortBytes: 8_192 };
const times = timesOf(100);
const ignore = (): undefined => undefined;

function expectValid(rows: Rows): void {
  const total = ACCOUNTS.reduce((sum, key) => sum + Number(rows.get(key)), 0);
  const lead = Number(rows.get(FIRST) ?? 0) - Number(rows.get(SECOND) ?? 0);
  if (total === ACCOUNTS.length * EACH && (lead === 0 || lead === 1)) return;
  expect.fail(`the total is ${total}, and the first counter leads by ${lead}`);
}

async function transfer(db: ClusterClient, random: Prng): Promise<void> {
  const at = random.below(ACCOUNTS.length);
  const keys = [at, at + 1 + random.below(8)].map((i) => ACCOUNTS[i % ACCOUNTS.length] as string);
  await db.transaction(async (txn) => {
    const amounts = (await txn.getMany(keys)).map((value) => Number(Buffer.from(value ?? [])));
    keys.forEach((key, i) => txn.put(key, String((amounts[i] as number) + (i === 0 ? -1 : 1))));
    const [note, columnFamily] = [`${keys[0]}-note`, 'write' as const];
    if (random.chance(1, 3)) txn.del(note, { columnFamily });
    else txn.put(note, String(random.u32()), { columnFamily });
  });
}

/** Returns the new follower if the fault was the death of the old one. */
async function strike(world: FollowedWorld, random: Prng, kind: number): Promise<LogFollower | undefined> {
  const ids = [...world.nodes.values()].flatMap(({ store }) => [...store.peers]);
  const [{ regionId = 1 } = {}, storeId] = [ids[random.below(ids.length)], 1 + random.below(3)];
  const downtime = (): Promise<unknown> => world.pass(700 + random.below(1_500));
  if (kind === 0) {
    const key = Buffer.from('cikqu'.charAt(random.below(5)));
    await world.settled(world.admin().split(key).catch(ignore));
  } else if (kind === 1) {
    await world.settled(world.admin().merge(regionId).catch(ignore));
  } else if (kind === 2) {
    await world.settled(world.admin().transferLeader(regionId, storeId).catch(ignore));
  } else if (kind === 3) {
    world.kill('pd');
    await downtime();
    await world.restart('pd');
  } else if (kind === 4) {
    world.kill(storeId, random.chance(1, 2) ? random.u32() : undefined);
    await downtime();
    await world.restart(storeId);
  } else if (kind === 6) {
    const change = { region: regionId, store: storeId, wait: 3_000 };
    await world.settled(world.admin().removePeer(change).catch(ignore));
    await world.settled(world.admin().addPeer(change).catch(ignore));
  } else {
    world.killFollower();
    await downtime();
    return world.follow(OPTIONS);
  }
  return undefined;
}

it.each([
  [1, ['g', 'n', 't']],
  [2, []],
])('logs only valid states, and loses nothing, seed %i', async (seed, cuts) => {
  const random = new Prng(seed);
  const world = await new FollowedWorld({ seed, cuts, times }).start();
  const db = await world.connect({ timeoutMs: 60_000 });
  let follower = await world.follow(OPTIONS);
  await world.settled(follower.checkpoint());
  await world.settled(db.batch(ACCOUNTS.map((key) => ({ type: 'put', key, value: `${EACH}` }))));
  let isOver = false;
  const repeat = async (step: (count: number) => Promise<void>): Promise<void> => {
    for (let count = 1; !isOver; count++) await step(count).then(() => world.nap(random.below(400)));
  };
  const writing = Promise.all([
    repeat(() => transfer(db, random).catch(ignore)),
    repeat(() => transfer(db, random).catch(ignore)),
    repeat((count) => db.put(FIRST, `${count}`).then(() => db.put(SECOND, `${count}`))),
  ]);
  for (const kind of [4, 5, 0, 3, 0, 1, 2, 5, 3, 4, 1, 6]) {
    await world.pass(random.below(1_200));
    follower = (await strike(world, random, kind)) ?? follower;
  }
  await world.pass(2_000);
  isOver = true;
  await world.settled(writing);
  await world.settled(follower.checkpoint());

  expect(await world.chains()).toHaveLength(1);
  const logged = await world.logged();
  expect(logged.length).toBeGreaterThan(100);
  const rows: Rows = new Map();
  for (const { changes } of logged) expectValid(apply(rows, changes));
  expect(rows).toEqual(await world.settled(rowsOf(db)));

  let compared = 0;
  for (const { fromMs, toMs } of await world.windows()) {
    for (let asOf = fromMs; asOf <= toMs; asOf += 700) {
      // The regions refuse more times than the log leaves out, because they keep only one interval for all outages.
      const read = await world.settled(rowsOf(db, { asOf })).catch((error: unknown) => {
        if (!isHistoryGone(error)) throw error;
      });
      if (read === undefined) continue;
      expect(rowsAfter(logged.filter(({ timeMs }) => timeMs <= asOf))).toEqual(read);
      compared++;
    }
  }
  expect(compared).toBeGreaterThan(3);
  await world.settled(follower.stop());
});
