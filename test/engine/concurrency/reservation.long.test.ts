/**
 * Managed transactions that await I/O reserve their keys against writers that do not wait in line. All times are
 * simulated.
 */

import { describe, expect, it, vi } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { Db } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import type { Transaction } from '../../../src/engine/txn/transaction.js';
import { patiently } from '../../crash/patience.js';
import { seeds } from '../../support/depth.js';
import { killAndReopen, type OpenedDb, openSim, reopen, rowsOf, text, TINY } from '../db-fixture.js';

const IO_MS = 100;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const times = <T>(count: number, run: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, i) => run(i)));
const numberAt = (reads: Db | Transaction, key: string): number => Number(text(reads.get(key)) ?? 0);
const jobKey = (i: number): string => `job:${String(i).padStart(3, '0')}`;

/** Runs `work` while `write` is called every 10 ms, and returns the longest time that a write took. */
async function beside(
  { env: { clock } }: OpenedDb,
  write: () => Promise<unknown>,
  work: () => Promise<unknown>,
): Promise<number> {
  let [isDone, longestMs] = [false, 0];
  const writing = async (): Promise<void> => {
    while (!isDone) {
      await clock.sleep(10);
      const startMs = clock.monotonicMs();
      await write();
      longestMs = Math.max(longestMs, clock.monotonicMs() - startMs);
    }
  };
  const working = work().finally(() => (isDone = true));
  await patiently(clock, 'the work', Promise.all([writing(), working]));
  return longestMs;
}

interface Holder {
  /** Lets the function return, and resolves after the commit. */
  finish(): Promise<void>;
}

/**
 * Makes a transaction lose once on `key`, and resolves while its last attempt holds the reservation. `body` runs in
 * both attempts.
 */
async function hold(
  db: Db,
  key: string,
  body: (txn: Transaction, isRetry: boolean) => unknown = (txn) => txn.put(key, 'holder'),
): Promise<Holder> {
  let [attempts, proceed, onHolding] = [0, (): void => undefined, (): void => undefined];
  const holding = new Promise<void>((resolve) => (onHolding = resolve));
  const fn = async (txn: Transaction): Promise<void> => {
    txn.get(key);
    body(txn, attempts > 0);
    await Promise.resolve();
    if (attempts++ === 0) return db.put(key, 'rival');
    onHolding();
    await new Promise<void>((resolve) => (proceed = resolve));
  };
  const running = db.transaction(fn, { retries: 1 });
  await holding;
  return { finish: () => (proceed(), running) };
}

async function isPending(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => false), turn().then(() => true)]);
}

describe.each(['os', 'disk'] as const)('with durability %s', (durability) => {
  it('commits slow transactions on a counter, and lets plain writes pass between them', async () => {
    const opened = await openSim({ durability });
    const { db, env } = opened;
    let added = 0;
    const slow = async (txn: Transaction): Promise<void> => {
      const seen = numberAt(txn, 'n');
      await env.clock.sleep(IO_MS);
      txn.put('n', String(seen + 1));
    };
    const longestMs = await beside(
      opened,
      () => db.add('n', 1).then(() => added++),
      () => times(8, () => db.transaction(slow, { retries: 2 })),
    );
    expect(numberAt(db, 'n')).toBe(added + 8);
    expect(longestMs).toBeLessThanOrEqual(IO_MS);
  });

  it.each([
    ['serializable', false],
    ['serializable', true],
    ['snapshot', false],
  ] as const)(
    'gives each job to one of twelve %s consumers within one retry (reverse: %s)',
    async (isolation, reverse) => {
      const { db, env } = await openSim({ durability });
      await times(60, (i) => db.put(jobKey(i), ''));
      let attemptsMost = 0;
      const consume = async (): Promise<string | undefined> => {
        let attempts = 0;
        const take = async (txn: Transaction): Promise<string | undefined> => {
          attemptsMost = Math.max(attemptsMost, ++attempts);
          const [job] = txn.scan({ prefix: 'job:', limit: 1, reverse });
          await env.clock.sleep(IO_MS);
          if (job !== undefined) txn.del(job.key);
          return text(job?.key);
        };
        return db.transaction(take, { isolation });
      };
      const taken: string[] = [];
      const consuming = times(12, async () => {
        for (let job = await consume(); job !== undefined; job = await consume()) taken.push(job);
      });
      await patiently(env.clock, 'the consumers', consuming);
      expect(taken.sort()).toEqual(Array.from({ length: 60 }, (_, i) => jobKey(i)));
      expect(attemptsMost).toBe(2);
    },
  );
});

