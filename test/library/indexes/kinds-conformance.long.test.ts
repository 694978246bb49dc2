/** Tests the index options `ignoreCase`, `each` and `sparse` on every form of database. */

import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { DefinedRows } from '../../../src/library/indexes/defined-rows.js';
import { StoredWriter } from '../../../src/library/indexes/tools/stored-writer.js';
import { markCollection } from '../../../src/library/indexes/tools/tools.js';
import { IndexedRowWriter } from '../../../src/library/indexes/write/row-writer.js';
import type { DefinedCollection } from '../../../src/library/types/database.js';
import { pick } from '../../../src/tools/sim/pick.js';
import { startClusterForm, startEmbedded } from '../../conformance/forms.js';
import { IS_FULL, repetitions, SEED } from '../../support/depth.js';
import { rejectionOf } from '../../support/outcomes.js';
import { wrapMethod } from '../../support/patch.js';
import { text } from '../../support/utf8.js';
import { ENCODINGS, type Form, FORMS, stoppingEarly, storedKey } from './fixture.js';

type Rows = DefinedCollection<string, unknown>;

const TAGS = { fields: ['tags'], each: 'tags' } as const;
const DUPLICATE = { code: 'NOKV_DUPLICATE' };

const define = ({ db }: Form): Promise<Rows> => db.define<string, unknown>('users', ENCODINGS);
const failure = (call: () => unknown): Promise<unknown> => rejectionOf((async () => call())());
const keysOf = ({ rows }: { rows: { key: string }[] }): string => rows.map(({ key }) => key).join('');
const tagsOf = (length: number, prefix = ''): string[] => Array.from({ length }, (_, i) => `${prefix}${i}`);
const putAll = (rows: Rows, values: object): Promise<void> =>
  rows.batch(Object.entries(values).map(([key, value]: [string, unknown]) => ({ type: 'put', key, value })));

