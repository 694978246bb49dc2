/** The root of a database leaves out the rows of collections and locks, in every form of a database. */

import { describe, expect, it } from 'vitest';
import type { Change } from '../../src/base/rows/change.js';
import { splitCollectionKey } from '../../src/base/rows/collection-key.js';
import type { Database, DatabaseScan } from '../../src/library/types/database.js';
import type { Db } from '../../src/library/types/embedded.js';
import { hexOf, markedHashes } from '../support/marked-hashes.js';
import { type Form, type FormName, startClusterForm, startEmbedded, STORED, storedKey } from './forms.js';

const FORMS: readonly FormName[] = ['one process', 'a shared handle', 'another member', 'a cluster'];
const LOCKS = { columnFamily: 'lock' } as const;
const REFUSED = { code: 'NOKV_INVALID', message: expect.stringContaining('it belongs to') as string };
const LAST = Buffer.alloc(30, 0xff);

const HASHES = markedHashes(3000);
/** These keys look like rows of collections, which do not exist. */
const LOOKALIKES = [storedKey(['ghost'], 'a'), storedKey(['ghost'], 'b'), storedKey(['notes', 'ghost'], 'a')];
/** These keys lie next to the rows of the collections `notes` and `users`, but lack their layout. */
const NEIGHBOURS = ['notes', 'notes\xfe\x80', 'notet', 'users\xfe\x00r'].map((rest) =>
  Buffer.from(`\xff\xff${rest}`, 'latin1'),
);
const FEW = [Buffer.from('plain'), ...LOOKALIKES, ...NEIGHBOURS, LAST.subarray(10)];

const sorted = (keys: readonly Uint8Array[]): string[] => hexOf(keys).sort();
const keysOf = async (scan: DatabaseScan): Promise<string[]> =>
  hexOf((await scan.take(Infinity)).map(({ key }) => key));
const putAll = (db: Database, keys: readonly Uint8Array[]): Promise<void> =>
  db.batch(keys.map((key) => ({ type: 'put', key, value: '1' })));

/** Fills a plain, a nested and a defined collection. Returns a function that counts their rows and index entries. */
async function addCollections(db: Database): Promise<() => Promise<unknown[]>> {
  const notes = db.collection('notes');
  const nested = notes.collection('old');
  await notes.batch(Array.from({ length: 250 }, (_, i) => ({ type: 'put', key: `n${i}`, value: 'x' })));
  await nested.put('n', 'x');
  const users = await db.define<string, { email: string }>('users');
  const byEmail = await users.index('email', { fields: ['email'], unique: true });
  await users.put('ada', { email: 'a@example.com' });
  return () => Promise.all([notes.count(), nested.count(), users.count(), byEmail.count()]);
}
const INTACT = [250, 1, 1, 1];

it('the hashes of these tests include some with the layout of a collection', () => {
  expect(HASHES.filter((key) => splitCollectionKey(key) !== undefined).length).toBeGreaterThan(5);
});

