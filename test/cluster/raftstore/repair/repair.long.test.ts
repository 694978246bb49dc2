/** A store that detects corruption gives up its leaderships, and fetches the affected replicas again. */

import { describe, expect, it } from 'vitest';
import { CorruptionError, IoError } from '../../../../src/base/errors.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM, locksOf } from '../../../../src/engine/key.js';
import { utf8 } from '../../../support/utf8.js';
import { IDS } from '../store-group.js';
import { put } from '../two-regions.js';
import { CorruptGroup, KEYS, valueOf } from './corrupt-group.js';

const isChunk = ({ kind }: { readonly kind: string }): boolean => kind === 'snapshot-chunk';

describe('a corrupt block on a leader', () => {
  it('sends the reader to a healthy replica, and is repaired', async () => {
    await using world = await new CorruptGroup(1).start();
    world.corruptBlock(1, 'a20');
    expect(await world.read('a20')).toBe('NOKV_NOT_LEADER');
    expect(world.corruptRegions(1)).toEqual([1]);
    expect(await world.readAtLeader('a20')).toBe(valueOf('a20'));
    expect(await world.leaderOf(1)).not.toBe(1);
    expect(await world.leaderOf(2)).toBe(1);
    await world.untilRepaired();
    expect(world.count(1, 'snapshot installed')).toBe(1);
    expect(world.disk(1).stat('/store/corrupt')).toBeUndefined();
  });

  it('refuses a write whose condition it cannot check, without an effect', async () => {
    await using world = await new CorruptGroup(2).start();
    world.corruptBlock(1, 'a20');
    const conditions = [{ family: FAMILY_DEFAULT, key: utf8('a20'), value: undefined }];
    const call = { kind: 'write', conditions, operations: [put('a20', 'new')] } as const;
    const { outcome, failure } = await world.ask('a20', call);
    expect([outcome, failure?.code]).toEqual(['none', 'NOKV_NOT_LEADER']);
    await world.untilRepaired();
  });

  it('leaves no half of a commit in the entry of other writes', async () => {
    await using world = await new CorruptGroup(3).start();
    const id = world.transaction(await world.timestamp(), 'b');
    await world.lock(id, 'b', 'locked'.repeat(3000));
    await world.finish(world.store(1).db.db.flush());
    world.corruptBlock(1, 'b', locksOf(FAMILY_DEFAULT));
    const commitTs = await world.timestamp();
    const commit = { kind: 'resolve', transaction: id, key: utf8('b'), commitTs } as const;
    const other = { ...commit, transaction: world.transaction(commitTs, 'c'), commitTs: 0 };
    const answers = Promise.all([
      world.group.ask(world.store(1), { ...commit, step: 'commit', isExpired: false }),
      world.group.ask(world.store(1), { ...other, step: 'roll-back', isExpired: false }),
    ]);
    expect((await world.finish(answers))[0].outcome).toBe('none');
    await world.untilRepaired();
    expect(await world.settle(id, 'b', 'ask')).toBe('open');
  });
});

describe('a bad sector', () => {
  it('sends the reader of a leader to a healthy replica, without waiting for the scrub', async () => {
    await using world = await new CorruptGroup(1).start();
    const { path } = world.table(1);
    world.disk(1).injectFault({ op: 'read', path, errno: 'EIO', times: Infinity });
    expect(await world.readAtLeader('a20')).toBe(valueOf('a20'));
    await world.group.until(() => world.count(1, 'corrupt file salvaged') === 1, 1_000);
    await world.untilRepaired();
  });

  it('is quarantined when the export of a snapshot reads it', async () => {
    await using world = await new CorruptGroup(1).start();
    const { path } = world.table(1);
    world.disk(1).injectFault({ op: 'read', path, errno: 'EIO', times: Infinity });
    world.store(2).store.repair.onCorruption(world.corruptBlock(2, 'a20'));
    await world.group.until(() => world.count(1, 'corrupt file salvaged') === 1, 1_000);
    await world.untilRepaired();
  });

  it('is quarantined when a compaction reads it', async () => {
    await using world = await new CorruptGroup(1, { engine: { autoCompaction: true } }).start();
    const { path } = world.table(2);
    world.disk(2).injectFault({ op: 'read', path, errno: 'EIO', times: Infinity });
    for (let i = 0; i < 8; i++) {
      const operations = ['a00', 'a42'].map((key) => put(key, valueOf(key)));
      await world.ask('a', { kind: 'write', conditions: [], operations });
      await world.finish(world.store(2).db.db.flush());
    }
    await world.group.until(() => world.count(2, 'corrupt file salvaged') === 1, 1_000);
    await world.untilRepaired();
  });
});

