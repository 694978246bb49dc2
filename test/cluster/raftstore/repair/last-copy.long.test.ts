/**
 * A store keeps a table that it cannot read until another replica has proved that it has the rows, and tries the table
 * again meanwhile.
 */

import { describe, expect, it, onTestFinished } from 'vitest';
import { FAMILY_DEFAULT, locksOf } from '../../../../src/engine/key.js';
import { utf8 } from '../../../support/utf8.js';
import { IDS } from '../store-group.js';
import { CorruptGroup, valueOf } from './corrupt-group.js';

describe('read errors on all stores', () => {
  it.each([
    ['tables', '.sst', 100_000, false],
    ['tables, with a restart', '.sst', 100_000, true],
    ['value-log segments', '.vlog', 100, false],
  ])('cost no row of %s', async (_, path, valueThreshold, isRestarted) => {
    await using world = await new CorruptGroup(1, { engine: { valueThreshold } }).start();
    const { group } = world;
    const faults = IDS.map((id) => world.disk(id).injectFault({ op: 'read', path, errno: 'EIO', times: Infinity }));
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
  });

  it('that hide the locks from starting replicas end without another restart', async () => {
    await using world = await new CorruptGroup(2).start();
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
  });
});

describe('a block with rows of two regions', () => {
  it('stays while only one of them has a proof', async () => {
    await using world = await new CorruptGroup(3).start();
    world.group.isLost = (message) => message.kind === 'repair' && message.payload.regionId === 2;
    const error = world.corruptBlock(2, 'x00');
    world.store(2).store.repair.onCorruption(error);
    await world.group.pass(7_000);
    expect([world.count(2, 'snapshot deferred'), world.table(2).path]).toEqual([1, error.file]);
    world.corrupt(2, error.file, error.offset);
    await world.untilRepaired();
    expect(world.count(2, 'snapshot installed')).toBe(0);
  });

  it('is not dropped on the proof of an earlier leader', async () => {
    await using world = await new CorruptGroup(4).start();
    const { group } = world;
    group.isLost = (message) => message.kind === 'repair' && message.payload.regionId === 1;
    const error = world.corruptBlock(2, 'x00');
    world.store(2).store.repair.onCorruption(error);
    await group.until(() => world.count(2, 'snapshot deferred') === 1);
    group.isLost = ({ kind }) => kind === 'repair';
    await world.lead(2, 3);
    group.isLost = (message) => message.kind === 'repair' && message.payload.regionId === 2;
    await group.until(() => world.count(2, 'snapshot deferred') === 2);
    expect([world.table(2).path, world.store(2).db.lost.isEmpty]).toEqual([error.file, true]);
    group.isLost = () => false;
    await world.untilRepaired();
  });
});

