/** The section "Isolation" of docs/reference/guarantees.md. */

import { describe, expect, vi } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { UNCHANGED_BYTES_MAX } from '../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { ReadSet } from '../../../src/library/client/txn/read-set.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import {
  asDb,
  asPlain,
  attempt,
  CONFLICT,
  contentOf,
  during,
  endOf,
  fill,
  guarantee,
  guaranteeUnless,
  guaranteeWith,
  increment,
  keysOf,
  range,
  rowKeyOf,
  type Rows,
  type Scene,
  show,
  tablesOf,
  times,
  type Txn,
  watchFromNow,
} from './guarantee.js';

const SNAPSHOT = { isolation: 'snapshot' } as const;

/** Returns a transaction's function that reads, and then writes a key that no other writer touches. */
const reading = (read: (txn: Txn) => unknown) => async (txn: Txn) => {
  await read(txn);
  txn.put('zz', { n: 0 });
};
/** Returns a transaction's function that takes its snapshot, and then writes `key` without reading it. */
const writing = (key: string) => async (txn: Txn) => {
  await txn.get('zz');
  txn.put(key, { n: -1 });
};

describe('a read', () => {
  guarantee('sees every acknowledged write of any program', async ({ rows, other }) => {
    for (const n of range(6)) {
      const [writer, reader] = n % 2 === 0 ? [rows, other.rows] : [other.rows, rows];
      await writer.put('a', { n });
      expect(await reader.get('a')).toEqual({ n });
      await fill(writer, 'by', n);
      expect(await contentOf(reader)).toBe(`a=${n} b=${n} y=${n}`);
      await writer.transaction((txn) => increment(txn, 'y'));
      expect(await reader.view((txn) => txn.get('y'))).toEqual({ n: n + 1 });
    }
  });

  guarantee(
    'sees no part of a batch or transaction in a scan, page, getMany or count',
    async ({ rows, other, advance }) => {
      const write = async (): Promise<void> => {
        for (const n of range(6)) {
          await fill(other.rows, 'az', n);
          await advance(5);
          await other.rows.transaction((txn) => ['a', 'z'].forEach((key) => txn.del(key)));
          await advance(5);
        }
      };
      const counts = [
        async () => (await rows.scan().take(9)).length,
        async () => (await rows.page()).rows.length,
        async () => (await rows.getMany(['a', 'z'])).filter(Boolean).length,
        () => rows.count(),
      ];
      const writes = write();
      await times(counts.length, async (i) => {
        const seen = new Set<number>();
        await during(writes, async () => seen.add(await advance(0.5).then(() => counts[i]!())));
        expect(seen).toEqual(new Set([0, 2]));
      });
    },
  );

  guarantee(
    'does not await a write that is being synced, and a transaction does not miss it',
    async ({ rows, other, form, advance, differs }) => {
      await rows.put('a', { n: 1 });
      const resume = form.holdSyncs();
      const put = other.rows.put('a', { n: 10 }, { durability: 'disk' });
      await advance(20);
      const seen: unknown[] = [];
      const read = rows.getAsync('a').then((row) => seen.push(row));
      const transaction = rows.transaction((txn) => increment(txn, 'a'), { retries: 1 });
      await advance(200);
      // An embedded write is visible once it is in the WAL, and a write of a cluster once it is committed.
      expect(seen).toEqual([{ n: differs('orders each key') ? 1 : 10 }]);
      resume();
      await Promise.all([put, read, transaction]);
      // A cluster may order the put after the concurrent transaction.
      expect(differs('orders each key') ? ['a=10', 'a=11'] : ['a=11']).toContain(await contentOf(rows));
    },
  );

  guarantee('keeps the snapshot of a scan, and omits no row', async ({ rows, other, differs }) => {
    const keys = [...keysOf(150, 'b'), ...keysOf(150, 'y')];
    await fill(rows, keys);
    const scan = rows.scan();
    await fill(other.rows, 'a');
    const first = await scan.take(1);
    await other.rows.clear();
    await fill(other.rows, 'z');
    const found = [...first, ...(await scan.take(999))].map(({ key }) => key);
    expect(found).toEqual(differs('starts a scan late') ? ['a', ...keys] : keys);
  });

  guarantee('returns the state of its snapshot', async ({ db, rows, plain, other }) => {
    await Promise.all([fill(rows, 'acz'), plain.put('a', 1)]);
    using snapshot = await db.snapshot();
    await Promise.all([other.rows.clear({ gt: 'a' }), fill(other.rows, 'ab', 2), plain.del('a')]);
    expect([await rows.get('a', { snapshot }), await plain.get('a', { snapshot })]).toEqual([{ n: 1 }, 1]);
    expect(await rows.getMany(['b', 'z'], { snapshot })).toEqual([undefined, { n: 1 }]);
    expect([await rows.has('b', { snapshot }), await rows.count({ snapshot })]).toEqual([false, 3]);
    expect(show(await rows.scan({ snapshot, reverse: true }).take(9))).toBe('z=1 c=1 a=1');
  });

  guaranteeUnless('has no history window')(
    'returns an older state with asOf or staleMs',
    async ({ rows, other, advance, nowMs }) => {
      await fill(rows, 'acz');
      await advance(500);
      const asOf = nowMs();
      await advance(500);
      await Promise.all([other.rows.del('z'), fill(other.rows, 'abd', 2)]);
      for (const past of [{ asOf }, { staleMs: 800 }] as object[]) {
        expect([await rows.get('a', past), ...(await rows.getMany(['b', 'z'], past))]).toEqual([
          { n: 1 },
          undefined,
          { n: 1 },
        ]);
        expect([await rows.has('b', past), await rows.count(past)]).toEqual([false, 3]);
        expect(show(await rows.scan(past).take(9))).toBe('a=1 c=1 z=1');
        expect(show((await rows.page(past)).rows)).toBe('a=1 c=1 z=1');
      }
    },
  );

  guaranteeUnless('has no workdir')('of a read-only process follows the writer', async ({ rows, join, differs }) => {
    await fill(rows, 'a', 1);
    const reader = await join({ readOnly: true });
    await fill(rows, 'a', 2);
    if (differs('needs a refresh')) {
      expect(await contentOf(reader.rows)).toBe('a=1');
      asDb(reader.db).refresh();
    }
    expect(await contentOf(reader.rows)).toBe('a=2');
  });
});