describe.each(FORMS)('on %s', (_name, start) => {
  let form: Form;
  beforeAll(async () => {
    form = await start();
  });

  /** Runs a test on an empty collection, and then checks its indexes. */
  const test = (name: string, body: (rows: Rows) => Promise<void>): void =>
    it(name, async () => {
      const rows = await form.settled(form.db.clear().then(() => define(form)));
      await form.settled(body(rows));
      expect(await form.settled(rows.check())).toMatchObject({ isConsistent: true });
    });

  test('folds only the named fields, in entries, lookups and bounds', async (rows) => {
    await putAll(rows, {
      a: { org: 'X', name: 'Zoë' },
      b: { org: 'X', name: 'bob' },
      c: { org: 'x', name: 'ZOË' },
    });
    const index = await rows.index('name', {
      fields: ['org', 'name'],
      unique: true,
      ignoreCase: ['name'],
    });
    const found = [
      await index.get(['X', 'zOË']),
      await index.get(['X', 'zoë']),
      await rows.view((txn) => txn.in(index).get(['X', 'ZOË'])),
    ];
    for (const row of found) expect(row).toEqual({ key: 'a', value: { org: 'X', name: 'Zoë' } });
    expect(keysOf(await index.page({ gt: ['X', 'BOB'], lte: ['X', 'ZOË'] }))).toBe('a');
    expect(await rejectionOf(rows.put('d', { org: 'X', name: 'BOB' }))).toMatchObject(DUPLICATE);
    await rows.put('b', { org: 'X', name: 'BOB' });
  });

  test('indexes distinct elements, scalars and nulls, and leaves out the nulls if it is sparse', async (rows) => {
    const all = await rows.index('all', TAGS);
    await putAll(rows, {
      a: { tags: ['y', 'x', 'y'] },
      b: { tags: [] },
      c: { tags: 'x' },
      d: {},
      e: { tags: [null, 1] },
    });
    const sparse = await rows.index('sparse', { ...TAGS, sparse: true });
    expect([keysOf(await all.page()), keysOf(await sparse.page())]).toEqual(['deeaca', 'eaca']);
    expect(await sparse.get([null as never])).toBeUndefined();
    expect((await rows.check()).indexes).toMatchObject([{ entries: 6 }, { entries: 4 }]);
    await form.db.clear({ prefix: storedKey(['users', '\0i2']) });
    expect((await rows.check()).indexes).toMatchObject([{ missing: 0 }, { missing: 4, extra: 0 }]);
    await rows.rebuild({ index: 'sparse' });
  });

  test('names the field of an array that it cannot index, and fails only that write', async (rows) => {
    await rows.index('tags', { fields: ['n', 'in.tags'], each: 'in.tags' });
    const cases: [unknown, string, string][] = [
      [{ tags: ['a', ['b']] }, 'NOKV_ENCODING', 'a nested array'],
      [{ tags: [{}] }, 'NOKV_ENCODING', 'an object'],
      [['a'], 'NOKV_ENCODING', 'leads into the elements'],
      [{ tags: tagsOf(1001) }, 'NOKV_INVALID', 'more than 1000 distinct'],
      [{ tags: ['a', 'x'.repeat(4096)] }, 'NOKV_INVALID', '4096 bytes'],
      [{ tags: tagsOf(270, 'x'.repeat(4000)) }, 'NOKV_INVALID', '1048576 bytes'],
    ];
    const written = rows.put('b', { in: { tags: new Array(2000).fill('same') } });
    for (const [value, code, reason] of cases) {
      const error = await rejectionOf(rows.put('a', { in: value }));
      expect(error).toMatchObject({ code, details: { field: 'in.tags', key: 'a' } });
      expect(String(error)).toContain(reason);
    }
    await written;
    expect(await rows.count()).toBe(1);
  });

  test('reports its options, refuses bad and changed ones, and uses format 2 only while it needs it', async (rows) => {
    const format = async (): Promise<string> =>
      text((await form.db.get(storedKey(['users', '\0z'], 'def')))!).slice(0, 11);
    const fields = ['a', 'b'] as const;
    for (const bad of [{ ignoreCase: true }, { ignoreCase: ['c'] }, { each: ['a'] }, { each: null }, { sparse: 1 }]) {
      await expect(rows.index('bad', { fields, ...(bad as object) })).rejects.toThrow(`${Object.keys(bad)[0]} must be`);
    }
    const plain = await rows.index('plain', { fields, ignoreCase: [], sparse: false });
    expect([Object.keys(plain).includes('sparse'), await format()]).toEqual([false, '{"format":1']);
    const options = { fields, ignoreCase: fields, each: 'a', sparse: true } as const;
    const index = await rows.index('new', options);
    expect(JSON.parse(JSON.stringify(index))).toEqual({ name: 'new', unique: false, ...options });
    const common = { fields, unique: false, state: 'ready', backfilledRows: undefined };
    expect(await rows.indexes()).toStrictEqual([
      { name: 'plain', ...common },
      { name: 'new', ...common, ...options },
    ]);
    await rows.index('new', { ...options, ignoreCase: ['b', 'a'] });
    for (const other of [{ ignoreCase: ['a'] }, { each: 'b' }, { sparse: false }] as object[]) {
      await expect(rows.index('new', { ...options, ...other })).rejects.toThrow('other options');
    }
    expect(await format()).toBe('{"format":2');
    await rows.dropIndex('new');
    await putAll(rows, { a: { a: 'x' }, b: { a: 'X' } });
    expect(await rejectionOf(rows.index('new', { fields: ['a'], unique: true, ignoreCase: ['a'] }))).toMatchObject(
      DUPLICATE,
    );
    expect(await format()).toBe('{"format":1');
    await rows.index('new', { fields });
    expect(await failure(() => index.page())).toMatchObject({ code: 'NOKV_NOT_FOUND' });
  });

  test('finds a date that JSON has stored as text', async (rows) => {
    const index = await rows.index('at', { fields: ['at'], unique: true, sparse: true });
    await putAll(rows, { a: { at: new Date(1000) }, b: { at: new Date(2000) }, c: { at: null } });
    expect(await index.get([new Date(2000)])).toMatchObject({ key: 'b' });
    expect(keysOf(await index.page({ lt: [new Date(2000)] }))).toBe('a');
    expect(String(await failure(() => index.get([new Date(NaN)])))).toContain('"at" is an invalid date');
  });
});

const COMBINATIONS = Array.from({ length: 16 }, (_, bits) => ({
  unique: (bits & 1) > 0,
  sparse: (bits & 2) > 0,
  ...((bits & 4) > 0 && { ignoreCase: ['tags'] }),
  ...((bits & 8) > 0 && { each: 'tags' }),
}));

interface Tagged {
  readonly tags: string | null | (string | null)[];
  readonly org: string | null;
}