it.each(['serializable', 'snapshot'] as const)(
  'covers the head of a queue that plain deletes keep moving, with isolation %s',
  async (isolation) => {
    const opened = await openSim();
    const { db, env } = opened;
    await times(500, (i) => db.put(jobKey(i), ''));
    const take = async (txn: Transaction): Promise<void> => {
      await env.clock.sleep(IO_MS);
      for (const { key } of txn.scan({ prefix: 'job:', limit: 1 })) txn.del(key);
      txn.put('taken', 'yes');
    };
    let head = 0;
    await beside(
      opened,
      () => db.del(jobKey(head++)),
      () => db.transaction(take, { isolation, retries: 2 }),
    );
    expect(text(db.get('taken'))).toBe('yes');
  },
);

it('commits a transaction that awaits I/O before it reads a moving key', async () => {
  const opened = await openSim();
  const { db, env } = opened;
  const advance = (): Promise<unknown> => {
    const head = numberAt(db, 'head');
    return Promise.all([db.put(jobKey(head), 'done'), db.put('head', String(head + 1))]);
  };
  let attempts = 0;
  const slow = async (txn: Transaction): Promise<void> => {
    attempts++;
    const head = numberAt(txn, 'head');
    await env.clock.sleep(IO_MS);
    txn.put('seen', txn.get(jobKey(head)) ?? '');
  };
  expect(await beside(opened, advance, () => db.transaction(slow))).toBeLessThanOrEqual(IO_MS);
  expect(attempts).toBe(5);
});

it('commits a transaction whose history is exceeded by writes of other keys', async () => {
  const opened = await openSim({ transactionHistoryBytes: 65_536, memtableBytes: 8 << 20 });
  const { db, env } = opened;
  let [written, attempts] = [0, 0];
  const flood = (): Promise<unknown> => times(200, () => db.put(`${written++}`.padEnd(500), ''));
  const slow = async (txn: Transaction): Promise<void> => {
    attempts++;
    await env.clock.sleep(IO_MS);
    txn.put('n', String(numberAt(txn, 'n') + 1));
  };
  await beside(opened, flood, () => db.transaction(slow));
  expect([attempts, numberAt(db, 'n')]).toEqual([5, 1]);
});

it('stalls no write of another key for conflicts that no reservation can prevent', async () => {
  const opened = await openSim();
  const { db, env } = opened;
  await db.put('n', '1', { version: 100 });
  const stale = async (txn: Transaction): Promise<void> => {
    txn.put('n', String(numberAt(txn, 'n') + 1));
    await env.clock.sleep(3 * IO_MS);
  };
  const failing = (): Promise<void> => expect(db.transaction(stale, { readVersion: 50 })).rejects.toThrow('version');
  expect(await beside(opened, () => db.put('other', ''), failing)).toBeLessThan(IO_MS);
});

it('lets the last attempt await a write of another key, however often it has lost', async () => {
  const { db, env } = await openSim();
  let attempts = 0;
  const audited = async (txn: Transaction): Promise<void> => {
    const key = jobKey(attempts++ % 4);
    await Promise.resolve();
    await db.put('audit', '');
    void db.put(key, 'rival');
    await env.clock.sleep(IO_MS);
    txn.put('seen', txn.get(key) ?? '');
  };
  await patiently(env.clock, 'the transaction', db.transaction(audited, { retries: 4 }));
  expect(attempts).toBe(5);
});

it('commits a transaction that is much slower than its first attempt', async () => {
  const opened = await openSim();
  const { db, env } = opened;
  let attempts = 0;
  const slowing = async (txn: Transaction): Promise<void> => {
    txn.put('k', 'slow');
    await env.clock.sleep(attempts++ === 0 ? IO_MS : 2000);
  };
  await beside(
    opened,
    () => db.put('k', 'plain'),
    () => db.transaction(slowing),
  );
  expect(attempts).toBe(3);
});

