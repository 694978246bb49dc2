import { describe, expect, it } from 'vitest';
import { KIB, MIB } from '../../../../src/base/limits.js';
import { Prng } from '../../../../src/base/prng.js';
import type { ClusterClient } from '../../../../src/library/client/index.js';
import { dueKey, parentRowKey } from '../../../../src/redis/keyspace/parent-rows.js';
import { newCollectionId } from '../../../../src/redis/rows/element-keys.js';
import { SeedHooks } from '../../../../src/tools/sim/hooks.js';
import { putCall } from '../store-group.js';
import { FaultWorld, IDS } from './fault-world.js';

const SMALL_LOG = { raftLog: { segmentBytes: 32 * KIB, cacheBytes: MIB } };
const SHORT_LOG = { keptBytes: 32 * KIB, keptBytesMax: 128 * KIB };
const random = new Prng(1);
const VALUE = Uint8Array.from({ length: 20 * KIB }, () => random.below(256));

function leaveRoom(world: FaultWorld, id: number, bytes: number): void {
  const { disk } = world.machine(id);
  disk.setCapacity(disk.usedBytes + bytes);
}

/** Writes rows until a write is refused, and returns their number and the error. */
async function fill(world: FaultWorld, client: ClusterClient): Promise<[number, unknown]> {
  for (let rows = 0; rows < 1000; rows++) {
    const error = await world.settled(client.put(`row/${rows}`, VALUE).catch((failure: unknown) => failure));
    if (error !== undefined) return [rows, error];
  }
  throw new Error('no write was refused');
}

describe('one full disk', () => {
  it('ends the leadership of its store, also for a client that is connected to it', async () => {
    const world = new FaultWorld(1, 0);
    const client = await world.begin();
    const old = world.leader();
    leaveRoom(world, old, 0);
    expect(await world.longestOutage(3000, () => client.put('a', VALUE))).toBeLessThan(2000);
    expect(world.leaders()).toHaveLength(1);
    expect(world.leader()).not.toBe(old);
    expect(world.alarms(old)).toEqual(['disk-full']);
    world.machine(old).disk.setCapacity(undefined);
    await world.until(() => world.peer(old).region.applied === world.peer(world.leader()).region.applied);
    await world.until(() => world.alarms(old).length === 0, 1000);
  });

  it('ends the leadership of a store that has room only for smaller writes', async () => {
    const world = new FaultWorld(7, 0, SMALL_LOG);
    const client = await world.begin();
    const old = world.leader();
    leaveRoom(world, old, 560 * KIB);
    await world.pass(500);
    expect(world.alarms(old)).toEqual([]);
    await world.settled(client.put('a', VALUE));
    expect(world.leaders()).not.toContain(old);
  });

  it('keeps the reserve of a follower while the other stores take writes', async () => {
    const world = new FaultWorld(2, 0, SMALL_LOG);
    const [, follower] = await withFullFollower(world);
    expect(world.machine(follower).disk.freeBytes('/store')).toBeGreaterThan(128 * KIB);
  });
});

/**
 * Starts a cluster in which one follower has used up its space, and the other stores have written as much again since.
 */
async function withFullFollower(world: FaultWorld): Promise<[ClusterClient, number]> {
  world.world.simulation = new SeedHooks({ historyMs: 5000 }, random);
  const client = await world.begin();
  const follower = IDS.find((id) => id !== world.leader()) as number;
  leaveRoom(world, follower, MIB);
  for (let i = 0; i < 80; i++) {
    await world.settled(client.put(`row/${i}`, VALUE));
    await world.pass(100);
  }
  expect(world.alarms(follower)).toEqual(['disk-full']);
  return [client, follower];
}

const hasCaughtUp = (world: FaultWorld, id: number): boolean =>
  world.peer(id).region.applied === world.peer(world.leader()).region.applied;

describe('a follower with a full disk', () => {
  it('gets its space back when the rows are deleted', async () => {
    const world = new FaultWorld(8, 0, SMALL_LOG);
    const [client, follower] = await withFullFollower(world);
    for (let i = 3; i < 80; i++) await world.settled(client.del(`row/${i}`));
    await world.until(() => world.alarms(follower).length === 0 && hasCaughtUp(world, follower), 90_000);
  });

  it('is sent no snapshot until it has room for one', async () => {
    const world = new FaultWorld(9, 0, { ...SMALL_LOG, limits: SHORT_LOG });
    const [, follower] = await withFullFollower(world);
    const { disk } = world.machine(follower);
    expect(world.peer(world.leader()).log.offset).toBeGreaterThan(world.peer(follower).log.lastIndex());
    // A transfer may have begun while the region was smaller.
    await world.pass(5000);
    const { snapshotFailure } = world.peer(follower);
    await world.pass(40_000);
    expect(world.peer(follower).snapshotFailure).toBe(snapshotFailure);
    disk.setCapacity(undefined);
    await world.until(() => hasCaughtUp(world, follower), 10_000);
  });

  it('abandons a snapshot before it takes the reserve', async () => {
    const world = new FaultWorld(10, 0, { ...SMALL_LOG, limits: SHORT_LOG });
    const [, follower] = await withFullFollower(world);
    // The leader believes that there is room, as does one of an earlier release.
    world.node(world.leader()).regions.fitness.spareBytesOf = () => undefined;
    await world.until(() => world.peer(follower).snapshotFailure !== undefined, 30_000);
    expect(world.peer(follower).snapshotFailure?.reason).toMatch(/would use the reserve/);
  });
});

