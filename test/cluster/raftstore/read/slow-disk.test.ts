/** Reads of a store whose disk is slow. */

import { describe, expect, it } from 'vitest';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import type { Call, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import type { MemFs } from '../../../../src/tools/sim/env/mem-fs.js';
import { HeldReads, slowDown } from '../../../engine/async/held-reads.js';
import { startGroup } from '../store-group.js';

const NAMES = ['a', 'b', 'c', 'd'];
const VALUES = NAMES.map((name) => name.repeat(300));
const COMMON = { family: FAMILY_DEFAULT, bytesMax: 1e6, at: undefined };
const GET = { kind: 'get', ...COMMON, keys: NAMES.map((name) => Buffer.from(name)) } as const;
const RANGE = { start: undefined, end: undefined, isReverse: false, isKeysOnly: false };
const SCAN: Call = { kind: 'scan', ...COMMON, ...RANGE, rowsMax: 10 };

function valuesOf({ result, failure }: RpcResponse): unknown {
  const found = result?.kind === 'get' ? result.values : result?.kind === 'scan' ? result.rows : [];
  return failure?.code ?? found.map((one) => one && Buffer.from(one.value).toString());
}

/** Starts a group whose rows are on the disks, and makes the disk of the leader or of a follower slow. */
async function start(isLeader = true, names = NAMES) {
  const group = await startGroup(1, { engine: { cacheBytes: 0, valueThreshold: 200 } });
  for (const name of names) await group.put(name, name.repeat(300));
  const writtenMs = group.clock.nowMs();
  await group.pass();
  await group.put('z', 'later');
  await group.pass();
  const [id, store] = [...group.stores].find(([, one]) => (one === group.leader()) === isLeader) as [
    number,
    OpenedStore,
  ];
  const fs = group.disks.get(id) as MemFs;
  await store.db.db.flush();
  slowDown(fs, store.db.diskReads, () => store.db.db.get('a'));
  return { group, id, store, fs, writtenMs, held: new HeldReads(fs) };
}

describe('a store with a slow disk', () => {
  it('fetches the values of a request together, and takes writes meanwhile', async () => {
    const { group, store, fs, held } = await start();
    const [got, scanned] = [group.ask(store, GET), group.ask(store, SCAN)];
    await group.until(() => held.count > 0);
    expect((await group.put('z', 'new')).outcome).toBe('done');
    expect(await held.finish()).toBeLessThan(NAMES.length);
    expect(valuesOf(await got)).toEqual(VALUES);
    expect(valuesOf(await scanned)).toEqual([...VALUES, 'new']);
    expect(fs.blockingReads).toBe(0);
    await group.closeAll();
  });

  it('lets a waiting read expire, and refuses one after it has lost the leadership', async () => {
    const { group, id, store, held } = await start();
    const [brief, patient] = [200, 60_000].map((leftMs) => group.ask(store, GET, undefined, leftMs));
    await group.until(() => held.count > 0);
    group.cutOff.add(id);
    await group.until(() => [...store.store.peers].every((peer) => !peer.isLeader));
    expect(valuesOf(await (brief as Promise<RpcResponse>))).toBe('NOKV_TIMEOUT');
    await held.release();
    expect(valuesOf(await (patient as Promise<RpcResponse>))).toBe('NOKV_NOT_LEADER');
    await group.closeAll();
  });

  it('drops the queued fetches of an expired read, except those that another read has joined', async () => {
    const names = Array.from('abcdefghijklmnopqrst');
    const { group, store, held } = await start(true, names);
    const keys = names.map((name) => Buffer.from(name));
    let expired: RpcResponse | undefined;
    void group.ask(store, { ...GET, keys }, undefined, 200).then((answer) => (expired = answer));
    const patient = group.ask(store, { ...GET, keys: keys.slice(-1) }, undefined, 60_000);
    await group.until(() => held.count > 0);
    // The pool takes eight fetches of values, and the others are queued.
    for (let round = 0; round < 10 && held.count < 8; round++) await held.step();
    await group.until(() => expired !== undefined);
    expect(expired?.failure?.code).toBe('NOKV_TIMEOUT');
    const started = held.sizes.length;
    await held.finish();
    expect(held.sizes.length - started).toBe(1);
    expect(valuesOf(await patient)).toEqual(['t'.repeat(300)]);
    await group.closeAll();
  });

  it('serves a stale read as a follower, and answers a waiting one when it closes', async () => {
    const { group, store, fs, held, writtenMs } = await start(false);
    const call = { ...GET, at: { version: 0, timeMs: writtenMs, regionId: 0 } };
    const served = group.ask(store, call);
    await group.pass();
    expect(await held.finish()).toBeGreaterThan(0);
    expect([valuesOf(await served), fs.blockingReads]).toEqual([VALUES, 0]);
    const unserved = group.ask(store, call);
    await group.closeAll();
    expect((await unserved).outcome).toBe('none');
    await held.release();
    expect(fs.openFiles).toBe(0);
  });
});
