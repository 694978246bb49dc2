import { describe, expect, it } from 'vitest';
import { openDb } from '../../../src/library/embedded/open.js';
import { newEnv, openTexts } from './fixture.js';

interface User {
  readonly name: string;
  readonly age?: number;
}

const ADA: User = { name: 'Ada', age: 36 };
const ALAN: User = { name: 'Alan' };

describe('a database with encodings', () => {
  it('writes and reads typed keys and values', async () => {
    await using db = await openTexts<User>();
    await db.put('ada', ADA);
    await db.put('alan', ALAN, { ttlMs: 60_000 });
    expect(db.get('ada')).toEqual(ADA);
    expect(db.getMany(['alan', 'nobody'])).toEqual([ALAN, undefined]);
    expect([db.has('ada'), db.has('nobody')]).toEqual([true, false]);
    expect([...db.scan({ gte: 'al' })]).toEqual([{ key: 'alan', value: ALAN }]);
    expect([...db.scan({ prefix: 'a', reverse: true, keysOnly: true })]).toEqual([
      { key: 'alan', value: undefined },
      { key: 'ada', value: undefined },
    ]);
    await db.del('alan');
    expect(db.scan().take(5)).toEqual([{ key: 'ada', value: ADA }]);
    await db.deleteRange('a', 'b');
    expect(db.scan().next()).toBeUndefined();
  });

  it('accepts an encoding that reuses one buffer for all values', async () => {
    const buffer = Buffer.alloc(1);
    await using db = await openTexts<number>({
      encode: (n: number) => buffer.fill(n),
      decode: (bytes) => bytes[0],
    });
    await db.batch([
      { type: 'put', key: 'a', value: 1 },
      { type: 'put', key: 'b', value: 2 },
    ]);
    expect(db.getMany(['a', 'b'])).toEqual([1, 2]);
  });

  // This test is here because a file that imports msgpackr itself gets its native decoder.
  it('keeps a byte order mark in msgpack, at every length', async () => {
    await using db = await openTexts('msgpack');
    const value = { '\uFEFFid': Array.from({ length: 300 }, (_, n) => `\uFEFF${'x'.repeat(n)}`) };
    await db.put('a', value);
    expect(db.get('a')).toEqual(value);
  });

  it('exports a range of typed keys', async () => {
    const env = newEnv();
    const options = { keyEncoding: 'ordered', valueEncoding: 'json' } as const;
    const [from, to] = [await openDb(env, '/from', options), await openDb(env, '/to', options)];
    for (const key of ['ada', 'bob']) await from.put(key, 1);
    await from.collection('pets').put('rex', 1);
    await to.ingest((await from.exportTables({ prefix: 'a' }, '/some')).map(({ file }) => file));
    expect([...to.scan()]).toEqual([{ key: 'ada', value: 1 }]);
    await to.ingest((await from.exportTables({}, '/all')).map(({ file }) => file));
    expect(to.collections()).toEqual(['pets']);
    await Promise.all([from.close(), to.close()]);
  });

  it('compares values with their encoding in conditions', async () => {
    await using db = await openTexts<User>();
    await db.put('ada', ADA, { ifAbsent: true });
    await expect(db.put('ada', ALAN, { ifValue: ALAN })).rejects.toThrow('a key does not have the expected value');
    await db.put('ada', ALAN, { ifValue: ADA });
    await db.batch([{ type: 'del', key: 'ada', ifValue: ALAN }]);
    expect(db.has('ada')).toBe(false);
  });
});
