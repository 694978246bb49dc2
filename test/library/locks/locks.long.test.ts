/**
 * Locks and elections, in an embedded database and on a cluster with several regions. The simulator's scenario `locks`
 * adds faults.
 */

import { getEventListeners } from 'node:events';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { NokvError, TimeoutError } from '../../../src/base/errors.js';
import { Nodes } from '../../../src/library/client/routing/nodes.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { LockRows } from '../../../src/library/locks/lock-rows.js';
import type { Leader, Lock } from '../../../src/library/locks/types.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { startCluster } from '../../support/simulated-cluster.js';
import { ENGINE, SimulatedWorld } from '../../support/simulated-world.js';

const TEXTS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
const LOST = { code: 'NOKV_LOCK_LOST' };
const SHORT = { ttlMs: 300 };
const LOCK_ROWS = { columnFamily: 'lock', keyEncoding: 'stored', valueEncoding: 'bytes' } as const;
const keyOf = (name: string, rest: string): Buffer => Buffer.from(`${name}\xff${rest}`, 'latin1');

afterEach(() => void vi.restoreAllMocks());

interface Site {
  readonly world: SimulatedWorld;
  /** The cluster client has the calls that these tests use. */
  readonly db: Db<string, unknown>;
  readonly bytes: Db;
}

async function embedded(): Promise<Site> {
  const world = new SimulatedWorld(1);
  const bytes = await world.settled(openDb(world.clientEnv(), '/db', ENGINE));
  return { world, bytes, db: bytes.collection('app', TEXTS) as unknown as Site['db'] };
}

async function cluster(): Promise<Site> {
  const world = await startCluster({ cuts: ['n'] });
  const typed = (await world.connect(TEXTS as object)) as unknown as Site['db'];
  return { world, db: typed, bytes: (await world.connect()) as unknown as Db };
}

