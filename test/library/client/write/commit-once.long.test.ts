/** A write to several regions is atomic and runs once, whichever reply is lost and whichever node starts first. */

import { describe, expect, it } from 'vitest';
import { hasCode, type NokvError } from '../../../../src/base/errors.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import type { ClusterClient, ClusterTransaction } from '../../../../src/library/client/index.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { rejectionOf } from '../../../support/outcomes.js';
import { FOUR_REGIONS, type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { inDoubt, intercept, isCommitOf, refusal } from '../support/intercept.js';

async function countUp(txn: ClusterTransaction, keys: readonly string[]): Promise<void> {
  const values = await txn.getMany(keys);
  keys.forEach((key, i) => txn.put(key, String(Number(text(values[i]) ?? 0) + 1)));
}

const read = async (world: SimulatedCluster, db: ClusterClient, keys: readonly string[]) =>
  (await world.settled(db.getMany(keys))).map(text);

const failureOf = (promise: Promise<unknown>) => rejectionOf(promise) as Promise<NokvError | undefined>;

describe('a commit whose reply is lost', () => {
  it.each([
    { keys: ['a', 'z'], next: 'NOKV_EPOCH' },
    { keys: ['a', 'z'], next: 'NOKV_CONFLICT' },
    { keys: ['a', 'b'], next: 'NOKV_EPOCH' },
    { keys: ['a', 'b'], next: 'NOKV_CONFLICT' },
  ] as const)('stays in doubt when $next follows, keys $keys', async ({ keys, next }) => {
    const world = await startCluster({ cuts: FOUR_REGIONS });
    const db = await world.connect({ timeoutMs: 3_000 });
    await read(world, db, keys);
    let commits = 0;
    const heal = intercept(async (call, handle) => {
      const isWrite = call.kind === 'write' && text(call.operations[0]?.key) === 'a';
      if (!isWrite && !isCommitOf(call, 'a')) return handle();
      if (commits > 0) return refusal(next);
      const answer = await handle();
      if (answer.outcome !== 'done') return answer;
      commits++;
      return inDoubt();
    });
    let runs = 0;
    const counting = db.transaction((txn) => (runs++, countUp(txn, keys)));
    const error = await world.settled(failureOf(counting));
    await world.pass(200);
    heal();
    expect([error?.code, error?.outcome, runs]).toEqual(['NOKV_TIMEOUT', 'unknown', 1]);
    expect(hasCode(error, 'NOKV_CONFLICT')).toBe(false);
    expect(await read(world, db, keys)).toEqual(['1', '1']);
  });
});

it('rolls back no secondary before the primary has recorded the rollback', async () => {
  const world = await startCluster({ seed: 2, cuts: FOUR_REGIONS });
  const db = await world.connect();
  await world.settled(db.put('b', 'there'));
  const rolledBack: (string | undefined)[] = [];
  intercept((call, handle) => {
    if (call.kind !== 'resolve' || call.step !== 'roll-back') return handle();
    rolledBack.push(text(call.key));
    return refusal('NOKV_REFUSED');
  });
  const rows = [
    { type: 'put', key: 'b', value: 'new', ifAbsent: true },
    { type: 'put', key: 'z', value: 'new' },
  ] as const;
  expect((await world.settled(failureOf(db.batch(rows))))?.code).toBe('NOKV_CONFLICT');
  await world.pass(500);
  expect(rolledBack).toEqual(['b']);
});

it('counts once when the stores restart before PD, and keeps its watchers', async () => {
  const world = await startCluster({ seed: 3, cuts: FOUR_REGIONS });
  const db = await world.connect({ timeoutMs: 60_000 });
  const watcher = db.watch()[Symbol.asyncIterator]();
  const changes = (async () => [await watcher.next(), await watcher.next()])();
  await world.pass(1_000);
  let isDown = false;
  intercept(async (call, handle) => {
    const answer = await handle();
    if (isDown || !isCommitOf(call, 'a') || answer.outcome !== 'done') return answer;
    isDown = true;
    return new Promise(() => undefined);
  });
  const counting = db.transaction((txn) => countUp(txn, ['a', 'z']));
  await world.until(() => isDown);
  for (const node of ['pd', 1, 2, 3] as const) world.kill(node);
  await world.restart(1, 2, 3);
  await world.settled(counting);
  expect(text(await world.settled(db.get('z')))).toBe('1');
  await world.restart('pd');
  expect(await read(world, db, ['a', 'z'])).toEqual(['1', '1']);
  const keys = (await world.settled(changes)).map(({ value }) => value && 'key' in value && text(value.key));
  expect(keys).toEqual(['a', 'z']);
});

it('releases its locks while PD is away, and commits when PD is back', async () => {
  const world = await startCluster({ seed: 4, cuts: FOUR_REGIONS });
  const [db, other] = [await world.connect({ timeoutMs: 30_000 }), await world.connect({ timeoutMs: 3_000 })];
  await read(world, other, ['a', 'z']);
  let isAway = false;
  intercept((call, handle) => {
    if (call.kind === 'prewrite' && !isAway) world.kill('pd');
    isAway ||= call.kind === 'prewrite';
    return handle();
  });
  const writing = db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'new' })));
  await world.until(() => world.oldestLock() > 0);
  expect(await world.settled(other.get('a'))).toBeUndefined();
  expect(await world.settled(other.get('z'))).toBeUndefined();
  await world.restart('pd');
  await world.settled(writing);
  expect(await read(world, db, ['a', 'z'])).toEqual(['new', 'new']);
});

