/** The follower of a cluster continues its log exactly if the cluster still has the history that the log holds. */

import { describe, expect, it } from 'vitest';
import { chooseSource } from '../../../src/backup/restore/restore-source.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { verifyStore } from '../../../src/backup/verify-backups.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import { connectAndBackUp } from '../../../src/tools/cluster-backup/backup-cluster.js';
import { intercept, refusal } from '../../library/client/support/intercept.js';
import { timesOf } from '../../support/simulated-cluster.js';
import { copyOf, FollowedWorld, PD, put, rowsOf, STORE, whileStopped } from './followed-world.js';

const times = timesOf(200, 10);
const FOLLOWER = '10.0.3.1';

const endsOf = async (world: FollowedWorld): Promise<(string | undefined)[]> =>
  (await world.chains()).map(({ endReason }) => endReason);

async function restartInTurn(world: FollowedWorld): Promise<void> {
  for (const storeId of [1, 2, 3]) {
    world.kill(storeId);
    await world.restart(storeId);
    await world.pass(4_000);
  }
}

async function keysAt(world: FollowedWorld, checkpoint: Promise<number>): Promise<string[]> {
  const rows = await world.rowsAt(await world.settled(checkpoint));
  expect(rows).toEqual(await world.settled(rowsOf(await world.connect())));
  return [...rows.keys()];
}

describe.each([[['n']], [[]]])('a cluster with the cuts %j', (cuts) => {
  it.each([false, true])('is put back to an older copy (same follower: %s)', async (isSame) => {
    const world = await new FollowedWorld({ cuts, stores: [1], times }).start();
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
    const latest = world.settled(chooseSource(world.store, { at: 'latest' }));
    await expect(latest).rejects.toThrow(/several histories.*--choose 1.*--choose 2/);
  });
});

it.each([false, true])(
  'takes a backup from its pause as a base unless the cluster was put back (%s)',
  async (isPutBack) => {
    const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
    await world.settled((await world.follow()).stop());
    const putBack = await copyOf(world);
    await put(world, 'backed up');
    const access = { addresses: world.addresses, credentials: {} };
    await world.settled(connectAndBackUp(world.clientEnv(), access, world.store, {}));
    if (isPutBack) await putBack();
    await put(world, 'z');
    const keys = await keysAt(world, (await world.follow()).checkpoint());
    expect(keys).toEqual(isPutBack ? ['z'] : ['backed up', 'z']);
    expect((await world.chains()).map(({ unproven }) => unproven.size)).toEqual([Number(isPutBack)]);
    expect((await world.settled(verifyStore(world.clientEnv(), world.store))).isSound).toBe(true);
  },
);

it('takes no proof from a follower that has continued an older copy of the target', async () => {
  const world = await new FollowedWorld({ stores: [1], times }).start();
  const target = world.machineAt(FOLLOWER);
  const logUntil = async (keys: readonly string[]) => {
    const follower = await world.follow();
    for (const key of keys) {
      await put(world, key);
      await world.settled(follower.checkpoint());
    }
    world.killFollower();
    return target.disk.clone();
  };
  const older = await logUntil(['kept']);
  const putBack = await copyOf(world);
  const newer = await logUntil(['taken back']);
  await putBack();
  target.replaceDisk(older);
  await logUntil(['x', 'y', 'z']);
  target.replaceDisk(newer);
  expect(await keysAt(world, (await world.follow()).checkpoint())).toEqual(['kept', 'x', 'y', 'z']);
});

it('takes no checkpoint while the stores refuse its marker, and then goes on', async () => {
  const world = await new FollowedWorld({ stores: [1], times }).start();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  const allowMarkers = intercept((call, handle) =>
    call.kind === 'write' && call.operations[0]?.family === FAMILY_REPLICATED_SYSTEM
      ? refusal('NOKV_DENIED')
      : handle(),
  );
  await put(world, 'a');
  let isTaken = false;
  const checkpoint = follower.checkpoint().finally(() => (isTaken = true));
  await world.pass(5_000);
  expect(isTaken).toBe(false);
  allowMarkers();
  expect(await keysAt(world, checkpoint)).toEqual(['a']);
  expect(await endsOf(world)).toEqual([undefined]);
});

describe('a full backup', () => {
  /** Runs a slow backup of 26 rows, and calls `disturb` when it has taken its first snapshot. */
  async function backUpThrough(world: FollowedWorld, disturb: () => Promise<void>, addresses = world.addresses) {
    const db = await world.connect();
    const keys = Array.from('abcdefghijklmnopqrstuvwxyz');
    await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value: key.repeat(99) }))));
    let snapshots = 0;
    const onSnapshot = (): void => {
      snapshots++;
    };
    const options = { tableBytes: 100, bytesPerSecond: 300, onSnapshot };
    const env = world.clientEnv();
    const store = await world.settled(openTarget(env, '/backups'));
    const backup = connectAndBackUp(env, { addresses, credentials: {} }, store, options);
    await world.until(() => snapshots > 0);
    await disturb();
    return { rows: (await world.settled(backup)).rows, snapshots };
  }

  it('starts again when the cluster is put back', async () => {
    const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
    const putBack = await copyOf(world);
    expect(await backUpThrough(world, putBack)).toEqual({ rows: 0, snapshots: 2 });
  });

  it('takes no proof from a PD member that has kept running', async () => {
    const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
    const machine = world.machineAt(STORE);
    const disk = await whileStopped(world, () => machine.disk.clone());
    const putBack = async (): Promise<void> => {
      world.kill(1);
      machine.replaceDisk(disk);
      await world.restart(1);
    };
    expect(await backUpThrough(world, putBack, [`${PD}:20170`])).toEqual({ rows: 0, snapshots: 2 });
  });

  it('keeps its snapshot through a rolling restart', async () => {
    const world = await new FollowedWorld({ times }).start();
    const result = await backUpThrough(world, () => restartInTurn(world));
    expect(result).toEqual({ rows: 26, snapshots: 1 });
  });
});

it('notices the writes that a rebuilt PD has put below the end of the log', async () => {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
  const first = await world.follow();
  await world.pass(30_000);
  await world.settled(first.stop());
  await whileStopped(
    world,
    () => {
      world.machineAt(PD).replaceDisk();
      for (const host of [STORE, PD, FOLLOWER]) world.machineAt(host).jumpClock(-20_000);
    },
    true,
  );
  await world.pass(5_000);
  await put(world, 'z');
  await world.pass(30_000);
  expect(await keysAt(world, (await world.follow()).checkpoint())).toEqual(['z']);
  expect(await endsOf(world)).toEqual([expect.stringContaining('rebuild of PD'), undefined]);
});

it('continues after a pause beyond its lag limit while the cluster has the history', async () => {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
  await world.settled((await world.follow({ maxLagMs: 5_000 })).stop());
  await put(world, 'z');
  await world.pass(8_000);
  const follower = await world.follow({ maxLagMs: 5_000 });
  expect(await keysAt(world, follower.checkpoint())).toEqual(['z']);
  expect(await endsOf(world)).toEqual([undefined]);
});