describe.each([
  ['an embedded database', embedded],
  ['a cluster', cluster],
])('locks of %s', (_name, start) => {
  const scene = (name: string, play: (site: Site) => Promise<void>): void =>
    it(name, async () => {
      const site = await start();
      await site.world.settled(play(site));
    });

  scene('serve waiters in order, without polling, and let no newcomer pass them', async ({ world, db }) => {
    const first = await db.lock('job');
    const served: number[] = [];
    const tokens = [first.token];
    const waiters: Promise<void>[] = [];
    for (let i = 0; i < 4; i++) {
      const waiting = db.lock('job').then((lock) => {
        served.push(i);
        tokens.push(lock.token);
        return lock.unlock();
      });
      waiters.push(waiting);
      await world.nap(30);
    }
    expect(await db.tryLock('job')).toBeUndefined();
    const releasedUs = world.world.nowUs;
    await first.unlock();
    const last = await db.lock('job');
    await Promise.all(waiters);
    expect(served).toEqual([0, 1, 2, 3]);
    for (const [i, token] of [...tokens.slice(1), last.token].entries()) {
      expect(token).toBeGreaterThan(tokens[i] as number);
    }
    // This is simulated time. The first poll would come after a second.
    expect(world.world.nowUs - releasedUs).toBeLessThan(500_000);
    expect(first.signal.reason).toMatchObject({ ...LOST, details: { reason: 'released' } });
    await first.unlock();
    expect(await db.tryLock('job')).toBeUndefined();
  });

  scene('have one holder at a time when many callers arrive together', async ({ world, db }) => {
    let holders = 0;
    const served: number[] = [];
    const hold = async (_: unknown, i: number): Promise<number> => {
      const lock = await db.lock('job');
      expect(++holders).toBe(1);
      served.push(i);
      await world.nap(1);
      holders--;
      await lock[Symbol.asyncDispose]();
      return lock.token;
    };
    expect(new Set(await Promise.all(Array.from({ length: 8 }, hold))).size).toBe(8);
    expect(served).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
    expect(await db.count()).toBe(0);
  });

  scene('keep the lease alive, and remove a waiter that aborts', async ({ world, db }) => {
    const lock = await db.lock('job', SHORT);
    const controller = new AbortController();
    const waiting = db.lock('job', { signal: controller.signal });
    await world.nap(700);
    expect(lock.isHeld).toBe(true);
    controller.abort(new Error('enough'));
    await expect(waiting).rejects.toThrow('enough');
    await expect(db.tryLock('other', { signal: controller.signal })).rejects.toThrow('enough');
    await lock.unlock();
    expect(await db.tryLock('job')).toBeDefined();
  });

  scene('cost no more with many waiting calls than with one', async ({ world, db }) => {
    await db.lock('job');
    const reads = vi.spyOn(LockRows.prototype, 'read');
    const controller = new AbortController();
    const { signal } = controller;
    const waiters = Promise.allSettled(Array.from({ length: 300 }, () => db.lock('job', { signal })));
    await world.nap(1200);
    expect(reads.mock.calls.length).toBeLessThan(5);
    expect(getEventListeners(signal, 'abort')).toHaveLength(1);
    controller.abort();
    await waiters;
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  scene('issue higher tokens after their rows are lost, as in a restore', async (site) => {
    const old = await site.bytes.lock('job');
    await site.bytes.clear(LOCK_ROWS);
    await site.world.nap(2);
    expect((await site.bytes.lock('job')).token).toBeGreaterThan(old.token);
    // The token of a holder whose clock was ahead still counts.
    const ahead = JSON.stringify({ token: 2 ** 52 + 5, ticket: 0 });
    await site.bytes.put(keyOf('other', 'h'), ahead, LOCK_ROWS);
    expect((await site.bytes.lock('other')).token).toBe(2 ** 52 + 6);
  });

  scene('report a loss instead of a conflict when no retry is left', async ({ bytes }) => {
    const lock = await bytes.lock('job');
    const late = lock.transaction(
      async (txn) => {
        txn.put('row', 'late');
        await Promise.resolve();
        await bytes.del(keyOf('job', 'l'), LOCK_ROWS);
        await bytes.lock('job');
      },
      { retries: 0 },
    );
    await expect(late).rejects.toMatchObject(LOST);
  });

  scene('fence a holder whose lease ends during its transaction', async ({ bytes }) => {
    const old = await bytes.lock('job');
    await old.transaction((txn) => txn.put('row', 'early'));
    let next: Lock | undefined;
    const late = old.transaction(async (txn) => {
      txn.put('row', 'late');
      await Promise.resolve();
      await bytes.del(keyOf('job', 'l'), LOCK_ROWS);
      next = await bytes.lock('job');
    });
    await expect(late).rejects.toMatchObject(LOST);
    expect(Buffer.from((await bytes.getAsync('row')) ?? []).toString()).toBe('early');
    expect(old.signal.reason).toMatchObject({ details: { name: 'job', reason: 'expired' } });
    await old.unlock();
    await next?.transaction(() => undefined);
    expect(await bytes.tryLock('job')).toBeUndefined();
  });

  scene('elect leaders one after another, and show them to observers', async ({ world, db }) => {
    const election = db.election('boss');
    const controller = new AbortController();
    const leaders = election.observe({ signal: controller.signal });
    const next = async (): Promise<Leader | undefined> => (await leaders.next()).value ?? undefined;
    expect(await leaders.next()).toEqual({ done: false, value: undefined });
    const ada = await election.campaign('ada');
    expect(await next()).toEqual({ value: 'ada', token: ada.token });
    const campaigning = election.campaign('bob');
    await world.nap(30);
    await ada.proclaim('ada 2');
    expect(await next()).toEqual({ value: 'ada 2', token: ada.token });
    await ada.transaction((txn) => txn.put('plan', { by: 'ada' }));
    expect(await db.get('plan')).toEqual({ by: 'ada' });
    await ada.resign();
    const bob = await campaigning;
    await expect(ada.proclaim('ada 3')).rejects.toMatchObject(LOST);
    expect(await next()).toEqual({ value: 'bob', token: bob.token });
    expect(await db.collection('inner').election('boss').leader()).toBeUndefined();
    await bob.resign();
    expect(await leaders.next()).toEqual({ done: false, value: undefined });
    const waiting = leaders.next();
    controller.abort(new Error('enough'));
    await expect(waiting).rejects.toThrow('enough');
  });

  scene('end with the database', async ({ world, bytes }) => {
    const lock = await bytes.lock('job');
    const waiting = bytes.lock('job').catch((error: unknown) => error);
    const leaders = bytes.election('job').observe();
    await leaders.next();
    const observing = leaders.next();
    await world.nap(30);
    await bytes.close();
    expect(lock.signal.reason).toMatchObject({ details: { reason: 'closed' } });
    expect(lock.isHeld).toBe(false);
    await lock.unlock();
    expect(await waiting).toMatchObject({ code: 'NOKV_CLOSED' });
    expect((await observing).done).toBe(true);
  });
});

it('aborts the signal of a holder that is cut off before the next holder starts', async () => {
  const world = await startCluster({ seed: 2, cuts: ['n'] });
  const [cutOff, other] = [await world.connect(), await world.connect()];
  const old = await world.settled(cutOff.lock('job', { ttlMs: 600 }));
  for (const store of [1, 2, 3]) world.net.link('10.0.2.1', `10.0.0.${store}`).cut();
  const next = await world.settled(other.lock('job').then(({ token }) => [token > old.token, old.signal.aborted]));
  expect(next).toEqual([true, true]);
});

it('serves clients in turn, keeps the place of a call that aborts, and frees that of a client that closes', async () => {
  const world = await startCluster({ seed: 2 });
  const [a, b, c] = [await world.connect(), await world.connect(), await world.connect()];
  const first = await world.settled(a.lock('job'));
  const controller = new AbortController();
  const served: string[] = [];
  const calls: Promise<unknown>[] = [];
  for (const [name, client, options] of [
    ['closes', c, {}],
    ['aborts', b, { signal: controller.signal }],
    ['a', a, {}],
    ['b1', b, {}],
    ['b2', b, {}],
  ] as const) {
    const use = (lock: Lock): Promise<void> => (served.push(name), lock.unlock());
    calls.push(client.lock('job', options).then(use, () => undefined));
    await world.settled(world.nap(20));
  }
  controller.abort();
  // No call waits for a poll, or for the expiry of a row.
  await world.settled(Promise.all([c.close(), first.unlock(), ...calls]), 500);
  expect(served).toEqual(['b1', 'a', 'b2']);
});

describe('close during an acquisition', () => {
  /**
   * Closes the database `turns` microtasks after the write has started or ended. Resolves to true if the caller got the
   * lock.
   */
  async function acquire(db: Site['bytes'], isWritten: boolean, turns: number): Promise<boolean> {
    const { take } = LockRows.prototype;
    let closing: Promise<void> | undefined;
    const close = async (): Promise<void> => {
      for (let i = 0; i < turns; i++) await Promise.resolve();
      await db.close();
    };
    const spy = vi.spyOn(LockRows.prototype, 'take');
    spy.mockImplementationOnce(async function (this: LockRows, ...args) {
      const taking = take.apply(this, args);
      if (isWritten) await taking;
      closing = close();
      return taking;
    });
    const [result] = await Promise.allSettled([db.lock(`job ${isWritten} ${turns}`)]);
    await closing;
    spy.mockRestore();
    return result.status === 'fulfilled';
  }

  it.each(['an embedded database', 'a cluster'])('leaves no lock on %s', async (kind) => {
    const split = kind === 'a cluster' ? await startCluster({ stores: [1] }) : undefined;
    const world = split ?? new SimulatedWorld(1);
    const machine = world.machineAt('10.0.3.1');
    machine.start();
    const open = (): Promise<Db> => {
      if (split !== undefined) return split.connect() as unknown as Promise<Db>;
      machine.die({ kind: 'kill' });
      return world.settled(openDb(machine.start().env, '/db', ENGINE));
    };
    const results = new Set<boolean>();
    for (let turns = -1; turns < 16; turns++) {
      const isHeld = await world.settled(acquire(await open(), turns >= 0, turns));
      const other = await open();
      const leader = await world.settled(other.election(`job ${turns >= 0} ${turns}`).leader());
      expect(leader !== undefined, `after ${turns} microtasks`).toBe(isHeld);
      await world.settled(other.close());
      results.add(isHeld);
    }
    expect([...results]).toEqual([false, true]);
  });
});

it('stops waiting when the cluster refuses the login', async () => {
  const world = await startCluster({ seed: 2 });
  const client = await world.connect({ timeoutMs: 100 });
  const denied = new NokvError('NOKV_DENIED', 'wrong password');
  vi.spyOn(Nodes.prototype, 'refusal', 'get').mockReturnValue(denied);
  for (const store of [1, 2, 3]) world.kill(store);
  for (const call of [() => client.lock('job'), () => client.election('job').observe().next()]) {
    await expect(world.settled<unknown>(call(), 1000)).rejects.toThrow('wrong password');
  }
});

it('makes an embedded database keep no change history', async () => {
  const { world, bytes } = await embedded();
  const began = vi.spyOn(bytes.parts.core.history, 'watchBegan');
  const lock = await world.settled(bytes.lock('job'));
  const leaders = bytes.election('job').observe();
  await world.settled(leaders.next());
  const waiting = Promise.all([bytes.lock('job'), leaders.next()]);
  await world.settled(world.nap(10).then(() => lock.unlock()));
  await world.settled(waiting, 100);
  expect(began).not.toHaveBeenCalled();
});

it('returns no lock whose lease has ended already', async () => {
  const { world, db } = await embedded();
  const { take } = LockRows.prototype;
  vi.spyOn(LockRows.prototype, 'take').mockImplementation(async function (this: LockRows, ...args) {
    const isTaken = await take.apply(this, args);
    await world.nap(SHORT.ttlMs);
    return isTaken;
  });
  await expect(world.settled(db.lock('job', SHORT))).rejects.toMatchObject(LOST);
});

it('gives the lock of a call that aborts during its write to the next call, on the terms of that call', async () => {
  const { world, db } = await embedded();
  const election = db.election('boss');
  const { take } = LockRows.prototype;
  const takes = vi.spyOn(LockRows.prototype, 'take');
  for (const [value, writes] of [
    ['same', 2],
    ['other', 3],
  ] as const) {
    takes.mockClear();
    const holder = await world.settled(election.campaign('holder'));
    const controller = new AbortController();
    const aborted = election.campaign('same', { signal: controller.signal }).catch(() => 'aborted');
    const next = election.campaign(value);
    await world.settled(world.nap(10));
    takes.mockImplementationOnce(function (this: LockRows, ...args) {
      controller.abort();
      return take.apply(this, args);
    });
    await world.settled(holder.resign());
    const leader = await world.settled(next, 100);
    expect([await aborted, takes.mock.calls.length]).toEqual(['aborted', writes]);
    expect(await world.settled(election.leader())).toEqual({ value, token: leader.token });
    await world.settled(leader.resign());
  }
});

it('fences a transaction that has only atomic operations', async () => {
  const { world, bytes } = await embedded();
  const old = await world.settled(bytes.lock('job'));
  const late = old.transaction(async (txn) => {
    txn.add('count', 1);
    await Promise.resolve();
    await bytes.del(keyOf('job', 'l'), LOCK_ROWS);
    await bytes.lock('job');
  });
  await expect(world.settled(late)).rejects.toMatchObject(LOST);
  expect(bytes.has('count')).toBe(false);
});

it('needs no PD', async () => {
  const world = await startCluster({ seed: 3, cuts: ['n'] });
  const client = await world.connect();
  await world.settled((await world.settled(client.lock('job'))).unlock());
  world.kill('pd');
  expect((await world.settled(client.lock('job'), 5000)).isHeld).toBe(true);
});

it('finds its own lease after an acquisition of unknown outcome, or gives it back', async () => {
  const { world, db } = await embedded();
  const { take } = LockRows.prototype;
  async function loseResponse(this: LockRows, ...args: Parameters<typeof take>): Promise<boolean> {
    await take.apply(this, args);
    throw new TimeoutError('Cannot batch', { outcome: 'unknown' });
  }
  const spy = vi.spyOn(LockRows.prototype, 'take').mockImplementationOnce(loseResponse);
  await expect(world.settled(db.tryLock('job'))).rejects.toThrow('Cannot batch');
  spy.mockImplementationOnce(loseResponse);
  await world.settled((await world.settled(db.lock('job'), 2000)).unlock());
  // The first write succeeds too slowly, and the second one fails without an effect.
  spy.mockImplementationOnce(async function (this: LockRows, ...args) {
    await take.apply(this, args);
    return world.nap(8000).then(() => true);
  });
  spy.mockRejectedValueOnce(new TimeoutError('Cannot batch', { outcome: 'none' }));
  await expect(world.settled(db.tryLock('job'))).rejects.toThrow('Cannot batch');
  expect(await world.settled(db.tryLock('job'))).toBeDefined();
});

it('passes over a dead holder and a dead waiter, and keeps its token through a power loss', async () => {
  const world = new SimulatedWorld(1);
  const machine = world.machineAt('10.0.2.1');
  const open = (): Promise<Db> => world.settled(openDb(machine.start().env, '/db', ENGINE));
  const before = await open();
  const { token } = await world.settled(before.lock('job', SHORT));
  void before.lock('job', { ttlMs: 86_400_000 });
  await world.settled(world.nap(10));
  await world.settled(before.lock('synced'));
  machine.die({ kind: 'power', policy: { seed: 1 } });
  const after = await open();
  expect(await world.settled(after.count({ prefix: keyOf('job', 'q'), ...LOCK_ROWS }))).toBe(1);
  expect(Buffer.from(after.get(keyOf('job', 'h'), LOCK_ROWS) ?? []).toString()).toContain(token);
  expect((await world.settled(after.lock('job'), 12_000)).token).toBeGreaterThan(token);
});

it('refuses invalid arguments and foreign rows', async () => {
  const { world, bytes } = await embedded();
  const refusals: [() => Promise<unknown>, RegExp][] = [
    [() => bytes.lock(''), /1 to 1024 bytes/],
    [() => bytes.lock('é'.repeat(513)), /1 to 1024 bytes/],
    [() => bytes.tryLock('\ud800'), /well-formed string/],
    [() => bytes.lock('job', { ttlMs: 99 }), /ttlMs must be/],
    [() => bytes.lock('job', { ttl: 1000 } as object), /unknown name "ttl"/],
    [() => bytes.lock('job', { signal: {} as AbortSignal }), /AbortSignal/],
    [() => bytes.election('job').campaign(7 as unknown as string), /must be a string/],
    [() => bytes.election('job').campaign('v'.repeat(65_537)), /more than 65536 bytes/],
    [async () => (await bytes.lock('job')).transaction(() => 0, { isolation: 'snapshot' } as object), /unknown name/],
  ];
  for (const [call, message] of refusals) await expect(world.settled(call())).rejects.toThrow(message);
  for (const value of ['text', 'null', '{"token":-1,"ticket":0}']) {
    await world.settled(bytes.put(keyOf('taken', 'h'), value, LOCK_ROWS));
    await expect(world.settled(bytes.lock('taken'))).rejects.toMatchObject({
      code: 'NOKV_ENCODING',
    });
  }
});
