import { describe, expect, it } from 'vitest';
import { ClosedError, CorruptionError } from '../../../src/base/errors.js';
import { openDb } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { openTexts } from '../../library/embedded/fixture.js';
import { createDbEnv, filesOf, text, WORKDIR } from '../db-fixture.js';
import { COLD, KEYS, keyOf, openCold, valueOf, VALUES } from './fixture.js';
import { HeldReads, nextTurn } from './held-reads.js';

describe('getAsync and getManyAsync', () => {
  it.each([{}, { cacheBytes: 0, indexCacheBytes: 0 }, { compression: 'lz4' }] as const)(
    'read tables and the value log without a blocking read, with options %j',
    async (options) => {
      const { db, env } = await openCold(options);
      expect(text(await db.getAsync(keyOf(3)))).toBe(valueOf(3));
      expect(await db.getAsync('absent')).toBeUndefined();
      const values = await db.getManyAsync(['absent', ...KEYS, keyOf(0)]);
      expect(values.map(text)).toEqual([undefined, ...VALUES, valueOf(0)]);
      expect(env.fs.blockingReads).toBe(0);
    },
  );

  it('reject bad arguments and a closed database instead of throwing', async () => {
    const { db } = await openCold();
    await expect(db.getAsync(7 as never)).rejects.toThrow(TypeError);
    await expect(db.getAsync('k', { ttl: 1 } as never)).rejects.toThrow('unknown name');
    await expect(db.getManyAsync([keyOf(1), 7 as never])).rejects.toThrow(TypeError);
    await expect(db.getManyAsync('k' as never)).rejects.toThrow('must be an array');
    await db.close();
    await expect(db.getAsync('k')).rejects.toThrow(ClosedError);
  });

  it('see the database as of the call, across writes, compaction and value-log collection', async () => {
    const opened = await openCold();
    const { db, env } = opened;
    const before = [...filesOf(opened, '.sst'), ...filesOf(opened, '.vlog')];
    const held = new HeldReads(env.fs);
    const [key, snapshot] = [Buffer.from(keyOf(3)), db.snapshot()];
    const [one, many] = [db.getAsync(key), db.getManyAsync(KEYS, { snapshot })];
    key.fill(0);
    snapshot.close();
    await db.batch(KEYS.map((key) => ({ type: 'put', key, value: 'new' })));
    await db.compact();
    await db.collectValueLog({ ratio: 0.1 });
    await held.release();
    expect(text(await one)).toBe(valueOf(3));
    expect((await many).map(text)).toEqual(VALUES);
    expect(text(db.get(keyOf(3)))).toBe('new');
    await db.settle();
    expect(before.filter((path) => env.fs.stat(path) !== undefined)).toEqual([]);
    await db.close();
  });

  it.each(['put', 'deleteRange'])('do not cache a value that a %s has replaced meanwhile', async (how) => {
    const { db, env } = await openCold();
    const held = new HeldReads(env.fs);
    const value = db.getAsync(keyOf(3));
    await (how === 'put' ? db.put(keyOf(3), 'new') : db.deleteRange(keyOf(3), keyOf(4)));
    await held.release();
    expect(text(await value)).toBe(valueOf(3));
    expect(text(db.get(keyOf(3)))).toBe(how === 'put' ? 'new' : undefined);
  });

  it('do not cache a value that an ingest replaces, whose table was installed but not visible at the call', async () => {
    const { db, env } = await openCold();
    const writer = new TableWriter(env, '/in');
    writer.put(keyOf(3), 'new');
    const files = (await writer.finish()).map(({ file }) => file);
    const held = new HeldReads(env.fs);
    const { tree } = db.parts;
    const { onChange } = tree;
    let value: Promise<Uint8Array | undefined> | undefined;
    tree.onChange = () => {
      onChange();
      queueMicrotask(() => void (value ??= db.getAsync(keyOf(3))));
    };
    await db.ingest(files);
    await held.release();
    expect(text(await value)).toBe(valueOf(3));
    expect(text(db.get(keyOf(3)))).toBe('new');
  });

  it('evaluate expiry at the time of the call', async () => {
    const { db, env } = await openCold();
    await db.put('brief', 'v', { ttlMs: 10 });
    await db.flush();
    const value = db.getAsync('brief');
    env.clock.advance(20);
    expect(text(await value)).toBe('v');
    expect(await db.getAsync('brief')).toBeUndefined();
  });

  it('finish before close does', async () => {
    const { db, env } = await openCold();
    const held = new HeldReads(env.fs);
    const values = db.getManyAsync(KEYS);
    const closed = db.close();
    for (let i = 0; i < 5; i++) await nextTurn();
    expect(db.isClosed).toBe(false);
    expect(text(await db.getAsync(keyOf(6)))).toBe(valueOf(6));
    await held.release();
    expect((await values).map(text)).toEqual(VALUES);
    await closed;
    expect(env.fs.openFiles).toBe(0);
  });

  it.each(['.sst', '.vlog'])('report corruption and I/O errors of a %s file', async (ending) => {
    const opened = await openCold({ cacheBytes: 0 }, 1);
    const { db, env } = opened;
    const path = filesOf(opened, ending)[0] as string;
    env.fs.injectFault({ op: 'read', path, errno: 'EIO' });
    await expect(db.getAsync(keyOf(0))).rejects.toMatchObject({ errno: 'EIO', path });
    expect(text(await db.getAsync(keyOf(0)))).toBe(valueOf(0));
    for (let offset = 0; offset < 200; offset++) env.fs.rot(path, offset, 0x10);
    await expect(db.getAsync(keyOf(0))).rejects.toThrow(CorruptionError);
    await expect(db.getManyAsync(KEYS)).rejects.toMatchObject({ details: { file: path } });
    await db.close();
    expect(env.fs.openFiles).toBe(0);
  });

  it('share the fetch of an index, and keep few fetches in the thread pool', async () => {
    const { db, env } = await openCold({}, 1);
    const held = new HeldReads(env.fs);
    const values = Promise.all(KEYS.map((key) => db.getAsync(key)));
    await nextTurn();
    expect(held.count).toBe(1);
    let most = 0;
    for (; held.count > 0; await held.step()) most = Math.max(most, held.count);
    expect(most).toBe(8);
    expect((await values).map(text)).toEqual(VALUES);
  });

  it('stay within the budget of file descriptors', async () => {
    const first = await openCold({}, 30);
    await first.db.close();
    const sim = createDbEnv(3, first.env.fs);
    // This limit allows 8 open tables and segments.
    const env = { ...sim, host: { ...sim.host, openFilesMax: 64, poolThreads: 32 } };
    const db = await openDb(env, WORKDIR, COLD);
    const [held, limit] = [new HeldReads(env.fs), env.fs.openFiles];
    const values = db.getManyAsync(KEYS);
    for (await nextTurn(); held.count > 0; await held.step()) {
      expect(db.has('absent')).toBe(false);
      expect(env.fs.openFiles).toBeLessThanOrEqual(limit);
    }
    expect((await values).map(text)).toEqual(VALUES);
    await db.close();
    expect(env.fs.openFiles).toBe(0);
  });

  it('read a database that is open read-only, across a refresh', async () => {
    const { db, env } = await openCold();
    const other = { ...createDbEnv(3, env.fs), host: env.host };
    const reader = await openDb(other, WORKDIR, { ...COLD, readOnly: true });
    const held = new HeldReads(env.fs);
    const values = reader.getManyAsync(KEYS);
    await db.put(keyOf(3), 'new');
    await db.compact();
    reader.refresh();
    env.fs.blockingReads = 0;
    await held.release();
    expect((await values).map(text)).toEqual(VALUES);
    expect(text(await reader.getAsync(keyOf(3)))).toBe('new');
    expect(env.fs.blockingReads).toBe(0);
    await Promise.all([reader.close(), db.close()]);
  });

  it('see the writes of their transaction, and enter its read set', async () => {
    const { db } = await openCold();
    const transaction = db.begin({ isolation: 'serializable' });
    transaction.put(keyOf(1), 'own');
    transaction.del(keyOf(2));
    const values = transaction.getManyAsync(KEYS.slice(0, 4));
    transaction.put(keyOf(0), 'later');
    expect((await values).map(text)).toEqual([valueOf(0), 'own', undefined, valueOf(3)]);
    await db.put(keyOf(9), 'new');
    expect(text(await transaction.getAsync(keyOf(9)))).toBe(valueOf(9));
    await expect(transaction.commit()).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
  });

  it('take the encodings of a database, a collection or a call', async () => {
    await using db = await openTexts<number>();
    const pets = db.collection('pets');
    await Promise.all([db.put('a', 0), pets.put('a', 2)]);
    await db.flush();
    expect([await db.getAsync('a'), await pets.getAsync('a')]).toEqual([0, 2]);
    expect(await pets.getManyAsync(['b', 'a'], { valueEncoding: 'utf8' })).toEqual([undefined, '2']);
    expect(await db.view((transaction) => transaction.in(pets).getAsync('a'))).toBe(2);
  });
});