it('commits holders whose atomic operations change what the other has read', async () => {
  const opened = await openSim();
  const { db, env } = opened;
  const cross = (read: string, added: string, ms: number) => async (txn: Transaction) => {
    txn.get(read);
    txn.get('noise');
    await env.clock.sleep(ms);
    txn.add(added, 1);
  };
  await beside(
    opened,
    () => db.put('noise', ''),
    () => times(6, (i) => db.transaction(i % 2 ? cross('a', 'b', 100) : cross('b', 'a', 200))),
  );
  expect(['a', 'b'].map((key) => numberAt(db, key))).toEqual([3, 3]);
});

it.each(seeds(4, 4))('keeps order and makes progress while memtables fill up (seed %i)', async (seed) => {
  const opened = await openSim({ ...TINY, durability: seed % 2 ? 'os' : 'disk' });
  const { db, env } = opened;
  const random = new Prng(seed);
  const counters = ['c0', 'c1', 'c2', 'c3'];
  const pick = (): string => counters[random.below(counters.length)] as string;
  let [added, calls] = [0, 0];
  const writes: Promise<unknown>[] = [];
  // No write is awaited, and each condition holds only if the previous write of `last` has taken effect.
  const burst = async (): Promise<void> => {
    for (let i = 0; i < 10; i++, added++) {
      const ifValue = calls === 0 ? undefined : String(calls);
      writes.push(db.add(pick(), 1), db.put('last', String(++calls), { ifValue }));
      writes.push(db.put(`filler:${random.below(50)}`, 'x'.repeat(900)));
    }
    if (random.chance(1, 10)) writes.push(random.chance(1, 2) ? db.sync() : db.flush());
    await Promise.resolve();
  };
  const slow = async (txn: Transaction): Promise<void> => {
    const key = pick();
    const seen = numberAt(txn, key);
    await env.clock.sleep(IO_MS + random.below(IO_MS));
    txn.put(key, String(seen + 1));
  };
  await beside(opened, burst, () => times(12, () => db.transaction(slow)));
  await patiently(env.clock, 'the writes', Promise.all(writes));
  expect(counters.reduce((sum, key) => sum + numberAt(db, key), 0)).toBe(added + 12);
  expect(numberAt(db, 'last')).toBe(calls);
});