it('clears the ranges of several regions together or not at all', async () => {
  const world = await startCluster({ seed: 5, cuts: FOUR_REGIONS });
  const db = await world.connect();
  await world.settled(db.batch(['b', 'h'].map((key) => ({ type: 'put', key, value: 'there' }))));
  await read(world, db, ['b', 'h']);
  const { calls } = await world.settled(reachCluster(world.clientEnv(), world.addresses, {}));
  const clears = [{ family: FAMILY_DEFAULT, start: Buffer.from('a'), end: Buffer.from('k') }];
  const clear = { kind: 'write', conditions: [], operations: [], clears } as const;
  const heal = intercept((call, handle) => {
    const isSecond = 'clears' in call && text(call.clears?.[0]?.start) === 'g';
    return isSecond ? refusal('NOKV_REFUSED') : handle();
  });
  expect((await world.settled(failureOf(calls.run('clear', clear, 0))))?.outcome).toBe('none');
  heal();
  expect(await read(world, db, ['b', 'h'])).toEqual(['there', 'there']);
  await world.settled(calls.run('clear', clear, 0));
  expect(await read(world, db, ['b', 'h'])).toEqual([undefined, undefined]);
});

it('names the read that another open transaction has locked', async () => {
  const world = await startCluster({ seed: 6, cuts: FOUR_REGIONS });
  const [db, other] = [await world.connect(), await world.connect()];
  const txn = db.begin({ isolation: 'serializable' });
  await world.settled(txn.getMany(['h', 'i']));
  intercept((call, handle) => (isCommitOf(call, 'i') ? new Promise(() => undefined) : handle()));
  void failureOf(other.batch(['i', 'u'].map((key) => ({ type: 'put', key, value: 'new' }))));
  await world.pass(500);
  txn.put('a', 'new');
  const error = await world.settled(failureOf(txn.commit()));
  expect(error?.details).toMatchObject({ reason: 'read', key: 'i' });
});

it('does not commit a secondary again when a copy of its prewrite arrives late', async () => {
  const world = await startCluster({ seed: 7, cuts: FOUR_REGIONS });
  const db = await world.connect();
  await read(world, db, ['a', 'z']);
  let late: (() => Promise<unknown>) | undefined;
  intercept((call, handle) => {
    if (late !== undefined || call.kind !== 'prewrite' || text(call.operations[0]?.key) !== 'z') return handle();
    late = handle;
    return inDoubt();
  });
  await world.settled(db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'v', ttlMs: 1_000 }))));
  await world.pass(2_000);
  await world.settled(late!());
  expect(world.oldestLock()).toBeGreaterThan(0);
  expect(await read(world, db, ['a', 'z'])).toEqual([undefined, undefined]);
});

