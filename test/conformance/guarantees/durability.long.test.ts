/** The section "Durability" of docs/reference/guarantees.md. */

import { describe, expect } from 'vitest';
import { IS_FULL, repetitions } from '../../support/depth.js';
import {
  asCluster,
  asDb,
  contentOf,
  endOf,
  fill,
  guarantee,
  guaranteeUnless,
  guaranteeWith,
  increment,
  range,
  type Rows,
  type Scene,
  tablesOf,
  times,
} from './guarantee.js';

const DISK = { durability: 'disk' } as const;

const WRITES: Record<string, (rows: Rows, options?: object) => Promise<void>> = {
  'a=2 z=1': (rows, options) => rows.put('a', { n: 2 }, options),
  'z=1': (rows, options) => rows.del('a', options),
  'b=3': (rows, options) =>
    rows.batch(
      [
        { type: 'put', key: 'b', value: { n: 3 } },
        { type: 'del', key: 'z' },
      ],
      options,
    ),
  'b=4 z=1': (rows, options) => rows.transaction((txn) => increment(txn, 'b').then(() => increment(txn, 'z')), options),
  '': (rows, options) => rows.clear({}, options),
};

/**
 * Lets a fault strike at the acknowledgement of each kind of write. The keys of WRITES are the rows that must be left.
 */
async function expectWritesToSurvive(first: Scene, strike: () => void, options?: object): Promise<void> {
  let scene = first;
  await fill(scene.rows, 'az');
  for (const [content, write] of Object.entries(WRITES)) {
    await write(scene.rows, options);
    // The restart of a cluster is expensive, so the short depth strikes it only after the transaction.
    if (!IS_FULL && scene.differs('has replicas') && content !== 'b=4 z=1') continue;
    strike();
    scene = await scene.restart();
    expect(await contentOf(scene.rows)).toBe(content);
  }
}

describe('an acknowledged write', () => {
  guarantee('survives a crash of all processes', (scene) => expectWritesToSurvive(scene, () => scene.form.crash()));

  guarantee("survives a power loss with durability 'disk'", (scene) =>
    expectWritesToSurvive(scene, () => scene.form.cutPower(), DISK),
  );

  guaranteeWith({ open: DISK, unless: ['always syncs'] })('takes its durability from open', (scene) =>
    expectWritesToSurvive(scene, () => scene.form.cutPower()),
  );

  guaranteeWith({ open: DISK, replicated: true })(
    "is not synced with durability 'os', not even by a timer",
    async ({ rows, form, advance, restart, differs }) => {
      await rows.put('a', { n: 1 }, { durability: 'os' });
      if (!differs('always syncs')) await advance(60_000);
      form.cutPower();
      expect(await (await restart()).rows.has('a')).toBe(differs('always syncs'));
    },
  );

  guarantee('shares its sync with concurrent writes', async ({ rows, form }) => {
    const syncs = form.disks.map((disk) => disk.injectFault({ op: 'sync', nth: Infinity }));
    await times(200, (n) => rows.put(`k${n}`, { n }, DISK));
    // A cluster acknowledges a write once a majority has synced it.
    expect(syncs.filter(({ matches }) => matches > 0).length).toBeGreaterThan(syncs.length / 2);
    for (const { matches } of syncs) expect(matches).toBeLessThan(20);
  });
});

describe('earlier writes survive a power loss', () => {
  const expectBarrier = (barrier: (scene: Scene) => Promise<unknown>) => async (scene: Scene) => {
    const count = scene.differs('always syncs') ? 20 : 600;
    const puts = times(count, (n) => scene.rows.put(`k${n}`, { n }));
    await barrier(scene);
    scene.form.cutPower();
    expect(await (await scene.restart()).rows.count()).toBe(count);
    await puts;
  };

  guarantee(
    'after sync',
    expectBarrier(({ db }) => db.sync()),
  );
  guarantee(
    'after close',
    expectBarrier(({ db }) => db.close()),
  );

  guaranteeUnless('has no workdir')('after an ingest', async (scene) => {
    const files = await tablesOf(scene.form, ['ingested']);
    await expectBarrier(({ db }) => asDb(db).ingest(files))(scene);
  });

  guarantee("after another program's write with durability 'disk'", async ({ rows, other, form, restart }) => {
    await fill(rows, 'az');
    await other.second.put('a', { n: 1 }, DISK);
    form.cutPower();
    expect(await contentOf((await restart()).rows)).toBe('a=1 z=1');
  });
});

guarantee('a power loss leaves whole batches and transactions, up to some point', async (first) => {
  let scene = first;
  for (const seed of range(repetitions(2, 6))) {
    const { rows, form, advance } = scene;
    const write = (n: number): Promise<void> => {
      const value = { n, text: 'x'.repeat(400) };
      const keys = [`a${100 + n}`, `z${100 + n}`];
      if (n % 2 === 0) return rows.batch(keys.map((key) => ({ type: 'put', key, value })));
      return rows.transaction((txn) => keys.forEach((key) => txn.put(key, value)));
    };
    await rows.clear();
    await write(0);
    await scene.db.sync();
    for (let n = 1; n < 6 + seed; n++) await write(n);
    void endOf(write(6 + seed));
    await advance(4 * seed);
    form.crash({ seed });
    scene = await scene.restart();
    const found = (await scene.rows.scan().take(100)).map(({ value }) => value.n);
    const prefix = range(Math.max(1, found.length >> 1));
    expect(found).toEqual([...prefix, ...prefix]);
  }
});

describe('replicated writes', () => {
  const replicated = guaranteeWith({ unless: ['has one copy'], replicated: true });

  replicated('survive and continue if a minority is lost', async ({ rows, form }) => {
    const { world } = asCluster(form);
    await fill(rows, 'az');
    world.kill(world.leader(2), 1);
    await fill(rows, 'by');
    expect(await contentOf(rows)).toBe('a=1 b=1 y=1 z=1');
  });

  replicated('survive the crash of a majority, while calls time out', async ({ rows, form }) => {
    await fill(rows, 'az');
    for (const store of [1, 2]) asCluster(form).world.kill(store, store);
    expect(await endOf(rows.del('b'))).toMatch(/^NOKV_TIMEOUT/);
    await asCluster(form).startNodes();
    expect(await contentOf(rows)).toBe('a=1 z=1');
  });

  replicated('survive while PD is down', async ({ rows, other, form }) => {
    await fill(rows, 'az');
    expect(await contentOf(rows)).toBe('a=1 z=1');
    asCluster(form).world.kill('pd', 1);
    expect(await rows.get('z')).toEqual({ n: 1 });
    await asCluster(form).startNodes();
    expect(await contentOf(other.rows)).toBe('a=1 z=1');
  });
});