describe('a repair', () => {
  it('stops the store if the repaired replica cannot start, so that a restart revives it', async () => {
    await using world = await new CorruptGroup(1).start();
    const { regions, store } = world.store(2);
    regions.startPeer = () => {
      throw new IoError({ op: 'open', path: '/store/00009.sst', errno: 'EMFILE' });
    };
    store.repair.onCorruption(world.corruptBlock(2, 'a20'));
    await world.group.until(() => store.failure.includes('EMFILE'));
    world.group.kill(2, 1);
    await world.group.start(2);
    await world.untilRepaired();
  });

  it('leaves no table behind if the power fails before the edit of its installation', async () => {
    await using world = await new CorruptGroup(1).start();
    const { group } = world;
    const { db, store } = world.store(2);
    const { tree } = db.db.parts;
    const apply = tree.apply.bind(tree);
    tree.apply = (edit) => {
      if (edit.reason === 'replace') group.kill(2, 1);
      return apply(edit);
    };
    store.repair.replace(1, 'its digest differs');
    await group.until(() => !group.stores.has(2));
    await group.start(2);
    await world.untilRepaired();
    expect(world.disk(2).paths()).not.toContainEqual(expect.stringContaining('.set-aside'));
  });

  it('covers both regions of a shared block, through a power cut between them', async () => {
    await using world = await new CorruptGroup(4).start();
    const { group } = world;
    await world.loseSharedBlock(2);
    expect(world.disk(2).list('/store/corrupt')).toHaveLength(1);
    await world.finish(world.store(2).db.db.sync());
    group.kill(2, 1);
    await group.start(2);
    await group.until(() => world.corruptRegions(2).length > 0);
    expect(world.corruptRegions(2)).toEqual([2]);
    expect(world.isComplete(2)).toBe(false);
    group.isLost = () => false;
    await world.untilRepaired();
    expect(world.disk(2).list('/store/corrupt')).toEqual([]);
  });

  it('keeps the writes that the replica acknowledged during the transfer', async () => {
    const limits = { keptBytes: 2000, keptBytesMax: 4000 };
    await using world = await new CorruptGroup(5, { limits }).start();
    const { group } = world;
    group.isLost = isChunk;
    world.store(2).store.repair.replace(1, 'its digest differs');
    await group.pass(1_000);
    group.cutOff.add(3);
    for (let i = 0; i < 30; i++) expect(await world.write(`b${i}`, '.'.repeat(300))).toBe('done');
    group.isLost = () => false;
    await world.untilRepaired();
    expect([world.count(2, 'snapshot installed'), world.count(2, 'snapshot no longer needed')]).toEqual([1, 0]);
    group.kill(1);
    group.cutOff.clear();
    expect(await world.readAtLeader('b29')).toBe('.'.repeat(300));
  });

  it('keeps the log that it applies again, although a truncation began before the installation', async () => {
    const limits = { keptBytes: 2000, keptBytesMax: 4000 };
    await using world = await new CorruptGroup(5, { limits }).start();
    const { group } = world;
    const { db, store } = world.store(2);
    const offers: (() => void)[] = [];
    group.isLost = (message) => {
      if (message.kind !== 'raft' || message.envelope.message.snapshot === undefined) return false;
      return offers.push(() => store.receive(1, [message])) > 0;
    };
    store.repair.replace(1, 'its digest differs');
    await group.until(() => offers.length > 0);
    // The truncation records an applied index above that of the snapshot, and its sync outlasts the whole repair.
    const sync = db.db.sync.bind(db.db);
    const syncs: (() => void)[] = [];
    const index = world.peerOn(1, 1)?.region.applied ?? 0;
    db.db.sync = () => {
      if ((world.peerOn(2, 1)?.region.applied ?? 0) <= index) return sync();
      return new Promise<void>((resolve) => syncs.push(resolve)).then(sync);
    };
    for (let i = 0; i < 12; i++) expect(await world.write(`b${i}`, '.'.repeat(1000))).toBe('done');
    await group.until(() => syncs.length > 0);
    const before = world.peerOn(2, 1);
    const commit = db.db.commit.bind(db.db);
    const commits: (() => void)[] = [];
    db.db.commit = (operations, durability) => {
      if (world.peerOn(2, 1) === before) return commit(operations, durability);
      return new Promise<void>((resolve) => commits.push(resolve)).then(() => commit(operations, durability));
    };
    offers[0]?.();
    await group.until(() => world.count(2, 'snapshot installed') === 1);
    for (const resume of syncs) resume();
    await group.pass(300);
    const peer = world.peerOn(2, 1);
    expect(peer?.region.applied).toBeLessThan(before?.region.applied ?? 0);
    expect(peer?.log.offset).toBeLessThanOrEqual(peer?.region.applied ?? 0);
    [db.db.sync, db.db.commit] = [sync, commit];
    for (const resume of [...syncs, ...commits]) resume();
    await world.untilRepaired();
  });

  it('heals three stores at once, with a leader and a follower of one region among them', async () => {
    await using world = await new CorruptGroup(6).start();
    for (const [i, key] of ['a10', 'a20', 'x20'].entries()) {
      world.store(i + 1).store.repair.onCorruption(world.corruptBlock(i + 1, key));
    }
    await world.untilRepaired();
    expect([await world.leaderOf(1), await world.leaderOf(2)]).toEqual([3, 1]);
  });

  it.each([
    ['filter', 0],
    ['index', 2],
    ['footer', 2],
  ] as const)('of a corrupt %s takes %i snapshots, and keeps the system rows', async (part, count) => {
    await using world = await new CorruptGroup(7).start();
    world.store(1).store.repair.onCorruption(world.corruptPart(1, part));
    await world.untilRepaired();
    expect(world.count(1, 'snapshot installed')).toBe(count);
    world.group.kill(1, 1);
    await world.group.start(1);
    await world.untilRepaired();
  });

  it('removes a corrupt value-log segment', async () => {
    await using world = await new CorruptGroup(8, { engine: { valueThreshold: 100 } }).start();
    const [name] = world.disk(1).list('/store/vlog/bucket-000');
    const path = `/store/vlog/bucket-000/${name}`;
    const offset = Buffer.from(world.disk(1).readFile(path)).indexOf(valueOf('x20'));
    world.corrupt(1, path, offset);
    expect(await world.readAtLeader('x20')).toBe(valueOf('x20'));
    await world.untilRepaired();
    expect(world.count(1, 'snapshot installed')).toBe(1);
    expect(world.disk(1).stat(path)).toBeUndefined();
  });

  it('starts when a compaction detects the corruption, and compaction continues', async () => {
    const engine = { autoCompaction: true, l0CompactionTrigger: 3 };
    await using world = await new CorruptGroup(9, { engine }).start();
    world.corruptBlock(2, 'a20');
    for (let i = 0; i < 6; i++) {
      await world.write('b', `${i}`);
      await world.finish(world.store(2).db.db.flush());
    }
    await world.untilRepaired();
    expect(world.count(2, 'corrupt file salvaged')).toBe(1);
    await world.group.until(() => world.store(2).db.reader.state.tree.l0.length < 3);
  });

  it('starts when the export of a snapshot detects the corruption', async () => {
    await using world = await new CorruptGroup(10).start();
    world.corruptBlock(1, 'a20');
    world.store(2).store.repair.replace(1, 'its digest differs');
    await world.untilRepaired();
    expect(await world.leaderOf(1)).toBe(3);
  });
});

