/** The guarantees of the transactions and batches of a database that span several collections. */

import { expect } from 'vitest';
import { STEP_ROWS } from '../../../src/library/indexes/maintenance/steps.js';
import {
  contentOf,
  fill,
  guarantee,
  guaranteeUnless,
  guaranteeWith,
  increment,
  keysOf,
  type Program,
  times,
} from './guarantee.js';

const batch = (
  { db, rows, second, plain }: Program,
  key: string,
  n: number,
  options?: { durability: 'disk' },
): Promise<void> =>
  db.batch(
    [
      { type: 'put', in: rows, key, value: { n } },
      { type: 'add', in: plain, key: 'count', value: 1 },
      { type: 'put', in: second, key, value: { n } },
    ],
    options,
  );

const stateOf = async ({ rows, second, plain }: Program): Promise<unknown[]> => [
  await contentOf(rows),
  await contentOf(second),
  await plain.get('count'),
];

guarantee('a batch keeps its order among the writes of its keys, and survives a power cut', async (scene) => {
  const { rows, second, form } = scene;
  await Promise.all([
    rows.put('a', { n: 1 }),
    batch(scene, 'a', 2),
    batch(scene, 'a', 3),
    second.put('a', { n: 4 }, { ifValue: { n: 3 } }),
    batch(scene, 'z', 5, { durability: 'disk' }),
  ]);
  form.cutPower();
  expect(await stateOf(await scene.restart())).toEqual(['a=3 z=5', 'a=4 z=5', 3]);
});

guaranteeWith({ replicated: true, spoils: true, unless: ['has no other process'] })(
  'batches and transactions take effect once through a failover',
  async (scene) => {
    const { db, rows, second, form } = scene;
    const batches = times(4, (i) => batch(scene, 'a', i));
    let attempts = 0;
    await db.transaction(
      async (txn) => {
        await increment(txn.in(rows), 'z');
        const savepoint = txn.savepoint();
        await increment(txn.in(rows), 'z');
        if (++attempts === 1) form.failOver();
        txn.rollbackTo(savepoint);
        await increment(txn.in(second), 'z');
      },
      { isolation: 'snapshot' },
    );
    await batches;
    expect(await stateOf(scene)).toEqual(['a=3 z=1', 'a=3 z=1', 4]);
  },
);

guaranteeUnless('has no indexes')(
  'an earlier clear spares the rows of later transactions and batches',
  async (scene) => {
    const { db, rows } = scene;
    const keys = keysOf(STEP_ROWS + 1);
    await fill(rows, keys, 7);
    await Promise.all([
      rows.clear(),
      db.transaction((txn) => increment(txn.in(rows), keys.at(-1)!)),
      db.update((txn) => txn.in(rows).put('y', { n: 2 })),
      batch(scene, 'z', 3),
    ]);
    expect(await contentOf(rows)).toBe(`${keys.at(-1)}=1 y=2 z=3`);
  },
);
