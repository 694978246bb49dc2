/** An ingest checks its rows against the key of their collection, and mixes no versions with a concurrent upgrade. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { Db as EngineDb } from '../../../src/engine/db.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { RowKey } from '../../../src/library/indexes/format/row-key.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { defineUsers, EMAIL, keyAt, putUsers, storedKey, userAt } from './fixture.js';

const KEYED = { key: 'email' };
const V2 = { version: 2, upgrade: { 2: (row: object) => ({ ...row, joined: -1 }) } };
const ROWS = { prefix: storedKey(['users', '\0r']) };
const DEFINITION = { prefix: storedKey(['users', '\0z']) };
const STORED = { keyEncoding: 'stored' } as const;
const MISPLACED = { code: 'NOKV_INVALID', details: { collection: 'users', field: 'email', key: 'b@x' } };
const INGESTING = { code: 'NOKV_INVALID', message: expect.stringContaining('an ingest into it') as string };

async function stage() {
  const env = createDbEnv();
  const [source, target] = [await openDb(env, '/source'), await openDb(env, '/target')];
  for (const db of [source, target]) onTestFinished(() => db.close());
  let exports = 0;
  const tablesOf = async (range: object, options = {}): Promise<string[]> =>
    (await source.exportTables(range, `/tables${exports++}`, options)).map(({ file }) => file);
  const misplace = (): Promise<void> => source.put(storedKey(['users', '\0r'], 'b@x'), '{"email":"a@x"}', STORED);
  return { env, source, target, tablesOf, misplace };
}

/** Runs `work` when the next ingest has passed its checks, and before it writes. */
function duringIngest(work: () => Promise<unknown>): void {
  const spy = vi.spyOn(EngineDb.prototype, 'ingest');
  spy.mockImplementation(async function (this: EngineDb, ...args) {
    spy.mockRestore();
    await work();
    return EngineDb.prototype.ingest.apply(this, args);
  });
}

it.each([
  ['the target', ROWS],
  ['both sides', {}],
])('refuses a misplaced row by the key of %s, and changes nothing', async (_, range) => {
  const { source, target, tablesOf, misplace } = await stage();
  await (await defineUsers(source, KEYED)).put('1@x', userAt(1));
  const good = await tablesOf(range);
  await misplace();
  const users = await defineUsers(target, KEYED);
  const byEmail = await users.index('email', EMAIL);
  await expect(target.ingest(await tablesOf(range), { verify: false })).rejects.toMatchObject(MISPLACED);
  expect([await users.count(), await byEmail.get(['1@x'])]).toEqual([0, undefined]);
  expect(await target.count({ columnFamily: 'lock', prefix: storedKey(['users', '\0m']), ...STORED })).toBe(0);
  await target.ingest(good);
  expect(await users.count()).toBe(1);
});

it('refuses a definition that the rows of the same or of an earlier ingest contradict', async () => {
  const { source, target, tablesOf, misplace } = await stage();
  await defineUsers(source, KEYED);
  await misplace();
  const [rows, definition] = [await tablesOf(ROWS), await tablesOf(DEFINITION)];
  await expect(target.ingest([...rows, ...definition])).rejects.toMatchObject(MISPLACED);
  await target.ingest(rows);
  await expect(target.ingest(definition)).rejects.toMatchObject(MISPLACED);
});

it('accepts the rows from before a key that an export of all versions has', async () => {
  const { source, target, tablesOf } = await stage();
  const old = await defineUsers(source);
  await old.batch(['a', 'b', 'c'].map((key) => ({ type: 'put', key, value: {} })));
  await old.del('a');
  await source.deleteRange(storedKey(['users', '\0r'], 'b'), storedKey(['users', '\0r'], 'c'), STORED);
  const keyed = { ...KEYED, version: 2, upgrade: { 2: (_: object, email: string) => ({ email }) } };
  await defineUsers(source, keyed);
  await target.ingest([...(await tablesOf(ROWS, { allVersions: true })), ...(await tablesOf(DEFINITION))]);
  expect(await (await defineUsers(target, keyed)).check()).toMatchObject({ rows: 1, misplacedRows: 0 });
});

it('accepts an expired row from before a key', async () => {
  const { env, source, target, tablesOf } = await stage();
  await (await defineUsers(source)).put('old', userAt(0), { ttlMs: 1000 });
  env.clock.advance(1000);
  await (await defineUsers(source, KEYED)).put('1@x', userAt(1));
  await target.ingest([...(await tablesOf(ROWS, { allVersions: true })), ...(await tablesOf(DEFINITION))]);
  expect(await (await defineUsers(target, KEYED)).check()).toMatchObject({ rows: 1, misplacedRows: 0 });
});