describe('a reservation', () => {
  it('holds up neither writes nor transactions on other keys', async () => {
    const { db } = await openSim();
    const [first, second] = [await hold(db, 'k'), await hold(db, 'l')];
    await db.put('a', '1');
    await db.deleteRange('b', 'k');
    await db.transaction((txn) => txn.put('m', '1'));
    await db.sync();
    await second.finish();
    await first.finish();
    expect(rowsOf(db.scan())).toEqual(['a=1', 'k=holder', 'l=holder', 'm=1']);
  });

  const writes: Record<string, (db: Db, key: string) => Promise<unknown>> = {
    put: (db, key) => db.put(key, '1'),
    del: (db, key) => db.del(key),
    'conditional put': (db, key) => db.put(key, '1', { ifAbsent: true }),
    add: (db, key) => db.add(key, 1),
    batch: (db, key) => db.batch(['a', key].map((one) => ({ type: 'del', key: one }))),
    deleteRange: (db, key) => db.deleteRange(key, `${key}!`),
    update: (db, key) => db.update((txn) => txn.add(key, 1)),
  };
  const touches: Record<string, (txn: Transaction) => unknown> = {
    reads: (txn) => txn.get('x:1'),
    scans: (txn) => [...txn.scan({ prefix: 'x:' })],
    writes: (txn) => txn.del('x:1'),
    clears: (txn) => txn.clear({ prefix: 'x:' }),
  };
  it.each(Object.entries(writes))('stalls a %s of what any attempt has touched', async (_, write) => {
    for (const [name, touch] of Object.entries(touches)) {
      for (const inRetry of [false, true]) {
        const { db } = await openSim();
        const holder = await hold(db, 'k', (txn, isRetry) => {
          txn.put('k', 'holder');
          if (isRetry === inRetry) touch(txn);
        });
        const written = write(db, 'x:1');
        expect(await isPending(written), `${name}, in the retry: ${inRetry}`).toBe(true);
        await holder.finish();
        await written;
      }
    }
  });

  it('keeps the order of writes that are not awaited, also across keys and after a crash', async () => {
    const opened = await openSim();
    const { db } = opened;
    const holder = await hold(db, 'k');
    const written = Promise.all([
      db.put('k', 'first', { ifValue: 'holder' }),
      db.put('other', 'second'),
      db.put('k', 'third', { ifValue: 'first' }),
    ]);
    await turn();
    expect(rowsOf(db.scan())).toEqual(['k=rival']);
    await holder.finish();
    await written;
    const { db: after } = await killAndReopen(opened);
    expect(rowsOf(after.scan())).toEqual(['k=third', 'other=second']);
  });

  const barriers: Record<string, (db: Db) => Promise<void>> = {
    sync: (db) => db.sync(),
    flush: (db) => db.flush(),
    settle: (db) => db.settle(),
    'an empty batch': (db) => db.batch([], { durability: 'disk' }),
  };
  it.each(Object.entries(barriers))('makes %s wait for a stalled write', async (_, barrier) => {
    const { db } = await openSim();
    const holder = await hold(db, 'k');
    void db.put('k', 'plain');
    const seen = barrier(db).then(() => text(db.get('k')));
    expect(await isPending(seen)).toBe(true);
    await holder.finish();
    expect(await seen).toBe('plain');
  });

  it('lets untilUnthrottled wait for a stalled write without polling', async () => {
    const { db, env } = await openSim();
    const holder = await hold(db, 'k');
    const written = db.put('k', 'plain');
    const nextTurn = vi.spyOn(env.clock, 'nextTurn');
    const unthrottled = Promise.all([db.untilUnthrottled(), db.untilUnthrottled()]);
    for (let i = 0; i < 20; i++) expect(await isPending(unthrottled)).toBe(true);
    expect(nextTurn).not.toHaveBeenCalled();
    await holder.finish();
    await Promise.all([unthrottled, written]);
  });

  it('keeps a write that its holder awaits behind a stalled write, until the lease ends', async () => {
    const { db, env } = await openSim();
    const [seen, startMs] = [[] as (string | undefined)[], env.clock.monotonicMs()];
    const fn = async (txn: Transaction): Promise<void> => {
      txn.put('k', 'holder');
      await Promise.resolve();
      void db.put('k', `rival ${seen.length}`);
      await db.put('other', '');
      seen.push(text(db.get('k')));
    };
    const running = patiently(env.clock, 'the transaction', db.transaction(fn, { retries: 1 }));
    await expect(running).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
    expect(seen).toEqual(['rival 0', 'rival 1']);
    expect(env.clock.monotonicMs() - startMs).toBe(500);
  });

  it('ends with a commit that only syncs', async () => {
    const { db } = await openSim();
    let attempt: Transaction | undefined;
    const holder = await hold(db, 'k', (txn, isRetry) => {
      if (isRetry) attempt = txn;
      else txn.put('k', 'holder');
    });
    const written = db.put('k', 'plain');
    await attempt?.commit({ durability: 'disk' });
    await Promise.all([written, holder.finish()]);
    expect(text(db.get('k'))).toBe('plain');
  });

  it('ends at close, which stores the stalled writes', async () => {
    const opened = await openSim();
    const holder = await hold(opened.db, 'k');
    const written = opened.db.put('k', 'plain');
    await opened.db.close();
    await written;
    await expect(holder.finish()).rejects.toMatchObject({ code: 'NOKV_TXN_DONE' });
    expect(text((await reopen(opened)).db.get('k'))).toBe('plain');
  });

  it('keeps an ingest behind a stalled write', async () => {
    const { db, env } = await openSim();
    const writer = new TableWriter(env, '/in', {});
    writer.put('x', 'ingested');
    const files = (await writer.finish()).map(({ file }) => file);
    const holder = await hold(db, 'k');
    const written = Promise.all([db.put('k', 'plain'), db.put('x', 'plain'), db.ingest(files)]);
    while (db.stats().write.queue_depth < 3) await turn();
    await holder.finish();
    await written;
    expect(rowsOf(db.scan())).toEqual(['k=plain', 'x=ingested']);
  });

  it('keeps its commit behind an ingest that holds the queue', async () => {
    const { db } = await openSim();
    const holder = await hold(db, 'k');
    const queue = db.parts.writeQueueOrThrow('test');
    const [release, heldSeq] = [await queue.hold(), queue.lastSeq];
    const committed = holder.finish();
    expect([await isPending(committed), queue.lastSeq]).toEqual([true, heldSeq]);
    release();
    await committed;
    expect(text(db.get('k'))).toBe('holder');
  });

  it('counts its stalls, and logs a long one', async () => {
    const { db, env } = await openSim();
    for (const ms of [300, 1200]) {
      const slow = async (txn: Transaction): Promise<void> => {
        txn.put('k', 'slow');
        await Promise.resolve();
        void db.put('k', 'plain');
        await env.clock.sleep(ms);
      };
      await patiently(env.clock, 'the transaction', db.transaction(slow, { retries: 1 }));
    }
    expect(db.stats().write).toMatchObject({
      reservation_stall_count: 2,
      reservation_stall_ms: 1500,
      slow: [{ call: 'stall', cause: 'lock', count: 2, duration_ms: 1200, total_ms: 1500 }],
    });
    const lines = env.log.of('writes waited for a slow transaction on a hot key');
    expect(lines).toMatchObject([{ level: 'warn', fields: { ms: 1200, writes: 1 } }]);
  });

  it('ends with its lease if the holder hangs, whose commit is then validated', async () => {
    const { db, env } = await openSim();
    const holder = await hold(db, 'k');
    const startMs = env.clock.monotonicMs();
    await patiently(env.clock, 'the write', db.put('k', 'plain'));
    expect(env.clock.monotonicMs() - startMs).toBe(500);
    await expect(holder.finish()).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
    expect(text(db.get('k'))).toBe('plain');
  });

  it('stalls a write for five seconds at most', async () => {
    const opened = await openSim();
    const { db, env } = opened;
    const slow = async (txn: Transaction): Promise<void> => {
      txn.put('k', 'slow');
      await env.clock.sleep(8000);
    };
    const longestMs = await beside(
      opened,
      () => db.put('k', 'plain'),
      () =>
        expect(db.transaction(slow, { retries: 1 })).rejects.toMatchObject({
          code: 'NOKV_CONFLICT',
        }),
    );
    expect(longestMs).toBeGreaterThan(4000);
    expect(longestMs).toBeLessThanOrEqual(5000);
  });
});