describe('a transaction', () => {
  guarantee(
    'reads one snapshot and its own writes, which others see only after the commit',
    async ({ rows, second, other }) => {
      await fill(rows, 'abz');
      const body = async (txn: Txn): Promise<void> => {
        await increment(txn, 'a');
        txn.del('z');
        txn.in(second).put('a', { n: 2 });
        expect([await txn.get('a'), await txn.has('z'), await contentOf(txn)]).toEqual([{ n: 2 }, false, 'a=2 b=1']);
        expect([await contentOf(other.rows), await contentOf(other.second)]).toEqual(['a=1 b=1 z=1', '']);
      };
      await rows.transaction(body);
      expect([await contentOf(other.rows), await contentOf(other.second)]).toEqual(['a=2 b=1', 'a=2']);
    },
  );

  guarantee('takes its snapshot once, and never conflicts if it only reads', async ({ rows, other, differs }) => {
    const body = async (txn: Txn): Promise<string> => {
      await Promise.resolve();
      await fill(other.rows, 'az', 2);
      await txn.get('a');
      await fill(other.rows, 'az', 3);
      return contentOf(txn);
    };
    for (const run of [() => rows.view(body), () => rows.transaction(body, { retries: 0 })]) {
      await fill(rows, 'az', 1);
      expect(await run()).toBe(differs('starts a transaction late') ? 'a=2 z=2' : 'a=1 z=1');
    }
  });

  /** Tries a lost update, a write skew and a phantom. */
  async function anomalies({ rows, other }: Scene, options?: object): Promise<string[]> {
    await fill(rows, 'ay');
    const takeIfBoth = (key: string) => async (txn: Txn) => {
      if ((await txn.getMany(['a', 'y'])).every(Boolean)) txn.del(key);
    };
    return [
      await attempt(
        rows,
        (txn) => increment(txn, 'a'),
        () => fill(other.rows, 'a', 5),
        options,
      ),
      await attempt(rows, takeIfBoth('a'), () => other.rows.transaction(takeIfBoth('y'), options), options),
      await attempt(rows, reading(contentOf), () => fill(other.rows, 'p'), options),
    ];
  }

  guarantee('is serializable by default', async (scene) => {
    expect(await anomalies(scene)).toEqual([CONFLICT, CONFLICT, CONFLICT]);
    expect(await contentOf(scene.rows)).toBe('a=5 p=1');
  });

  guaranteeUnless('is always serializable')('allows write skew and phantoms with snapshot isolation', async (scene) => {
    expect(await anomalies(scene, SNAPSHOT)).toEqual([CONFLICT, 'ok', 'ok']);
  });

  guaranteeUnless('is always serializable')('lets the last writer win without detectConflicts', async (scene) => {
    expect(await anomalies(scene, { detectConflicts: false })).toEqual(['ok', 'ok', 'ok']);
  });
});

