/** Some stores go back to an older copy, while the region with the marker and the nonces keeps its history. */

import { describe, expect, it } from 'vitest';
import { openTarget } from '../../../src/backup/target/target.js';
import { IoError } from '../../../src/base/errors.js';
import { LogTruncator } from '../../../src/cluster/raftstore/lifecycle/log-truncation.js';
import { Store } from '../../../src/cluster/raftstore/store.js';
import { connectAndBackUp } from '../../../src/tools/cluster-backup/backup-cluster.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { refusal } from '../../library/client/support/intercept.js';
import { wrapMethod } from '../../support/patch.js';
import { timesOf } from '../../support/simulated-cluster.js';
import { utf8 } from '../../support/utf8.js';
import { FollowedWorld, put, rowsOf } from './followed-world.js';

const times = timesOf(200, 10);
const raftLog = { segmentBytes: 20_000, cacheBytes: 1_000_000 };
const WENT_BACK: unknown = expect.stringMatching(/^Store \d lacks a state/);

/** Store 1 has the keys before "n", which include the marker. The other stores have the rest. */
function startWorld(others = [2]): Promise<FollowedWorld> {
  const regions = [
    { regionId: 1, start: undefined, end: utf8('n'), storeIds: [1] },
    { regionId: 2, start: utf8('n'), end: undefined, storeIds: others },
  ];
  return new FollowedWorld({ stores: [1, ...others], regions, times, raftLog }).start();
}

/** Takes a snapshot of a store's disk while the store runs. */
const imageOf = (world: FollowedWorld, storeId: number): MemFs => world.machine(storeId).disk.killClone();

async function putBack(world: FollowedWorld, storeId: number, image: MemFs): Promise<void> {
  world.kill(storeId);
  world.machine(storeId).replaceDisk(image);
  await world.restart(storeId);
}

const endsOf = async (world: FollowedWorld): Promise<(string | undefined)[]> =>
  (await world.chains()).map(({ endReason }) => endReason);

async function expectRestored(world: FollowedWorld, checkpoint: Promise<number>, keys: string[]) {
  expect([...(await world.rowsAt(await world.settled(checkpoint))).keys()]).toEqual(keys);
  expect([...(await world.settled(rowsOf(await world.connect()))).keys()]).toEqual(keys);
}