describe('a corrupt replica', () => {
  it('gets no leadership, and does not count as healthy', async () => {
    await using world = await new CorruptGroup(11).start();
    const { group } = world;
    group.isLost = isChunk;
    world.store(2).store.repair.replace(1, 'its digest differs');
    await group.pass(300);
    const { failure } = await group.do({ kind: 'lead', storeId: 2 });
    expect(failure?.message).toContain('store 2 has a corrupt replica');
    const { result } = await group.do({ kind: 'status' });
    const region = result?.kind === 'status' ? result.status.regions[0] : undefined;
    const active = region?.progress.filter(({ isActive }) => isActive);
    expect(active?.map(({ storeId }) => storeId).sort()).toEqual([1, 3]);
    const removal = await group.do({
      kind: 'members',
      isAdded: false,
      storeId: 3,
      peerId: 0,
      address: '',
    });
    expect(removal.failure?.message).toContain('too few of the others have caught up');
  });

  it('lets the reader retry while its only healthy successor is away', async () => {
    await using world = await new CorruptGroup(12).start();
    for (const id of [1, 2]) world.corruptBlock(id, 'a20');
    world.store(2).store.repair.replace(1, 'it is corrupt too');
    world.group.isLost = ({ kind }) => kind === 'repair';
    world.group.kill(3, 1);
    await world.group.pass(3_000);
    expect(await world.read('a20')).toBe('NOKV_NOT_LEADER');
    world.group.isLost = () => false;
    await world.group.start(3);
    await world.untilRepaired();
  });

  it('keeps serving its other keys if no replica is healthy, and keeps the corrupt file', async () => {
    await using world = await new CorruptGroup(12).start();
    const files = IDS.map((id) => world.corruptBlock(id, 'a20').file);
    expect(await world.readAtLeader('a20')).toBe('NOKV_CORRUPTION');
    await world.group.pass(3_000);
    const term = world.peerOn(1, 1)?.term;
    await world.group.pass(3_000);
    expect(world.peerOn(1, 1)?.term).toBe(term);
    expect(await world.read('a20')).toBe('NOKV_CORRUPTION');
    expect(await world.scan('a', 0)).toBe('NOKV_CORRUPTION');
    expect([await world.write('a01', 'new'), await world.read('a01')]).toEqual(['done', 'new']);
    expect(IDS.map((id) => world.table(id).path)).toEqual(files);
  });

  it('drops no row if every replica has lost other keys, and serves each from a leader that has it', async () => {
    await using world = await new CorruptGroup(13).start();
    const lostKeys = ['a02', 'a20', 'a33'];
    for (const id of IDS) world.store(id).store.repair.onCorruption(world.corruptBlock(id, lostKeys[id - 1] as string));
    await world.group.pass(5_000);
    const readable = new Set<string>();
    for (const id of IDS) {
      expect(world.corruptRegions(id)).toEqual([1]);
      expect(world.count(id, 'corrupt file salvaged')).toBe(0);
      await world.lead(1, id);
      expect(await world.read(lostKeys[id - 1] as string)).toBe('NOKV_CORRUPTION');
      const other = lostKeys[id % 3] as string;
      expect(await world.read(other)).toBe(valueOf(other));
      for (const key of KEYS) if ((await world.read(key)) === valueOf(key)) readable.add(key);
    }
    expect(readable.size).toBe(KEYS.length);
  });
});

