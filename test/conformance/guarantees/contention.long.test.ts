/**
 * The promises on contention in the guides to transactions, several processes, indexes, overload and locks. All times
 * are simulated.
 */

import { describe, expect } from 'vitest';
import { ConflictError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import {
  CONFLICT,
  contentOf,
  during,
  endOf,
  fill,
  guarantee,
  guaranteeUnless,
  increment,
  interceptStores,
  isWrite,
  keysOf,
  type Program,
  range,
  type Scene,
  times,
  type Txn,
} from './guarantee.js';

const never = (): Promise<never> => new Promise(() => undefined);
/** Spreads calls over the two programs. */
const sideOf = (scene: Scene, i: number): Program => (i % 2 === 0 ? scene : scene.other);

async function durationOf({ nowMs }: Scene, call: Promise<unknown>): Promise<number> {
  const startMs = nowMs();
  await call;
  return nowMs() - startMs;
}

describe('transactions on a hot key', () => {
  guarantee('all succeed, usually within two retries, and leave no gap in their numbers', async (scene) => {
    let attempts = 0;
    const numbers = await times(20, (i) =>
      sideOf(scene, i).rows.transaction(async (txn) => {
        attempts++;
        const n = (await txn.get('a'))?.n ?? 0;
        txn.put('a', { n: n + 1 });
        return n;
      }),
    );
    expect(numbers.sort((a, b) => a - b)).toEqual(range(20));
    expect(attempts).toBeLessThanOrEqual(3 * 20);
  });

  guarantee('usually succeed within two retries if each reads many rows and writes one of them', async (scene) => {
    const [keys, random] = [keysOf(30), new Prng(1)];
    // A simulated cluster takes much more CPU time for each commit.
    const [callers, rounds] = scene.differs('has replicas') ? [10, 2] : [60, 3];
    const programs = [scene, scene.other, scene.differs('has no other process') ? scene : await scene.join()];
    let attempts = 0;
    await times(callers, async (i) => {
      for (const key of range(rounds).map(() => keys[random.below(30)]!)) {
        await programs[i % 3]!.rows.transaction(async (txn) => {
          attempts++;
          await txn.getMany(keys);
          await increment(txn, key);
        });
      }
    });
    expect(attempts).toBeLessThanOrEqual(3 * callers * rounds);
    expect((await scene.rows.getMany(keys)).reduce((sum, row) => sum + (row?.n ?? 0), 0)).toBe(callers * rounds);
  });

  guarantee('hold back no write of another key while they wait in line', async (scene) => {
    const { rows, plain, advance, differs } = scene;
    // The line must be longer than a member's window of requests.
    const count = differs('has replicas') ? 20 : 400;
    const line = times(count, (i) =>
      endOf(rows.transaction((txn) => increment(txn, 'a').then(() => plain.put(`attempt ${i}`, 1)))),
    );
    await advance(20);
    expect(await durationOf(scene, plain.put('unrelated', 1))).toBeLessThan(400);
    expect(new Set(await line)).toEqual(new Set(['ok']));
    expect(await contentOf(rows)).toBe(`a=${count}`);
  });

  guarantee('commit beside a steady stream of plain writes', async ({ rows, other, advance }) => {
    const slow = rows.transaction((txn) => increment(txn, 'a').then(() => advance(50)));
    expect(await during(slow, () => fill(other.rows, 'a').then(() => advance(5)))).toBeGreaterThan(1);
  });

  guaranteeUnless('has no indexes')(
    'commit beside a steady stream of changes of the indexes',
    async ({ rows, other, advance, differs }) => {
      const change = () => other.rows.index('text', { fields: ['text'] }).then(() => other.rows.dropIndex('text'));
      for (const retries of [2, 10]) {
        let attempts = 0;
        // A cluster may report the entry that a backfill has written. Only the losses on the definition lead to its
        // reservation.
        let lostOnEntries = 0;
        const run = (txn: Txn) => {
          txn.onRollback(({ error }) => {
            const isEntry = error instanceof ConflictError && error.details['reason'] === 'write';
            if (isEntry && differs('has replicas')) lostOnEntries++;
          });
          return increment(txn, 'a').then(() => advance(100 + ++attempts));
        };
        await during(rows.transaction(run, { retries }), () => change().then(() => advance(20)));
        expect(attempts - lostOnEntries).toBeLessThanOrEqual(6);
      }
    },
  );

  guarantee('block other writers only briefly if a function hangs', async (scene) => {
    const { rows, other, differs } = scene;
    await new Promise<void>((hangs) => {
      let attempts = 0;
      const run = async (txn: Txn): Promise<void> => {
        await increment(txn, 'a');
        if (++attempts === 1) return fill(rows, 'a');
        hangs();
        await never();
      };
      void other.rows.transaction(run, { retries: 1 });
    });
    const writes = Promise.all([fill(rows, 'a'), rows.transaction((txn) => increment(txn, 'a'))]);
    expect(await durationOf(scene, writes)).toBeLessThan(differs('reserves for five seconds') ? 5500 : 1000);
  });

  guarantee('end with a conflict after their retries if the function awaits a write of its key', async ({ rows }) => {
    let attempts = 0;
    const run = (txn: Txn) =>
      increment(txn, 'a').then(() => Promise.all([fill(rows, 'az', -++attempts), fill(rows, 'z', 0)]));
    expect(await endOf(rows.transaction(run, { retries: 3 }))).toBe(CONFLICT);
    expect(await contentOf(rows)).toBe('a=-4 z=0');
  });

  guarantee('commit if the function starts a write of its key without awaiting it', async ({ rows, advance }) => {
    const writes: Promise<void>[] = [];
    await rows.transaction(async (txn) => {
      await increment(txn, 'a');
      writes.push(fill(rows, 'a'));
      await advance(30);
    });
    await Promise.all(writes);
    expect(await contentOf(rows)).toBe('a=1');
  });

  guaranteeUnless('has no other process')(
    'wait a few seconds for a blocked program, however many of its transactions are in line',
    async (scene) => {
      const { rows, other, form, advance } = scene;
      await new Promise<void>((isInLine) => {
        let attempts = 0;
        const run = async (txn: Txn): Promise<void> => {
          await increment(txn, 'a');
          if (++attempts === 45) isInLine();
        };
        void times(40, () => endOf(other.rows.transaction(run)));
      });
      form.block(other.db, 3_600_000);
      await advance(10);
      expect(
        await durationOf(
          scene,
          rows.transaction((txn) => increment(txn, 'a')),
        ),
      ).toBeLessThan(7000);
    },
  );
});

guarantee('retries on different rows run at the same time', async ({ rows, other, advance }) => {
  let [running, runningMax] = [0, 0];
  await times(8, (i) => {
    let attempts = 0;
    return rows.transaction(async (txn) => {
      await txn.get(`k${i}`);
      if (++attempts === 1) {
        await other.rows.put(`k${i}`, { n: i });
      } else {
        runningMax = Math.max(runningMax, ++running);
        await advance(400);
        running--;
      }
      txn.put(`k${i}`, { n: -i - 1 });
    });
  });
  expect(runningMax).toBe(8);
});

describe('retries on different rows run at the same time although', () => {
  /**
   * Runs eight transactions, whose first `losses` attempts await `change`. Returns how many of the next attempts ran at
   * once.
   */
  async function overlapOf(
    { advance }: Scene,
    run: (fn: (txn: Txn) => Promise<void>) => Promise<unknown>,
    change: (attempt: number) => Promise<unknown>,
    losses = 1,
  ): Promise<number> {
    const changes: Promise<unknown>[] = [];
    let [running, runningMax] = [0, 0];
    await times(8, (i) => {
      let attempts = 0;
      return run(async (txn) => {
        await increment(txn, `k${i}`);
        const attempt = attempts++;
        if (attempt < losses) {
          await (changes[attempt] ??= advance(100).then(() => change(attempt)));
          return;
        }
        runningMax = Math.max(runningMax, ++running);
        await advance(400);
        running--;
      });
    });
    return runningMax;
  }

  guaranteeUnless('has no indexes')('new indexes have made them fail three times', async (scene) => {
    const { rows, other } = scene;
    const index = (attempt: number) => other.rows.index(`text${attempt}`, { fields: ['text'] });
    expect(await overlapOf(scene, (fn) => rows.transaction(fn), index, 3)).toBe(8);
  });

  guarantee('one lock guards them all', async (scene) => {
    const { db, rows, other } = scene;
    await using lock = await db.lock('job');
    const guarded = (fn: (txn: Txn) => Promise<void>) => lock.transaction((txn) => fn(txn.in(rows)));
    const overwrite = () =>
      fill(
        other.rows,
        range(8).map((i) => `k${i}`),
      );
    expect(await overlapOf(scene, guarded, overwrite)).toBe(8);
  });
});

describe('concurrent writes', () => {
  guaranteeUnless('has fewer calls')(
    'of a counter never conflict, and each gets a number of its own',
    async (scene) => {
      const sums = await times(100, (i) => sideOf(scene, i).plain.add('a', 1));
      expect(sums.sort((a, b) => a - b)).toEqual(range(101).slice(1));
    },
  );

  guarantee('with the same condition have exactly one winner', async (scene) => {
    for (const round of range(2)) {
      const ifVersion = (await scene.rows.getEntry('a'))?.version;
      const ends = await times(10, (n) => endOf(sideOf(scene, n).rows.put('a', { n }, { ifVersion })));
      expect(
        ends.filter((end) => end !== CONFLICT),
        `round ${round}`,
      ).toEqual(['ok']);
      expect(await contentOf(scene.rows)).toBe(`a=${ends.indexOf('ok')}`);
    }
  });

  guaranteeUnless('has no indexes')('of one unique value have exactly one winner', async (scene) => {
    await scene.rows.index('text', { fields: ['text'], unique: true });
    const ends = await times(10, (n) => endOf(sideOf(scene, n).rows.put(`k${n}`, { n, text: 'taken' })));
    expect(ends.filter((end) => end !== 'NOKV_DUPLICATE none')).toEqual(['ok']);
  });

  guaranteeUnless('has no indexes')('continue during a backfill and a rebuild', async ({ rows, other, advance }) => {
    const keys = keysOf(400);
    await fill(rows, keys);
    let n = 0;
    const write = () => Promise.all([rows.put(keys[(++n * 37) % 400]!, { n, text: `${n}` }), advance(0.01)]);
    expect(await during(other.rows.index('text', { fields: ['text'] }), write)).toBeGreaterThan(1);
    expect(await during(other.rows.rebuild({ index: 'text' }), write)).toBeGreaterThan(1);
  });
});

describe('another process', () => {
  guaranteeUnless('has no other process')('delays no call by blocking its event loop', async (scene) => {
    scene.form.block(scene.other.db, 60_000);
    expect(
      await durationOf(
        scene,
        fill(scene.rows, 'az').then(() => contentOf(scene.rows)),
      ),
    ).toBeLessThan(2000);
  });

  guaranteeUnless('has no other process', 'has no workdir')(
    'delays no read while the owner is stopped, and writes time out after 30 seconds',
    async (scene) => {
      await fill(scene.other.rows, 'a');
      scene.form.freezeWriters(60_000);
      const write = endOf(fill(scene.rows, 'z'));
      expect(scene.rows.get('a')).toEqual({ n: 1 });
      expect(Math.round((await durationOf(scene, write)) / 10_000)).toBe(3);
      expect(await write).toBe('NOKV_TIMEOUT unknown');
    },
  );
});

describe('under overload', () => {
  const TIMEOUT_MS = 2000;
  const client = guaranteeUnless('has no client queues');
  const slowDown = ({ advance }: Scene, ms: number) =>
    interceptStores((call, handle) => (isWrite(call) ? handle().finally(() => advance(ms)) : handle()));

  guarantee('workers that await their writes are never refused', async (scene) => {
    slowDown(scene, 200);
    await times(64, async (worker) => {
      for (const n of range(4)) await scene.rows.put(`k${worker} ${n}`, { n });
    });
    expect(await scene.rows.count()).toBe(256);
  });

  client('a burst on one key outlasts the timeout, and keeps its order', async (scene) => {
    const { rows } = await scene.join({ timeoutMs: TIMEOUT_MS });
    slowDown(scene, 0.4 * TIMEOUT_MS);
    expect(
      await durationOf(
        scene,
        times(2100, (n) => rows.put('a', { n })),
      ),
    ).toBeGreaterThan(TIMEOUT_MS);
    expect(await contentOf(rows)).toBe('a=2099');
  });

  client('a fast read does not make a burst of slow writes look like overload', async (scene) => {
    const { rows } = await scene.join({ timeoutMs: TIMEOUT_MS });
    slowDown(scene, 0.4 * TIMEOUT_MS);
    await rows.put('a', { n: -1 });
    expect(await rows.get('a')).toEqual({ n: -1 });
    await times(2100, (n) => rows.put('a', { n }));
    expect(await contentOf(rows)).toBe('a=2099');
  });

  client('a put ends within twice a strict timeout', async (scene) => {
    const { rows } = await scene.join({ timeoutMs: TIMEOUT_MS, strictTimeout: true });
    slowDown(scene, 0.4 * TIMEOUT_MS);
    const puts = times(2100, (n) => endOf(rows.put('a', { n })));
    expect(await durationOf(scene, puts)).toBeLessThanOrEqual(2 * TIMEOUT_MS);
    const ends = await puts;
    expect(ends[0]).toBe('ok');
    expect(ends.filter((end) => !/^(ok|NOKV_TIMEOUT|NOKV_BUSY)/.test(end))).toEqual([]);
    expect(ends[(await rows.get('a'))!.n]).not.toMatch(/none$/);
  });

  client('the calls of a silent region time out together, and other regions go on', async (scene) => {
    const { rows, second } = await scene.join({ timeoutMs: TIMEOUT_MS });
    const undo = interceptStores((_, handle, regionId) => (regionId === 2 ? never() : handle()));
    const stuck = times(600, (n) => endOf(rows.put('a', { n })));
    const others = [fill(second, 'a'), second.transaction((txn) => increment(txn, 'b'))];
    const unhindered = scene.differs('awaits earlier writes') ? others.slice(0, 1) : others;
    expect(await durationOf(scene, Promise.all(unhindered))).toBeLessThan(TIMEOUT_MS / 2);
    expect(await durationOf(scene, stuck)).toBeLessThan(2.1 * TIMEOUT_MS);
    expect((await stuck).filter((end) => !end.startsWith('NOKV_TIMEOUT'))).toEqual([]);
    await Promise.all(others);
    undo();
  });
});

describe('a lock', () => {
  guarantee('has one holder, serves the calls of a program in order, and lets programs take turns', async (scene) => {
    const first = await scene.db.lock('job');
    const [served, tokens] = [[] as number[], [first.token]];
    const holders = times(8, async (i) => {
      const { db, rows } = i < 4 ? scene : scene.other;
      await scene.advance(50 * i);
      await using lock = await db.lock('job');
      served.push(i);
      tokens.push(lock.token);
      await rows.put('a', { n: ((await rows.get('a'))?.n ?? 0) + 1 });
      await scene.advance(50);
    });
    await scene.advance(500);
    expect(await scene.other.db.tryLock('job')).toBeUndefined();
    await Promise.all([first.unlock(), holders]);
    expect(served).toEqual(scene.differs('has no other process') ? range(8) : [0, 4, 1, 5, 2, 6, 3, 7]);
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    expect(await contentOf(scene.rows)).toBe('a=8');
  });

  guaranteeUnless('has no other process')('fences a holder that was paused', async (scene) => {
    const { db, other, form } = scene;
    type Lock = Awaited<ReturnType<typeof db.lock>>;
    const write = ({ rows }: Program, lock: Lock, n: number, pause?: () => Promise<void>) =>
      lock.transaction(async (txn) => {
        txn.in(rows).put('a', { n });
        await pause?.();
      });
    const old = await other.db.lock('job', { ttlMs: 1000 });
    const late = write(other, old, 1, async () => {
      form.block(other.db, 3000);
      await write(scene, await db.lock('job'), 2);
    });
    expect(await endOf(late)).toMatch(/^NOKV_LOCK_LOST/);
    expect([old.isHeld, await contentOf(scene.rows)]).toEqual([false, 'a=2']);
  });

  guaranteeUnless('has no other process')('passes over a dead holder and a dead waiter', async (scene) => {
    const { db, other, form, advance } = scene;
    const lease = { ttlMs: 2000 };
    await other.db.lock('job', lease);
    form.kill(other.db);
    const next = db.lock('job');
    expect(await durationOf(scene, next)).toBeLessThanOrEqual(lease.ttlMs + 1000);
    const waiter = await form.join();
    void endOf(waiter.lock('job', lease));
    await advance(100);
    form.kill(waiter);
    await (await next).unlock();
    expect(await durationOf(scene, db.lock('job'))).toBeLessThanOrEqual(lease.ttlMs + 1000);
  });

  guarantee('is not released by close', async ({ db, form, advance }) => {
    await db.lock('job', { ttlMs: 3000 });
    await db.close();
    const next = await form.join();
    expect(await next.tryLock('job')).toBeUndefined();
    await advance(3100);
    expect(await next.tryLock('job')).toBeDefined();
  });

  guarantee('survives an outage of 8 seconds with the default lease', async ({ db, form, advance }) => {
    const lock = await db.lock('job');
    await advance(4000);
    form.freezeWriters(8000);
    await advance(12_000);
    expect([lock.isHeld, lock.signal.aborted]).toEqual([true, false]);
  });

  guarantee('is renewed while the other writes of its holder wait', async (scene) => {
    const { db, rows, form, advance, differs } = scene;
    const lock = await db.lock('job', { ttlMs: 900 });
    if (differs('has no client queues')) await form.stall();
    else interceptStores((_, handle) => handle().finally(() => advance(100)));
    expect(
      await durationOf(
        scene,
        times(10, (n) => Promise.all([fill(rows, 'az', n), rows.clear()])),
      ),
    ).toBeGreaterThan(900);
    expect([lock.isHeld, lock.signal.aborted]).toEqual([true, false]);
  });
});
