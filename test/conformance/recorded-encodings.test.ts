/** Tests the recorded encodings of the root and of plain collections in every form of a database. */

import { describe, expect, it, vi } from 'vitest';
import { IN_METADATA } from '../../src/base/rows/metadata-key.js';
import { recordKeyOf } from '../../src/library/encoding/encoding-record.js';
import type { Database } from '../../src/library/types/database.js';
import type { Db } from '../../src/library/types/embedded.js';
import { type Form, type FormName, startClusterForm, startEmbedded, STORED, storedKey } from './forms.js';

const JSON_ROWS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
const PACKED = { keyEncoding: 'utf8', valueEncoding: 'msgpack' } as const;
const REFUSED = { code: 'NOKV_ENCODING', message: expect.stringContaining('its rows have') as string };
const FORMS: readonly FormName[] = ['one process', 'a shared handle', 'another member', 'a cluster'];

type Rows = Db<string, unknown>;
type Call = (rows: Rows, db: Db) => unknown;

/** Gives `modify` a row without a record. */
const withOldRow = (rows: Rows): Promise<void> => rows.put('k', 'old', { valueEncoding: 'msgpack' });

const WRITES: Record<string, Call> = {
  put: (rows) => rows.put('k', 7),
  add: (rows) => rows.add('k', 7),
  batch: (rows, db) => db.batch([{ type: 'put', in: rows, key: 'k', value: 7 }]),
  modify: (rows) => withOldRow(rows).then(() => rows.modify('k', () => 7)),
  transaction: (rows, db) => db.transaction((txn) => txn.in(rows).put('k', 7)),
  'modify in a transaction': (rows) =>
    rows.transaction((txn) => {
      txn.put('k', '1', { valueEncoding: 'bytes' });
      return txn.modify('k', () => 7);
    }),
  async 'batch with a defined collection'(rows, db) {
    const defined = await db.define('defined');
    await db.batch([
      { type: 'put', in: rows, key: 'k', value: 7 },
      { type: 'put', in: defined, key: 'k', value: {} },
    ]);
  },
};
const OTHER_CALLS: Record<string, Call> = {
  get: (rows) => rows.get('k'),
  getMany: (rows) => rows.getMany(['k']),
  getEntry: (rows) => rows.getEntry('k'),
  getAsync: (rows) => rows.getAsync('k'),
  has: (rows) => rows.has('k'),
  scan: (rows) => rows.scan().take(1),
  page: (rows) => rows.page(),
  find: (rows) => rows.find({ filter: () => true }),
  count: (rows) => rows.count(),
  watch: (rows) => rows.watch().next(),
  view: (rows) => rows.view((txn) => txn.get('k')),
  del: (rows) => rows.del('k'),
  deleteRange: (rows) => rows.deleteRange('a', 'z'),
  clear: (rows) => rows.clear(),
  'del in a transaction': (rows) => rows.transaction((txn) => txn.del('k')),
};

const asDb = (db: Database): Db => db as unknown as Db;
const rowsOf = (db: Database, name: string, encodings: object): Rows =>
  asDb(db).collection(name, encodings) as unknown as Rows;
const outcomeOf = async (call: () => unknown): Promise<unknown> => {
  try {
    await call();
    return 'done';
  } catch (error) {
    return error;
  }
};

async function recordOf(db: Database, ...path: string[]): Promise<unknown> {
  const stored = await db.get(recordKeyOf(storedKey(path)), IN_METADATA);
  return stored && JSON.parse(Buffer.from(stored).toString());
}