describe('a table whose footer is corrupt', () => {
  it('is replaced although one of the regions that it spans has no rows', async () => {
    await using world = await new CorruptGroup(5).start();
    const split = await world.prepareSplit(2, 'y', 3);
    await split();
    await world.group.until(() => world.peerOn(2, 3) !== undefined);
    world.store(2).store.repair.onCorruption(world.corruptPart(2, 'footer'));
    await world.untilRepaired(600);
  });

  it('is replaced although its regions have split while the store was away', async () => {
    const limits = { keptBytes: 2000, keptBytesMax: 4000 };
    await using world = await new CorruptGroup(6, { limits }).start();
    const { group } = world;
    const splits = [await world.prepareSplit(1, 'a20', 3), await world.prepareSplit(2, 'x20', 4)];
    group.cutOff.add(2);
    for (const split of splits) await split();
    for (let i = 0; i < 30; i++) {
      for (const key of ['a', 'x']) expect(await world.write(key, '.'.repeat(300))).toBe('done');
    }
    await group.pass(2_000);
    world.store(2).store.repair.onCorruption(world.corruptPart(2, 'footer'));
    group.cutOff.clear();
    await group.until(() => [1, 2, 3, 4].every((id) => world.peerOn(2, id) !== undefined), 600);
    await world.untilRepaired(600);
  });

  it('is replaced although the store has missed two merges', async () => {
    const limits = { keptBytes: 2000, keptBytesMax: 4000 };
    await using world = await new CorruptGroup(8, { limits }).start();
    const { group } = world;
    const splits = [await world.prepareSplit(1, 'a20', 3), await world.prepareSplit(2, 'x20', 4)];
    for (const split of splits) await split();
    await group.pass(2_000);
    // Store 2 reports that it is ready for the merges, but gets no entry of their targets.
    group.isLost = (message, to) => to === 2 && message.kind === 'raft' && message.envelope.regionId <= 2;
    for (const into of [1, 2]) {
      expect((await group.do({ kind: 'merge', into }, undefined, into + 2)).failure).toBeUndefined();
    }
    await group.until(() => [3, 4].every((id) => world.peerOn(1, id) === undefined));
    group.cutOff.add(2);
    for (let i = 0; i < 30; i++) {
      for (const key of ['a', 'x']) expect(await world.write(key, '.'.repeat(300))).toBe('done');
    }
    await group.pass(2_000);
    expect([3, 4].map((id) => world.peerOn(2, id)?.region.dependsOn?.regionId)).toEqual([1, 2]);
    world.store(2).store.repair.onCorruption(world.corruptPart(2, 'footer'));
    group.isLost = () => false;
    group.cutOff.clear();
    await world.untilRepaired(600);
    expect([3, 4].map((id) => world.peerOn(2, id))).toEqual([undefined, undefined]);
  });

  it('is replaced however far L0 has grown while a proof was missing', async () => {
    const triggers = { l0CompactionTrigger: 2, l0SlowdownTrigger: 2, l0StopTrigger: 3 };
    const engine = {
      autoCompaction: true,
      tableBytes: 16 * 1024,
      memtableBytes: 64 * 1024,
      ...triggers,
    };
    await using world = await new CorruptGroup(9, { engine }).start();
    const { group } = world;
    const { db, store } = world.store(2);
    group.isLost = (message) => message.kind === 'repair' && message.payload.regionId === 2;
    store.repair.onCorruption(world.corruptPart(2, 'index'));
    await group.until(() => world.count(2, 'snapshot deferred') === 1);
    // Each write fills a memtable, whose table is too large for a merge within L0.
    for (let i = 0; i < 32; i++) expect(await world.write('a', '.'.repeat(40_000))).toBe('done');
    expect(store.failure).toBe('');
    expect(db.reader.state.tree.l0.length).toBeGreaterThan(8 * triggers.l0StopTrigger);
    group.isLost = () => false;
    await world.untilRepaired(600);
    await group.until(() => db.reader.state.tree.l0.length < 3);
  });
});

