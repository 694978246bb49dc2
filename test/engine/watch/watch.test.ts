import { describe, expect, it, vi } from 'vitest';
import type { Change, Watch } from '../../../src/base/rows/change.js';
import { placeOf } from '../../../src/engine/changes/place.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { TINY } from '../db-fixture.js';
import { closingAfterTest } from '../open-for-test.js';
import { openWatched, reopened, shown, take } from './watch-fixture.js';

const CODE = { gone: { code: 'NOKV_HISTORY_GONE' }, invalid: { code: 'NOKV_INVALID' } };
const HOUR_MS = 3_600_000;

async function nextOf(watch: Watch): Promise<Change> {
  const { value } = await watch.next();
  return value as Change;
}

const openForTest = closingAfterTest(openWatched);

describe('watch', () => {
  it('delivers the writes after the call, in order', async () => {
    const { db } = await openWatched();
    await db.put('a', '0');
    const watch = db.watch();
    const taken = take(watch, 5);
    await db.put('a', '1');
    await db.batch([
      { type: 'del', key: 'b' },
      { type: 'put', key: 'c', value: '2' },
    ]);
    await db.deleteRange('a', 'c');
    await db.put('big', Buffer.alloc(5000, 'x'));
    expect(await taken).toEqual(['a=1', 'del b', 'c=2', 'clear a..c', `big=${'x'.repeat(5000)}`]);
    await db.close();
    expect(await take(watch, 1)).toEqual(['end']);
  });

  it('resumes after a token, also after a restart and flushes', async () => {
    let watched = await openWatched();
    const watch = watched.db.watch({ prefix: 'k' });
    for (let i = 0; i < 300; i++) await watched.db.put(`k${i}`, Buffer.alloc(1000, `${i} `));
    const { token } = await nextOf(watch);
    await watch.return();
    await watched.db.flush();
    await watched.db.compact();
    watched = await reopened(watched);
    const taken = await take(watched.db.watch({ prefix: 'k', after: token }), 299);
    expect(taken.map((line) => line.split('=')[0])).toEqual(Array.from({ length: 299 }, (_, i) => `k${i + 1}`));
    await watched.db.close();
  });

  it('resumes at a position whose empty log was removed', async () => {
    let watched = await openWatched();
    const watch = watched.db.watch();
    await watched.db.put('a', '1');
    const tokens = [watch.token, (await nextOf(watch)).token];
    await watched.db.flush();
    tokens.push(watched.db.watch().token);
    watched = await reopened(await reopened(watched));
    await watched.db.put('b', '2');
    const firsts = tokens.map((token) => take(watched.db.watch({ after: token }), 1));
    expect(await Promise.all(firsts)).toEqual([['a=1'], ['b=2'], ['b=2']]);
    await watched.db.close();
  });

  it('reports the end of each batch, expiry times and versions', async () => {
    const { db } = await openForTest();
    const watch = db.watch({ prefix: 'k' });
    const keys = ['k1', 'k2', 'other'];
    await db.batch(keys.map((key) => ({ type: 'put', key, value: key })));
    const [first, second] = [await nextOf(watch), await nextOf(watch)];
    expect([first.isWhole, second.isWhole]).toEqual([false, true]);
    expect(await take(db.watch({ prefix: 'k', after: first.token }), 1)).toEqual(['k2=k2']);
    await db.put('k3', 'v', { expiresAt: 9_999_999_999_999, version: 7 });
    expect(await nextOf(watch)).toMatchObject({ expiresAt: 9_999_999_999_999, version: 7 });
  });

  it('delivers a write that waited for its sync when the watch began', async () => {
    const { db, env } = await openForTest();
    env.fs.syncMode = 'manual';
    const written = db.put('a', '1', { durability: 'disk' });
    await env.clock.nextTurn();
    const watch = db.watch();
    expect(db.has('a')).toBe(true);
    env.fs.syncMode = 'microtask';
    env.fs.completeSyncs();
    await written;
    expect(await take(watch, 1)).toEqual(['a=1']);
  });

  it('delivers an ingest between the writes before and after it', async () => {
    const watched = await openWatched();
    const { db, env } = watched;
    const [all, other] = [db.watch(), db.watch({ prefix: 'z' })];
    const begin = all.token as string;
    await db.put('b', 'before');
    const writer = new TableWriter(env, '/in', {});
    writer.put('a', '1');
    writer.put('b', '2');
    await db.ingest((await writer.finish()).map(({ file }) => file));
    await db.put('b', 'after');
    await db.put('z', 'z');
    const expected = ['b=before', 'a=1', 'b=2', 'b=after', 'z=z'];
    expect(await take(all, 5)).toEqual(expected);
    expect(await take(other, 1)).toEqual(['z=z']);
    await db.compact();
    const again = await reopened(watched);
    expect(await take(again.db.watch({ after: begin }), 5)).toEqual(expected);
    await again.db.close();
  });

  it('moves past the position of an ingest that has failed', async () => {
    const { db, env } = await openForTest();
    await db.put('a', 'before');
    const writer = new TableWriter(env, '/in', {});
    writer.put('b', 'ingested');
    const files = (await writer.finish()).map(({ file }) => file);
    let watch!: Watch;
    vi.spyOn(db.parts.core.tree, 'apply').mockImplementationOnce(() => {
      watch = db.watch();
      return Promise.reject(new Error('the edit has failed'));
    });
    await expect(db.ingest(files)).rejects.toThrow('the edit has failed');
    const after = watch.token as string;
    expect(placeOf(after).bytes).toBeGreaterThan(0);
    await db.put('c', 'after');
    expect([await take(watch, 1), await take(db.watch({ after }), 1)]).toEqual([['c=after'], ['c=after']]);
  });
});

