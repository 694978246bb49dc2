/** The section "Order" of docs/reference/guarantees.md. */

import { describe, expect } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { STEP_ROWS } from '../../../src/library/indexes/maintenance/steps.js';
import { repetitions } from '../../support/depth.js';
import { STORED } from '../forms.js';
import {
  asCluster,
  asDb,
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
  type Row,
  rowKeyOf,
  type Rows,
  type Scene,
  show,
  tablesOf,
  times,
  watchFromNow,
} from './guarantee.js';

const DISK = { durability: 'disk' } as const;
/** A defined collection needs many steps to clear this number of rows. */
const CLEARED = 1000;

guarantee('keys sort by their bytes', async ({ rows }) => {
  const keys = ['', '10', '9', 'Z', 'a', 'a\0', 'z', 'ä', '\uffff', '😀'];
  await fill(rows, keys.toReversed());
  expect((await rows.scan().take(99)).map(({ key }) => key)).toEqual(keys);
});

/** Starts puts of one key, each of which succeeds only directly after its predecessor. */
const chain = (rows: Rows, from: number, count: number): Promise<unknown> =>
  times(count, (i) => rows.put('c', { n: from + i + 1 }, { ifValue: { n: from + i } }));

/** Splits the region of the key "c", merges it again, and replaces the owner or the leaders. */
async function disturb(scene: Scene): Promise<void> {
  const { form, differs, advance } = scene;
  if (differs('has replicas')) {
    const admin = asCluster(form).world.admin();
    const { region, newRegion } = await admin.split(rowKeyOf(scene, 'b'));
    await admin.merge(newRegion, region);
  }
  await advance(0.6);
  form.failOver();
}