describe('a large value whose pieces cannot be read', () => {
  const VALUE = 'piece'.repeat(100);

  const failReads = (world: CorruptGroup, id: number): { cancel(): void } =>
    world.disk(id).injectFault({ op: 'read', path: '.vlog', errno: 'EIO', times: Infinity });

  function flipByte(world: CorruptGroup, id: number): { cancel(): void } {
    const path = `/store/vlog/bucket-000/${world.disk(id).list('/store/vlog/bucket-000')[0]}`;
    const offset = Buffer.from(world.disk(id).readFile(path)).indexOf(VALUE);
    world.corrupt(id, path, offset);
    return { cancel: () => void world.corrupt(id, path, offset) };
  }

  /** Stores a piece on all stores. Returns the step that asks store 1 to assemble the value. */
  async function storePiece(world: CorruptGroup) {
    const { group } = world;
    const key = utf8('big');
    const { result } = await group.do({ kind: 'piece', key, bytes: utf8(VALUE) }, group.name());
    const pieces = result?.kind === 'piece' ? [result.version] : [];
    await group.pass(500);
    const call = { kind: 'assemble', family: FAMILY_DEFAULT, key, pieces, expiresAt: 0 } as const;
    return () => group.ask(world.store(1), call, group.name());
  }

  /**
   * Stores a piece in the value log, makes the segments of these stores unreadable, and asks the leader to assemble the
   * value.
   */
  async function assembleOn(failing: readonly number[], strike = failReads) {
    const limits = { keptBytes: 2000, keptBytesMax: 4000 };
    const world = await new CorruptGroup(7, { engine: { valueThreshold: 400 }, limits }).start();
    onTestFinished(() => world.close());
    const { group } = world;
    const assemble = await storePiece(world);
    const faults = failing.map((id) => strike(world, id));
    void assemble();
    await group.until(() => failing.every((id) => world.store(id).db.salvager.files.size > 0));
    return { world, faults };
  }

  it.each([
    ['read errors', failReads],
    ['wrong checksums', flipByte],
  ])('is assembled when the %s on all stores have ended', async (_, strike) => {
    const { world, faults } = await assembleOn(IDS, strike);
    await world.group.pass(1_000);
    await world.finish(world.store(3).close());
    await world.finish(world.group.start(3));
    for (const fault of faults) fault.cancel();
    await world.untilRepaired();
    expect(await world.readAtLeader('big')).toBe(VALUE);
  });

  it('leaves no stall behind if a lack of descriptors precedes the read errors', async () => {
    const { world, faults } = await assembleOn(IDS, (struck, id) => {
      struck.disk(id).injectFault({ op: 'read', path: '.vlog', errno: 'EMFILE', times: 2 });
      return failReads(struck, id);
    });
    for (const fault of faults) fault.cancel();
    await world.untilRepaired();
    expect(await world.write('a', 'later')).toBe('done');
  });

  it('comes with a snapshot although the region has split after its entry', async () => {
    const { world } = await assembleOn([2], flipByte);
    world.group.isLost = ({ kind }) => kind === 'repair';
    const split = await world.prepareSplit(1, 'c', 3);
    await split();
    world.group.isLost = () => false;
    await world.group.until(() => world.peerOn(2, 3) !== undefined, 600);
    await world.untilRepaired(600);
    await world.lead(1, 2);
    expect([await world.leaderOf(1), await world.read('big')]).toEqual([2, VALUE]);
  });

  it('does not cost the replica the other half of a split', async () => {
    const { world } = await assembleOn([2], flipByte);
    const { group } = world;
    group.isLost = ({ kind }) => kind === 'repair';
    const split = await world.prepareSplit(1, 'c', 3);
    await split();
    await group.pass(500);
    // No snapshot of the new region arrives, as if its other replicas were corrupt.
    group.isLost = (message) => message.kind === 'pull' && message.payload.regionId === 3;
    await group.until(() => world.peerOn(2, 3) !== undefined);
    expect(world.isComplete(2)).toBe(true);
    group.isLost = () => false;
    await world.untilRepaired(600);
    expect(world.store(2).db.reader.get(FAMILY_DEFAULT, utf8('big'), 0)).toHaveLength(VALUE.length);
  });

  it.each([
    ['has the split', 0],
    ['ends before the snapshot', 30],
  ])('stays until the half with its key has a proof, if the log %s', async (_, missed) => {
    const { world } = await assembleOn([2], flipByte);
    const { group } = world;
    group.isLost = ({ kind }) => kind === 'repair' || kind === 'pull';
    const split = await world.prepareSplit(1, 'a15', 3);
    if (missed > 0) group.cutOff.add(2);
    await split();
    for (let i = 0; i < missed; i++) expect(await world.write('a', '.'.repeat(300))).toBe('done');
    await group.pass(2_000);
    const { applied, epochVersion } = world.peerOn(2, 1)!.region;
    // Only the snapshots of the half without the key arrive.
    group.isLost = (message) => message.kind === 'pull' && message.payload.regionId === 3;
    group.cutOff.clear();
    await group.pass(20_000);
    expect(world.peerOn(2, 1)?.region).toMatchObject({ applied, epochVersion });
    expect(world.store(2).db.lost.isEmpty).toBe(true);
    group.isLost = () => false;
    await group.until(() => world.peerOn(2, 3) !== undefined, 900);
    await world.untilRepaired(600);
    expect(world.store(2).db.reader.get(FAMILY_DEFAULT, utf8('big'), 0)).toHaveLength(VALUE.length);
  });

  it('lets the replica with the longest log campaign after a truncation within the waiting batch', async () => {
    const limitsOf = new Map([[2, { keptBytes: 2000, keptBytesMax: 4000 }]]);
    const engine = { valueThreshold: 400 };
    const world = await new CorruptGroup(7, { engine, limitsOf }).start();
    // A store that still waits for the piece closes only while time passes.
    onTestFinished(() => world.finish(world.close()));
    const { group } = world;
    const assemble = await storePiece(world);
    flipByte(world, 2);
    // Store 2 gets the writes and the ingest in one batch, and applies only the writes.
    group.cutOff.add(2);
    for (let i = 0; i < 30; i++) expect(await world.write('a', '.'.repeat(300))).toBe('done');
    await group.settled(assemble());
    await group.pass(500);
    group.isLost = ({ kind }) => kind === 'repair';
    group.cutOff.clear();
    await group.until(() => world.corruptRegions(2).length > 0);
    // Store 3 misses an entry, so only store 2 can succeed store 1.
    group.cutOff.add(3);
    expect(await world.write('b', 'last')).toBe('done');
    await group.pass(500);
    const { log, node } = world.peerOn(2, 1)!;
    expect(log.offset).toBeGreaterThan(node.basicStatus().applied);
    group.kill(1);
    group.isLost = () => false;
    group.cutOff.clear();
    await group.until(() => [2, 3].some((id) => world.peerOn(id, 1)?.isLeader));
    expect([await world.readAtLeader('big'), await world.read('b')]).toEqual([VALUE, 'last']);
    await group.until(() => world.count(2, 'snapshot installed') === 1);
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
  });
});
