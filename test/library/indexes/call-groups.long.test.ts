/**
 * The runs in which an embedded database queues its writes to defined collections. test/conformance has the guarantees
 * that they keep.
 */

import { describe, expect, it } from 'vitest';
import type { NokvError } from '../../../src/base/errors.js';
import { VERSIONS } from '../../../src/base/features.js';
import { MIB } from '../../../src/base/limits.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { CollectionWriteQueue } from '../../../src/library/indexes/cluster/collection-write-queue.js';
import type { DefinedRows } from '../../../src/library/indexes/defined-rows.js';
import { markCollection } from '../../../src/library/indexes/tools/tools.js';
import { WRITE_NAMES, writeOf } from '../../../src/library/indexes/write/writes.js';
import type { Database } from '../../../src/library/types/database.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { LocalMachine } from '../multi-process/local-machine.js';
import { killOwner } from '../multi-process/owner-death.js';
import {
  CITY,
  defineUsers,
  EMAIL,
  ENCODINGS,
  expectIndexesToMatch,
  keyAt,
  putUsers,
  storedKey,
  type User,
  userAt,
} from './fixture.js';

const { oldest, newest } = VERSIONS.member;
const codesOf = (calls: Promise<unknown>[]) =>
  Promise.all(
    calls.map((call) =>
      call.then(
        () => 'ok',
        (error: unknown) => (error as NokvError).code,
      ),
    ),
  );
const range = (length: number) => Array.from({ length }, (_, i) => i);

async function join(machine: LocalMachine, options: object) {
  const program = machine.start();
  const db = (await openBytes(program.env, '/db', options)) as unknown as Database &
    Pick<Db, 'flush' | 'settle' | 'parts'>;
  const users = await defineUsers(db);
  await users.index('email', EMAIL);
  await users.index('city', CITY);
  const events = await db.define<string, User>('events', ENCODINGS);
  return { machine, program, db, users, events, plain: db.collection('plain', ENCODINGS) };
}

/** `version` is that of the owner's protocol, or undefined for one process. */
function start(version?: number, options: object = {}) {
  const machine = Object.assign(new LocalMachine(), { version });
  return join(machine, { multiProcess: version !== undefined, ...options });
}

