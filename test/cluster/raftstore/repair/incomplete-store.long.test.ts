/**
 * Nothing reads a store with lost ranges as if it were complete, and a file that the disk cannot read is repaired too.
 */

import { describe, expect, it } from 'vitest';
import { CorruptionError } from '../../../../src/base/errors.js';
import { systemPut } from '../../../../src/cluster/raftstore/system-rows.js';
import { openDb } from '../../../../src/engine/db.js';
import { checkWorkdir } from '../../../../src/engine/inspect/check-workdir.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM, locksOf } from '../../../../src/engine/key.js';
import { createSimEnv } from '../../../../src/tools/sim/env/sim-env.js';
import { utf8 } from '../../../support/utf8.js';
import { IDS } from '../store-group.js';
import { CorruptGroup, valueOf } from './corrupt-group.js';

const LOST = /lost keys that are not repaired/;

describe('the workdir of a store with lost ranges', () => {
  it('is refused by readers and reported by the check, until it is repaired', async () => {
    await using world = await new CorruptGroup(1).start();
    const env = createSimEnv(1, world.disk(2), { clock: world.group.clock });
    const open = () => openDb(env, '/store', { readOnly: true });
    const early = await open();
    await world.loseSharedBlock(2);

    await expect(open().then((db) => db.close())).rejects.toThrow(LOST);
    expect(() => early.refresh()).toThrow(LOST);
    await early.close();
    const { findings } = await world.finish(checkWorkdir(env, '/store'));
    const losses = findings.filter(({ kind }) => kind === 'damage');
    expect(losses.map(({ what }) => LOST.test(what))).toEqual([true]);
    const { lower = [], upper = [] } = losses[0]?.key_range ?? {};
    expect([String(Buffer.from(lower)) <= 'x00', String(Buffer.from(upper)) >= 'x00']).toEqual([true, true]);

    world.group.isLost = () => false;
    await world.untilRepaired();
    await world.finish(world.store(2).db.db.sync());
    const db = await open();
    expect(db.get('a20')).toEqual(utf8(valueOf('a20')));
    await db.close();
    expect((await world.finish(checkWorkdir(env, '/store'))).is_sound).toBe(true);
  });
});

describe('a leader that has lost a lock', () => {
  it('gives a watcher no resolved version', async () => {
    await using world = await new CorruptGroup(2).start();
    const id = world.transaction(await world.timestamp(), 'b');
    await world.lock(id, 'b', 'locked'.repeat(3000));
    await world.write('c', 'later');
    await world.group.pass(500);
    for (const storeId of IDS) {
      await world.finish(world.store(storeId).db.db.flush());
      world.corruptBlock(storeId, 'b', locksOf(FAMILY_DEFAULT));
    }
    for (const storeId of IDS) world.group.kill(storeId);
    await world.group.startAll(false);
    await world.group.pass(2_000);
    const range = { family: FAMILY_DEFAULT, start: undefined, end: utf8('m') };
    const limits = { sinceMs: 0, upTo: 0, waitMs: 0, bytesMax: 1e6 };
    const after = { version: id.startTs - 1, key: undefined };
    const { failure } = await world.ask('b', { kind: 'changes', ...range, after, ...limits });
    expect(failure?.code).toBe('NOKV_CORRUPTION');
  });
});

describe('a table that the disk cannot read', () => {
  it.each([
    ['loses nothing if the error passes', { op: 'read', errno: 'EIO', times: 2 }, 0],
    ['is repaired if the error stays', { op: 'read', errno: 'EIO', times: Infinity }, 2],
    ['is repaired if the file is missing', { op: 'open', errno: 'ENOENT', times: Infinity }, 2],
  ] as const)('%s', async (_, fault, snapshots) => {
    await using world = await new CorruptGroup(3).start();
    const { path } = world.table(2);
    world.disk(2).injectFault({ ...fault, path });
    const error = new CorruptionError('the disk cannot read it', { file: path, offset: 0 });
    world.store(2).store.repair.onCorruption(error);
    await world.group.until(() => world.count(2, 'corrupt file salvaged') === 1, 1_000);
    await world.untilRepaired();
    expect(world.count(2, 'snapshot installed')).toBe(snapshots);
  });
});

describe('a corrupt header of the active value-log segment', () => {
  it('costs no system row that is large enough for the value log', async () => {
    await using world = await new CorruptGroup(4, { engine: { valueThreshold: 100 } }).start();
    const [key, value] = [utf8('cluster/large'), utf8('row'.repeat(100))];
    await world.finish(world.store(2).db.db.commit([systemPut(key, value)], 'disk'));
    const [name] = world.disk(2).list('/store/vlog/bucket-000');
    world.store(2).store.repair.onCorruption(world.corrupt(2, `/store/vlog/bucket-000/${name}`, 10));
    await world.untilRepaired();
    expect(world.store(2).db.reader.get(FAMILY_SYSTEM, key, 1)).toEqual(value);
  });
});