describe('a corrupt table stays as it is', () => {
  it('if it belongs to the only replica', async () => {
    await using world = await new CorruptGroup(17).start();
    const voters = (): number | undefined => world.peerOn(1, 1)?.region.stores.size;
    for (const storeId of [3, 2]) {
      await world.group.do({ kind: 'members', isAdded: false, storeId, peerId: 0, address: '' });
      await world.group.until(() => voters() === storeId - 1);
    }
    const { file } = world.corruptBlock(1, 'a20');
    expect(await world.read('a20')).toBe('NOKV_CORRUPTION');
    await world.group.pass(1_000);
    expect(world.store(1).regions.alarms.list[0]?.detail).toContain('region 1 has no other voter');
    expect([world.table(1).path, await world.read('a01')]).toEqual([file, valueOf('a01')]);
  });
});

describe('corruption that a store finds while it opens', () => {
  it('is repaired if it is in a filter or in the locks', async () => {
    await using world = await new CorruptGroup(13).start();
    await world.lock(world.transaction(await world.timestamp(), 'b'), 'b', 'locked'.repeat(3000));
    await world.group.pass(500);
    await world.finish(world.store(3).db.db.flush());
    world.corruptPart(2, 'filter');
    world.corruptBlock(3, 'b', locksOf(FAMILY_DEFAULT));
    for (const id of [2, 3]) {
      world.group.kill(id);
      await world.finish(world.group.start(id));
    }
    await world.untilRepaired();
    expect(world.peerOn(3, 1)?.locks.isEmpty).toBe(false);
  });

  it('names the way out if it is in the system rows', async () => {
    await using world = await new CorruptGroup(14).start();
    world.corruptBlock(2, 'cluster/store', FAMILY_SYSTEM);
    world.group.kill(2);
    await expect(world.finish(world.group.start(2))).rejects.toMatchObject({
      code: 'NOKV_CORRUPTION',
      hint: expect.stringContaining('nokv stores rejoin') as string,
    });
  });
});

it('stops a store whose Raft log is corrupt, and ignores a file that has been replaced', async () => {
  await using world = await new CorruptGroup(15).start();
  const { store, regions } = world.store(2);
  const errorIn = (file: string) => new CorruptionError('bad record', { file, offset: 0 });
  store.repair.onCorruption(errorIn('/store/99999.sst'));
  expect(store.failure).toBe('');
  store.repair.onCorruption(errorIn('/store/raft/00001.rlog'));
  expect(store.failure).toContain('nokv stores rejoin');
  expect(regions.alarms.has('corrupt-store')).toBe(true);
});