describe('a watcher that is not read', () => {
  it('blocks no writer, buffers nothing, and misses nothing', async () => {
    const { db } = await openForTest({ ...TINY, changeHistoryMs: 0 });
    const watch = db.watch();
    for (let i = 0; i < 5000; i++) void db.put(`k${i}`, Buffer.alloc(100, 'x'));
    await db.put('end', '');
    await db.flush();
    expect(await take(watch, 5001)).toHaveLength(5001);
  });

  it('gets an error if its history would exceed the size limit', async () => {
    const { db } = await openForTest({ ...TINY, changeHistoryBytes: 100_000 });
    const watch = db.watch();
    for (let i = 0; i < 400; i++) await db.put(`k${i}`, Buffer.alloc(1000, 'x'));
    for (let i = 0; i < 1024; i++) void db.put('small', '');
    await db.flush();
    await expect(take(watch, 1400)).rejects.toMatchObject(CODE.gone);
    expect(await take(watch, 1)).toEqual(['end']);
  });
});

describe('a token', () => {
  it('stays valid for changeHistoryMs after the last watcher, and then no history is kept', async () => {
    const { db, env } = await openForTest();
    const watch = db.watch();
    await db.put('a', '1');
    const { token } = await nextOf(watch);
    await watch.return();
    await db.flush();
    env.clock.advance(HOUR_MS - 1);
    await db.put('b', '2');
    await db.flush();
    const again = db.watch({ after: token });
    expect(await take(again, 1)).toEqual(['b=2']);
    await again.return();
    env.clock.advance(HOUR_MS + 1);
    await db.put('c', '3');
    await db.flush();
    expect(env.fs.list('/db/changes')).toEqual(['retention.json']);
    await expect(nextOf(db.watch({ after: token }))).rejects.toMatchObject(CODE.gone);
  });

  it('is refused after a session that kept no history', async () => {
    let watched = await openWatched();
    const watch = watched.db.watch();
    await watched.db.put('a', '1');
    const { token } = await nextOf(watch);
    watched = await reopened(watched, { ...TINY, changeHistoryMs: 0 });
    await watched.db.put('b', '2');
    await watched.db.flush();
    watched = await reopened(watched);
    await expect(nextOf(watched.db.watch({ after: token }))).rejects.toMatchObject(CODE.gone);
    await watched.db.close();
  });

  it('is refused if it is malformed or belongs to another database', async () => {
    const [one, other] = [await openWatched(), await openWatched()];
    const watch = one.db.watch();
    await one.db.put('a', '1');
    await other.db.put('b', '2');
    await other.db.put('b', '3');
    const { token } = await nextOf(watch);
    for (const after of [token, '', 'x', '1.2.3.4', `${token}.1`]) {
      await expect(nextOf(other.db.watch({ after }))).rejects.toMatchObject(CODE.invalid);
    }
    expect(() => other.db.watch({ after: 1 as never })).toThrow(TypeError);
    await Promise.all([one.db.close(), other.db.close()]);
  });
});

describe('the end of a loop', () => {
  it('is caused by break, return, an abort or close, and unregisters from the writer', async () => {
    const { db } = await openWatched();
    const queue = db.parts.writeQueueOrThrow('test');
    const control = new AbortController();
    const aborted = take(db.watch({ signal: control.signal }), 1);
    const returned = db.watch();
    const waiting = take(returned, 1);
    control.abort(new Error('enough'));
    await expect(aborted).rejects.toThrow('enough');
    await returned.return();
    expect(await waiting).toEqual(['end']);
    void db.put('a', '1');
    for await (const change of db.watch()) {
      expect(shown(change)).toBe('a=1');
      break;
    }
    expect(queue.onSynced).toBeUndefined();
    const closed = take(db.watch(), 1);
    await db.close();
    expect(await closed).toEqual(['end']);
    expect(() => db.watch()).toThrow(expect.objectContaining({ code: 'NOKV_CLOSED' }));
  });

  it('refuses bad options', async () => {
    const { db } = await openForTest();
    expect(() => db.watch({ prefx: 'a' } as never)).toThrow('did you mean "prefix"');
    expect(() => db.watch({ signal: {} as never })).toThrow(TypeError);
    expect(() => db.watch({ columnFamily: 'none' as never })).toThrow(RangeError);
  });
});

it('a thousand watchers each get their own changes, with one lookup per write', async () => {
  const { db } = await openForTest();
  const watches = Array.from({ length: 1000 }, (_, i) => db.watch({ prefix: `k${i}:` }));
  for (let i = 999; i >= 0; i--) void db.put(`k${i}:a`, `${i}`);
  await db.deleteRange('k1', 'k2');
  const taken = await Promise.all(watches.map((watch) => take(watch, 1)));
  expect(taken).toEqual(watches.map((_, i) => [`k${i}:a=${i}`]));
  expect(await take(watches[10] as Watch, 1)).toEqual(['clear k1..k2']);
});
