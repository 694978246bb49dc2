/**
 * The section "Failures" of docs/reference/guarantees.md, and "When a process fails" of
 * docs/guides/several-processes.md.
 */

import { describe, expect, vi } from 'vitest';
import { BATCH_BYTES_MAX, MIB } from '../../../src/base/limits.js';
import { WriteSet } from '../../../src/engine/concurrency/write-set.js';
import { inDoubt, refusal } from '../../library/client/support/intercept.js';
import { rejectionOf } from '../../support/outcomes.js';
import {
  asCluster,
  asDb,
  CONFLICT,
  contentOf,
  endOf,
  fill,
  guarantee,
  guaranteeUnless,
  guaranteeWith,
  increment,
  interceptStores,
  isWrite,
  keysOf,
  range,
  type Scene,
} from './guarantee.js';

const DISK = { durability: 'disk' } as const;
const LARGE = { n: 1, text: 'x'.repeat(20_000) };
const UNCOMPRESSED = { compression: 'none', memtableBytes: 65_536 } as const;

/** Checks the rows now, and again after a crash, because a write with the outcome `none` must never appear. */
async function expectForGood({ rows, form, restart }: Scene, content: string): Promise<void> {
  expect(await contentOf(rows)).toBe(content);
  form.crash();
  expect(await contentOf((await restart()).rows)).toBe(content);
}