describe.each([
  ['one process', undefined],
  ['a member', newest],
  ['a member with an owner of the previous release', oldest],
])('%s', (_name, version) => {
  it('gives each call of a mixed run its own result, in the order of the calls', async () => {
    const { db, users, events, plain } = await start(version);
    const again = await defineUsers(db);
    const unmet = users.put('z', {}, { ifValue: {} });
    const codes = await codesOf([
      unmet,
      users.put('a', { email: 'x' }),
      plain.put('p', 1),
      again.put('b', { email: 'x' }),
      events.put('e', {}),
      plain.add('p', 1),
      users.batch([]),
      again.del('a'),
      users.put('b', { email: 'x' }),
    ]);
    expect(codes.join(' ')).toBe('NOKV_CONFLICT ok ok NOKV_DUPLICATE ok ok ok ok ok');
    await expect(unmet).rejects.toMatchObject({ userKey: 'z', collection: 'users' });
    const rows = await Promise.all([events.getEntry('e'), plain.getEntry('p'), users.getEntry('b')]);
    expect(rows.toSorted((a, b) => a!.version - b!.version).map((row) => row!.value)).toEqual([{}, 2, { email: 'x' }]);
    await expectIndexesToMatch(users);
  });

  it('fails only the calls of a collection whose definition is gone', async () => {
    const { db, users, events, plain } = await start(version);
    await db.del(storedKey(['events', '\0z'], 'def'));
    const calls = [events.put('a', {}), plain.put('a', 1), users.put('a', {}), events.del('a')];
    expect(await codesOf(calls)).toEqual(['NOKV_NOT_FOUND', 'ok', 'ok', 'NOKV_NOT_FOUND']);
  });

  it.each(['os', 'disk'])('reads a separated value that is not visible yet, with durability %s', async (durability) => {
    const { users, plain } = await start(version, { valueThreshold: 64, durability });
    const email = (i: number) => String(i).repeat(200);
    await Promise.all(range(5).flatMap((i) => [users.put('a', { email: email(i) }), plain.add('n', 1)]));
    await expectIndexesToMatch(users);
  });

  it('checks a stale unique index against the rows that are not visible yet', async () => {
    const { db, users, plain } = await start(version, { durability: 'disk' });
    await users.put('a', { email: 'x' });
    await markCollection(db, ['users']);
    const apart = (call: Promise<void>) => Promise.all([call, plain.add('n', 1)]);
    const calls = [
      apart(users.put('a', { email: 'y' })),
      apart(users.put('b', { email: 'y' })),
      apart(users.put('c', { email: 'x' })),
      db.clear({ prefix: storedKey(['users', '\0r'], 'a') }),
      users.put('d', { email: 'y' }),
    ];
    expect(await codesOf(calls)).toEqual(['ok', 'NOKV_DUPLICATE', 'ok', 'ok', 'ok']);
  });

  it('renews a lock ahead of a burst of alternating puts', async () => {
    const { machine, db, events, plain } = await start(version);
    const lock = await db.lock('job', { ttlMs: 3000 });
    let done = 0;
    const burst = range(12_000).map((i) => (i % 2 ? plain : events).put(keyAt(i), {}).then(() => done++));
    // A row takes 0.3 ms, so the burst outlasts the lease.
    for (let timed = 0; timed < burst.length; await machine.clock.nextTurn()) {
      machine.clock.advance(Math.floor(0.3 * (done - timed)));
      timed = done;
    }
    await machine.quiet();
    expect(lock.signal.aborted).toBe(false);
  });

  it('holds back only the calls that depend on a clear', async () => {
    const { db, users, events } = await start(version);
    await putUsers(events, 4000);
    const ended: string[] = [];
    const calls = {
      clear: events.clear({ prefix: 'u' }),
      outside: events.put('v', {}),
      lock: db.lock('job'),
      inside: events.put(keyAt(3999), {}, { ifAbsent: true }),
      behind: events.put('w', {}),
      transaction: users.transaction((txn) => txn.in(events).put(keyAt(3998), {})),
    };
    await Promise.all(Object.entries(calls).map(([name, call]) => call.then(() => ended.push(name))));
    expect(ended.slice(0, 2).sort()).toEqual(['lock', 'outside']);
    expect((await events.page()).rows.map(({ key }) => key)).toEqual([keyAt(3998), keyAt(3999), 'v', 'w']);
  });

  it('runs the function of a transaction without retries only once, after a clear', async () => {
    const { users, events } = await start(version);
    await putUsers(events, 500);
    const seen: boolean[] = [];
    await Promise.all([
      events.clear(),
      users.transaction(async (txn) => seen.push(await txn.in(events).has(keyAt(499))), {
        retries: 0,
      }),
    ]);
    expect(seen).toEqual([false]);
  });

  it.each([true, false])("waits for a clear in a function's own commit to disk (awaited: %s)", async (isAwaited) => {
    const { events, plain } = await start(version);
    await putUsers(events, 2000);
    const clearing = events.clear();
    await plain.transaction((txn) => {
      txn.put('done', 1);
      const committed = txn.commit({ durability: 'disk' });
      return isAwaited ? committed : undefined;
    });
    expect(await events.count()).toBe(0);
    await clearing;
  });

  it('lets a put take a unique value that an earlier clear frees, and closes after both', async () => {
    const { machine, db, users } = await start(version);
    await Promise.all([
      putUsers(users, 500),
      users.clear({ prefix: 'u' }, { durability: 'disk' }),
      users.put('v', userAt(499)),
      users.clear({ prefix: 'v' }),
      users.put('w', userAt(499), { durability: 'disk' }),
      db.close(),
    ]);
    expect((await (await join(machine, {})).users.page()).rows).toEqual([{ key: 'w', value: userAt(499) }]);
  });

  it.each([false, true])(
    'commits at close a transaction that waits only for a put (awaited: %s)',
    async (isAwaited) => {
      // Under 'disk', the transactions begin during the sync of the put, and so no longer wait when it resolves.
      const { machine, db, users } = await start(version, isAwaited ? { durability: 'os' } : {});
      const put = users.put('a', userAt(0));
      const codes = codesOf([
        users.transaction(async (txn) => {
          if ((await txn.get('a')) !== undefined) txn.put('b', userAt(1));
        }),
        users.transaction(async (txn) => {
          txn.put('c', userAt(2));
          await db.close();
        }),
      ]);
      if (isAwaited) await put;
      await db.close();
      expect(await codes).toEqual(['ok', 'NOKV_TXN_DONE']);
      expect(await (await join(machine, {})).users.count()).toBe(2);
    },
  );

  it('deletes on a full disk, although puts of the same run fail', async () => {
    const { machine, users, plain } = await start(version);
    await Promise.all([putUsers(users, 2), plain.put('p', 1)]);
    machine.fs.setCapacity(4 * MIB);
    await expect(machine.settled(plain.put('large', 'x'.repeat(17 * MIB)))).rejects.toThrow();
    machine.fs.setCapacity(4 * MIB - machine.fs.freeBytes('/db')! + MIB / 4);
    const calls = [users.del(keyAt(0)), users.put('b', {}), plain.del('p'), plain.put('q', 1)];
    expect(await machine.settled(codesOf(calls))).toEqual(['ok', 'NOKV_NO_SPACE', 'ok', 'NOKV_NO_SPACE']);
    await expectIndexesToMatch(users);
  });
});