it('ends a read at its own deadline while a later read resolves the same lock', async () => {
  const world = await startCluster({ seed: 8, cuts: FOUR_REGIONS });
  const [writer, db] = [await world.connect(), await world.connect({ timeoutMs: 2_000 })];
  await read(world, writer, ['a', 'z']);
  let isDown = false;
  intercept((call, handle) => {
    if (isCommitOf(call, 'a')) return new Promise(() => undefined);
    return isDown && call.kind === 'resolve' ? refusal('NOKV_BUSY', { isRetryable: true }) : handle();
  });
  void failureOf(writer.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'v' }))));
  await world.pass(100);
  let error: NokvError | undefined;
  void failureOf(db.get('z')).then((failure) => (error = failure));
  await world.pass(1_800);
  isDown = true;
  void failureOf(db.get('z'));
  await world.pass(400);
  expect(error?.code).toBe('NOKV_TIMEOUT');
});

it('commits although every timestamp takes longer than the first attempt waits', async () => {
  const world = await startCluster({ seed: 9, cuts: FOUR_REGIONS });
  const db = await world.connect();
  await read(world, db, ['a', 'z']);
  intercept(async (call, handle) => {
    if (call.kind === 'timestamp') await world.nap(1_100);
    return handle();
  });
  await world.settled(db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'v' }))));
  expect(await read(world, db, ['a', 'z'])).toEqual(['v', 'v']);
});

describe('a write that clears several regions', () => {
  const clears = [{ family: FAMILY_DEFAULT, start: Buffer.from('a'), end: Buffer.from('k') }];
  const clear = { kind: 'write', conditions: [], operations: [], clears } as const;
  const pair = (i: number) => [`b${i}`, `h${i}`].map((key) => ({ type: 'put', key, value: 'x' }) as const);

  async function start(seed: number, timeoutMs = 10_000) {
    const world = await startCluster({ seed, cuts: FOUR_REGIONS });
    const db = await world.connect();
    await world.settled(db.batch(pair(0)));
    const reaching = reachCluster(world.clientEnv(), world.addresses, { timeoutMs });
    const { calls } = await world.settled(reaching);
    return { world, db, calls };
  }

  /** Runs `between` once, after the first region has prewritten the clear and before the second does. */
  function betweenPrewrites(between: () => Promise<unknown>): void {
    let prewritten = (): void => undefined;
    const first = new Promise<void>((resolve) => (prewritten = resolve));
    let done: Promise<unknown> | undefined;
    intercept(async (call, handle) => {
      const from = call.kind === 'prewrite' ? text(call.clears?.[0]?.start) : undefined;
      if (from === 'a') await (done ??= first.then(between));
      const answer = await handle();
      if (from === 'g' && answer.outcome === 'done') prewritten();
      return answer;
    });
  }

  it.each([false, true])('tears no concurrent batch; leader restarts: %s', async (restarts) => {
    const { world, db, calls } = await start(11);
    let batch = Promise.resolve();
    betweenPrewrites(async () => {
      if (restarts) {
        const leads = (peer: Peer) => peer.regionId === 2 && peer.isLeader;
        const [id] = [...world.nodes].find(([, { store }]) => [...store.peers].some(leads))!;
        world.kill(id);
        await world.startStore(id);
      }
      batch = db.batch(pair(1));
      await Promise.race([batch, world.nap(1_500)]);
    });
    await world.settled(calls.run('clear', clear, 0));
    await world.settled(batch);
    const [b0, h0, b1, h1] = await read(world, db, ['b0', 'h0', 'b1', 'h1']);
    expect([b0, h0, b1]).toEqual([undefined, undefined, h1]);
  });

  it('is not starved by a stream of inserts', async () => {
    const { world, db, calls } = await start(12, 200);
    let isOver = false;
    const inserting = [0, 1, 2, 3].map(async (writer) => {
      for (let i = 0; !isOver; i++) await db.put(`${writer % 2 === 0 ? 'c' : 'j'}${writer}-${i}`, 'x');
    });
    let rollbacks = 0;
    intercept((call, handle) => {
      if (call.kind === 'resolve' && call.step === 'roll-back') rollbacks++;
      return handle();
    });
    await world.pass(20);
    await world.settled(calls.run('clear', clear, 0));
    isOver = true;
    await world.settled(Promise.all(inserting));
    expect([rollbacks, ...(await read(world, db, ['b0', 'h0']))]).toEqual([0, undefined, undefined]);
  });
});