describe('nothing is written', () => {
  guarantee('after NOKV_CONFLICT, so an id makes a batch safe to repeat', async (scene) => {
    const deposit = (n: number) =>
      scene.rows.batch([
        { type: 'put', key: 'z', value: { n } },
        { type: 'put', key: 'id', value: { n }, ifAbsent: true },
      ]);
    await deposit(1);
    await expect(deposit(2)).rejects.toMatchObject({
      code: 'NOKV_CONFLICT',
      outcome: 'none',
      retryable: false,
    });
    await expectForGood(scene, 'id=1 z=1');
  });

  guaranteeWith({ open: { hotKeyWriteLimit: 8 } })(
    'after an overload, and a retry succeeds',
    async ({ rows, advance, differs }) => {
      await fill(rows, 'a', 0);
      const undo = interceptStores((call, handle) =>
        isWrite(call) ? refusal('NOKV_BUSY', { isRetryable: true }) : handle(),
      );
      let [n, error]: [number, unknown] = [0, undefined];
      while (error === undefined && n < 100) error = await rejectionOf(rows.put('a', { n: ++n }));
      const code = differs('retries a busy store') ? 'NOKV_TIMEOUT' : 'NOKV_BUSY';
      expect(error).toMatchObject({ code, outcome: 'none', retryable: code === 'NOKV_BUSY' });
      undo();
      if (code === 'NOKV_BUSY') await advance((error as { details: { backoffMs: number } }).details.backoffMs + 1);
      await rows.put('a', { n }, { ifValue: { n: n - 1 } });
    },
  );

  guaranteeWith({ open: UNCOMPRESSED })(
    'after NOKV_NO_SPACE, while reads and deletes work',
    async ({ rows, form, advance }) => {
      await fill(rows, 'abcz');
      for (const disk of form.disks) disk.setCapacity(disk.usedBytes + 600_000);
      await advance(2000);
      let [count, end] = [0, 'ok'];
      while (end === 'ok') end = await endOf(rows.put(`k${count++}`, LARGE));
      expect([end, await rows.count({ prefix: 'k' })]).toEqual(['NOKV_NO_SPACE none', count - 1]);
      await rows.del('a');
      await rows.batch(['b', 'z'].map((key) => ({ type: 'del', key })));
      await rows.clear({ lt: 'd' });
      for (const disk of form.disks) disk.setCapacity(undefined);
      await advance(2000);
      await rows.put(`k${count - 1}`, LARGE, { ifAbsent: true });
      expect(await rows.count()).toBe(count);
    },
  );

  guarantee('after a wrong argument or an exceeded limit', async ({ rows }) => {
    const keys = ['a', 'z'.repeat(65_536)];
    const calls = [
      fill(rows, 'a', 1, { ttlMs: -1 }),
      fill(rows, keys),
      rows.transaction((txn) => keys.forEach((key) => txn.put(key, { n: 1 }))),
      fill(rows, 'b'),
    ];
    expect(await Promise.all(calls.map(endOf))).toEqual([...range(3).map(() => 'NOKV_INVALID none'), 'ok']);
    expect(await contentOf(rows)).toBe('b=1');
  });

  guarantee('after NOKV_TXN_TOO_LARGE, which is not retried', async ({ db, rows, differs }) => {
    // Filling the gigabyte of an embedded transaction would take seconds.
    const bytes = vi.spyOn(WriteSet.prototype, 'bytes', 'get').mockReturnValue(BATCH_BYTES_MAX - 10_000);
    let attempts = 0;
    const end = await endOf(
      rows.transaction((txn) => {
        txn.put('a', { n: 1 });
        attempts++;
        if (differs('has small transactions')) {
          txn.in(db.collection('bytes')).put('a', new Uint8Array(16 * MIB - 10_000));
        }
        txn.put('z', LARGE);
      }),
    );
    bytes.mockRestore();
    expect([end, attempts, await contentOf(rows)]).toEqual(['NOKV_TXN_TOO_LARGE none', 1, '']);
  });

  guaranteeUnless('has no client queues')("after the client's own NOKV_BUSY", async (scene) => {
    const { form, advance, differs } = scene;
    const byMemory = differs('bounds its queue by memory');
    if (byMemory) Object.assign(form.env.host, { memory: { heapBytes: MIB, totalBytes: MIB } });
    const { rows } = byMemory ? scene : await scene.join({ timeoutMs: 2000, strictTimeout: true });
    const value = { n: 1, text: 'x'.repeat(byMemory ? MIB / 4 : 0) };
    const write = (own: string) => rows.batch(['a', own].map((key) => ({ type: 'put', key, value })));
    const undo = interceptStores((call, handle) => (isWrite(call) ? handle().finally(() => advance(1200)) : handle()));
    const writes: Promise<unknown>[] = [];
    let error: unknown;
    while (error === undefined && writes.length < 30) {
      writes.push(rejectionOf(write(`k${writes.length + 1}`)));
      error = await Promise.race([writes.at(-1), advance(200)]);
    }
    undo();
    expect(error).toMatchObject({ code: 'NOKV_BUSY', outcome: 'none', retryable: true });
    await Promise.all([...writes, advance((error as { details: { backoffMs: number } }).details.backoffMs)]);
    await rows.put('a', { n: 2 });
    expect(await rows.has(`k${writes.length}`)).toBe(false);
  });

  guarantee('after NOKV_CLOSED, but close finishes the earlier writes', async ({ db, rows, form, restart }) => {
    const calls = [fill(rows, 'a'), db.close(), fill(rows, 'b'), rows.transaction((txn) => increment(txn, 'c'))];
    expect(await Promise.all(calls.map(endOf))).toEqual(['ok', 'ok', 'NOKV_CLOSED none', 'NOKV_CLOSED none']);
    form.crash();
    expect(await contentOf((await restart()).rows)).toBe('a=1');
  });

  guarantee("after an error of a transaction's function, which is not retried", async ({ db, rows, differs }) => {
    const error = new Error('mine');
    let attempts = 0;
    const failing = rows.transaction(async (txn) => {
      attempts++;
      await increment(txn, 'a');
      throw error;
    });
    await expect(failing).rejects.toBe(error);
    expect([attempts, await contentOf(rows)]).toEqual([1, '']);
    if (!differs('has no workdir')) expect(asDb(db).stats().txns_active).toBe(0);
  });

  guaranteeUnless('has replicas')('after the disk has refused a write, and later writes succeed', async (scene) => {
    // While a transaction is open, the database remembers the refused write for its checks of conflicts.
    const open = asDb(scene.db).begin();
    scene.form.disks[0]!.injectFault({ op: 'write', path: '.wal', errno: 'EIO', applied: true });
    expect(await endOf(fill(scene.rows, 'az'))).toBe('NOKV_IO none');
    await scene.rows.transaction((txn) => increment(txn, 'z'));
    open.rollback();
    await scene.rows.put('a', { n: 2 }, { ifAbsent: true });
    await expectForGood(scene, 'a=2 z=1');
  });

  guaranteeUnless('has no workdir')('by a read-only process', async ({ rows, join }) => {
    const reader = await join({ readOnly: true });
    expect([await endOf(fill(reader.rows, 'a')), await contentOf(rows)]).toEqual(['NOKV_READ_ONLY none', '']);
  });

  guaranteeUnless('has one copy')('after a timeout without a store to send to', async ({ rows, form, advance }) => {
    for (const store of asCluster(form).world.storeIds) asCluster(form).world.kill(store);
    await advance(100);
    expect(await endOf(rows.put('a', { n: 1 }))).toBe('NOKV_TIMEOUT none');
    await asCluster(form).startNodes();
    expect(await contentOf(rows)).toBe('');
  });

  guaranteeUnless('has one copy')('after NOKV_DENIED and NOKV_REFUSED', async ({ rows }) => {
    for (const code of ['NOKV_DENIED', 'NOKV_REFUSED'] as const) {
      let writes = 0;
      const undo = interceptStores((call, handle) => (isWrite(call) && ++writes > 1 ? refusal(code) : handle()));
      expect(await endOf(fill(rows, 'az'))).toBe(`${code} none`);
      undo();
      expect(await contentOf(rows)).toBe('');
    }
  });
});

