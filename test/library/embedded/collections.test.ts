import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { Collection } from '../../../src/library/types/embedded.js';
import { seeds } from '../../support/depth.js';
import { openBytes, openTexts, prefixOf } from './fixture.js';

interface User {
  readonly name: string;
}

const TEXTS = { keyEncoding: 'utf8', valueEncoding: 'utf8' } as const;
const ADA: User = { name: 'Ada' };

const rowsOf = (collection: Collection<string, string>): string[] =>
  Array.from(collection.scan(), ({ key, value }) => `${key}=${value}`);

describe('collections', () => {
  it('have separate rows, whatever characters their names contain', async () => {
    await using db = await openBytes();
    const names = ['a', 'ab', 'a/b', 'a\0', '\0', '!', 'ü', '😀', 'a\u00ff', ' ', 'x'.repeat(1024)];
    const all = names.flatMap((name) => {
      const one = db.collection(name, TEXTS);
      return [one, ...names.slice(0, 6).map((inner) => one.collection(inner))];
    });
    await Promise.all(all.map((one, i) => one.put('', `${i}`)));
    await Promise.all(all.map((one, i) => one.put('b\0', `${i}`)));
    all.forEach((one, i) => {
      expect(rowsOf(one)).toEqual([`=${i}`, `b\0=${i}`]);
    });
    expect(db.collections()).toEqual([...names].sort());
    expect(db.collection('a').collections()).toEqual(names.slice(0, 6).sort());
    expect(db.collection('none').collections()).toEqual([]);
  });

  it.each(seeds(2, 2))('have prefixes that no key of another collection begins with (seed %i)', async (seed) => {
    await using db = await openBytes();
    const random = new Prng(seed);
    const name = (): string => ['a', 'b', 'ab', 'ÿ'][random.below(4)] as string;
    const places = Array.from({ length: 200 }, () => {
      const path = Array.from({ length: 1 + random.below(3) }, name);
      const [first = '', ...others] = path;
      const one = others.reduce<Collection>((at, inner) => at.collection(inner), db.collection(first));
      return { path: path.join(' '), prefix: Buffer.from(prefixOf(one)).toString('latin1') };
    });
    for (const a of places) {
      for (const b of places) expect(a.prefix.startsWith(b.prefix)).toBe(a.path === b.path);
    }
  });

  it('inherit the encodings of their parent, or have their own', async () => {
    await using db = await openTexts<User>();
    await db.collection('users').put('ada', ADA);
    expect(db.collection('users').get('ada')).toEqual(ADA);
    const ages = db.collection('ages', { keyEncoding: 'ordered' });
    await ages.put(['ada', 1], ADA);
    await ages.put(['ada', 10], ADA);
    await ages.put(['ada', 9], ADA);
    await ages.put(['adam', 1], ADA);
    expect(Array.from(ages.scan({ prefix: ['ada'] }), ({ key }) => key)).toEqual([
      ['ada', 1],
      ['ada', 9],
      ['ada', 10],
    ]);
    expect([...db.scan()]).toEqual([]);
  });

  it('appear with their full keys in a scan of stored keys', async () => {
    await using db = await openBytes();
    const log = db.collection('log', TEXTS);
    await db.batch([
      { type: 'put', key: 'z', value: '1' },
      { type: 'put', in: log, key: 'a1', value: 'x' },
    ]);
    const keys = Array.from(db.scan({ keyEncoding: 'stored' }), ({ key }) => Buffer.from(key).toString('hex'));
    expect(keys).toEqual(['7a', 'ffff6c6f67ff6131']);
    expect(Array.from(db.scan({ keyEncoding: 'utf8' }), ({ key }) => key)).toEqual(['z']);
  });

  it('keep their nested collections when a range is deleted, and keep scans within their bounds', async () => {
    await using db = await openBytes();
    const [a, b] = [db.collection('a', TEXTS), db.collection('b', TEXTS)];
    await Promise.all(['1', '2', '3'].map((key) => Promise.all([a.put(key, key), b.put(key, key)])));
    await a.collection('inner').put('1', '1');
    expect(Array.from(a.scan({ gt: '1' }), ({ key }) => key)).toEqual(['2', '3']);
    expect(Array.from(a.scan({ lte: '2', reverse: true }), ({ key }) => key)).toEqual(['2', '1']);
    const iterator = b.iterator();
    expect([iterator.seek('0'), iterator.key, iterator.seek('4'), iterator.valid]).toEqual([
      ...[true, '1', false, false],
    ]);
    expect([iterator.seekForPrev('4'), iterator.value, iterator.next()]).toEqual([true, '3', false]);
    iterator.close();
    await a.deleteRange('', '9');
    expect([rowsOf(a), rowsOf(a.collection('inner')), rowsOf(b).length]).toEqual([[], ['1=1'], 3]);
  });

  it.each([
    ['', RangeError],
    ['x'.repeat(1025), RangeError],
    ['\ud800', TypeError],
    [7, TypeError],
  ])('refuse the name of case %#', async (name, kind) => {
    await using db = await openBytes();
    expect(() => db.collection(name as string)).toThrow(kind);
  });

  it('refuse unknown options', async () => {
    await using db = await openBytes();
    const options = { valueEncodign: 'json' } as object;
    expect(() => db.collection('a', options)).toThrow('did you mean "valueEncoding"');
    const encoding = { valueEncoding: 'jsn' } as unknown as { valueEncoding: 'json' };
    expect(() => db.collection('a', encoding)).toThrow('did you mean "json"');
    expect(() => db.get('a', encoding)).toThrow('did you mean "json"');
  });
});