describe.each(FORMS)('the root in %s', (name) => {
  const test = (title: string, body: (form: Form) => Promise<void>): void =>
    it(title, async () => {
      const cuts = [storedKey(['notes'], 'n2')];
      const form = await (name === 'a cluster' ? startClusterForm({ stores: [1], cuts }) : startEmbedded(name));
      // The store starts before PD. A region that writes without PD would refuse the snapshots of that time.
      if (name === 'a cluster') (await form.settled(Promise.resolve(form.db.snapshot()))).close();
      await form.settled(body(form));
    });

  test('lists and counts exactly its own keys', async ({ db, other }) => {
    await addCollections(db);
    await putAll(db, [...FEW, ...HASHES]);
    const all = sorted([...FEW, ...HASHES]);
    expect(await keysOf(other.scan())).toEqual(all);
    expect(await keysOf(other.scan({ reverse: true, keysOnly: true }))).toEqual(all.toReversed());
    expect(await keysOf(other.scan({ keyEncoding: 'bytes', limit: 2500 }))).toEqual(all.slice(0, 2500));
    expect(await other.view((txn) => keysOf(txn.scan()))).toEqual(all);
    expect(await keysOf(other.scan({ prefix: storedKey(['notes']) }))).toEqual([]);
    expect([await other.count(), await other.count({ filter: () => true })]).toEqual([all.length, all.length]);
    expect((await other.find({ filter: () => true, limit: 5000 })).rows).toHaveLength(all.length);
    const paged: Uint8Array[] = [];
    let cursor: string | undefined;
    do {
      const page = await other.page({ cursor, limit: 700 });
      paged.push(...page.rows.map(({ key }) => key));
      ({ cursor } = page);
    } while (cursor !== undefined);
    expect(hexOf(paged)).toEqual(all);
    for await (const { rows } of other.live()) {
      expect(rows).toHaveLength(all.length);
      break;
    }
    expect(await other.collections()).toEqual(['notes', 'users']);
  });

  test('estimates no rows of collections', async ({ db }) => {
    await addCollections(db);
    expect(await db.estimate()).toEqual({ rows: 0, bytes: 0 });
    await putAll(db, LOOKALIKES);
    expect((await db.estimate()).rows).toBe(LOOKALIKES.length);
  });

  const DELETES: Record<string, (db: Database) => Promise<unknown>> = {
    clear: (db) => db.clear(),
    'clear with an encoding': (db) => db.clear({ keyEncoding: 'bytes' }),
    deleteRange: (db) => db.deleteRange('', LAST),
    batch: (db) => db.batch([{ type: 'deleteRange', start: '', end: LAST }], { keyEncoding: 'bytes' }),
    'clear in a transaction': (db) => db.transaction((txn) => txn.clear()),
    'deleteRange in a transaction': (db) => db.transaction((txn) => txn.deleteRange('', LAST)),
  };
  test('deletes all its keys and no others', async ({ db, other }) => {
    const counts = await addCollections(db);
    for (const [kind, remove] of Object.entries(DELETES)) {
      const keys = kind === 'clear' ? [...FEW, ...HASHES] : FEW;
      await putAll(db, keys);
      await remove(other);
      expect((await db.getMany(keys)).filter(Boolean), kind).toEqual([]);
      expect(await counts(), kind).toEqual(INTACT);
    }
  });

  test('keeps the order of writes that are not awaited', async ({ db }) => {
    const notes = db.collection('notes');
    for (const kind of ['clear', 'deleteRange']) {
      const writes = [...FEW.map((key) => db.put(key, '1')), notes.put('n', 'x'), DELETES[kind]!(db)];
      await Promise.all([...writes, db.put('later', '1'), db.put(LOOKALIKES[1]!, '2')]);
      expect(await keysOf(db.scan()), kind).toEqual(sorted([Buffer.from('later'), LOOKALIKES[1]!]));
      expect(await notes.count(), kind).toBe(1);
    }
  });

  test('keeps the order of an update and the writes around it', async ({ db }) => {
    const key = LOOKALIKES[0]!;
    for (const remove of [() => db.del(key), () => db.clear()]) {
      await Promise.all([db.add(key, 1), remove()]);
      expect(await db.has(key)).toBe(false);
    }
    await Promise.all([db.add(key, 1), db.put(key, '70'), db.add(key, 2)]);
    expect(await db.add(key, 0)).toBe(72);
    expect((await Promise.all([db.del(key), db.add(key, 3)]))[1]).toBe(3);
    expect(await keysOf(db.scan())).toEqual(hexOf([key]));
  });

  test('finishes the writes of such keys before it closes', async (form) => {
    const { db } = form;
    await Promise.all([putAll(db, FEW), db.deleteRange(NEIGHBOURS[2]!, LAST), db.put('later', '1'), db.close()]);
    expect(await (await form.join()).count()).toBe(FEW.length - 2);
  });

  test('shows a transaction its own writes and deletes', async ({ db }) => {
    const counts = await addCollections(db);
    await putAll(db, FEW);
    const fresh = storedKey(['phantom'], 'a');
    await db.transaction(async (txn) => {
      txn.in(db.collection('drafts')).put('d', 'x');
      txn.put(fresh, '1');
      expect(await keysOf(txn.scan())).toEqual(sorted([...FEW, fresh]));
      const savepoint = txn.savepoint();
      txn.clear();
      expect(await keysOf(txn.scan({ reverse: true }))).toEqual([]);
      txn.rollbackTo(savepoint);
      expect(await txn.has(LOOKALIKES[0]!)).toBe(true);
      txn.clear();
      expect((await txn.getMany([...FEW, fresh])).filter(Boolean)).toEqual([]);
      txn.add(LOOKALIKES[0]!, 5);
    });
    expect(await keysOf(db.scan())).toEqual(hexOf([LOOKALIKES[0]!]));
    expect(await db.add(LOOKALIKES[0]!, 1)).toBe(6);
    expect([await counts(), await db.collection('drafts').count()]).toEqual([INTACT, 1]);
  });

  test('refuses a key in a collection that exists', async ({ db }) => {
    const counts = await addCollections(db);
    for (const key of [storedKey(['notes'], 'n1'), storedKey(['notes'], 'new'), storedKey(['users'], 'new')]) {
      await expect(db.put(key, '1')).rejects.toMatchObject(REFUSED);
      await expect(db.add(key, 1)).rejects.toMatchObject(REFUSED);
      await expect(putAll(db, [Buffer.from('plain'), key])).rejects.toMatchObject(REFUSED);
      await expect(db.transaction((txn) => txn.put(key, '1'))).rejects.toMatchObject(REFUSED);
    }
    expect([await counts(), await db.count()]).toEqual([INTACT, 0]);
    expect(await db.get(storedKey(['notes'], 'n1'))).toHaveLength(1);
  });

  test('modifies its own keys, but no row of a collection', async ({ db }) => {
    const counts = await addCollections(db);
    const defined = (await db.scan({ ...STORED, prefix: storedKey(['users', '\0r']) }).take(1))[0]!.key;
    const calls = [
      (key: Uint8Array) => db.modify(key, () => '2'),
      (key: Uint8Array) => db.transaction((txn) => txn.modify(key, () => '2')),
    ];
    for (const modify of calls) {
      for (const key of [storedKey(['notes'], 'n1'), defined]) {
        const before = await db.get(key);
        await expect(modify(key)).rejects.toMatchObject(REFUSED);
        expect(await db.get(key)).toEqual(before);
      }
      await putAll(db, FEW);
      for (const key of FEW) expect(String(Buffer.from((await modify(key))!))).toBe('2');
      expect(await keysOf(db.scan())).toEqual(sorted(FEW));
    }
    expect(await counts()).toEqual(INTACT);
  });

  test('spares a collection that is created after a key with its prefix', async ({ db }) => {
    await putAll(db, LOOKALIKES.slice(0, 2));
    const snapshot = await db.snapshot();
    await db.del(LOOKALIKES[0]!);
    expect(await db.count({ snapshot })).toBe(2);
    snapshot.close();
    const ghost = db.collection('ghost');
    await putAll(ghost as unknown as Database, [Buffer.from('a'), Buffer.from('aa'), Buffer.from('c')]);
    expect(await keysOf(db.scan())).toEqual(hexOf([LOOKALIKES[1]!]));
    expect(await keysOf(db.scan({ reverse: true }))).toEqual(hexOf([LOOKALIKES[1]!]));
    await db.clear();
    expect(await ghost.count()).toBe(3);
  });

  test('watches only its own keys, and marks the end of each batch', async ({ db }) => {
    const notes = db.collection('notes');
    const watch = db.watch();
    await db.get('the watch of a cluster has begun after this read');
    await addCollections(db);
    await notes.clear();
    await db.batch([
      { type: 'put', key: 'a', value: '1' },
      { type: 'put', key: LOOKALIKES[0]!, value: '1' },
      { type: 'put', in: notes, key: 'n', value: 'x' },
    ]);
    await db.del(LOOKALIKES[0]!);
    const seen: Change[] = [];
    for await (const change of watch) if (seen.push(change) === 3) break;
    expect(seen.map(({ type, isWhole }) => `${type} ${isWhole}`)).toEqual(['put false', 'put true', 'del true']);
    for await (const change of db.watch({ after: seen[0]!.token })) {
      expect(change).toMatchObject({ type: 'put', key: new Uint8Array(LOOKALIKES[0]!) });
      break;
    }
  });

  test('refuses a write that is started outside a running transaction', async ({ db }) => {
    for (const write of [() => db.put(LOOKALIKES[0]!, '1'), () => db.clear(), () => db.deleteRange('', LAST)]) {
      await expect(db.transaction(() => void write())).rejects.toThrow('outside its transaction');
    }
    expect(await db.count(STORED)).toBe(0);
  });

  test('spares locks, under any encoding', async ({ db }) => {
    const held = [await db.lock('job'), await db.collection('notes').lock('job')];
    const lookalike = Buffer.from('free\xffh', 'latin1');
    await db.put('own', '1', LOCKS);
    expect(await db.scan({ keyEncoding: 'utf8', ...LOCKS }).take(9)).toMatchObject([{ key: 'own' }]);
    await db.put(lookalike, '1', LOCKS);
    await expect(db.put(Buffer.from('job\xffh', 'latin1'), '1', LOCKS)).rejects.toMatchObject(REFUSED);
    expect(await keysOf(db.scan(LOCKS))).toEqual(hexOf([lookalike, Buffer.from('own')]));
    await db.clear({ keyEncoding: 'utf8', ...LOCKS });
    await db.clear(LOCKS);
    expect([await db.count(LOCKS), await db.has(lookalike, LOCKS)]).toEqual([0, false]);
    expect([await db.tryLock('job'), await db.collection('notes').tryLock('job')]).toEqual([undefined, undefined]);
    await Promise.all(held.map((lock) => lock.unlock()));
  });

  test('copies all stored keys with the encoding stored', async ({ db }) => {
    const counts = await addCollections(db);
    await putAll(db, FEW);
    const copy = [];
    for (const columnFamily of ['default', 'lock'] as const) {
      const rows = await db.scan({ columnFamily, ...STORED }).take(Infinity);
      copy.push(...rows.map(({ key, value }) => ({ type: 'put', key, value, columnFamily }) as const));
      await db.clear({ columnFamily, ...STORED });
    }
    expect([await db.count(STORED), await db.collections()]).toEqual([0, []]);
    await db.batch(copy, STORED);
    expect([await counts(), await keysOf(db.scan())]).toEqual([INTACT, sorted(FEW)]);
  });

  if (name === 'a cluster') return;

  test('moves an iterator past collections in both directions', async (form) => {
    const db = form.db as unknown as Db;
    await addCollections(form.db);
    await putAll(form.db, FEW);
    using iterator = db.iterator();
    const [forward, backward]: Uint8Array[][] = [[], []];
    for (let isRow = iterator.first(); isRow; isRow = iterator.next()) forward!.push(iterator.key);
    for (let isRow = iterator.last(); isRow; isRow = iterator.prev()) backward!.unshift(iterator.key);
    expect([hexOf(forward!), hexOf(backward!)]).toEqual([sorted(FEW), sorted(FEW)]);
    iterator.seek(storedKey(['notes'], 'n1'));
    expect(hexOf([iterator.key])).toEqual(hexOf([NEIGHBOURS[2]!]));
  });
});