describe('the outcome is unknown', () => {
  guaranteeUnless('has replicas')(
    'after a failed sync, which makes the database read-only until it is opened again',
    async ({ rows, other, form, restart }) => {
      await rows.put('a', { n: 1 }, DISK);
      form.disks[0]!.injectFault({ op: 'sync', path: '.wal', errno: 'EIO' });
      expect(await endOf(rows.put('b', { n: 1 }, DISK))).toMatch(/^NOKV_(IO|READ_ONLY) unknown/);
      for (const writer of [rows, other.rows]) expect(await endOf(fill(writer, 'c'))).toBe('NOKV_READ_ONLY none');
      // The write was visible before its sync failed.
      expect(await contentOf(other.rows)).toBe('a=1 b=1');
      form.crash();
      const after = await restart();
      await fill(after.rows, 'd');
      expect(['a=1 d=1', 'a=1 b=1 d=1']).toContain(await contentOf(after.rows));
    },
  );

  guarantee(
    'if the commit gets no response, and the transaction is not repeated',
    async ({ rows, form, advance, differs }) => {
      let attempts = 0;
      const end = await endOf(
        rows.transaction(async (txn) => {
          await increment(txn, 'a');
          if (++attempts === 1) form.freezeWriters(40_000);
        }),
      );
      expect(end).toMatch(differs('never times out') ? /^ok/ : /^NOKV_TIMEOUT/);
      await advance(35_000);
      const allowed = {
        ok: ['a=1'],
        'NOKV_TIMEOUT none': [''],
        'NOKV_TIMEOUT unknown': ['', 'a=1'],
      }[end];
      expect(allowed).toContain(await contentOf(rows));
      expect(attempts).toBe(1);
    },
  );

  guaranteeUnless('has one copy')(
    'if the response to a modify is lost, and its change applies once',
    async ({ rows }) => {
      await fill(rows, 'a');
      // A row and its index entry lie in different regions, so their transaction is decided by its second phase.
      const undo = interceptStores((call, handle) =>
        call.kind === 'write' || (call.kind === 'resolve' && call.step.startsWith('commit'))
          ? handle().then(inDoubt)
          : handle(),
      );
      const fn = vi.fn(({ n }: { n: number }) => ({ n: n + 1 }));
      expect(await endOf(rows.modify('a', fn))).toBe('NOKV_TIMEOUT unknown');
      undo();
      expect([fn.mock.calls.length, await contentOf(rows)]).toEqual([1, 'a=2']);
    },
  );

  guaranteeWith({ unless: ['has one copy'], spoils: true })(
    'if a later step of a clear fails, and another clear finishes it',
    async ({ rows, other, advance, differs }) => {
      // A step takes 200 rows of a defined collection, or 1 MiB of the keys of a plain one.
      const keys = differs('clears rows in steps') ? keysOf(210) : keysOf(20).map((key) => key.padEnd(60_000));
      await fill(rows, keys);
      await advance(200);
      let hasBegun = false;
      const undo = interceptStores(async (call, handle) => {
        if (hasBegun && isWrite(call)) return refusal('NOKV_REFUSED');
        hasBegun ||= call.kind === 'write' || (call.kind === 'resolve' && call.step.startsWith('commit'));
        return handle();
      });
      const end = await endOf(rows.clear());
      undo();
      expect([end, await other.rows.has(keys[0]!)]).toEqual(['NOKV_REFUSED unknown', false]);
      await rows.clear();
      expect(await rows.count()).toBe(0);
    },
  );
});

