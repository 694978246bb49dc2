import { describe, expect, it } from 'vitest';
import type { OpenedStore } from '../../../src/cluster/raftstore/open-store.js';
import type { Peer } from '../../../src/cluster/raftstore/peer.js';
import type { RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { repetitions } from '../../support/depth.js';
import { utf8 } from '../../support/utf8.js';
import { IDS, putCall, startGroup, StoreGroup, TICK_MS } from './store-group.js';

describe('a group of stores', () => {
  it('starts, elects a leader, writes and reads', async () => {
    await using group = await startGroup(1);
    expect((await group.put('a', '1')).outcome).toBe('done');
    expect(await group.get('a')).toBe('1');
    expect(await group.get('b')).toBe(undefined);
  });

  it('keeps acknowledged writes through repeated power losses of all stores', async () => {
    await using group = await startGroup(2);
    for (let round = 1; round <= repetitions(3, 8); round++) {
      for (let i = 0; i < 5; i++) await group.put(`k${i}`, `${round}.${i}`);
      for (const id of IDS) group.kill(id, round * 10 + id);
      await group.startAll(false);
      for (let i = 0; i < 5; i++) expect(await group.get(`k${i}`)).toBe(`${round}.${i}`);
    }
  });

  it('keeps large entries in memory only while a follower lacks them', async () => {
    await using group = await startGroup(5);
    await group.put('a', '1');
    const leader = group.leader()?.store.options.storeId as number;
    const [follower, down] = IDS.filter((id) => id !== leader) as [number, number];
    const peerOn = (id: number) => [...(group.stores.get(id)?.store.peers ?? [])][0] as Peer;
    group.kill(down);
    await group.put('large', 'x'.repeat(300_000));
    await group.until(() => peerOn(follower).region.applied === peerOn(leader).region.applied);
    await group.until(() => peerOn(follower).log.cachedBytes < 1000);
    expect(peerOn(leader).log.cachedBytes).toBeGreaterThan(300_000);
    await group.start(down);
    await group.until(() => peerOn(leader).log.cachedBytes < 1000);
  });

  it('keeps serving without its leader, and lets it rejoin', async () => {
    await using group = await startGroup(3);
    await group.put('a', '1');
    const first = group.leader()?.store.options.storeId as number;
    group.kill(first);
    await group.put('a', '2');
    expect(group.leader()?.store.options.storeId).not.toBe(first);
    await group.start(first);
    await group.put('a', '3');
    const applied = () => [...group.stores.values()].map(({ store }) => [...store.peers][0]?.region.applied);
    await group.until(() => new Set(applied()).size === 1);
  });

  it('applies a retried write once, also if the retry goes to another leader', async () => {
    await using group = await startGroup(4);
    const command = group.name();
    await group.do(putCall('a', '1'), command);
    await group.put('a', '2');
    const repeated = { ...command, isRepeated: true };
    expect((await group.do(putCall('a', '1'), repeated)).outcome).toBe('done');
    expect(await group.get('a')).toBe('2');
    group.kill(group.leader()?.store.options.storeId as number);
    expect((await group.do(putCall('a', '1'), repeated)).outcome).toBe('done');
    expect(await group.get('a')).toBe('2');
  });

  it('evaluates conditions, also against writes in flight', async () => {
    await using group = await startGroup(5);
    const absent = [{ family: FAMILY_DEFAULT, key: utf8('lock'), value: undefined }];
    await group.put('x', 'x');
    const leader = group.leader();
    if (leader === undefined) throw new Error('no leader');
    const answers = [1, 2, 3].map((n) => group.ask(leader, putCall('lock', String(n), 0, absent), group.name()));
    await group.pass();
    const unmet = (await Promise.all(answers)).map(({ result }) =>
      result?.kind === 'write' ? result.unmet : 'no answer',
    );
    expect(unmet).toEqual([-1, 0, 0]);
    expect(await group.get('lock')).toBe('1');
  });

  it('expires rows after their TTL', async () => {
    await using group = await startGroup(6);
    await group.put('a', '1', 5000);
    expect(await group.get('a')).toBe('1');
    await group.pass(5000);
    expect(await group.get('a')).toBe(undefined);
  });

  it('neither bootstraps a store that has lost its disk nor lets it vote', async () => {
    await using group = await startGroup(7);
    await group.put('a', '1');
    group.kill(3);
    group.disks.delete(3);
    await expect(group.start(3)).rejects.toMatchObject({
      message: expect.stringContaining('the workdir is empty') as string,
      hint: expect.stringContaining('lost its disk, start it with --join') as string,
    });
    await group.start(3, true);
    await group.pass(5000);
    const { result } = await group.ask(group.stores.get(3) as never, { kind: 'status' });
    const region = result?.kind === 'status' ? result.status.regions[0] : undefined;
    expect(region?.problem).toMatch(/has lost its disk, and must not vote/);
    // The error is retryable, so that a client tries the other stores.
    const answer = await group.ask(group.stores.get(3) as never, putCall('a', '2'), group.name());
    expect(answer.failure).toMatchObject({ code: 'NOKV_REFUSED', isRetryable: true });
    expect(answer.failure?.hint).not.toBe('');
    expect(group.logs.get(3)?.of('store cannot rejoin its region')).toHaveLength(1);
    const named = 'ignoring an unknown peer: its store has lost its disk, or two stores have the same id';
    expect(group.logs.get(1)?.of(named)).toHaveLength(1);
    expect(await group.get('a')).toBe('1');
  });

  it('resumes a first start that was killed at its first file', async () => {
    await using group = new StoreGroup(11);
    const { fs } = createSimEnv(1);
    fs.makeDirectory('/store');
    fs.open('/store/MODE.json.tmp', 'create').close();
    group.disks.set(1, fs);
    await group.startAll();
    expect((await group.put('a', '1')).outcome).toBe('done');
  });

  it('refuses to bootstrap in a directory with foreign files', async () => {
    const group = new StoreGroup(12);
    const { fs } = createSimEnv(1);
    fs.makeDirectory('/store');
    fs.open('/store/notes.txt', 'create').close();
    group.disks.set(1, fs);
    await expect(group.start(1, true)).rejects.toThrow('Cannot start in /store: it holds other files');
  });

  it('names the stores that a bootstrap is waiting for', async () => {
    await using group = new StoreGroup(9);
    await group.start(1, true);
    await group.start(2, true);
    await group.pass(2000);
    const answer = await group.ask(group.stores.get(1) as never, putCall('a', '1'), group.name());
    expect(answer.failure?.message).toBe('Cannot answer: the bootstrap is waiting for store 3');
    expect(answer.failure?.isRetryable).toBe(true);
  });

  it('reports that there is no leader if the other stores are down', async () => {
    await using group = await startGroup(13);
    await group.put('a', '1');
    group.kill(1);
    group.kill(2);
    await group.pass(5000);
    const answer = await group.ask(group.stores.get(3) as never, putCall('a', '2'), group.name());
    expect(answer.failure?.message).toBe('Cannot answer: the region has no leader');
  });

  it('keeps serving without a leader whose disk hangs', async () => {
    const group = new StoreGroup(14);
    let hanging = 0;
    for (const id of IDS) {
      const disk = new MemFs({ seed: id, syncMode: 'manual' });
      disk.onPendingSync = (sync) => {
        if (hanging !== id) sync.complete();
      };
      group.disks.set(id, disk);
    }
    await group.startAll();
    await group.put('a', '1');
    const old = group.leader() as OpenedStore;
    hanging = old.store.options.storeId;
    const command = group.name();
    const answers: RpcResponse[] = [];
    void group.ask(old, putCall('a', '2'), command, 60_000).then((given) => answers.push(given));
    await group.pass(6000);
    expect(answers).toMatchObject([{ outcome: 'unknown', failure: { isRetryable: true } }]);
    const leader = [...group.stores.values()].find(
      (one) => one !== old && [...one.store.peers].some((peer) => peer.isLeader),
    ) as OpenedStore;
    const { result } = await group.ask(old, { kind: 'status' });
    const region = result?.kind === 'status' ? result.status.regions[0] : undefined;
    expect(region?.problem).toBe('the disk does not respond');
    // The retry has the same request id, so the write is applied once.
    const again = group.ask(leader, putCall('a', '2'), { ...command, isRepeated: true });
    await group.pass();
    expect((await again).outcome).toBe('done');
  });

  it('lets rows expire in due time after the clock of a leader was ahead', async () => {
    await using group = await startGroup(15);
    group.clock.jumpWall(3_600_000);
    await group.put('a', '1');
    group.clock.jumpWall(-3_600_000);
    await group.put('b', '1', 2000);
    expect(await group.get('b')).toBe('1');
    await group.pass(2500);
    expect(await group.get('b')).toBeUndefined();
  });

  it('hands leadership over before it stops', async () => {
    await using group = await startGroup(16);
    await group.put('a', '1');
    const old = group.leader() as OpenedStore;
    let isDone = false;
    void old.store.handOver().then(() => (isDone = true));
    // An election timeout is longer.
    await group.pass(TICK_MS);
    await group.pass(TICK_MS);
    expect(isDone).toBe(true);
    expect(group.leader()).not.toBe(old);
    expect((await group.put('a', '2')).outcome).toBe('done');
  });

  it('redirects all clients to the other stores when it stops', async () => {
    await using group = await startGroup(10);
    await group.put('a', '1');
    const leader = group.leader();
    if (leader === undefined) throw new Error('no leader');
    for (const id of IDS) if (id !== leader.store.options.storeId) group.cutOff.add(id);
    const command = group.name();
    const inFlight = group.ask(leader, putCall('a', '2'), command);
    await group.pass();
    leader.store.close();
    const late = await group.ask(leader, putCall('a', '3'), group.name());
    expect(late).toMatchObject({ outcome: 'none', failure: { isRetryable: true } });
    expect(await inFlight).toMatchObject({ outcome: 'unknown', failure: { isRetryable: true } });
  });

  it('refuses the disk of another cluster', async () => {
    await using group = await startGroup(8);
    group.kill(3);
    await expect(group.start(3, false, 'other')).rejects.toThrow(/belongs to cluster test/);
  });
});
