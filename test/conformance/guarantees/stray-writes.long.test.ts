/**
 * Tests the section "Writes outside the transaction" of docs/guides/transactions.md. The test runner fails on an
 * unhandled rejection, so the tests that ignore the promise of a write also prove that there is none.
 */

import { expect } from 'vitest';
import { asDb, contentOf, guarantee, guaranteeUnless, type Row, type Scene, type Txn } from './guarantee.js';

const REFUSAL = { code: 'NOKV_INVALID', outcome: 'none', message: expect.stringContaining('txn.in') as string };
const ONE = { n: 1 };

function writesOf({ db, second, plain }: Scene): (() => Promise<unknown>)[] {
  const put = (txn: Txn): void => txn.put('z', ONE);
  const manual = (): Promise<void> => {
    const txn = second.begin();
    put(txn);
    return txn.commit();
  };
  return [
    () => second.put('z', ONE),
    () => second.put('z', ONE, { ifAbsent: true }),
    () => second.del('a'),
    () => second.deleteRange('a', 'b'),
    () => second.clear(),
    () => second.batch([{ type: 'del', key: 'a' }]),
    () => second.modify('a', () => ONE),
    () => second.transaction(put),
    () => second.update(put),
    manual,
    () => plain.add('z', 1),
    () => plain.recordEncodings(),
    () => db.put('z', 'z'),
    () => db.put('z', 1, { valueEncoding: 'json' }),
    () => db.max('z', 1),
    () => db.del('z'),
    () => db.deleteRange('y', 'z'),
    () => db.clear({ prefix: 'z' }),
    () => db.batch([{ type: 'put', key: 'z', value: 'z' }]),
    () => db.batch([{ type: 'put', in: second, key: 'z', value: ONE }]),
    () => db.transaction((txn) => txn.put('z', 'z')),
  ];
}

async function expectUnchanged({ db, rows, second, plain }: Scene): Promise<void> {
  expect([await contentOf(rows), await contentOf(second)]).toEqual(['a=0', 'a=0']);
  expect([await db.get('z'), await plain.get('z')]).toEqual([undefined, undefined]);
}

const prepare = ({ rows, second }: Scene): Promise<unknown> =>
  Promise.all([rows.put('a', { n: 0 }), second.put('a', { n: 0 })]);

guarantee('a write outside the transaction fails it, awaited or not', async (scene) => {
  const { rows } = scene;
  await prepare(scene);
  for (const write of writesOf(scene)) {
    let started: Promise<unknown> | undefined;
    const awaiting = rows.update(async (txn) => {
      txn.put('a', ONE);
      await (started = write()).catch(() => undefined);
    });
    await expect(awaiting, String(write)).rejects.toMatchObject(REFUSAL);
    await expect(started, String(write)).rejects.toMatchObject(REFUSAL);
    const ignoring = rows.transaction((txn) => (void write(), txn.put('a', ONE)));
    await expect(ignoring, String(write)).rejects.toMatchObject(REFUSAL);
    const modifying = rows.modify('a', () => (void write(), ONE));
    await expect(modifying, String(write)).rejects.toMatchObject(REFUSAL);
  }
  await expectUnchanged(scene);
});

guarantee('every function of a transaction is checked, however it ends', async (scene) => {
  const { db, rows, second } = scene;
  await prepare(scene);
  const stray = (): Row => (void second.put('z', ONE), ONE);
  const lock = await rows.lock('job');
  const calls: (() => Promise<unknown>)[] = [
    () => db.transaction(stray),
    () => lock.transaction(stray),
    () => rows.transaction((txn) => txn.modify('a', stray)),
    () => rows.transaction((txn) => (txn.put('a', stray()), void txn.commit())),
    () => rows.transaction((txn) => (stray(), txn.rollback())),
    () => rows.transaction(() => db.view(stray)),
    () => rows.transaction(() => void db.transaction(stray)),
    () => rows.transaction(() => second.transaction(async (txn) => txn.put('z', (await txn.get('a')) ?? ONE))),
    () => rows.transaction(() => lock.transaction((txn) => txn.put('z', ONE))),
    () => rows.transaction((txn) => (void lock.transaction((inner) => inner.put('z', ONE)), txn.put('a', ONE))),
    () => rows.transaction((txn) => (void lock.transaction(stray), txn.put('a', ONE))),
    () => rows.modify('a', () => (void lock.transaction((inner) => inner.put('z', ONE)), ONE)),
    async () => {
      const txn = rows.begin();
      await txn.modify('a', stray);
      await txn.commit();
    },
  ];
  for (const call of calls) await expect(call(), String(call)).rejects.toMatchObject(REFUSAL);
  await lock.unlock();
  await expectUnchanged(scene);
});

guaranteeUnless('has no workdir')('an ingest outside the transaction fails it', async ({ db, rows }) => {
  await expect(rows.transaction(() => void asDb(db).ingest(['/tables/1.sst']))).rejects.toMatchObject(REFUSAL);
});

guarantee('a function may read, lock, and write after an await or its own end', async (scene) => {
  const { db, rows, second } = scene;
  await prepare(scene);
  expect(await rows.transaction(() => second.transaction((txn) => txn.get('a')))).toEqual({ n: 0 });
  const lock = await rows.transaction(() => rows.lock('job'));
  expect(await rows.transaction(() => lock.transaction((txn) => txn.get('a')))).toEqual({ n: 0 });
  await rows.transaction(() => lock.unlock());
  await db.transaction(() => db.define('third'));
  await rows.transaction((txn) => (txn.rollback(), second.put('b', ONE)));
  const failing = rows.transaction(async (txn) => {
    await txn.get('a');
    await second.put('c', ONE);
    throw new Error('own');
  });
  await expect(failing).rejects.toThrow('own');
  expect(await contentOf(second)).toBe('a=0 b=1 c=1');
});