describe('the write queue', () => {
  it.each(['flush', 'settle'] as const)('lets %s pass no pause, and counts no stall for it', async (call) => {
    const { db, events } = await start();
    const burst = range(6000).map((i) => events.put(keyAt(i), {}));
    await db[call]();
    expect([events.has(keyAt(5999)), db.parts.writeQueueOrThrow('test').counters.stalls]).toEqual([true, 0]);
    await Promise.all(burst);
  });

  it('derives a run again if a group that it has read fails', async () => {
    const options = { valueThreshold: 64, valueLogFileBytes: 65_536, compression: 'none' } as const;
    const { machine, users, plain } = await start(undefined, options);
    await plain.put('earlier', 'e'.repeat(200));
    const first = [users.put('a', { email: 'x' }), plain.add('n', 1), plain.put('large', 'l'.repeat(70_000))];
    machine.fs.injectFault({ errno: 'EIO', times: 1 });
    // The value-log segment is full, so the open group is written after the run has read its row.
    const second = [users.put('a', { email: 'x' }), users.del('b')];
    expect(await codesOf([...first, ...second])).toEqual(['NOKV_IO', 'NOKV_IO', 'NOKV_IO', 'ok', 'ok']);
    await expectIndexesToMatch(users);
  });
});

it.each([
  [newest, newest],
  [newest, oldest],
  [oldest, newest],
])('runs keep their results and their order if an owner of version %i yields to one of %i', async (before, after) => {
  const { machine, program: host } = await start(before);
  const { program, users, plain } = await join(machine, { multiProcess: true });
  const round = (i: number) => [
    users.put(keyAt(i), { email: 'x' }, { ifAbsent: true }),
    users.put('rival', { email: 'x' }),
    plain.put('n', 10 * i),
    users.put(keyAt(i), {}),
    plain.add('n', 1),
  ];
  program.end!.isDeaf = true;
  const unanswered = codesOf(round(1));
  await machine.quiet();
  program.end!.other.isDeaf = true;
  const unread = codesOf([...round(2), ...round(3)]);
  await machine.quiet();
  machine.version = after;
  await killOwner(machine, host, [host, program]);
  const codes = (await machine.settled(Promise.all([unanswered, unread]))).flat();
  expect(codes).toEqual(range(3).flatMap(() => ['ok', 'NOKV_DUPLICATE', 'ok', 'ok', 'ok']));
  expect(plain.get('n')).toBe(31);
  await expectIndexesToMatch(users);
});

it('the queue of a cluster client refuses only the calls that would exhaust the memory', async () => {
  const { program, events } = await start();
  Object.assign(program.env.host, {
    memory: { heapBytes: 66 * MIB, oldHeapBytes: 18 * MIB, totalBytes: 8 * MIB },
  });
  const [{ keys }, queue] = [events as unknown as DefinedRows, new CollectionWriteQueue()];
  const accepted = async (count: number, value: string) => {
    const put = async (i: number) => queue.write(keys, [writeOf(keys, keyAt(i), value, undefined, WRITE_NAMES.put)]);
    const codes = await codesOf(range(count).map(put));
    expect(new Set(codes)).toEqual(new Set(['ok', 'NOKV_BUSY']));
    return codes.indexOf('NOKV_BUSY');
  };
  expect(await accepted(3000, '')).toBeGreaterThan(2000);
  expect(await accepted(10, 'x'.repeat(MIB))).toBe(6);
});
