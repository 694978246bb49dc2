/**
 * Tests what a refused write tells the application on every form of database: its line in the stack, and the lost field
 * or the reason.
 */

import { beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { rejectionOf } from '../../support/outcomes.js';
import { defineUsers, EMAIL, ENCODINGS, type Form, FORMS } from './fixture.js';

const [ADA, BOB] = [{ email: 'ada@x' }, { email: 'bob@x' }];
const ABSENT = { ifAbsent: true } as const;

type Calls = Record<string, () => unknown>;

/**
 * Returns the errors of the calls by their names. Each call is awaited by a function whose name the stack must have.
 */
async function errorsOf(calls: Calls): Promise<[string, Error & { code: string }][]> {
  const errors: [string, Error & { code: string }][] = [];
  for (const [name, call] of Object.entries(calls)) {
    const signUp = async (): Promise<void> => {
      await call();
    };
    errors.push([name, (await rejectionOf(signUp())) as Error & { code: string }]);
  }
  return errors;
}

async function expectCallerIn(calls: Calls, code: string, text: string): Promise<void> {
  for (const [name, error] of await errorsOf(calls)) {
    expect.soft(error.code, name).toBe(code);
    expect.soft(error.message, name).toContain(text);
    expect.soft(error.stack, name).toContain(error.message);
    expect.soft(error.stack, name).toContain('signUp');
  }
}

describe.each(FORMS)('on %s', (_name, start) => {
  let form: Form;
  beforeAll(async () => {
    form = await start();
  });
  const test = (name: string, body: (form: Form) => Promise<void>): void =>
    it(name, () => form.settled(form.db.clear().then(() => body(form))));

  const fill = async ({ db }: Form) => {
    const [users, plain] = [await defineUsers(db), db.collection('plain', ENCODINGS)];
    await users.index('email', EMAIL);
    await Promise.all([users.put('a', ADA), users.put('b', BOB), plain.put('a', 1)]);
    await db.put('a', 'text');
    return { db, users, plain };
  };

  test('the stack of a duplicate has the caller', async (form) => {
    const { db, users, plain } = await fill(form);
    const put = { type: 'put', key: 'c', value: ADA } as const;
    const calls = {
      put: () => users.put('c', ADA),
      synced: () => users.put('c', ADA, { durability: 'disk' }),
      batch: () => users.batch([put]),
      mixed: () =>
        db.batch([
          { ...put, in: plain },
          { ...put, in: users },
        ]),
      modify: () => users.modify('b', () => ADA),
      // An embedded transaction throws at the put itself, so its stack leads to the transaction's function.
      transaction: () =>
        users.transaction(function signUp(txn) {
          txn.put('c', ADA);
        }),
      joined: () =>
        db.transaction(function signUp(txn) {
          txn.in(users).put('c', ADA);
        }),
      read: () =>
        users.transaction(async function signUp(txn) {
          txn.put('c', ADA);
          await txn.get('a');
        }),
      commit: async function signUp() {
        using txn = users.begin();
        txn.put('c', ADA);
        await txn.commit();
      },
      index: () => users.index('twice', { fields: ['joined'], unique: true }),
    };
    await users.batch(['x', 'y'].map((key) => ({ ...put, key, value: { joined: 1 } })));
    await expectCallerIn(calls, 'NOKV_DUPLICATE', 'unique index');
  });

  test('calls that share a commit each get their own stack', async (form) => {
    const { users } = await fill(form);
    const first = async (): Promise<void> => {
      await users.put('c', ADA);
    };
    const second = async (): Promise<void> => {
      await users.put('d', ADA);
    };
    const errors = await Promise.all([rejectionOf(first()), rejectionOf(second())]);
    const callers = errors.map((error) => (error as Error).stack?.match(/\b(first|second) \(/g));
    expect(callers).toEqual([['first ('], ['second (']]);
  });

  test('a failed ifAbsent has the caller, and says that the key exists', async (form) => {
    const { db, users, plain } = await fill(form);
    const put = { type: 'put', key: 'a', value: {} } as const;
    const calls = {
      bytes: () => db.put('a', 'other', ABSENT),
      plain: () => plain.put('a', 2, ABSENT),
      plainBatch: () => plain.batch([{ ...put, ...ABSENT }]),
      put: () => users.put('a', {}, ABSENT),
      del: () => users.del('a', ABSENT),
      batch: () => users.batch([{ ...put, ...ABSENT }]),
      mixed: () =>
        db.batch([
          { ...put, in: plain, ifValue: 1 },
          { ...put, in: users, ...ABSENT },
        ]),
      mixedPlain: () =>
        db.batch([
          { ...put, in: users },
          { ...put, in: plain, ...ABSENT },
        ]),
    };
    await expectCallerIn(calls, 'NOKV_CONFLICT', 'because it already exists (key "a"');
  });

  test('another failed condition does not say that the key exists', async (form) => {
    const { db, users, plain } = await fill(form);
    const put = { type: 'put', key: 'new', value: {} } as const;
    const both = [
      { ...put, ...ABSENT },
      { ...put, ifValue: ADA },
    ];
    const calls = {
      bytes: () => db.put('new', 'other', { ifValue: 'text' }),
      plain: () => plain.put('a', 2, { ifValue: 3 }),
      put: () => users.put('a', {}, { ifValue: BOB }),
      version: () => users.put('new', {}, { ifVersion: 1 }),
      batch: () => users.batch(both),
      plainBatch: () => plain.batch(both),
    };
    await expectCallerIn(calls, 'NOKV_CONFLICT', 'the expected value (key');
  });

  test('the stack of a conflict of a transaction has the caller', async (form) => {
    const { db, users, plain } = await fill(form);
    interface Rows {
      get(key: string): unknown;
      put(key: string, value: object): unknown;
    }
    const race = async (txn: Rows, rows: Rows): Promise<void> => {
      await txn.get('a');
      await rows.put('a', ADA);
      txn.put('a', {});
    };
    const manual = (rows: typeof users | typeof plain) =>
      async function signUp() {
        using txn = rows.begin();
        await race(txn, rows);
        await txn.commit();
      };
    const calls = {
      update: () => users.update((txn) => race(txn, users)),
      plainUpdate: () => plain.update((txn) => race(txn, plain)),
      joined: () => db.update((txn) => race(txn.in(users), users)),
      modify: () =>
        users.modify('a', () => Promise.resolve().then(() => users.put('a', ADA).then(() => ({}))), { retries: 0 }),
      commit: manual(users),
      plainCommit: manual(plain),
    };
    await expectCallerIn(calls, 'NOKV_CONFLICT', 'Cannot commit');
  });

  test('every write refuses content that the encoding would lose', async ({ db }) => {
    const examples = [
      ['msgpack', new File(['hello'], 'a.txt')],
      ['json', new Set(['admin'])],
      ['json', new Map([['tea', 2]])],
    ] as const;
    for (const [i, [valueEncoding, content]] of examples.entries()) {
      // With the transform, the schema does not leave its own output unchanged.
      for (const count of [z.number(), z.number().transform((n) => n + 1)]) {
        const schema = z.object({ count, list: z.array(z.unknown()) });
        const rows = await db.define(`rows${i}`, { valueEncoding, schema });
        await rows.put('a', { count: 1, list: [] });
        const before = await rows.get('a');
        const value = { count: 1, list: [1, content] };
        const errors = await errorsOf({
          put: () => rows.put('a', value),
          batch: () => rows.batch([{ type: 'put', key: 'a', value }]),
          mixed: () => db.batch([{ type: 'put', key: 'a', value, in: rows }]),
          transaction: () => rows.transaction((txn) => txn.put('a', value)),
          modify: () => rows.modify('a', (row) => ({ ...row, list: value.list })),
        });
        for (const [name, error] of errors) {
          expect(error, name).toMatchObject({ code: 'NOKV_INVALID', details: { field: 'list.1' } });
        }
        expect(await rows.get('a')).toEqual(before);
      }
      const bare = await db.define(`rows${i}`, { valueEncoding });
      const plain = db.collection<string, object>(`plain${i}`, { keyEncoding: 'utf8', valueEncoding });
      for (const rows of [bare as unknown as typeof plain, plain]) {
        await rows.put('b', {});
        const errors = await errorsOf({
          put: () => rows.put('b', { content }),
          batch: () => rows.batch([{ type: 'put', key: 'b', value: { content } }]),
          transaction: () => rows.transaction((txn) => txn.put('b', { content })),
          modify: () => rows.modify('b', () => ({ content })),
        });
        for (const [name, error] of errors) {
          expect(error, name).toMatchObject({ code: 'NOKV_INVALID' });
          expect(String(error), name).toContain('in field "content"');
        }
        expect(await rows.get('b')).toEqual({});
      }
    }
  });
});