describe('a write applies once and returns its own result', () => {
  const write = async ({ rows, plain }: Scene): Promise<void> => {
    const calls = [
      rows.put('a', { n: 2 }, { ifValue: { n: 1 } }),
      rows.put('a', { n: 1 }, { ifAbsent: true, ...DISK }),
      rows.transaction((txn) => increment(txn, 'z')),
      plain.add('sum', 1),
    ];
    expect(await Promise.all(calls.map(endOf))).toEqual([CONFLICT, 'ok', 'ok', 'ok']);
    expect([await contentOf(rows), await plain.get('sum')]).toEqual(['a=1 z=1', 1]);
  };

  guaranteeWith({ unless: ['has no other process'], replicated: true })(
    'if the owner or the leader dies before it responds',
    async (scene) => {
      const resume = scene.form.holdSyncs();
      await Promise.all([
        write(scene),
        scene
          .advance(50)
          .then(resume)
          .then(() => scene.form.failOver()),
      ]);
    },
  );

  guaranteeUnless('has one copy')('if the client sends it several times', async (scene) => {
    let writes = 0;
    interceptStores((call, handle) => (isWrite(call) && ++writes < 10 ? handle().then(inDoubt) : handle()));
    await write(scene);
  });
});

guaranteeUnless('has no other process')(
  'the batch of a killed program applies entirely or not at all',
  async ({ rows, form, join, advance }) => {
    const applied = new Set<boolean>();
    for (const [n, ms] of [0, 0.3, 4, 8, 50].entries()) {
      const victim = await join();
      void endOf(fill(victim.rows, 'az', n));
      await advance(ms);
      form.kill(victim.db);
      await advance(20);
      const [a, z] = await rows.getMany(['a', 'z']);
      expect(a).toEqual(z);
      applied.add(a?.n === n);
    }
    expect(applied).toContain(true);
  },
);

guaranteeWith({ open: UNCOMPRESSED, spoils: true, replicated: true })(
  'a read of damaged bytes fails, unless another replica answers',
  async ({ rows, form, advance, restart, differs }) => {
    const keys = keysOf(200);
    const value = { n: 1, text: 'x'.repeat(900) };
    for (const i of range(10)) {
      await rows.batch(keys.slice(20 * i, 20 * i + 20).map((key) => ({ type: 'put', key, value })));
    }
    await advance(500);
    form.crash();
    const after = await restart();
    await after.rows.get('a');
    const disk = form.disks[differs('has replicas') ? asCluster(form).world.leader(2) - 1 : 0]!;
    disk.flipReads(1, (path) => /\.(sst|vlog)$/.test(path));
    const read = after.rows.getManyAsync(keys);
    if (differs('has replicas')) expect(await read).toEqual(keys.map(() => value));
    else await expect(read).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
    disk.flipReads(0);
  },
);
