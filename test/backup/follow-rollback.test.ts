/** The follower of a cluster continues its log exactly if the cluster still has the history that the log holds. */
import { describe, expect, it } from 'vitest';
import { connectAndBackUp } from '../../src/backup/backup-cluster.js';
import { verifyStore } from '../../src/engine/backup/verify-backups.js';
import { FollowedWorld, rowsOf } from './followed-world.js';

const times = { tickMs: 200, electionTicks: 6, heartbeatTicks: 2, hibernateTicks: 10 };
const [STORE, PD, FOLLOWER] = ['10.0.0.1', '10.0.1.1', '10.0.3.1'];

const endsOf = async (world: FollowedWorld): Promise<(string | undefined)[]> =>
  (await world.chains()).map(({ endReason }) => endReason);

async function put(world: FollowedWorld, key: string): Promise<void> {
  await world.settled((await world.connect()).put(key, 'v'));
}

/** Stops the cluster, calls `change`, and starts the cluster again. */
async function whileStopped<T>(world: FollowedWorld, change: () => T, isPdNew = false): Promise<T> {
  world.kill(1);
  world.kill('pd');
  const result = change();
  await world.settled(Promise.all([world.startPd(isPdNew), world.startStore(1)]));
  return result;
}

/** Takes a cold copy of the cluster, and returns a function that puts it back. */
async function copyOf(world: FollowedWorld): Promise<() => Promise<void>> {
  const machines = [STORE, PD].map((host) => world.machineAt(host));
  const disks = await whileStopped(world, () => machines.map(({ disk }) => disk.clone()));
  return () => whileStopped(world, () => machines.forEach((one, i) => one.replaceDisk(disks[i])));
}

async function keysAt(world: FollowedWorld, checkpoint: Promise<number>): Promise<string[]> {
  const rows = await world.rowsAt(await world.settled(checkpoint));
  expect(rows).toEqual(await world.settled(rowsOf(await world.connect())));
  return [...rows.keys()];
}

describe.each([[['n']], [[]]])('a cluster with the cuts %j', (cuts) => {
  it.each([false, true])('is put back to an older copy (same follower: %s)', async (isSame) => {
    const world = await new FollowedWorld(1, cuts, { times }, [1]).start();
    const first = await world.follow();
    await put(world, 'kept');
    const putBack = await copyOf(world);
    await put(world, 'taken back');
    const beforeMs = await world.settled(first.checkpoint());
    expect(await endsOf(world)).toEqual([undefined]);
    if (!isSame) world.killFollower();
    await putBack();
    await put(world, 'z');
    const follower = isSame ? first : await world.follow();
    expect(await keysAt(world, follower.checkpoint())).toEqual(['kept', 'z']);
    expect(await endsOf(world)).toEqual([expect.stringContaining('older copy'), undefined]);
    expect([...(await world.rowsAt(beforeMs)).keys()]).toEqual(['kept', 'taken back']);
  });
});

it.each([false, true])(
  'takes a backup from its pause as a base unless the cluster was put back (%s)',
  async (isPutBack) => {
    const world = await new FollowedWorld(1, ['n'], { times }, [1]).start();
    await world.settled((await world.follow()).stop());
    const putBack = await copyOf(world);
    await put(world, 'backed up');
    const access = { addresses: world.addresses, credentials: {} };
    await world.settled(connectAndBackUp(world.clientEnv(), access, world.store, {}));
    if (isPutBack) await putBack();
    await put(world, 'z');
    const keys = await keysAt(world, (await world.follow()).checkpoint());
    expect(keys).toEqual(isPutBack ? ['z'] : ['backed up', 'z']);
    expect((await world.chains()).map(({ unproven }) => unproven.size)).toEqual([
      Number(isPutBack),
    ]);
    expect((await world.settled(verifyStore(world.clientEnv(), world.store))).isSound).toBe(true);
  },
);

it('notices the writes that a rebuilt PD has put below the end of the log', async () => {
  const world = await new FollowedWorld(1, ['n'], { times }, [1]).start();
  const first = await world.follow();
  await world.world.run(30_000);
  await world.settled(first.stop());
  await whileStopped(
    world,
    () => {
      world.machineAt(PD).replaceDisk();
      for (const host of [STORE, PD, FOLLOWER]) world.machineAt(host).jumpClock(-20_000);
    },
    true,
  );
  await world.world.run(5_000);
  await put(world, 'z');
  await world.world.run(30_000);
  expect(await keysAt(world, (await world.follow()).checkpoint())).toEqual(['z']);
  expect(await endsOf(world)).toEqual([expect.stringContaining('rebuild of PD'), undefined]);
});

it('continues after a pause beyond its lag limit while the cluster has the history', async () => {
  const world = await new FollowedWorld(1, ['n'], { times }, [1]).start();
  await world.settled((await world.follow({ maxLagMs: 5_000 })).stop());
  await put(world, 'z');
  await world.world.run(8_000);
  const follower = await world.follow({ maxLagMs: 5_000 });
  expect(await keysAt(world, follower.checkpoint())).toEqual(['z']);
  expect(await endsOf(world)).toEqual([undefined]);
});