describe('beside a hot counter', () => {
  type Body = (opened: OpenedDb, attempt: number) => Promise<unknown>;

  /**
   * Runs transactions that read the counter and await `body`. Returns their outcomes, and the longest wait of another
   * write.
   */
  async function run(body: Body, { retries = 10, count = 1, apartMs = 0 } = {}) {
    const opened = await openSim();
    const { db, env } = opened;
    const transact = async (i: number): Promise<unknown> => {
      let attempts = 0;
      const fn = async (txn: Transaction): Promise<void> => {
        txn.put(`report:${i}`, String(numberAt(txn, `visits:${i % 3}`)));
        await body(opened, attempts++);
      };
      await env.clock.sleep(i * apartMs);
      return db.transaction(fn, { retries }).then(
        () => 'committed',
        (error: unknown) => error,
      );
    };
    let outcomes: unknown[] = [];
    const longestMs = await beside(
      opened,
      () => times(3, (i) => db.add(`visits:${i}`, 1)),
      async () => (outcomes = await times(count, transact)),
    );
    return { outcomes, longestMs };
  }
  const conflict = (hint: string) => ({
    code: 'NOKV_CONFLICT',
    hint: expect.stringContaining(hint),
  });

  it('a function that is always slower than a lease stalls nothing', async () => {
    const { outcomes, longestMs } = await run(({ env }) => env.clock.sleep(6000), { retries: 3 });
    expect(outcomes).toMatchObject([conflict('longer than 5000 ms')]);
    expect(longestMs).toBeLessThan(IO_MS);
  });

  it.each([0, 1, 2])('a function commits if only attempt %i is slow', async (slow) => {
    const body: Body = ({ env }, attempt) => env.clock.sleep(attempt === slow ? 6000 : 200);
    expect((await run(body, { retries: 3 })).outcomes).toEqual(['committed']);
  });

  it('a function commits if its first attempts were slow, but the later ones are not', async () => {
    const body: Body = ({ env }, attempt) => env.clock.sleep(attempt < 3 ? 6000 : 200);
    expect((await run(body)).outcomes).toEqual(['committed']);
  });

  it('a function reserves again at once after a pause has outlasted its lease', async () => {
    let attempts = 0;
    const body: Body = ({ env }) => env.clock.sleep(++attempts === 3 ? 2000 : 200);
    expect((await run(body)).outcomes).toEqual(['committed']);
    expect(attempts).toBe(4);
  });

  it('a function that has outlasted two leases does not reserve for its next attempt', async () => {
    const stalled: number[] = [];
    const body: Body = async ({ db, env }, attempt) => {
      const before = db.get('visits:0');
      await env.clock.sleep(200);
      if (text(db.get('visits:0')) === text(before)) stalled.push(attempt);
      if (attempt === 2 || attempt === 3) await env.clock.sleep(2000);
    };
    expect((await run(body, { retries: 6 })).outcomes).toEqual(['committed']);
    expect(stalled).toEqual([2, 3, 6]);
  });

  const awaited: Record<string, (db: Db) => Promise<unknown>> = {
    add: (db) => db.add('last order', 1),
    sync: (db) => db.sync(),
    transaction: (db) => db.transaction((txn) => txn.add('last order', 1)),
  };
  it.each(Object.entries(awaited))('a function that awaits its own %s stalls writes briefly', async (_, write) => {
    const { outcomes, longestMs } = await run(({ db, env }) => env.clock.sleep(200).then(() => write(db)));
    expect(outcomes).toMatchObject([conflict('write of its own')]);
    expect(longestMs).toBeLessThanOrEqual(300);
  });

  it('a function that awaits a refused write of its own stalls writes briefly', async () => {
    const refused = (db: Db) => db.del('absent', { ifValue: 'other' }).catch(() => undefined);
    const { longestMs } = await run(({ db, env }) => env.clock.sleep(200).then(() => refused(db)));
    expect(longestMs).toBeLessThanOrEqual(300);
  });

  it('such functions do not prolong the stalls of each other', async () => {
    const body: Body = ({ db, env }) => env.clock.sleep(200).then(() => db.add('last order', 1));
    const { longestMs } = await run(body, { retries: 3, count: 30, apartMs: 250 });
    expect(longestMs).toBeLessThanOrEqual(600);
  });

  it.each([
    ['is steady', [2000, 2000, 2000, 2000]],
    ['is steady, with two retries', [200, 200, 200]],
    ['grows', [20, 20, 300, 300]],
    ['varies', [20, 20, 250, 600, 20, 20]],
    ['exceeds the lease once', [20, 20, 6000, 300]],
  ])('a function commits if it does not await its write, and its duration %s', async (_, durations) => {
    let attempts = 0;
    const body: Body = async ({ db, env }, attempt) => {
      attempts++;
      await env.clock.sleep(IO_MS);
      void db.put('audit', '');
      await env.clock.sleep(durations[attempt] as number);
    };
    expect((await run(body, { retries: durations.length - 1 })).outcomes).toEqual(['committed']);
    expect(attempts).toBe(Math.min(4, durations.length));
  });

  it('a function without a write of its own keeps its whole lease', async () => {
    const body: Body = ({ env }, attempt) => env.clock.sleep(attempt < 2 ? 100 : 700);
    expect((await run(body, { retries: 2 })).outcomes).toEqual(['committed']);
  });
});

describe('a function that awaits a write of its own key', () => {
  const inner: Record<string, (db: Db) => Promise<unknown>> = {
    put: (db) => db.put('k', 'inner'),
    transaction: (db) => db.transaction((txn) => txn.put('k', 'inner')),
  };
  it.each(Object.entries(inner))('fails with a conflict if that is a %s', async (_, write) => {
    const { db, env } = await openSim();
    const running = db.transaction(async (txn) => {
      txn.put('k', 'outer');
      await Promise.resolve();
      await write(db);
    });
    await expect(patiently(env.clock, 'the transaction', running)).rejects.toMatchObject({
      code: 'NOKV_CONFLICT',
    });
    expect(text(db.get('k'))).toBe('inner');
    expect(db.stats().write.stall_count).toBeLessThanOrEqual(2);
  });
});