describe('the log of a cluster', () => {
  it.each([
    { isSame: true, restarts: false },
    { isSame: false, restarts: false },
    { isSame: false, restarts: true },
  ])('ends when one store loses a logged write: %j', async ({ isSame, restarts }) => {
    const world = await startWorld();
    const first = await world.follow();
    await put(world, 'p kept');
    const image = imageOf(world, 2);
    if (restarts) await putBack(world, 2, imageOf(world, 2));
    await put(world, 'q lost');
    const beforeMs = await world.settled(first.checkpoint());
    if (!isSame) world.killFollower();
    await putBack(world, 2, image);
    // The new history passes the position that the Raft log had.
    await put(world, `z${'z'.repeat(999)}`);
    const follower = isSame ? first : await world.follow();
    await expectRestored(world, follower.checkpoint(), ['p kept', 'z'.repeat(1000)]);
    expect(await endsOf(world)).toEqual([WENT_BACK, undefined]);
    expect([...(await world.rowsAt(beforeMs)).keys()]).toEqual(['p kept', 'q lost']);
  });

  it('ends when a store goes back whose full disk has interrupted a rotation of the Raft log', async () => {
    const world = await startWorld();
    const follower = await world.follow();
    await world.settled(follower.checkpoint());
    let isFull = true;
    const undo = wrapMethod(LogTruncator.prototype, 'savePosition', function (original, position) {
      if (!isFull) return original.call(this, position);
      isFull = false;
      return Promise.reject(new IoError({ op: 'write', path: '/store', errno: 'ENOSPC' }));
    });
    try {
      await world.settled((await world.connect()).put('p', 'v'.repeat(raftLog.segmentBytes)));
      await world.until(() => !isFull);
      await world.pass(2_000);
    } finally {
      undo();
    }
    const image = imageOf(world, 2);
    await put(world, 'q lost');
    await world.settled(follower.checkpoint());
    await putBack(world, 2, image);
    await put(world, 'z');
    await expectRestored(world, follower.checkpoint(), ['p', 'z']);
    expect(await endsOf(world)).toEqual([WENT_BACK, undefined]);
  });

  it('has no write of which only a minority of the answering stores knows', async () => {
    const world = await startWorld([2, 3, 4]);
    const follower = await world.follow();
    await world.settled(follower.checkpoint());
    const ids = [2, 3, 4].filter((id) => !world.nodes.get(id)?.store.regions.peers.get(2)?.isLeader);
    const [silent, lagging] = ids as [number, number];
    const undo = wrapMethod(Store.prototype, 'handle', function (original, request, isGone) {
      const isSilent = this.options.storeId === silent && request.call.kind === 'survey';
      return isSilent ? refusal('NOKV_BUSY') : original.call(this, request, isGone);
    });
    const undoLag = wrapMethod(Store.prototype, 'receive', function (original, from, messages) {
      if (this.options.storeId !== lagging) original.call(this, from, messages);
    });
    try {
      await put(world, 'q');
      await world.pass(5_000);
      expect(await world.logged()).toEqual([]);
    } finally {
      undo();
      undoLag();
    }
    await expectRestored(world, follower.checkpoint(), ['q']);
  });

  it('goes on through crashes, power losses and a store that starts again empty', async () => {
    const world = await new FollowedWorld({ cuts: ['n'], times }).start();
    await world.settled((await world.follow()).stop());
    for (const seed of [1, 2]) {
      await put(world, `z${seed}`);
      await world.settled((await world.follow()).stop());
      for (const id of world.storeIds) world.machine(id).die({ kind: 'power', policy: { seed, tearPercent: 30 } });
      await world.restart(...world.storeIds);
    }
    const follower = await world.follow();
    await world.settled(follower.checkpoint());
    world.kill(3);
    world.machine(3).replaceDisk();
    await world.settled(world.startStore(3, { isJoining: true }));
    await world.pass(5_000);
    await expectRestored(world, follower.checkpoint(), ['z1', 'z2']);
    expect(await endsOf(world)).toEqual([undefined]);
  });
});

describe('a full backup', () => {
  const accessOf = ({ addresses }: FollowedWorld) => ({ addresses, credentials: {} });

  it('is no base if a store has lost its writes before the log reached them', async () => {
    const world = await startWorld();
    await world.settled((await world.follow()).stop());
    await world.pass(2_000);
    const image = imageOf(world, 2);
    await put(world, 'q lost');
    await world.settled(connectAndBackUp(world.clientEnv(), accessOf(world), world.store, {}));
    await putBack(world, 2, image);
    await put(world, 'z');
    await expectRestored(world, (await world.follow()).checkpoint(), ['z']);
    expect(await endsOf(world)).toEqual([undefined]);
  });

  it('starts again when one store goes back', async () => {
    const world = await startWorld();
    await put(world, 'z');
    const image = imageOf(world, 2);
    const db = await world.connect();
    await world.settled(db.batch(['a', 'q'].map((key) => ({ type: 'put', key, value: 'v' }))));
    const env = world.clientEnv();
    const store = await world.settled(openTarget(env, '/backups'));
    let snapshots = 0;
    let resume = (): void => undefined;
    const resumed = new Promise<void>((resolve) => (resume = resolve));
    const onSnapshot = (): Promise<void> => (snapshots++, resumed);
    const backup = connectAndBackUp(env, accessOf(world), store, { onSnapshot });
    await world.until(() => snapshots > 0);
    await putBack(world, 2, image);
    resume();
    await world.settled(backup);
    expect(snapshots).toBe(2);
  });
});