describe('writes that are not awaited', () => {
  guarantee('take effect in the order of their calls if they share a key', async ({ rows }) => {
    const random = new Prng(38);
    const keys = Array.from('acdpz');
    const anyKey = (): string => keys[random.below(keys.length)]!;
    const model = new Map<string, Row>();
    const write = (n: number): Promise<unknown> => {
      const [key, other, kind] = [anyKey(), anyKey(), random.below(8)];
      const [gte, lt] = key < other ? [key, `${other}!`] : [other, `${key}!`];
      if (kind < 2) {
        for (const one of keys) if (one >= gte && one < lt) model.delete(one);
        return kind === 0 ? rows.clear({ gte, lt }) : rows.deleteRange(gte, lt);
      }
      if (kind === 2) {
        model.delete(key);
        return rows.del(key);
      }
      const ifValue = model.get(key);
      model.set(key, { n });
      if (kind < 6) return rows.put(key, { n }, kind === 3 ? {} : { ifValue });
      model.set(other, { n });
      return fill(rows, [key, other], n);
    };
    for (const round of range(repetitions(6, 25))) {
      await times(12, (i) => write(12 * round + i));
      expect(await rows.getMany(keys), `round ${round}`).toEqual(keys.map((key) => model.get(key)));
    }
  });

  guaranteeUnless('has fewer calls')('include counter operations in that order', async ({ rows }) => {
    const numbers = rows as unknown as Scene['plain'];
    const results = await Promise.all([
      numbers.put('z', 5),
      numbers.add('z', 1),
      numbers.batch(['a', 'z'].map((key) => ({ type: 'add', key, value: 10 }))),
      numbers.min('z', 20),
      numbers.deleteRange('b', 'zz'),
      numbers.max('z', 3),
      numbers.add('a', 1),
      numbers.clear(),
      numbers.add('a', 1),
    ]);
    expect(results.filter(Boolean)).toEqual([6, 16, 3, 11, 1]);
  });

  guarantee('show conditions the earlier writes, and continue after a failure', async ({ rows }) => {
    const writes = [
      rows.put('a', { n: 1 }),
      rows.put('a', { n: 2 }, { ifAbsent: true }),
      rows.batch([
        { type: 'put', key: 'z', value: { n: 3 } },
        { type: 'del', key: 'a', ifValue: { n: 2 } },
      ]),
      rows.del('a', { ifValue: { n: 1 } }),
      rows.put('z', { n: 4 }, { ifAbsent: true }),
    ];
    expect(await Promise.all(writes.map(endOf))).toEqual(['ok', CONFLICT, CONFLICT, 'ok', 'ok']);
    expect(await contentOf(rows)).toBe('z=4');
  });

  guaranteeWith({ replicated: true, spoils: true })(
    'keep their order through takeovers, elections, splits and merges',
    async (scene) => {
      await fill(scene.rows, 'c', 0);
      let n = 0;
      await during(disturb(scene), () => Promise.all([chain(scene.rows, 10 * n++, 10), scene.advance(1)]));
      expect(await contentOf(scene.rows)).toBe(`c=${10 * n}`);
    },
  );

  guaranteeUnless('orders each key')(
    'precede a later checkpoint in another collection',
    async ({ rows, plain, form, restart }) => {
      void endOf(times(1500, (n) => rows.put(`k${n}`, { n })));
      await plain.put('checkpoint', 1500, DISK);
      form.cutPower();
      const after = await restart();
      expect([await after.plain.get('checkpoint'), await after.rows.count()]).toEqual([1500, 1500]);
    },
  );

  guaranteeUnless('orders each key')(
    'keep their order across alternating collections',
    async ({ db, rows, second, plain }) => {
      const watch = db.watch(STORED);
      await times(60, (n) => (n % 3 === 2 ? plain.put(`k${n}`, n) : (n % 3 === 0 ? rows : second).put(`k${n}`, { n })));
      const seen: number[] = [];
      for await (const change of watch) {
        // The value of an index entry is the key of its row, which does not match.
        const match = change.type === 'put' && /^(?:\{"n":)?(\d+)/.exec(Buffer.from(change.value).toString());
        if (match && seen.push(Number(match[1])) === 60) break;
      }
      expect(seen).toEqual(range(60));
    },
  );
});

describe('a clear that is not awaited', () => {
  guarantee('does not freeze other collections', async ({ rows, second, plain, differs }) => {
    // A step on a cluster takes as long as the other writes, so three steps outlast them.
    const count = differs('has replicas') ? 2 * STEP_ROWS + 1 : CLEARED;
    await fill(rows, keysOf(differs('clears rows in steps') ? count : 10));
    const clearing = rows.clear();
    await Promise.all([plain.put('a', 1), fill(second, 'a'), second.transaction((txn) => increment(txn, 'b'))]);
    if (differs('clears rows in steps')) expect(await rows.count()).toBeGreaterThan(0);
    else if (!differs('orders each key')) expect(await rows.count()).toBe(0);
    await clearing;
  });

  const inSteps = guaranteeUnless('clears at once');
  /** A defined collection needs a second step to clear the last of these keys. */
  const KEYS = keysOf(STEP_ROWS + 1);
  const LAST = KEYS.at(-1)!;

  inSteps(
    'deletes the rows of earlier calls, and holds back the writes from the first one in its range',
    async ({ rows, differs }) => {
      const calls = [fill(rows, KEYS), rows.clear({ prefix: 'k' })];
      let isCleared = false;
      calls.push(calls[1]!.then(() => void (isCleared = true)));
      const waited = ['a', LAST, 'z'].map((key) => rows.put(key, { n: 2 }, { ifAbsent: true }).then(() => isCleared));
      expect(await Promise.all(waited)).toEqual([differs('holds all writes for a clear'), true, true]);
      await Promise.all(calls);
      expect(await contentOf(rows)).toBe(`a=2 ${LAST}=2 z=2`);
    },
  );

  inSteps('holds back the transactions that use its collection, also through txn.in', async ({ rows, second }) => {
    await fill(rows, KEYS, 7);
    const once = { retries: 0 };
    await Promise.all([
      rows.clear(),
      rows.transaction((txn) => increment(txn, 'x'), once),
      second.transaction((txn) => txn.in(rows).put('y', { n: 1 }), once),
      second.transaction((txn) => increment(txn, 'a').then(() => increment(txn.in(rows), LAST)), once),
      second.transaction(async (txn) => expect(await txn.in(rows).has(KEYS[0]!)).toBe(false), once),
    ]);
    expect([await contentOf(rows), await contentOf(second)]).toEqual([`${LAST}=1 x=1 y=1`, 'a=1']);
  });

  inSteps('holds back any put if an index is unique', async ({ rows }) => {
    await rows.index('text', { fields: ['text'], unique: true });
    await rows.put('a', { n: 1, text: 'taken' });
    await Promise.all([rows.clear({ lt: 'b' }), rows.put('z', { n: 2, text: 'taken' })]);
    expect(await contentOf(rows)).toBe('z=2');
  });

  const expectToPrecede = (barrier: (scene: Scene) => Promise<void>) => async (scene: Scene) => {
    await fill(scene.rows, scene.differs('orders each key') ? KEYS : keysOf(CLEARED));
    void endOf(Promise.all([scene.rows.clear(), fill(scene.rows, 'a')]));
    await barrier(scene);
    scene.form.cutPower();
    const { rows } = await scene.restart();
    expect([await rows.count(), await rows.has('a')]).toEqual([1, true]);
  };

  guarantee(
    'precedes a later sync',
    expectToPrecede(({ db }) => db.sync()),
  );
  guaranteeUnless('orders each key')(
    "precedes a later call with durability 'disk'",
    expectToPrecede(({ plain }) => plain.put('checkpoint', 1, DISK)),
  );
});

describe('a watch', () => {
  async function take(watch: ReturnType<Rows['watch']>, last: string) {
    const changes = [];
    for await (const change of watch) {
      const text = change.type === 'put' ? show([change]) : change.type;
      changes.push({ text, token: change.token, isWhole: change.isWhole });
      if (text === last) break;
    }
    return { changes, texts: changes.map(({ text }) => text) };
  }

  guarantee('delivers each write of its range once and in order, and batches together', async (scene) => {
    const { rows, other } = scene;
    const watch = await watchFromNow(scene, { gte: 'b' });
    await fill(rows, 'z', 1);
    await Promise.all([fill(other.rows, 'a'), fill(other.second, 'c')]);
    await fill(other.rows, 'cy', 2);
    await endOf(rows.put('c', { n: 9 }, { ifAbsent: true }));
    await rows.transaction((txn) => increment(txn, 'c').then(() => increment(txn, 'y')));
    await other.rows.del('z');
    await fill(rows, 'b', 4);
    const { changes, texts } = await take(watch, 'b=4');
    expect(texts).toEqual(['z=1', 'c=2', 'y=2', 'c=3', 'y=3', 'del', 'b=4']);
    expect([1, 3, 6].map((i) => changes[i]!.isWhole)).toEqual([false, false, true]);
  });

  guarantee('delivers concurrent writes of one key in their order', async (scene) => {
    const { rows, differs } = scene;
    const watch = await watchFromNow(scene);
    await times(9, (n) => rows.put('a', { n }));
    const { texts } = await take(watch, 'a=8');
    expect(texts).toEqual([...new Set(texts)].sort());
    if (!differs('shares log entries') && !differs('merges changes')) expect(texts).toHaveLength(9);
  });

  guarantee('delivers a change when it is visible and durable', async (scene) => {
    const { rows, other, form, advance, restart } = scene;
    const watch = await watchFromNow(scene);
    void advance(100).then(form.holdSyncs());
    void endOf(other.rows.put('z', { n: 1 }, DISK));
    await watch.next();
    expect(await rows.has('z')).toBe(true);
    form.cutPower();
    expect(await (await restart()).rows.has('z')).toBe(true);
  });

  guarantee('resumes from any token after a crash', async (scene) => {
    const { rows, form, restart } = scene;
    const watch = await watchFromNow(scene);
    for (const n of range(2)) await fill(rows, 'az', n);
    const { changes, texts } = await take(watch, 'z=1');
    await fill(rows, 'b', 2);
    form.crash();
    const after = await restart();
    for (const [i, { token }] of changes.entries()) {
      expect((await take(after.rows.watch({ after: token }), 'b=2')).texts).toEqual([...texts.slice(i + 1), 'b=2']);
    }
  });

  guaranteeUnless('has no workdir')('repeats an ingest if it resumes in the middle of it', async (scene) => {
    const { db, rows, form } = scene;
    // An ingest does not maintain indexes, so it repeats the values that the rows have.
    await fill(rows, 'abc');
    const watch = await watchFromNow(scene);
    await asDb(db).ingest(
      await tablesOf(
        form,
        Array.from('abc', (key) => rowKeyOf(scene, key)),
      ),
    );
    await fill(rows, 'z');
    const { changes, texts } = await take(watch, 'z=1');
    expect(texts).toEqual(['a=1', 'b=1', 'c=1', 'z=1']);
    expect((await take(rows.watch({ after: changes[1]!.token }), 'z=1')).texts).toEqual(texts);
    if ('rebuild' in (rows as object)) await rows.rebuild();
  });

  guaranteeUnless('has one copy', 'writes only with PD')(
    'keeps the order within each region while PD is down',
    async (scene) => {
      const { rows, form } = scene;
      const watch = await watchFromNow(scene);
      asCluster(form).world.kill('pd');
      for (const key of 'czbyax') await fill(rows, key);
      let keys = '';
      for await (const change of watch) if (change.type === 'put' && (keys += change.key).length === 6) break;
      expect([keys.replace(/[x-z]/g, ''), keys.replace(/[a-c]/g, '')]).toEqual(['cba', 'zyx']);
      await asCluster(form).startNodes();
    },
  );

  guaranteeWith({ unless: ['has no workdir'], open: { changeHistoryMs: 1000 } })(
    'fails if the changes after its token are gone',
    async ({ db, rows, advance }) => {
      const watch = rows.watch();
      await fill(rows, 'a');
      const after = (await take(watch, 'a=1')).changes[0]!.token;
      for (const n of range(3)) {
        await fill(rows, 'a', n);
        await asDb(db).flush();
        await advance(60_000);
      }
      await expect(take(rows.watch({ after }), 'a=2')).rejects.toMatchObject({
        code: 'NOKV_HISTORY_GONE',
      });
    },
  );

  guaranteeWith({ replicated: true, spoils: true })(
    'keeps the order through takeovers, elections, splits and merges',
    async (scene) => {
      const taking = take(await watchFromNow(scene), 'e=1');
      const written: string[] = [];
      await during(disturb(scene), async () => {
        const [n, key] = [written.length, 'cza'[written.length % 3]!];
        written.push(`${key}=${n}`);
        await Promise.all([scene.rows.put(key, { n }), scene.advance(1)]);
      });
      await fill(scene.rows, 'e');
      expect((await taking).texts).toEqual([...written, 'e=1']);
    },
  );
});