describe('batches and transactions over collections', () => {
  it('are atomic', async () => {
    await using db = await openBytes();
    const users = db.collection('users', { keyEncoding: 'ordered', valueEncoding: 'json' });
    const names = db.collection('names', { keyEncoding: 'utf8', valueEncoding: 'ordered' });
    const add = (id: number): Promise<void> =>
      db.batch([
        { type: 'put', in: users, key: id, value: ADA },
        { type: 'put', in: names, key: 'Ada', value: id, ifAbsent: true },
        { type: 'put', key: 'last', value: `${id}` },
      ]);
    await add(1);
    await expect(add(2)).rejects.toThrow('does not have the expected value');
    expect([users.get(1), users.get(2), names.get('Ada')]).toEqual([ADA, undefined, 1]);
    await db.transaction((txn) => {
      const id = txn.in(names).get('Ada') as number;
      txn.in(users).put(id, { name: 'Ada Lovelace' });
      txn.in(names).del('Ada');
      txn.put('last', Buffer.from([...(txn.get('last') ?? []), 33]));
      expect(txn.in(users).get(id)).toEqual({ name: 'Ada Lovelace' });
    });
    expect([users.get(1), names.has('Ada')]).toEqual([{ name: 'Ada Lovelace' }, false]);
    expect(db.get('last', { valueEncoding: 'utf8' })).toBe('1!');
  });

  it('can also begin in a collection, and access others from there', async () => {
    await using db = await openTexts<number>();
    const counts = db.collection('counts');
    await counts.update((txn) => {
      txn.put('a', 1);
      txn.in(db).put('b', 2);
      expect(Array.from(txn.scan(), ({ key, value }) => [key, value])).toEqual([['a', 1]]);
    });
    expect(counts.view((txn) => [txn.get('a'), txn.in(db).get('b')])).toEqual([1, 2]);
    const txn = counts.begin();
    txn.put('a', 5);
    const before = txn.savepoint();
    txn.del('a');
    txn.rollbackTo(before);
    await txn.commit();
    expect([counts.get('a'), txn.isOpen, txn.commitSeq > 0]).toEqual([5, false, true]);
  });

  it('refuse collections of other databases, and objects that are not collections', async () => {
    const [db, other] = [await openBytes(), await openBytes()];
    const foreign = other.collection('a');
    const operation = { type: 'put', in: foreign, key: 'a', value: 'b' } as const;
    await expect(db.batch([operation])).rejects.toThrow('belongs to another database');
    await expect(db.batch([{ ...operation, in: {} }])).rejects.toThrow('is not a collection');
    expect(() => db.view((txn) => txn.in(foreign))).toThrow('belongs to another database');
    expect(() => db.view((txn) => txn.in({}))).toThrow('is not a collection');
    await Promise.all([db.close(), other.close()]);
  });

  it('see a snapshot in every collection', async () => {
    await using db = await openTexts<number>();
    const counts = db.collection('counts');
    await Promise.all([db.put('a', 1), counts.put('a', 1)]);
    const snapshot = counts.snapshot();
    await Promise.all([db.put('a', 2), counts.put('a', 2)]);
    expect([db.get('a', { snapshot }), counts.get('a', { snapshot }), counts.get('a')]).toEqual([...[1, 1, 2]]);
    expect(Array.from(counts.scan({ snapshot }), ({ value }) => value)).toEqual([1]);
    expect(Array.from(counts.versions('a'), ({ value }) => value)).toEqual([2, 1]);
    snapshot.close();
  });
});