describe.each(FORMS)('the recorded encodings in %s', (name) => {
  const test = (title: string, body: (form: Form) => Promise<void>): void =>
    it(title, async () => {
      const form = await (name === 'a cluster' ? startClusterForm({ stores: [1] }) : startEmbedded(name));
      await form.settled(body(form));
    });

  test('are stored by every kind of write, and refuse every call of another handle', async ({ db, other }) => {
    for (const [kind, write] of Object.entries(WRITES)) {
      await write(rowsOf(db, kind, PACKED), asDb(db));
      expect(await recordOf(other, kind), kind).toEqual(PACKED);
    }
    for (const [kind, call] of Object.entries({ ...WRITES, ...OTHER_CALLS })) {
      expect(await outcomeOf(() => call(rowsOf(other, 'put', JSON_ROWS), asDb(other))), kind).toMatchObject(REFUSED);
    }
    expect(await rowsOf(other, 'put', PACKED).get('k')).toBe(7);
  });

  test('let only one of two racing handles write', async ({ db, other }) => {
    // `modify` needs an older row, and no row proves both encodings.
    for (const [kind, write] of Object.entries(WRITES).filter(([one]) => one !== 'modify')) {
      const handles = [rowsOf(db, kind, PACKED), rowsOf(other, kind, JSON_ROWS)];
      const outcomes = await Promise.all([db, other].map((one, i) => outcomeOf(() => write(handles[i]!, asDb(one)))));
      const winner = outcomes.indexOf('done');
      expect(outcomes[1 - winner], kind).toMatchObject(REFUSED);
      expect(await handles[winner]!.get('k'), kind).toBe(7);
    }
  });

  test('let two racing handles with the same encodings both write', async ({ db, other }) => {
    await Promise.all([db, other].map((one) => rowsOf(one, 'c', PACKED).add('k', 1)));
    expect(await rowsOf(db, 'c', PACKED).get('k')).toBe(2);
  });

  test('let handles that record different parts write in one turn', async ({ db }) => {
    const parts = [{ keyEncoding: 'utf8' }, { valueEncoding: 'json' }, JSON_ROWS];
    for (const first of parts.keys()) {
      const handles = [0, 1, 2, 0, 1, 2].map((i) => rowsOf(db, `c${first}`, parts[(first + i) % 3]!));
      const last = rowsOf(db, `c${first}`, JSON_ROWS);
      await Promise.all([...handles.map((rows) => rows.put('k', '1')), last.put('k', 5), handles[0]!.add('k', 2)]);
      expect([await last.get('k'), await recordOf(db, `c${first}`)]).toEqual([7, JSON_ROWS]);
    }
  });

  test('name the cause if a write loses the race against a record that fits its handle', async ({ db, other }) => {
    const writes = Object.entries(WRITES).filter(([kind]) => ['put', 'add', 'batch'].includes(kind));
    for (const [kind, write] of writes) {
      const handles = [rowsOf(db, kind, { valueEncoding: 'json' }), rowsOf(other, kind, JSON_ROWS)];
      const calls = [db, other].map((one, i) => () => write(handles[i]!, asDb(one)));
      const failures = (await Promise.all(calls.map(outcomeOf))).filter((outcome) => outcome !== 'done');
      const message = expect.stringContaining(`has just recorded other encodings for collection "${kind}"`) as string;
      const failure = { code: 'NOKV_ENCODING', outcome: 'none', retryable: true, message };
      expect(failures, kind).toMatchObject(name === 'another member' ? [failure] : []);
      for (const call of calls) await call();
    }
  });

  test('keep the order of the first writes, which a close waits for', async (form) => {
    const rows = rowsOf(form.db, 'c', JSON_ROWS);
    const writes = [rows.put('a', 1), rows.add('a', 2), rows.put('b', 1), rows.del('b'), rows.put('c', 1)];
    writes.push(form.db.put(storedKey(['c'], 'c'), '9', STORED));
    await Promise.all([...writes, form.db.close()]);
    const found = await rowsOf(await form.join(), 'c', JSON_ROWS).getManyAsync(['a', 'b', 'c']);
    expect(found).toEqual([3, undefined, 9]);
  });

  test('allow bytes, custom encodings and the encodings of one call, which record nothing', async ({ db }) => {
    const custom = { encode: String, decode: (bytes: Uint8Array) => bytes.length };
    await rowsOf(db, 'c', {}).put('bytes', 'x');
    await rowsOf(db, 'c', { valueEncoding: custom }).put('custom', 1);
    await rowsOf(db, 'c', JSON_ROWS).put('own', 'x', { valueEncoding: 'utf8' });
    await rowsOf(db, 'c', JSON_ROWS).clear();
    expect(await recordOf(db, 'c')).toBeUndefined();
    await rowsOf(db, 'c', PACKED).put('k', 55);
    expect(await rowsOf(db, 'c', {}).get('k')).toEqual(Uint8Array.of(55));
    expect(await rowsOf(db, 'c', { valueEncoding: custom }).get('k')).toBe(1);
    expect(await rowsOf(db, 'c', PACKED).get('k', { valueEncoding: 'json' })).toBe(7);
  });

  test('are stored for older rows only if those decode', async ({ db }) => {
    await rowsOf(db, 'c', {}).put('old', 'no JSON');
    await rowsOf(db, 'c', JSON_ROWS).put('k', 1);
    expect(await recordOf(db, 'c')).toBeUndefined();
    const text = { keyEncoding: 'utf8', valueEncoding: 'utf8' };
    await rowsOf(db, 'c', text).put('k', 'x');
    expect(await recordOf(db, 'c')).toEqual(text);
    expect(await outcomeOf(() => rowsOf(db, 'c', JSON_ROWS).get('k'))).toMatchObject(REFUSED);
  });

  test('are not stored for older rows that fit another encoding too', async ({ db }) => {
    const cases = [
      ['{"a":1}', 'utf8', JSON_ROWS, { a: 1 }],
      ['9', 'json', PACKED, 57],
    ] as const;
    for (const [bytes, wrong, right, value] of cases) {
      await rowsOf(db, wrong, {}).put('old', bytes);
      await rowsOf(db, wrong, { valueEncoding: wrong }).put('k', 'x');
      expect(await recordOf(db, wrong)).toBeUndefined();
      expect(await rowsOf(db, wrong, right).get('old')).toEqual(value);
    }
    await rowsOf(db, 'c', {}).put('old', '{"a":1}');
    await rowsOf(db, 'c', JSON_ROWS).put('k', 1);
    expect(await recordOf(db, 'c')).toEqual(JSON_ROWS);
    expect(await outcomeOf(() => rowsOf(db, 'c', PACKED).get('k'))).toMatchObject({
      hint: expect.stringMatching(/If the record is wrong.*recordEncodings\(\)/) as string,
    });
  });

  test('refuse a counter on the bytes of msgpack values', async (form) => {
    if (name === 'one process') await form.db.close();
    const typed = await form.join(PACKED);
    for (const rows of [asDb(typed) as unknown as Rows, rowsOf(typed, 'c', PACKED)]) await rows.put('k', 57);
    await rowsOf(typed, 'text', JSON_ROWS).put('k', 57);
    await typed.close();
    const db = await form.join();
    const calls: Call[] = [
      (rows) => rows.add('k', 1),
      (rows) => rows.min('k', 1),
      (rows) => rows.max('k', 99),
      (rows) => rows.batch([{ type: 'add', key: 'k', value: 1 }]),
      (rows) => rows.transaction((txn) => txn.add('k', 1)),
      (_, root) => root.batch([{ type: 'add', in: rowsOf(db, 'c', {}), key: 'k', value: 1 }]),
    ];
    for (const rows of [db as unknown as Rows, rowsOf(db, 'c', {}), rowsOf(db, 'c', { keyEncoding: 'utf8' })]) {
      for (const call of calls) {
        expect(await outcomeOf(() => call(rows, asDb(db))), String(call)).toMatchObject(REFUSED);
      }
      expect(await rows.get('k')).toEqual(Uint8Array.of(57));
    }
    expect(await rowsOf(db, 'text', {}).add('k', 1)).toBe(58);
    expect(await rowsOf(db, 'new', {}).add('n', 10)).toBe(10);
    await rowsOf(db, 'new', PACKED).recordEncodings();
    expect(await outcomeOf(() => rowsOf(db, 'new', {}).add('n', 1))).toMatchObject(REFUSED);
  });

  test('do not outlive the adoption and the drop of a collection', async ({ db }) => {
    await rowsOf(db, 'c', JSON_ROWS).put('k', 1);
    await (await db.define('c', { adopt: true, ...JSON_ROWS })).drop();
    expect(await recordOf(db, 'c')).toBeUndefined();
    await rowsOf(db, 'c', PACKED).put('k', 2);
    expect(await recordOf(db, 'c')).toEqual(PACKED);
  });

  test('are replaced and deleted by recordEncodings', async ({ db }) => {
    const [old, next] = [rowsOf(db, 'c', JSON_ROWS), rowsOf(db, 'c', PACKED)];
    await old.put('k', 1);
    await next.recordEncodings();
    await next.put('k', 2);
    expect(await outcomeOf(() => old.get('k'))).toMatchObject(REFUSED);
    await rowsOf(db, 'c', {}).recordEncodings();
    expect(await recordOf(db, 'c')).toBeUndefined();
  });

  test('of the root are no rows, and do not bind its collections', async (form) => {
    if (name === 'one process') await form.db.close();
    const first = asDb(await form.join(PACKED)) as unknown as Rows;
    await first.put('k', 7);
    await first.close();
    const db = await form.join(JSON_ROWS);
    expect(await outcomeOf(() => db.get('k'))).toMatchObject(REFUSED);
    expect(await db.collections()).toEqual([]);
    await db.collection('c').put('k', 'v');
    await db.close();
    const bytes = await form.join();
    expect(await bytes.count({ lt: storedKey(['c']) })).toBe(1);
  });

  test('are read once for all handles of a collection', async ({ db }) => {
    await rowsOf(db, 'c', PACKED).put('k', 1);
    const { store } = (db as unknown as { guards: { store: { read(): unknown } } }).guards;
    using read = vi.spyOn(store, 'read');
    await rowsOf(db, 'c', PACKED).put('k', 2);
    expect(await rowsOf(db, 'c', PACKED).get('k')).toBe(2);
    expect(read).not.toHaveBeenCalled();
  });

  test('refuse an adoption with other encodings', async ({ db }) => {
    await rowsOf(db, 'c', JSON_ROWS).put('k', 1);
    await expect(db.define('c', { adopt: true, ...PACKED })).rejects.toMatchObject(REFUSED);
  });

  test('refuse a plain handle of a defined collection', async ({ db, other }) => {
    await (await db.define('users')).put('k', { name: 'Ada' });
    for (const encodings of [{}, PACKED]) {
      for (const [kind, call] of Object.entries<Call>({ ...OTHER_CALLS, put: (rows) => rows.put('k', 'v') })) {
        const outcome = await outcomeOf(() => call(rowsOf(other, 'users', encodings), asDb(other)));
        expect(outcome, kind).toMatchObject({ message: 'Cannot use collection "users": it is a defined collection' });
      }
    }
    expect(await (await db.define('users')).count()).toBe(1);
  });

  test('refuse a plain handle that is older than the definition', async ({ db, other }) => {
    const [used, unused] = [rowsOf(db, 'users', PACKED), rowsOf(other, 'users', {})];
    await used.put('k', { name: 'Ada' });
    const users = await db.define('users', { adopt: true, ...PACKED });
    for (const [rows, root] of [[used, db] as const, [unused, other] as const]) {
      for (const [kind, call] of Object.entries<Call>({ ...OTHER_CALLS, put: (one) => one.put('k', 'v') })) {
        const outcome = await outcomeOf(() => call(rows, asDb(root)));
        expect(outcome, kind).toMatchObject({ message: 'Cannot use collection "users": it is a defined collection' });
      }
    }
    expect(await users.check()).toMatchObject({ isConsistent: true, rows: 1 });
    await users.drop();
    await used.put('k', 'plain again');
  });
});