describe('a conflict', () => {
  const RIVALS: Record<string, (rows: Rows) => Promise<void>> = {
    put: (rows) => rows.put('a', { n: 2 }),
    del: (rows) => rows.del('a'),
    batch: (rows) => fill(rows, 'ay', 2),
    clear: (rows) => rows.clear({ lt: 'b' }),
    transaction: (rows) => rows.transaction((txn) => increment(txn, 'a')),
  };

  guarantee('lets the first commit win, whatever kind of write it is', async ({ rows, other }) => {
    for (const [name, write] of Object.entries(RIVALS)) {
      for (const body of [writing('a'), reading((txn) => txn.get('a'))]) {
        await fill(rows, 'a');
        expect(await attempt(rows, body, () => write(other.rows)), name).toBe(CONFLICT);
        expect(await contentOf(rows)).not.toMatch(/-1|zz/);
      }
    }
  });

  guarantee('never fails a plain write without a condition', async ({ rows, other }) => {
    await times(8, async (i) => {
      for (const write of Object.values(RIVALS)) await write(i % 2 === 0 ? rows : other.rows);
    });
  });

  guarantee('arises from a put of the same value, and from a delete of an absent key', async ({ rows, other }) => {
    await fill(rows, 'a');
    const body = reading((txn) => txn.getMany(['a', 'b']));
    expect(await attempt(rows, body, () => fill(other.rows, 'a'))).toBe(CONFLICT);
    expect(await attempt(rows, body, () => other.rows.del('b'))).toBe(CONFLICT);
  });

  guarantee('covers an absent key that was looked up, and a scan up to its last row', async ({ rows, other }) => {
    await fill(rows, 'acey');
    const body = reading(async (txn) => [await txn.has('p'), await txn.scan().take(2)]);
    const ends = [];
    for (const key of 'dqpb') ends.push(await attempt(rows, body, () => fill(other.rows, key)));
    expect(ends).toEqual(['ok', 'ok', CONFLICT, CONFLICT]);
  });

  guaranteeUnless('has fewer calls')(
    "does not cover a read of the transaction's own write",
    async ({ rows, other }) => {
      const txn = asPlain(rows).begin();
      await txn.get('z');
      const savepoint = txn.savepoint();
      txn.put('a', { n: 1 });
      await txn.get('a');
      txn.rollbackTo(savepoint);
      txn.put('b', { n: 1 });
      await fill(other.rows, 'a');
      await txn.commit();
      expect(await contentOf(rows)).toBe('a=1 b=1');
    },
  );

  guarantee('covers a counter only if the transaction reads it', async ({ rows, plain, other }) => {
    const count = reading(async (txn) => {
      await txn.get('a');
      txn.in(plain).add('sum', 1);
      txn.in(plain).max('top', 7);
    });
    const rival = () => Promise.all([other.plain.add('sum', 10), other.plain.max('top', 5)]);
    expect(await attempt(rows, count, rival)).toBe('ok');
    expect(await attempt(rows, (txn) => count(txn).then(() => txn.in(plain).get('sum')), rival)).toBe(CONFLICT);
    expect(await plain.getMany(['sum', 'top'])).toEqual([21, 7]);
    const order = (n: number) => async (txn: Txn) => {
      txn.put(`order ${n}`, (await txn.get('price')) ?? { n });
      txn.in(plain).add('sum', 1);
    };
    await times(10, (n) => rows.transaction(order(n), { retries: 0 }));
    expect(await plain.get('sum')).toBe(31);
  });

  guarantee('can fail a transaction that reads nothing', async ({ rows, other, differs }) => {
    const end = await attempt(
      rows,
      (txn) => txn.put('a', { n: 1 }),
      () => fill(other.rows, 'a', 2),
    );
    expect(end).toBe(differs('commits blind writes') ? 'ok' : CONFLICT);
  });

  guaranteeUnless('has fewer calls')('covers an absent key in a deleted range', async ({ rows, other, differs }) => {
    const end = await attempt(rows, writing('b'), () => asPlain(other.rows).deleteRange('a', 'c'));
    expect(end).toBe(differs('ignores an emptied range') ? 'ok' : CONFLICT);
  });

  guarantee('does not arise from the expiry of a row that was read', async ({ rows, advance, differs }) => {
    const ends = [];
    for (const read of [(txn: Txn) => txn.get('a'), contentOf]) {
      await fill(rows, 'a', 1, { ttlMs: 500 });
      ends.push(await attempt(rows, reading(read), () => advance(600)));
    }
    expect(ends).toEqual([differs('conflicts with expiry') ? CONFLICT : 'ok', 'ok']);
  });

  guaranteeUnless('has no workdir')('arises from an ingest', async (scene) => {
    await fill(scene.rows, 'a');
    const files = await tablesOf(scene.form, [rowKeyOf(scene, 'a')]);
    const body = reading((txn) => txn.get('a'));
    expect(await attempt(scene.rows, body, () => asDb(scene.other.db).ingest(files))).toBe(CONFLICT);
    // The ingest has marked the index of a defined collection as stale.
    if ('rebuild' in (scene.rows as object)) await scene.rows.rebuild();
  });

  guaranteeUnless('merges no reads')('is not missed after more reads than a commit holds', async ({ rows, other }) => {
    // Reading 16 MiB of keys would take seconds, so the test adds one range with long bounds to the read set until it
    // overflows.
    const long = { start: Buffer.alloc(60_000, 'a'), end: Buffer.alloc(60_000, 'b') };
    const keys = keysOf(300);
    const body = reading(async (txn) => {
      const addKey = vi.spyOn(ReadSet.prototype, 'addKey');
      await txn.getMany(keys);
      const reads = addKey.mock.contexts[0] as ReadSet;
      addKey.mockRestore();
      for (let bytes = 0; bytes < UNCHANGED_BYTES_MAX; bytes += 120_000) reads.addRange(FAMILY_DEFAULT, long);
    });
    expect(await attempt(rows, body, () => fill(other.second, 'a'))).toBe('ok');
    expect(await attempt(rows, body, () => fill(other.rows, ['k10100']))).toBe(CONFLICT);
    const between = () =>
      fill(
        other.rows,
        [0, 150, 298].map((i) => `${keys[i]}!`),
      );
    expect(await attempt(rows, body, between)).toBe(CONFLICT);
  });

  guaranteeWith({ open: { transactionHistoryBytes: 65_536 } })(
    'is not missed after more writes than the history holds',
    async ({ rows, other, differs }) => {
      // The history is dropped in segments, the first of which has 256 keys.
      const flood = () =>
        other.plain.batch(keysOf(260, 'k'.repeat(300)).map((key) => ({ type: 'put', key, value: 1 })));
      expect(await attempt(rows, writing('a'), () => fill(other.rows, 'a').then(flood))).toBe(CONFLICT);
      expect(await attempt(rows, writing('a'), flood)).toBe(differs('bounds its history') ? CONFLICT : 'ok');
    },
  );
});

