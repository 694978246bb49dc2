import { describe, expect, test } from 'vitest';
import type { OpenOptions } from '../../../src/engine/options.js';
import { SILENCE_MS_MAX } from '../../../src/library/multi-process/protocol.js';
import { PROOF_MS } from '../../../src/library/multi-process/receipts.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { definePeople } from '../../../src/tools/sim/scenarios/members/defined-rounds.js';
import { filesBelow, rowsOf, text, TINY } from '../../engine/db-fixture.js';
import { LocalMachine } from './local-machine.js';

async function members(count: number, options: OpenOptions = {}) {
  const machine = new LocalMachine();
  const all = [];
  for (let i = 0; i < count; i++) all.push(await machine.open(options));
  return { machine, all };
}

function track(promise: Promise<unknown>): { isDone: boolean } {
  const state = { isDone: false };
  void promise.then(() => (state.isDone = true));
  return state;
}

/**
 * Starts a transaction that loses its first attempt to `rival`, and runs `inTurn` in its second one, which has reserved
 * the key "hot".
 */
function contended(db: Db, rival: Db, inTurn: () => Promise<unknown>) {
  let attempts = 0;
  const done = db.transaction(async (txn) => {
    txn.put('hot', `${text(txn.get('hot'))}+txn`);
    await Promise.resolve();
    await (++attempts === 1 ? rival.put('hot', 'rival') : inTurn());
  });
  return { done, attempts: () => attempts };
}

describe('a member that is stopped in the middle of a transaction', () => {
  test('stalls only the writes of its keys, and the later writes of their members', async () => {
    const { machine, all } = await members(3);
    const [stopped, stalled, free] = all.map(({ db }) => db) as [Db, Db, Db];
    const { attempts } = contended(stopped, free, () => new Promise(() => undefined));
    await machine.quiet();
    expect(attempts()).toBe(2);

    const hot = stalled.put('hot', 'stalled');
    await machine.quiet();
    const writes = [hot, stalled.put('later', '1'), free.put('other', '1')].map(track);
    await machine.quiet();
    expect(writes.map(({ isDone }) => isDone)).toEqual([false, false, true]);
    expect(rowsOf(free.scan())).toEqual(['hot=rival', 'other=1']);

    await machine.settled(hot);
    expect(rowsOf(free.scan())).toEqual(['hot=stalled', 'later=1', 'other=1']);
  });

  test('stalls nothing once its connection has closed', async () => {
    const { machine, all } = await members(2);
    contended(all[1]!.db, all[0]!.db, () => new Promise(() => undefined));
    await machine.quiet();
    const write = track(all[0]!.db.put('hot', 'stalled'));
    await machine.quiet();
    expect(write.isDone).toBe(false);
    all[1]!.end!.destroy();
    await machine.quiet();
    expect(write.isDone).toBe(true);
  });
});

test('a transaction commits although its function awaits a write that its own turn stalls', async () => {
  const { machine, all } = await members(2);
  const [db, rival] = all.map(({ db }) => db) as [Db, Db];
  let stalled: Promise<void> | undefined;
  const { done } = contended(db, rival, () => {
    stalled ??= db.put('hot', 'own');
    return db.add('audits', 1);
  });
  await machine.settled(done);
  await stalled;
  expect(text(rival.get('hot'))).toBe('own+txn');
});

describe('a write whose response is lost', () => {
  async function withLostResponses<T>(write: (db: Db) => Promise<T>, jumpMs = 0) {
    const { machine, all } = await members(2);
    const { db, end } = all[1]!;
    end!.isDeaf = true;
    const result = write(db);
    await machine.quiet();
    machine.clock.jumpWall(jumpMs);
    await machine.settled(all[0]!.db.close());
    end!.destroy();
    return { db, result: await machine.settled(result) };
  }

  test('is answered from its receipt, and not applied again', async () => {
    const { db, result } = await withLostResponses((db) => Promise.all([db.add('n', 1), db.add('n', 10)]));
    expect([result, await db.add('n', 0)]).toEqual([[1, 11], 11]);
  });

  test('is not applied again if its member reconnects while it waits for its sync', async () => {
    const { machine, all } = await members(2, { durability: 'disk' });
    const member = all[1]!;
    const broken = member.end!;
    machine.fs.syncMode = 'manual';
    const sum = member.db.add('n', 1);
    await machine.quiet();
    expect(machine.fs.pendingSyncs).not.toHaveLength(0);

    broken.destroy();
    await machine.quiet();
    expect(member.end).not.toBe(broken);
    machine.fs.syncMode = 'microtask';
    machine.fs.completeSyncs();
    expect([await machine.settled(sum), await member.db.add('n', 0)]).toEqual([1, 1]);
  });

  test('stays refused, although a later write has made its condition true', async () => {
    const { db, result } = await withLostResponses((db) =>
      Promise.all([db.put('a', 'second', { ifValue: 'first' }).catch((error: unknown) => error), db.put('a', 'first')]),
    );
    expect([result[0], text(db.get('a'))]).toMatchObject([{ code: 'NOKV_CONFLICT' }, 'first']);
  });

  test('has the outcome "unknown" if its receipt may have expired', async () => {
    const { db, result } = await withLostResponses(
      (db) => db.add('n', 1).catch((error: unknown) => error),
      3 * PROOF_MS,
    );
    expect(result).toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'unknown' });
    expect(await db.add('n', 0)).toBe(1);
  });
});