it.each([{ valueEncoding: 'msgpack' }, { keyEncoding: 'ordered' }] as const)(
  'refuses a definition with other encodings than %o, and changes nothing',
  async (other) => {
    const { source, target, tablesOf } = await stage();
    const plain = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
    await (await source.define('users', plain)).put('a', { n: 1 });
    await (await target.define('users', { ...plain, ...other })).put('z', { n: 2 });
    const message = expect.stringContaining('with other encodings') as string;
    await expect(target.ingest(await tablesOf({}))).rejects.toMatchObject({ code: 'NOKV_INVALID', message });
    const users = await target.define('users', { ...plain, ...other });
    expect([await users.count(), await users.get('z')]).toEqual([1, { n: 2 }]);
  },
);

it('checks only the upgraded rows of an unfinished upgrade that adds the key', async () => {
  const { source, target, tablesOf } = await stage();
  await putUsers(await defineUsers(source), 201);
  const keyed = { ...KEYED, version: 2, upgrade: { 2: (_: object, email: string) => ({ email }) } };
  const stop = new AbortController();
  const onProgress = ({ isTrial }: { isTrial?: boolean }): void => (isTrial === true ? undefined : stop.abort());
  await expect(defineUsers(source, { ...keyed, signal: stop.signal, onProgress })).rejects.toThrow('abort');
  const good = await tablesOf({});
  await source.put(storedKey(['users', '\0r'], keyAt(199)), '{}', STORED);
  await expect(target.ingest(await tablesOf({}))).rejects.toMatchObject({ details: { key: keyAt(199) } });
  await target.ingest(good);
  expect(await (await defineUsers(target, keyed)).check()).toMatchObject({ rows: 201, misplacedRows: 0 });
});

it('checks only collections with a key, in slices that a signal can end', async () => {
  const { source, target, tablesOf } = await stage();
  const users = await defineUsers(source, KEYED);
  for (let i = 0; i < 20; i++) await users.put(`${i}@x`, { ...userAt(i), aliases: ['x'.repeat(100_000)] });
  await (await source.define('others')).put('k', {});
  const stop = new AbortController();
  const checks = vi.spyOn(RowKey.prototype, 'refusalOf').mockImplementation(() => {
    stop.abort();
    return undefined;
  });
  onTestFinished(() => checks.mockRestore());
  const tables = await tablesOf({});
  await expect(target.ingest(tables, { signal: stop.signal })).rejects.toThrow('abort');
  expect(checks.mock.calls.length).toBeLessThan(5);
  checks.mockClear();
  await target.ingest(tables);
  expect(checks).toHaveBeenCalledTimes(20);
});

it.each([
  ['rows', ROWS],
  ['a definition', {}],
])('refuses an upgrade and a new key for as long as an ingest of %s runs', async (_, range) => {
  const { env, source, target, tablesOf } = await stage();
  await putUsers(await defineUsers(source), 1);
  await defineUsers(target);
  const tables = await tablesOf(range);
  duringIngest(async () => {
    // A second ingest neither waits for the lease of the first one nor ends it.
    await expect(defineUsers(target, KEYED)).rejects.toMatchObject(INGESTING);
    await target.ingest(tables);
    for (let i = 0; i < 30; i++) {
      env.clock.advance(5000);
      await target.put('tick', 'tock');
      await env.clock.nextTurn();
    }
    await expect(defineUsers(target, V2)).rejects.toMatchObject(INGESTING);
  });
  await target.ingest(tables);
  expect(await (await defineUsers(target, V2)).get(keyAt(0))).toMatchObject({ joined: -1 });
});

it('reports an upgrade that has begun after its lease has expired', async () => {
  const { env, source, target, tablesOf } = await stage();
  await putUsers(await defineUsers(source), 1);
  await defineUsers(target);
  // No renewal runs, as in a process that is paused or has been killed.
  const setTimer = env.clock.setTimer.bind(env.clock);
  vi.spyOn(env.clock, 'setTimer').mockImplementation((ms, callback) => setTimer(ms, ms === 5000 ? () => 0 : callback));
  duringIngest(async () => {
    env.clock.advance(60_000);
    await defineUsers(target, V2);
  });
  const message = expect.stringContaining('may still have version 1') as string;
  await expect(target.ingest(await tablesOf(ROWS))).rejects.toMatchObject({ code: 'NOKV_UNHEALTHY', message });
});

it.each([
  ['version 2', V2],
  ['another key', KEYED],
])('reports a collection that has been created with %s meanwhile', async (change, options) => {
  const { source, target, tablesOf } = await stage();
  await putUsers(await defineUsers(source), 1);
  duringIngest(() => defineUsers(target, options));
  const message = expect.stringContaining(change) as string;
  await expect(target.ingest(await tablesOf(ROWS))).rejects.toMatchObject({ code: 'NOKV_UNHEALTHY', message });
});