describe('full disks on all stores', () => {
  it('refuse puts by name, allow reads, deletes and restarts, and get their space back', async () => {
    const world = new FaultWorld(3, 0, SMALL_LOG);
    world.world.simulation = new SeedHooks({ historyMs: 5000 }, random);
    const client = await world.begin();
    for (const id of IDS) leaveRoom(world, id, 2 * MIB);
    const [rows, error] = await fill(world, client);
    expect(rows).toBeGreaterThan(40);
    expect(error).toMatchObject({ code: 'NOKV_NO_SPACE', outcome: 'none' });
    expect(String(error)).toMatch(/no space left on the disks? of stores? \d/);
    for (const id of IDS) world.machine(id).die({ kind: 'kill' });
    const capacities = IDS.map((id) => world.machine(id).disk.freeBytes('/store'));
    expect(capacities.every((free) => free !== undefined && free < MIB)).toBe(true);
    await world.restart(...IDS);
    expect(await world.settled(client.get('row/0'))).toHaveLength(20 * KIB);
    for (let i = 0; i < rows; i++) await world.settled(client.del(`row/${i}`));
    await world.until(() => IDS.every((id) => (world.machine(id).disk.freeBytes('/store') ?? 0) > 1.5 * MIB), 60_000);
    await world.settled(client.put('again', VALUE));
    expect(IDS.flatMap((id) => world.alarms(id))).toEqual([]);
  });

  it('take the records of a deleted Redis collection whose key lies in another region', async () => {
    const world = new FaultWorld(3, 0, SMALL_LOG);
    const client = await world.begin();
    for (const id of IDS) leaveRoom(world, id, 400 * KIB);
    await world.pass(1000);
    await expect(world.settled(client.put('empty', ''))).rejects.toThrow('no space');
    const id = newCollectionId(1000, () => 0);
    for (const key of [parentRowKey(id), dueKey(1000, id)]) await world.settled(client.put(key, ''));
  });

  it('allow restarts and deletes when the reserve has outgrown the free space', async () => {
    const world = new FaultWorld(11, 0, { ...SMALL_LOG, engine: { memtableBytes: 8 * MIB } });
    const client = await world.begin();
    const keys = Array.from({ length: 8 }, (_, i) => `row/${i}`);
    const value = new Uint8Array(512 * KIB).map(() => random.below(256));
    for (const key of keys) await world.settled(client.put(key, value));
    for (const id of IDS) world.machine(id).die({ kind: 'kill' });
    for (const id of IDS) leaveRoom(world, id, 256 * KIB);
    await world.restart(...IDS);
    // The stores truncate their logs, and another program takes that space too.
    await world.pass(3000);
    for (const id of IDS) {
      leaveRoom(world, id, 256 * KIB);
      const { freeBytes, reserveBytes } = world.node(id).db.diskUse();
      expect(reserveBytes).toBeGreaterThan(freeBytes);
    }
    await world.pass(500);
    for (const key of keys) await world.settled(client.del(key));
    expect(await world.settled(client.get('row/0'))).toBeUndefined();
  });

  it('still serve reads when another program has taken the last byte', async () => {
    const world = new FaultWorld(4, 0);
    const client = await world.begin(3000);
    for (const id of IDS) leaveRoom(world, id, 0);
    await world.pass(2000);
    await expect(world.settled(client.put('b', VALUE))).rejects.toThrow(/no space left/);
    await world.pass(5000);
    expect(await world.settled(client.get('a'))).toHaveLength(1);
    for (const id of IDS) world.machine(id).disk.setCapacity(undefined);
    await world.pass(500);
    await world.settled(client.put('b', VALUE));
  });
});

describe('a store whose applies fail', () => {
  it('answers a confirmed read at its deadline', async () => {
    const world = new FaultWorld(5, 0);
    await world.begin();
    for (const id of IDS) {
      world.machine(id).disk.injectFault({ op: 'write', path: '.wal', errno: 'ENOSPC', times: Infinity });
    }
    const { store } = world.node(world.leader());
    const request = { leftMs: 1000, regionId: 1, rangeVersion: 0, term: 0, requestId: undefined };
    void store.handle({ ...request, call: putCall('a', 'y') }, () => false);
    await world.pass(50);
    const call = { kind: 'get', family: 0, keys: [], bytesMax: 1, at: undefined } as const;
    const { failure } = await world.settled(
      store.handle({ ...request, call }, () => false),
      2000,
    );
    expect(failure?.code).toBe('NOKV_TIMEOUT');
  });
});

describe('a lack of file descriptors', () => {
  it('ends the leadership of a store that can write but not read, until it passes', async () => {
    const world = new FaultWorld(6, 0);
    const client = await world.begin(2000);
    const old = world.leader();
    await world.settled(client.put('a', VALUE));
    const { disk } = world.machine(old);
    const fault = disk.injectFault({ op: 'open', errno: 'EMFILE', times: Infinity });
    expect(await world.settled(client.get('a'))).toHaveLength(VALUE.length);
    expect(world.leader()).not.toBe(old);
    expect(world.alarms(old)).toEqual(['descriptors']);
    fault.cancel();
    await world.pass(500);
    expect(world.alarms(old)).toEqual([]);
  });

  it('is survived if it passes, and stops the store if it lasts', async () => {
    const world = new FaultWorld(6, 0, SMALL_LOG);
    const client = await world.begin(2000);
    const starve = () =>
      IDS.map((id) => world.machine(id).disk.injectFault({ op: ['open', 'create'], errno: 'EMFILE', times: Infinity }));
    const faults = starve();
    await fill(world, client);
    expect(world.alarms(world.leader())).toContain('disk-error');
    for (const fault of faults) fault.cancel();
    await world.pass(2000);
    await world.settled(client.put('after', VALUE));
    expect(IDS.map((id) => world.node(id).store.failure)).toEqual(['', '', '']);
    starve();
    await fill(world, client);
    await world.until(() => IDS.some((id) => world.node(id).store.failure.includes('EMFILE')), 70_000);
  });
});