test('a write fails when the owner is silent, and applies before any later write or never', async () => {
  const { machine, all } = await members(2);
  const { db, end } = all[1]!;
  end!.isDeaf = end!.other.isDeaf = true;
  const startMs = machine.clock.monotonicMs();
  await expect(machine.settled(db.put('a', 'first'), 100)).rejects.toMatchObject({
    code: 'NOKV_TIMEOUT',
    outcome: 'unknown',
  });
  expect(machine.clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(SILENCE_MS_MAX - 100);
  expect(all[1]!.isKeptAlive).toBe(false);

  const later = db.put('a', 'second');
  end!.isDeaf = end!.other.isDeaf = false;
  end!.other.deliverSoon();
  await later;
  expect(text(db.get('a'))).toBe('second');
});

test('a member keeps its process alive only while a caller waits', async () => {
  const { machine, all } = await members(1);
  const member = all[0]!;
  expect(member.isKeptAlive).toBe(false);
  member.end!.isDeaf = true;
  const put = member.db.put('a', '1');
  await machine.quiet();
  expect(member.isKeptAlive).toBe(true);
  member.end!.isDeaf = false;
  member.end!.deliverSoon();
  await put;
  await machine.quiet();
  expect(member.isKeptAlive).toBe(false);
});

describe('members whose options disagree', () => {
  test("a member gets the durability 'disk' from an owner that has not asked for it", async () => {
    const machine = new LocalMachine();
    const host = await machine.open({ durability: 'os' });
    const { db } = await machine.open({ durability: 'disk' });
    await db.put('synced', '1');
    await host.db.put('unsynced', '1');
    const after = await new LocalMachine(machine.fs.crashClone(LOSE_UNSYNCED)).open();
    expect(rowsOf(after.db.scan())).toEqual(['synced=1']);
  });

  test("the owner's other options apply, and the member logs each difference", async () => {
    const machine = new LocalMachine();
    await machine.open({ compression: 'none', blockBytes: 8192 });
    const { env } = await machine.open({ blockBytes: 4096, cacheBytes: 1 << 20 });
    const warnings = env.log.of('the owner of the database uses another option');
    expect(warnings.map(({ fields }) => fields)).toMatchObject([
      { option: 'blockBytes', wanted: '4096', used: '8192' },
    ]);
  });
});

test.each([
  [0, 0],
  [1, 31_000],
])('beside %i other members, the values of deleted rows can be freed after %i ms', async (others, ms) => {
  const machine = new LocalMachine();
  const { db, env } = await machine.open(TINY);
  if (others > 0) await machine.open(TINY);
  for (let i = 0; i < 40; i++) await db.put(`key${i}`, Buffer.alloc(20_000, i));
  await db.clear();
  await machine.settled(db.compact());
  await machine.clock.run(ms);
  if (ms > 0) await machine.settled(db.collectValueLog());
  const segments = filesBelow(env.fs, '/db').filter((path) => path.endsWith('.vlog'));
  expect(segments.length).toBeLessThanOrEqual(1);
});

test.each([false, true])('compact keeps the history for a new watch (takeover: %s)', async (isNew) => {
  const machine = new LocalMachine();
  const host = await machine.open(TINY);
  const [{ db }, other] = [await machine.open(TINY), await machine.open(TINY)];
  const ends = [other.end!, other.end!.other];
  for (const end of ends) end.isDeaf = true;
  const watch = other.db.watch();
  if (isNew) await machine.settled(host.db.close().then(() => db.sync()));
  for (let i = 0; i < 40; i++) await db.put(`key${i}`, Buffer.alloc(20_000, i));
  await db.clear();
  await machine.settled(db.compact());
  for (const end of ends) {
    end.isDeaf = false;
    end.deliverSoon();
  }
  expect((await machine.settled(watch.next())).value).toMatchObject({
    key: new TextEncoder().encode('key0'),
  });
});

test('a takeover repeats the write before a defined write, and the defined write', async () => {
  const machine = new LocalMachine();
  const [host, { db, end }] = [await machine.open(), await machine.open()];
  const people = await machine.settled(definePeople(db));
  end!.other.isDeaf = true;
  const writes = [db.add('n', 1), people.put('a', { email: 'a@x', call: 1 })].map(track);
  await machine.quiet();
  await machine.settled(host.db.close());
  await machine.settled(machine.clock.sleep(2000), 100);
  expect(writes).toEqual([{ isDone: true }, { isDone: true }]);
});

describe('a defined write that has timed out', () => {
  const person = (key: string, call = 1) => ({ email: `${key}@x`, call });

  async function timedOutPut() {
    const machine = new LocalMachine();
    const [host, { db, end }] = [await machine.open(), await machine.open()];
    const people = await machine.settled(definePeople(db));
    await people.index('email', { fields: ['email'], unique: true });
    await people.put('a', person('old'));
    end!.isDeaf = end!.other.isDeaf = true;
    const put = machine.settled(people.put('a', person('a')), 500);
    await expect(put).rejects.toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'unknown' });
    const resume = async (): Promise<void> => {
      await machine.quiet();
      end!.isDeaf = end!.other.isDeaf = false;
      end!.other.deliverSoon();
      await machine.quiet();
    };
    return { machine, host, db, people, resume };
  }

  test('frees its unique value before a later put takes it', async () => {
    const { people, resume } = await timedOutPut();
    await Promise.all([people.put('b', person('old')), resume()]);
    expect(people.get('b')).toEqual(person('old'));
  });

  test('applies before a later plain write, although it waits for a turn', async () => {
    const { machine, host, db, people, resume } = await timedOutPut();
    const others = await machine.settled(definePeople(host.db));
    const later = db.put('done', '1').then(() => people.get('a'));
    let attempts = 0;
    await others.transaction(async (txn) => {
      txn.get('a');
      txn.put('b', person('b'));
      await Promise.resolve();
      await (attempts++ === 0 ? others.put('b', person('b', 2)) : resume());
    });
    expect(await later).toEqual(person('a'));
  });
});
