/**
 * `page` and `endOf` in the forms and calls that only an embedded database has. test/conformance/paging.ts covers the
 * others.
 */

import { expect, it } from 'vitest';
import { endOf } from '../../../src/base/prefix-end.js';
import { attachReader } from '../../../src/library/embedded/attach.js';
import { openDb } from '../../../src/library/embedded/open.js';
import type { Db, Reader } from '../../../src/library/types/embedded.js';
import { ThreadHub, WRITER } from '../../engine/threads/thread-hub.js';
import { hexOf, markedHashes } from '../../support/marked-hashes.js';
import { newEnv } from './fixture.js';

const TEXTS = { keyEncoding: 'utf8', valueEncoding: 'utf8' } as const;
const KEYS = Array.from({ length: 250 }, (_, i) => `k${String(i).padStart(3, '0')}`);

/** Every third value goes to the value log. */
const fill = (db: Pick<Db<string, string>, 'batch'>): Promise<void> =>
  db.batch(KEYS.map((key, i) => ({ type: 'put', key, value: key.repeat(i % 3 ? 1 : 2000) })));

it.each([false, true])('continues in tables after a read-only reopen (reverse: %s)', async (reverse) => {
  const env = newEnv();
  const db = await openDb(env, '/db', { valueThreshold: 1024, ...TEXTS });
  await fill(db);
  const scanned = db.scan({ reverse }).take(Infinity);
  const first = db.page({ reverse });
  await db.compact();
  await db.close();
  await using again = await openDb(env, '/db', { readOnly: true, ...TEXTS });
  const second = again.page({ reverse, cursor: first.cursor });
  const third = again.page({ reverse, cursor: second.cursor });
  expect([first.rows.length, second.rows.length, third.cursor]).toEqual([100, 100, undefined]);
  expect([...first.rows, ...second.rows, ...third.rows]).toEqual(scanned);
});

it('leaves no scan open, even if a row cannot be decoded', async () => {
  await using db = await openDb(newEnv(), '/db');
  await db.batch(KEYS.map((key) => ({ type: 'put', key, value: '{' })));
  using txn = db.begin();
  expect(txn.page().rows).toHaveLength(100);
  expect(() => txn.page({ valueEncoding: 'json' })).toThrow('Cannot read the value');
  expect(txn.openScans).toBe(0);
});

it('works on a shared handle until that handle is closed', async () => {
  const db = await openDb(newEnv(), '/db', { shared: true, ...TEXTS });
  await fill(db);
  expect(db.page({ gt: endOf('k23') }).rows).toHaveLength(10);
  await db.close();
  expect(() => db.page()).toThrow(expect.objectContaining({ code: 'NOKV_CLOSED' }));
});

it('works in a reader thread, with and without encodings', async () => {
  const [env, hub] = [newEnv(), new ThreadHub()];
  await using db = await openDb({ ...env, threads: hub.thread(WRITER) }, '/db', TEXTS);
  await fill(db);
  await fill(db.collection('jobs'));
  const attach = (thread: number, options: object): unknown =>
    attachReader({ ...env, threads: hub.thread(thread) }, db.handle, options);
  using bytes = attach(2, {}) as Reader;
  using texts = attach(3, TEXTS) as Reader<string, string>;
  const { cursor } = bytes.page({ limit: 7 });
  const options = { cursor, lte: endOf('k00'), limit: 2 };
  expect(texts.page(options)).toEqual(db.page(options));
  expect(texts.page(options).rows.map(({ key }) => key)).toEqual(['k007', 'k008']);
  expect(texts.collection('jobs').page()).toEqual(db.collection('jobs').page());
});

it('bounds an iterator and an export with endOf', async () => {
  const env = newEnv();
  await using db = await openDb(env, '/db', TEXTS);
  await fill(db);
  const range = { gt: endOf('k00'), lte: endOf('k01') };
  using iterator = db.iterator(range);
  expect([iterator.first() && iterator.key, iterator.last() && iterator.key]).toEqual(['k010', 'k019']);
  const tables = await db.exportTables(range, '/exported');
  await using copy = await openDb(env, '/copy', TEXTS);
  await copy.ingest(tables.map(({ file }) => file));
  expect(copy.page({ keysOnly: true }).rows.map(({ key }) => key)).toEqual(KEYS.slice(10, 20));
  expect(await db.exportTables({ gt: endOf('') }, '/nothing')).toEqual([]);
});

it('shows a reader thread the keys of the root, and all stored keys only on request', async () => {
  const [env, hub] = [newEnv(), new ThreadHub()];
  await using db = await openDb({ ...env, threads: hub.thread(WRITER) }, '/db');
  await db.collection('jobs').put('a', '1');
  const hashes = markedHashes(2000);
  await db.batch(hashes.map((key) => ({ type: 'put', key, value: '1' })));
  using root = attachReader({ ...env, threads: hub.thread(2) }, db.handle, {}) as Reader;
  using stored = attachReader({ ...env, threads: hub.thread(3) }, db.handle, { keyEncoding: 'stored' }) as Reader;
  expect(hexOf(Array.from(root.scan(), ({ key }) => key))).toEqual(hexOf(hashes));
  expect(root.page({ limit: 3000, reverse: true }).rows).toHaveLength(hashes.length);
  expect([...stored.scan()]).toHaveLength(hashes.length + 1);
});

it('keeps the keys of the root visible through an export and an ingest', async () => {
  const env = newEnv();
  await using source = await openDb(env, '/source');
  await using target = await openDb(env, '/target');
  const hashes = markedHashes(2000);
  await source.batch(hashes.map((key) => ({ type: 'put', key, value: '1' })));
  await source.collection('jobs').put('a', '1');
  await target.ingest((await source.exportTables({}, '/tables')).map(({ file }) => file));
  expect([await target.count(), target.collections()]).toEqual([hashes.length, ['jobs']]);
});
