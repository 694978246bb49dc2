/** Tests the encoding `object` in every form of a database, for plain and for defined collections. */

import { describe, expect, it } from 'vitest';
import { VERSIONS } from '../../src/base/features.js';
import { encodeObject } from '../../src/library/encoding/object/encode.js';
import { definitionKeyOf } from '../../src/library/indexes/format/layout.js';
import { type Form, type FormName, startClusterForm, startEmbedded, STORED, storedKey } from './forms.js';

const OBJECTS = { keyEncoding: 'utf8', valueEncoding: 'object' } as const;
const FORMS: readonly FormName[] = ['one process', 'a shared handle', 'the owner', 'another member', 'a cluster'];
const ADA = {
  name: 'Ada',
  born: new Date(-4_861_728_000_000),
  id: 7n,
  photo: Uint8Array.of(1, 2),
  roles: new Set(['admin']),
  address: { city: 'London', lines: ['12 St James’s Square'] },
  note: undefined,
};
type User = Record<string, unknown>;

describe.each(FORMS)('the encoding object in %s', (name) => {
  const test = (title: string, body: (form: Form) => Promise<void>): void =>
    it(title, async () => {
      const ownerVersion = VERSIONS.member.newest;
      const form = await (name === 'a cluster' ? startClusterForm() : startEmbedded(name, { ownerVersion }));
      await form.settled(body(form));
    });

  test('serves the reads, conditions and watches of a plain collection', async (form) => {
    const { db, other } = form;
    const users = db.collection<string, User>('users', OBJECTS);
    await users.put('ada', ADA);
    const read = (await other.collection<string, User>('users', OBJECTS).get('ada'))!;
    expect(read).toStrictEqual(ADA);
    expect(Buffer.from((await users.get('ada', { valueEncoding: 'bytes' }))!)).toEqual(encodeObject(ADA));
    const watch = users.watch();
    const changed = watch.next();
    await form.advance(1000);
    await users.put('ada', { ...read, id: 8n }, { ifValue: read });
    await expect(users.put('ada', {}, { ifValue: read })).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
    expect((await changed).value).toMatchObject({ key: 'ada', value: { ...ADA, id: 8n } });
    await watch.return();
    await users.modify('ada', (user) => ({ ...user, id: 9n }));
    expect(await users.scan().take(2)).toMatchObject([{ key: 'ada', value: { ...ADA, id: 9n } }]);
    await expect(users.put('bob', { files: [new Blob([])] })).rejects.toThrow('in field "files.0"');
  });

  test('has counters, and a record that refuses other encodings', async ({ db }) => {
    const counters = db.collection<string, number>('counters', OBJECTS);
    await counters.put('n', 300);
    expect([await counters.add('n', -251), await counters.max('n', 7), await counters.get('n')]).toEqual([49, 49, 49]);
    for (const valueEncoding of ['msgpack', 'bytes'] as const) {
      const add = async (): Promise<unknown> => db.collection('counters', { valueEncoding }).add('n', 1);
      await expect(add()).rejects.toThrow("its rows have valueEncoding 'object'");
    }
  });

  test('is the default of a new defined collection, whose definition has format 3', async ({ db, other }) => {
    const users = await db.define<string, User>('users');
    const byBirth = await users.index('born', { fields: ['born', 'id', 'address.city'], unique: true });
    await users.put('ada', ADA);
    await expect(users.put('twin', ADA)).rejects.toMatchObject({ code: 'NOKV_DUPLICATE' });
    expect((await byBirth.get([ADA.born, 7n, 'London']))?.value).toStrictEqual(ADA);
    expect(await (await other.define('users')).get('ada')).toStrictEqual(ADA);
    const definition = (await db.get(definitionKeyOf(storedKey(['users'])), STORED))!;
    expect(JSON.parse(Buffer.from(definition).toString())).toMatchObject({ format: 3, valueEncoding: 'object' });
  });

  test('leaves an existing collection its encoding', async ({ db, other }) => {
    await (await db.define('old', { valueEncoding: 'msgpack' })).put('ada', ADA);
    const old = await other.define('old');
    expect([old.valueEncoding, await old.get('ada')]).toStrictEqual(['msgpack', ADA]);
    await expect(db.define('old', { valueEncoding: 'object' })).rejects.toThrow('other encodings');
  });

  test('adopts its own rows, and refuses those of msgpack', async ({ db }) => {
    await db.collection('packed').put('ada', ADA, { keyEncoding: 'utf8', valueEncoding: 'msgpack' });
    await expect(db.define('packed', { ...OBJECTS, adopt: true })).rejects.toMatchObject({ code: 'NOKV_ENCODING' });
    await db.collection('users', OBJECTS).put('ada', ADA);
    expect(await (await db.define('users', { ...OBJECTS, adopt: true })).get('ada')).toStrictEqual(ADA);
  });
});