guarantee(
  'a clear across regions is atomic, or complete if it works in steps',
  async ({ rows, other, advance, differs }) => {
    await fill(rows, [...keysOf(150, 'a'), ...keysOf(150, 'z')]);
    const clearing = rows.clear();
    if (differs('clears rows in steps')) await clearing;
    await during(clearing, async () => {
      expect([0, 300]).toContain(await other.rows.count());
      await advance(0.2);
    });
    expect(await other.rows.count()).toBe(0);
  },
);

guaranteeWith({ unless: ['has no history window'], spoils: true })(
  'beyond the history window, a scan and asOf fail, and a watch skips nothing',
  async ({ form, advance, nowMs, restart }) => {
    form.world.world.simulation = new SeedHooks({ historyMs: 1500, scanPageRows: 1 }, new Prng(1));
    form.crash();
    const scene = await restart();
    const { rows } = scene;
    const watch = await watchFromNow(scene);
    await fill(rows, 'abcdez');
    const after = (await watch.next()).value!.token;
    await watch.return();
    const scan = rows.scan();
    await scan.next();
    await fill(rows, 'ez', 2);
    const past = { asOf: nowMs() } as object;
    for (const key of 'ez') {
      while ((await endOf(rows.getAsync(key, past))) === 'ok') await fill(rows, 'ez', 3).then(() => advance(3000));
    }
    await expect(scan.take(9)).rejects.toMatchObject({ code: 'NOKV_CHANGED' });
    await expect(rows.get('z', past)).rejects.toMatchObject({ code: 'NOKV_CHANGED' });
    // The store still has these changes, so the watch must deliver them although later writes have replaced their rows.
    form.crash();
    const resumed = (await restart()).rows.watch({ after });
    for (const key of 'bcdez') expect((await resumed.next()).value).toMatchObject({ key, value: { n: 1 } });
  },
);