it.each(COMBINATIONS)('%j agrees with a model while it is ready, stale and rebuilt', async (options) => {
  const form = await startEmbedded('one process', { isStored: true });
  const random = new Prng(SEED);
  const tag = (): string | null => pick<string | null>(random, null, ...'aAbBcdef'.split(''));
  const draw = (): [string, Tagged] => [
    String(random.below(6)),
    {
      tags: options.each ? Array.from({ length: random.below(4) }, tag) : tag(),
      org: pick(random, null, 'o', 'o', 'O'),
    },
  ];
  // An entry is three characters: the tag, the organization and the key. A space stands for null.
  const entriesIn = (model: Map<string, Tagged>): string[] => {
    const fold = (one: string | null) => (options.ignoreCase ? one?.toLowerCase() : one) ?? ' ';
    const all = [...model].flatMap(([key, { tags, org }]) =>
      [tags].flat().map((one) => fold(one) + (org ?? ' ') + key),
    );
    return [...new Set(all)].filter((entry) => !options.sparse || !entry.includes(' ')).sort();
  };
  const scenario = async (): Promise<void> => {
    const rows = await define(form);
    await rows.index('before', { fields: ['org'], sparse: true });
    const index = await rows.index('tags', { fields: ['tags', 'org'], ...(options as object) });
    await rows.index('after', { fields: ['org'] });
    let model = new Map<string, Tagged>();
    const write = async (): Promise<void> => {
      const changes = Array.from({ length: 1 + random.below(2) }, draw);
      const next = new Map([...model, ...changes]);
      const claims = entriesIn(next)
        .filter((entry) => !entry.includes(' '))
        .map((entry) => entry.slice(0, 2));
      const isRefused = options.unique && new Set(claims).size < claims.length;
      if (!isRefused) model = next;
      const error = await rejectionOf(putAll(rows, Object.fromEntries(changes)));
      expect(error).toEqual(isRefused ? expect.objectContaining(DUPLICATE) : undefined);
    };
    for (const isStale of [false, true, false]) {
      if (isStale) {
        await markCollection(form.db, ['users']);
        await form.db.clear({ prefix: storedKey(['users', '\0i2']) });
      }
      for (let i = 0; i < repetitions(8, 80); i++) await Promise.all([write(), write(), write()]);
      if (isStale) await rows.rebuild();
      expect(keysOf(await index.page())).toBe(
        entriesIn(model)
          .map((entry) => entry[2])
          .join(''),
      );
      expect(await rows.check()).toMatchObject({ isConsistent: true });
      // This leaves the later indexes with two ids.
      if (isStale) await rejectionOf(rows.rebuild(stoppingEarly()));
    }
  };
  await form.settled(scenario());
});

const oneStore = (): Promise<Form> => startClusterForm({ isStored: true, stores: [1] });

it.each([
  ['an embedded database', () => startEmbedded('one process', { isStored: true }), 32],
  ['a cluster', oneStore, 20],
] as const)('%s divides the work on rows with 1,000 elements', async (_name, start, rowsMax) => {
  const form = await start();
  const keys = tagsOf(IS_FULL ? 200 : rowsMax + 1);
  const valueOf = (key: string): object => ({ tags: tagsOf(1000, `${key}.`) });
  const groups: number[] = [];
  onTestFinished(
    wrapMethod(IndexedRowWriter.prototype, 'apply', function (original, ...args) {
      const result = original.apply(this, args);
      void Promise.resolve(result).then(
        () => groups.push(args[0].flat().length),
        () => undefined,
      );
      return result;
    }),
  );
  const scenario = async (): Promise<void> => {
    const rows = await define(form);
    const index = await rows.index('tags', { ...TAGS, unique: true });
    await Promise.all(keys.map((key) => rows.put(key, valueOf(key))));
    expect(await index.get(['7.999'])).toMatchObject({ key: '7' });
    if (IS_FULL) {
      await rows.rebuild();
      expect(await rows.check()).toMatchObject({
        isConsistent: true,
        indexes: [{ entries: 200_000 }],
      });
    }
    const layout = (rows as unknown as DefinedRows).keys;
    const importer = new StoredWriter(layout, {
      onEnd: (_, outcome) => expect(outcome).toBe('written'),
      onBypass: () => expect.fail(),
    });
    await importer.write(
      keys.map((key) => ({
        key: layout.rowKey(Buffer.from(key)),
        value: Buffer.from(JSON.stringify(valueOf(key))),
        expiresAt: 0,
      })),
    );
    await rejectionOf(rows.index('again', { ...TAGS, ...stoppingEarly() }));
    expect((await rows.indexes())[1]?.backfilledRows).toBeLessThan(10);
    await rows.dropIndex('again');
    await rows.clear();
    expect(await rows.check()).toMatchObject({ rows: 0, indexes: [{ entries: 0 }] });
  };
  await form.settled(scenario());
  expect(Math.max(...groups)).toBeLessThanOrEqual(rowsMax);
});

it('names the field whose entries make a batch or a transaction too large', async () => {
  const form = await oneStore();
  const [keys, value] = [tagsOf(9), { tags: tagsOf(250, 'x'.repeat(4000)) }];
  const scenario = async (): Promise<void> => {
    const rows = await define(form);
    await rows.index('tags', TAGS);
    for (const error of [
      await rejectionOf(rows.batch(keys.map((key) => ({ type: 'put', key, value })))),
      await rejectionOf(rows.transaction((txn) => keys.forEach((key) => txn.put(key, value)))),
    ]) {
      expect(error).toMatchObject({
        code: 'NOKV_TXN_TOO_LARGE',
        details: { index: 'tags', field: 'tags' },
      });
      expect(String(error)).toContain('entries of "tags"');
    }
    expect(await rows.count()).toBe(0);
  };
  await form.settled(scenario());
});
