/** Drives a merge step by step, as an admin client does. merge-rules.ts tests the rules that keep a merge safe. */

import { describe, expect, it } from 'vitest';
import { problemOf } from '../../../../src/cluster/raftstore/inspect/store-status.js';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import { decodeStoreRow, regionKey, STORE_KEY } from '../../../../src/cluster/raftstore/region/store-rows.js';
import type { Call, RequestId, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM } from '../../../../src/engine/key.js';
import { repetitions } from '../../../support/depth.js';
import { utf8 } from '../../../support/utf8.js';
import { IDS, putCall } from '../store-group.js';
import { TwoRegions } from '../two-regions.js';

async function mergeAll(two: TwoRegions): Promise<void> {
  expect(await two.merge()).toBe('');
  await two.group.until(() => two.isOne);
  two.regionOf = () => 1;
}

/** Sends a request without waiting for the region to have a leader. */
async function askAny(two: TwoRegions, regionId: number, call: Call): Promise<RpcResponse> {
  const opened = two.group.leader(1) as OpenedStore;
  return two.group.settled(two.group.ask(opened, call, undefined, 2000, 0, regionId));
}

describe('a region that merges into its neighbour', () => {
  it('transfers all rows, including their older versions', async () => {
    await using two = await new TwoRegions(11).start();
    for (const key of ['a', 'm', 'z']) await two.write(key, `${key}1`);
    const before = await two.timestamp();
    await two.write('z', 'z2');
    await mergeAll(two);
    expect([await two.read('a'), await two.read('m'), await two.read('z')]).toEqual([...['a1', 'm1', 'z2']]);
    expect(await two.read('z', before)).toBe('z1');
    expect(await two.write('z', 'z3')).toBe('done');
    expect(await two.read('z')).toBe('z3');
    // A client with a stale route gets an epoch error.
    const { failure } = await askAny(two, 2, putCall('z', 'x'));
    expect(failure?.code).toBe('NOKV_EPOCH');
  });

  it('leaves no state on the stores, also after a power loss', async () => {
    await using two = await new TwoRegions(12).start();
    await two.write('z', 'z1');
    await mergeAll(two);
    for (const id of IDS) two.group.kill(id, id);
    await two.group.startAll(false);
    const isGone = ({ db, log }: OpenedStore): boolean => {
      const store = db.reader.get(FAMILY_SYSTEM, STORE_KEY, 1) as Uint8Array;
      const isNamed = decodeStoreRow(store, '').regions.includes(2);
      return !isNamed && !log.knows(2) && !db.reader.get(FAMILY_SYSTEM, regionKey(2), 1);
    };
    await two.group.until(() => [...two.group.stores.values()].every(isGone));
    expect(await two.read('z')).toBe('z1');
    for (const id of IDS) two.group.kill(id);
    await two.group.startAll(false);
    expect([await two.read('z'), two.isOne]).toEqual(['z1', true]);
  });

  it('deduplicates the retried writes of both regions', async () => {
    await using two = await new TwoRegions(13).start();
    const { group } = two;
    await two.write('a', '1');
    const name: RequestId = { ...group.name(), sentMs: group.clock.monotonicMs() };
    expect((await group.do(putCall('z', 'first'), name, 2)).outcome).toBe('done');
    expect(await two.write('z', 'second')).toBe('done');
    await mergeAll(two);
    const again = { ...name, isRepeated: true };
    expect((await group.do(putCall('z', 'first'), again, 1)).outcome).toBe('done');
    expect(await two.read('z')).toBe('second');
    // A new leader deduplicates them too.
    await two.lead(1, IDS.find((id) => id !== group.leader(1)?.store.options.storeId) ?? 1);
    expect((await group.do(putCall('z', 'first'), again, 1)).outcome).toBe('done');
    expect(await two.read('z')).toBe('second');
    // After a restart the outcome is unknown, and the write is not applied again.
    for (const id of IDS) group.kill(id);
    await group.startAll(false);
    expect((await group.do(putCall('z', 'first'), again, 1)).outcome).toBe('unknown');
    expect(await two.read('z')).toBe('second');
  });

  it('transfers the locks and commit records of transactions', async () => {
    await using two = await new TwoRegions(14).start();
    const [first, second] = [two.transaction(await two.timestamp(), 'a'), two.transaction(await two.timestamp(), 'z')];
    await two.lock(first, 'a', 'new');
    await two.lock(first, 'x', 'new');
    await two.lock(second, 'z', 'never');
    await two.lock(second, 'b', 'never');
    expect(await two.settle(second, 'z', 'roll-back')).toBe('rolled-back');
    await mergeAll(two);
    expect([await two.read('x'), await two.read('b')]).toEqual([...['NOKV_KEY_LOCKED', 'NOKV_KEY_LOCKED']]);
    const version = await two.timestamp();
    expect(await two.settle(first, 'a', 'commit', version)).toBe('committed');
    // The primary key is in the same region now.
    expect([await two.read('a'), await two.read('x')]).toEqual(['new', 'new']);
    expect(await two.settle(second, 'z', 'commit', version)).toBe('rolled-back');
    expect([await two.read('z'), await two.read('b')]).toEqual(['-', '-']);
  });

  it('continues a scan at its original snapshot', async () => {
    await using two = await new TwoRegions(15).start();
    for (const key of ['m', 'n', 'o']) await two.write(key, '1');
    const page = { kind: 'scan', family: FAMILY_DEFAULT, end: undefined, bytesMax: 1e6 } as const;
    const how = { isReverse: false, isKeysOnly: false, rowsMax: 1 };
    const first = await two.ask('m', { ...page, ...how, start: utf8('m'), at: undefined });
    if (first.result?.kind !== 'scan') throw new Error('no page');
    const { at } = first.result;
    expect(at.regionId).toBe(2);
    await mergeAll(two);
    await two.write('n', '2');
    const rest = await two.ask('m', { ...page, ...how, rowsMax: 9, start: utf8('n'), at });
    const rows = rest.result?.kind === 'scan' ? rest.result.rows : [];
    expect(rows.map(({ value }) => Buffer.from(value).toString())).toEqual(['1', '1']);
  });

  it('rolls back if a store does not prepare the merge in time', async () => {
    await using two = await new TwoRegions(16).start();
    await two.write('z', '1');
    const leader = await two.leaderOf(2);
    const late = IDS.find((id) => id !== leader) ?? 1;
    const id = two.peerOn(late, 2)?.region.peerId;
    two.group.isLost = (note) =>
      note.kind === 'raft' && note.envelope.regionId === 2 && note.envelope.message.to === id;
    expect(await two.merge()).toBe('');
    await two.group.until(() => two.peerOn(leader, 2)?.region.dependsOn !== undefined);
    expect([await two.write('z', '2'), await two.read('z')]).toEqual(['NOKV_BUSY', 'NOKV_BUSY']);
    await two.group.until(() => two.peerOn(leader, 2)?.region.dependsOn === undefined);
    expect([await two.write('z', '2'), await two.read('z')]).toEqual(['done', '2']);
    two.group.isLost = () => false;
    await mergeAll(two);
    expect(await two.read('z')).toBe('2');
  });

  it('leaves nothing on a store that was removed earlier, whether or not the store knows of its removal', async () => {
    for (const isReported of [true, false]) {
      const two = await new TwoRegions(18).start();
      const { group } = two;
      const leader = await two.leaderOf(1);
      await two.lead(2, leader);
      const former = IDS.find((id) => id !== leader) ?? 1;
      if (!isReported) group.cutOff.add(former);
      const leave = { kind: 'members', isAdded: false, storeId: former, peerId: 0 } as const;
      const isMember = (regionId: number): boolean =>
        [...(two.peerOn(leader, regionId)?.region.stores.values() ?? [])].includes(former);
      for (const regionId of [1, 2]) {
        await group.do({ ...leave, address: '' }, undefined, regionId);
        await group.until(() => !isMember(regionId));
      }
      await two.merge();
      await group.until(() => two.peerOn(leader, 2) === undefined);
      group.cutOff.clear();
      const isGone = (): boolean => {
        const reader = group.stores.get(former)?.db.reader;
        return reader?.get(FAMILY_SYSTEM, regionKey(2), 1) === undefined;
      };
      await group.until(isGone, 400);
      await two.close();
    }
  });

  it('rolls back soon if a store dies meanwhile, and reports what it waits for if it cannot', async () => {
    await using two = await new TwoRegions(19).start();
    const { group } = two;
    const leader = await two.leaderOf(1);
    await two.lead(2, leader);
    const [other, third] = IDS.filter((id) => id !== leader) as [number, number];
    group.isLost = (note) => note.kind === 'merge';
    await two.merge();
    await group.until(() => two.peerOn(leader, 2)?.region.dependsOn !== undefined);
    group.isLost = () => false;
    group.kill(other);
    await group.until(() => two.peerOn(leader, 2)?.region.dependsOn === undefined, 15);
    expect(await two.write('z', '2')).toBe('done');
    await group.start(other);
    await group.pass(1_000);
    group.isLost = (note) => note.kind === 'merge' && note.payload.state === 'ready';
    await two.merge();
    await group.until(() => two.peerOn(leader, 2)?.region.dependsOn !== undefined);
    for (const id of [other, third]) group.cutOff.add(id);
    const problem = (): string => {
      const peer = two.peerOn(leader, 2);
      return peer === undefined ? '' : problemOf(peer);
    };
    await group.until(() => problem() !== '');
    expect(problem()).toBe('waiting for region 1 to commit or roll back the merge');
    group.cutOff.clear();
    await group.until(() => two.peerOn(leader, 2)?.region.dependsOn === undefined);
    expect(problem()).toBe('');
  });

  it('is refused while a store is down, or if the target is not adjacent', async () => {
    await using two = await new TwoRegions(17).start();
    const leader = await two.leaderOf(2);
    const away = IDS.find((id) => id !== leader) ?? 1;
    two.group.cutOff.add(away);
    expect(await two.merge()).toBe(`Cannot merge: store ${away} does not answer`);
    const other = await two.group.do({ kind: 'merge', into: 7 }, undefined, 2);
    expect(other.failure?.message).toBe('Cannot merge: region 7 is not on the same stores');
    expect(await two.write('z', '2')).toBe('done');
  });

  it.each(Array.from({ length: repetitions(2, 8) }, (_, i) => i + 1))(
    'reaches the same outcome on all stores, whichever store dies meanwhile, seed %i',
    async (seed) => {
      await using two = await new TwoRegions(100 + seed).start();
      const { group } = two;
      for (const key of ['a', 'z']) await two.write(key, '1');
      await two.merge();
      // Restart the stores in turn, at a different point each time.
      for (let i = 0; i < 6; i++) {
        for (let turns = (seed * 7 + i * 5) % 23; turns > 0; turns--) await group.clock.nextTurn();
        const id = IDS[(seed + i) % 3] as number;
        group.kill(id, seed % 2 === 0 ? undefined : seed);
        await group.start(id);
      }
      await group.pass(8_000);
      const isMergePrepared = IDS.some((id) => two.peerOn(id, 2)?.region.dependsOn !== undefined);
      const count = IDS.filter((id) => two.peerOn(id, 2) !== undefined).length;
      expect([isMergePrepared, count === 0 || count === 3]).toEqual([false, true]);
      if (count === 0) two.regionOf = () => 1;
      expect([await two.read('a'), await two.read('z')]).toEqual(['1', '1']);
      expect(await two.write('z', '2')).toBe('done');
      expect([...group.stores.values()].map(({ store }) => store.failure)).toEqual(['', '', '']);
    },
  );
});
