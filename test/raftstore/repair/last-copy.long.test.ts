/** A store keeps a table that it cannot read until another replica has proved that it has the rows, and tries the table again meanwhile. */
import { describe, expect, it } from 'vitest';
import { FAMILY_DEFAULT, locksOf } from '../../../src/engine/key.js';
import { IDS } from '../store-group.js';
import { bytes } from '../two-regions.js';
import { CorruptGroup, valueOf } from './corrupt-group.js';

describe('read errors on all stores', () => {
  it.each([
    ['tables', '.sst', 100_000, false],
    ['tables, with a restart', '.sst', 100_000, true],
    ['value-log segments', '.vlog', 100, false],
  ])('cost no row of %s', async (_, path, valueThreshold, isRestarted) => {
    const world = await new CorruptGroup(1, { engine: { valueThreshold } }).start();
    const { group } = world;
    const faults = IDS.map((id) =>
      world.disk(id).injectFault({ op: 'read', path, errno: 'EIO', times: Infinity }),
    );
    await world.readAtLeader('a20');
    await group.until(() => IDS.every((id) => world.store(id).db.salvager.files.size > 0));
    await group.pass(20_000);
    for (const fault of faults) fault.cancel();
    if (isRestarted) {
      for (const id of IDS) group.kill(id, 1);
      await group.startAll(false);
    }
    expect(await world.readAtLeader('a20')).toBe(valueOf('a20'));
    await world.untilRepaired(1_000);
    await world.close();
  });

  it('that hide the locks from starting replicas end without another restart', async () => {
    const world = await new CorruptGroup(2).start();
    const { group } = world;
    await world.lock(world.transaction(await world.timestamp(), 'b'), 'b', 'locked'.repeat(3000));
    await group.pass(500);
    for (const id of IDS) await world.finish(world.store(id).db.db.flush());
    const errors = IDS.map((id) => world.corruptBlock(id, 'b', locksOf(FAMILY_DEFAULT)));
    for (const id of IDS) group.kill(id);
    await group.startAll(false);
    await group.pass(2_000);
    expect(await world.readAtLeader('a01')).toBe('NOKV_CORRUPTION');
    // The second flip restores the byte.
    for (const [i, { file, offset }] of errors.entries()) world.corrupt(i + 1, file, offset);
    await world.untilRepaired();
    expect([await world.readAtLeader('a01'), await world.readAtLeader('b')]).toEqual([
      valueOf('a01'),
      'NOKV_KEY_LOCKED',
    ]);
    await world.close();
  });
});

describe('a block with rows of two regions', () => {
  it('stays while only one of them has a proof', async () => {
    const world = await new CorruptGroup(3).start();
    world.group.isLost = (message) => message.kind === 'repair' && message.note.regionId === 2;
    const error = world.corruptBlock(2, 'x00');
    world.store(2).store.repair.onCorruption(error);
    await world.group.pass(7_000);
    expect([world.count(2, 'snapshot deferred'), world.table(2).path]).toEqual([1, error.file]);
    world.corrupt(2, error.file, error.offset);
    await world.untilRepaired();
    expect(world.count(2, 'snapshot installed')).toBe(0);
    await world.close();
  });

  it('is not dropped on the proof of an earlier leader', async () => {
    const world = await new CorruptGroup(4).start();
    const { group } = world;
    group.isLost = (message) => message.kind === 'repair' && message.note.regionId === 1;
    const error = world.corruptBlock(2, 'x00');
    world.store(2).store.repair.onCorruption(error);
    await group.until(() => world.count(2, 'snapshot deferred') === 1);
    group.isLost = ({ kind }) => kind === 'repair';
    await world.lead(2, 3);
    group.isLost = (message) => message.kind === 'repair' && message.note.regionId === 2;
    await group.until(() => world.count(2, 'snapshot deferred') === 2);
    expect([world.table(2).path, world.store(2).db.lost.isEmpty]).toEqual([error.file, true]);
    group.isLost = () => false;
    await world.untilRepaired();
    await world.close();
  });
});

describe('a table whose footer is corrupt', () => {
  it('is replaced although one of the regions that it spans has no rows', async () => {
    const world = await new CorruptGroup(5).start();
    const split = await world.prepareSplit(2, 'y', 3);
    await split();
    await world.group.until(() => world.peerOn(2, 3) !== undefined);
    world.store(2).store.repair.onCorruption(world.corruptPart(2, 'footer'));
    await world.untilRepaired(600);
    await world.close();
  });

  it('is replaced although its regions have split while the store was away', async () => {
    const limits = { keptBytes: 2000, keptBytesMax: 4000 };
    const world = await new CorruptGroup(6, { limits }).start();
    const { group } = world;
    const splits = [await world.prepareSplit(1, 'a20', 3), await world.prepareSplit(2, 'x20', 4)];
    group.cutOff.add(2);
    for (const split of splits) await split();
    for (let i = 0; i < 30; i++)
      for (const key of ['a', 'x']) expect(await world.write(key, '.'.repeat(300))).toBe('done');
    await group.pass(2_000);
    world.store(2).store.repair.onCorruption(world.corruptPart(2, 'footer'));
    group.cutOff.clear();
    await group.until(() => [1, 2, 3, 4].every((id) => world.peerOn(2, id) !== undefined), 600);
    await world.untilRepaired(600);
    await world.close();
  });
});

describe('a large value whose pieces cannot be read', () => {
  const VALUE = 'piece'.repeat(100);

  /** Stores a piece in the value log, makes the segments of these stores unreadable, and asks the leader to assemble the value. */
  async function assembleOn(failing: readonly number[]) {
    const world = await new CorruptGroup(7, { engine: { valueThreshold: 400 } }).start();
    const { group } = world;
    const key = bytes('big');
    const { result } = await group.do({ kind: 'piece', key, bytes: bytes(VALUE) }, group.name());
    const pieces = result?.kind === 'piece' ? [result.version] : [];
    await group.pass(500);
    const faults = failing.map((id) =>
      world.disk(id).injectFault({ op: 'read', path: '.vlog', errno: 'EIO', times: Infinity }),
    );
    const call = { kind: 'assemble', family: FAMILY_DEFAULT, key, pieces, expiresAt: 0 } as const;
    void group.ask(world.store(1), call, group.name());
    await group.until(() => failing.every((id) => world.store(id).db.salvager.files.size > 0));
    return { world, faults };
  }

  it('is assembled when the errors on all stores have ended', async () => {
    const { world, faults } = await assembleOn(IDS);
    await world.group.pass(1_000);
    await world.finish(world.store(3).close());
    await world.finish(world.group.start(3));
    for (const fault of faults) fault.cancel();
    await world.untilRepaired();
    expect(await world.readAtLeader('big')).toBe(VALUE);
    await world.close();
  });

  it('is served by another replica at once, and comes with the snapshot of that replica', async () => {
    const { world, faults } = await assembleOn([1]);
    await world.group.until(() => [2, 3].some((id) => world.peerOn(id, 1)?.isLeader), 20);
    expect(await world.readAtLeader('big')).toBe(VALUE);
    await world.group.until(() => world.count(1, 'snapshot installed') === 1);
    for (const fault of faults) fault.cancel();
    await world.untilRepaired();
    await world.lead(1, 1);
    expect(await world.read('big')).toBe(VALUE);
    await world.close();
  });
});
