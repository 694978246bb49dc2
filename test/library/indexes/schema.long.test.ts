/** Tests schemas and the default encodings on every form of database. */

import { type } from 'arktype';
import * as v from 'valibot';
import { beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { SCHEMA_ISSUES_MAX } from '../../../src/base/limits.js';
import type { StandardSchema } from '../../../src/library/indexes/standard-schema.js';
import { rejectionOf } from '../../support/outcomes.js';
import { ENCODINGS, type Form, FORMS, putUsers, stoppingEarly } from './fixture.js';

const SCHEMAS: Record<string, StandardSchema> = {
  zod: z.object({
    name: z.string().trim(),
    role: z.string().default('user'),
    logins: z.array(z.object({ at: z.date() })),
  }),
  Valibot: v.object({
    name: v.pipe(v.string(), v.trim()),
    role: v.optional(v.string(), 'user'),
    logins: v.array(v.object({ at: v.date() })),
  }),
  ArkType: type({
    '+': 'delete',
    name: 'string.trim',
    role: 'string = "user"',
    logins: type({ at: 'Date' }).array(),
  }),
};
const logins = [{ at: new Date(5) }];
const custom = (validate: () => unknown) =>
  ({ '~standard': { version: 1, vendor: 'test', validate } }) as StandardSchema;

describe.each(FORMS)('on %s', (_name, start) => {
  let form: Form;
  beforeAll(async () => {
    form = await start();
  });
  const test = (name: string, body: (form: Form) => Promise<void>): void =>
    it(name, () => form.settled(form.db.clear().then(() => body(form))));

  for (const [vendor, schema] of Object.entries(SCHEMAS)) {
    test(`every write stores the output of ${vendor}, or nothing`, async ({ db }) => {
      const [bare, users] = [await db.define('users'), await db.define('users', { schema })];
      const writes: ((value: unknown) => Promise<unknown>)[] = [
        (value) => users.put('a', value),
        (value) =>
          users.batch([
            { type: 'del', key: 'a' },
            { type: 'put', key: 'a', value },
          ]),
        (value) =>
          db.batch([
            { type: 'del', key: 'a', in: bare },
            { type: 'put', key: 'a', value, in: users },
          ]),
        (value) => users.transaction((txn) => txn.put('a', value)),
        (value) =>
          db.transaction((txn) => {
            txn.in(bare).del('a');
            txn.in(users).put('a', value);
          }),
        (value) => users.modify('a', () => value),
      ];
      for (const [i, write] of writes.entries()) {
        await write({ name: ` n${i} `, logins, extra: 1 });
        expect(await rejectionOf(write({ name: '', logins: [{ at: 1 }] }))).toMatchObject({
          code: 'NOKV_INVALID',
          outcome: 'none',
          message: expect.stringContaining('field "logins.0.at"') as string,
          details: {
            collection: 'users',
            key: 'a',
            field: 'logins.0.at',
            issues: [{ path: 'logins.0.at', message: expect.any(String) as string }],
          },
        });
        expect(await users.get('a')).toEqual({ name: `n${i}`, role: 'user', logins });
      }
    });

    test(`modify with ${vendor} keeps what another program has stored`, async ({ db, other }) => {
      const users = await db.define('users', { schema, valueEncoding: 'json' });
      const stored = { name: ' Ada ', logins: [{ at: new Date(5).toJSON(), ip: 1 }], extra: 1 };
      await (await other.define('users')).put('a', stored);
      expect(await users.get('a')).toEqual(stored);
      const result = await users.modify('a', (row) => {
        (row as { logins: object[] }).logins.unshift({ at: new Date(6) });
        return row;
      });
      const expected = {
        ...stored,
        role: 'user',
        logins: [{ at: new Date(6).toJSON() }, ...stored.logins],
      };
      expect([await users.get('a'), result]).toEqual([expected, expected]);
    });
  }

  test('refuses what is no synchronous schema', async ({ db }) => {
    for (const schema of [null, {}, () => 1, { '~standard': { version: 2, validate: () => 1 } }]) {
      await expect(db.define('users', { schema } as never)).rejects.toThrow('a Standard Schema');
    }
    await expect(db.define('users', z.object({}) as never)).rejects.toThrow('{ schema: User }');
    expect(await db.collections()).toEqual([]);
    const put = async (schema: StandardSchema) => (await db.define('users', { schema })).put('a', {});
    const failing = () => Promise.reject(new Error('unhandled'));
    for (const schema of [
      z.any().refine(() => Promise.resolve(true)),
      v.pipeAsync(v.any(), v.checkAsync(failing)),
      custom(failing),
    ]) {
      await expect(put(schema)).rejects.toThrow('must be synchronous');
    }
    for (const result of [undefined, {}, { issues: 1, value: 1 }]) {
      await expect(put(custom(() => result))).rejects.toThrow('neither a value');
    }
    for (const length of [0, 1000]) {
      const issues = Array.from({ length }, () => ({ message: 'no' }));
      await expect(put(custom(() => ({ issues })))).rejects.toMatchObject({
        details: { field: '', issues: issues.slice(0, SCHEMA_ISSUES_MAX) },
      });
    }
  });

  test('keeps dates and numeric keys by default', async ({ db }) => {
    const rows = await db.define<number, { at: Date }>('users');
    const row = (key: number) => ({ key, value: { at: new Date(key) } });
    await rows.batch([10, -1, 2].map((key) => ({ type: 'put', ...row(key) })));
    expect((await rows.page()).rows).toMatchObject([-1, 2, 10].map(row));
  });

  test('takes each missing encoding from the definition that wins a race', async ({ db, other }) => {
    const [first, second] = await Promise.all([db.define('users', ENCODINGS), db.define('users')]);
    expect([first, second, await other.define('users', { keyEncoding: 'utf8' })]).toMatchObject([
      ENCODINGS,
      ENCODINGS,
      ENCODINGS,
    ]);
    await expect(db.define('users', { valueEncoding: 'msgpack' })).rejects.toThrow('other encodings');
  });

  test('never guesses the encodings of an adoption', async ({ db }) => {
    await putUsers(db.collection('users', ENCODINGS), 201);
    for (const given of [{}, { keyEncoding: 'utf8' }, { valueEncoding: 'json' }] as const) {
      await expect(db.define('users', { adopt: true, ...given })).rejects.toThrow('needs both');
    }
    await expect(db.define('users', { adopt: true, ...ENCODINGS, ...stoppingEarly() })).rejects.toThrow('stopped');
    expect(await (await db.define('users', { adopt: true })).get('u0200')).toMatchObject({
      joined: 200,
    });
  });
});
