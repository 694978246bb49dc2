/** The options `version` and `upgrade` of `define`, in every form of a database. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { VERSIONS } from '../../../src/base/features.js';
import { MIB } from '../../../src/base/limits.js';
import type { Db } from '../../../src/index.js';
import { CollectionLayout } from '../../../src/library/indexes/collection-keys.js';
import type { AnyDefineOptions } from '../../../src/library/indexes/types.js';
import type { Database, DefinedCollection } from '../../../src/library/types/database.js';
import { MachineClock } from '../../../src/tools/sim/world/machine-clock.js';
import {
  type Form,
  type FormName,
  type FormOptions,
  startClusterForm,
  startEmbedded,
  storedKey,
} from '../../conformance/forms.js';
import { wrapMethod } from '../../support/patch.js';
import { intercept } from '../client/support/intercept.js';
import { ENCODINGS, keyAt } from './fixture.js';

type Row = Record<string, unknown>;
type Rows = DefinedCollection<string, Row>;
type Options = Omit<AnyDefineOptions, 'keyEncoding' | 'valueEncoding'>;

const FORMS: readonly FormName[] = ['one process', 'another member', 'a cluster'];
const OTHER_VERSION = { code: 'NOKV_FORMAT', details: { collection: 'rows' } };
const toCents = ({ price, ...rest }: Row): Row => ({ ...rest, cents: 100 * (price as number) });
const V2 = { version: 2, upgrade: { 2: toCents } };
const V3 = { version: 3, upgrade: { 2: toCents, 3: (row: Row) => ({ ...row, cents: (row['cents'] as number) + 1 }) } };

const define = async (db: Database, options: Options = {}): Promise<Rows> =>
  db.define<string, Row>('rows', { ...ENCODINGS, ...options } as object);

async function filled(db: Database, count: number): Promise<Rows> {
  const rows = await define(db);
  await rows.batch(Array.from({ length: count }, (_, i) => ({ type: 'put', key: keyAt(i), value: { price: i } })));
  return rows;
}

const valuesOf = async (rows: Rows): Promise<Row[]> =>
  (await rows.page({ limit: 1000 })).rows.map(({ value }) => value);
const centsOf = (count: number, extra = 0): Row[] =>
  Array.from({ length: count }, (_, i) => ({ cents: 100 * i + extra }));
const failureOf = (call: () => unknown): Promise<unknown> => Promise.try(call).catch((error: unknown) => error);

/** Stops an upgrade after its first step. */
async function interrupt(db: Database, options: Options): Promise<void> {
  const controller = new AbortController();
  const onProgress: Options['onProgress'] = ({ isTrial }) => isTrial ?? controller.abort(new Error('stopped'));
  await expect(define(db, { ...options, signal: controller.signal, onProgress })).rejects.toThrow('stopped');
}

/** Returns an `onProgress` that holds up the program `form.db` at the end of its trial, while another one writes. */
function afterTrial(form: Form, count: number, write: () => Promise<void>): NonNullable<Options['onProgress']> {
  return ({ isTrial, rows }) => {
    if (isTrial !== true || rows < count) return;
    void write();
    form.block(form.db, 1000);
  };
}

function start(name: FormName, options?: FormOptions): Promise<Form> {
  if (name !== 'a cluster') return startEmbedded(name, { ...options, ownerVersion: VERSIONS.member.newest });
  return startClusterForm({ ...options, cuts: ['\0r', '\0z'].map((part) => storedKey(['rows', part])) });
}

describe.each(FORMS)('in %s', (name) => {
  const testWith =
    (options: FormOptions) =>
    (title: string, body: (form: Form) => Promise<void>): void =>
      it(title, async () => {
        const form = await start(name, options);
        await form.settled(body(form));
      });
  const test = testWith({});

  test('an upgrade rewrites the rows, keeps expiry times, replaces the indexes and shows its progress', async (form) => {
    const old = await filled(form.db, 201);
    await old.index('byAmount', { fields: ['price'] });
    await old.put(keyAt(0), { price: 0 }, { ttlMs: 3_600_000 });
    const expiresAt = (await old.getEntry(keyAt(0)))?.expiresAt;
    const progress: object[] = [];
    const rows = await define(form.other, {
      ...V3,
      schema: z.object({ cents: z.number(), tags: z.array(z.string()).default([]) }),
      indexes: { byAmount: ['cents'] },
      onProgress: (step) => step.index ?? progress.push(step),
    });
    expect(await valuesOf(rows)).toEqual(centsOf(201, 1).map((row) => ({ ...row, tags: [] })));
    expect((await rows.getEntry(keyAt(0)))?.expiresAt).toBe(expiresAt);
    const steps = [200, 201].map((count) => ({ rows: count, version: 3 }));
    expect(progress).toEqual([...steps.map((step) => ({ ...step, isTrial: true })), ...steps]);
    expect(await rows.check()).toMatchObject({ isConsistent: true, indexes: [{ name: 'byAmount' }] });
    const again = await define(form.db, { version: 3 });
    await again.put('new', { cents: 1 });
    expect(await rows.get('new')).toEqual({ cents: 1 });
  });

  test('every call of an old handle is refused, and none receives a new row', async ({ db, other, advance }) => {
    const old = await filled(db, 3);
    const byPrice = await old.index('price', { fields: ['price'], unique: true });
    const plain = db.collection<string, unknown>('plain', ENCODINGS);
    const key = keyAt(1);
    const seen: Row[] = [];
    const filter = (row: Row): boolean => seen.push(row) > 0;
    const lists = [old.live(), old.live({ filter }), byPrice.live({ filter })];
    for (const list of lists) await list.next();
    const watch = old.watch();
    const waiting = [watch, ...lists].map((one) => failureOf(() => one.next()));
    await advance(1000);
    await Promise.all([old.get(key), byPrice.get([1])]);
    await define(other, V2);
    using snapshot = await db.snapshot();
    const reads: Record<
      string,
      (rows: Pick<Rows, 'get' | 'getMany' | 'getEntry' | 'has' | 'scan' | 'page'>) => unknown
    > = {
      get: (rows) => rows.get(key),
      'get with options': (rows) => rows.get(key, {}),
      getMany: (rows) => rows.getMany([key]),
      getEntry: (rows) => rows.getEntry(key),
      has: (rows) => rows.has(key),
      getAsync: (rows) => (rows as Rows).getAsync(key),
      getManyAsync: (rows) => (rows as Rows).getManyAsync([key]),
      scan: (rows) => rows.scan().take(1),
      page: (rows) => rows.page({}),
      find: (rows) => (rows as Rows).find({ filter }),
    };
    const calls: Record<string, () => unknown> = {
      count: () => old.count(),
      'count with a filter': () => old.count({ filter }),
      'get at a snapshot': () => old.get(key, { snapshot }),
      'page at a snapshot': () => old.page({ snapshot }),
      live: () => old.live({ filter }).next(),
      'index get': () => byPrice.get([1]),
      'index page': () => byPrice.page(),
      'index find': () => byPrice.find({ filter }),
      put: () => old.put(key, { price: 1 }),
      del: () => old.del(key),
      modify: () => old.modify(key, (row) => ({ seen: seen.push(row) })),
      clear: () => old.clear(),
      drop: () => old.drop(),
      define: () => define(db),
      'a copy into another collection': () =>
        db.transaction(async (txn) => txn.in(plain).put('copy', await txn.in(old).get(key))),
    };
    for (const [call, read] of Object.entries(reads)) {
      calls[call] = () => read(old);
      calls[`${call} in a transaction`] = () => old.transaction((txn) => read(txn as unknown as Rows));
    }
    for (const [call, run] of Object.entries(calls)) expect(await failureOf(run), call).toMatchObject(OTHER_VERSION);
    for (const failure of await Promise.all(waiting)) expect(failure).toMatchObject(OTHER_VERSION);
    expect(seen.filter((row) => 'cents' in row)).toEqual([]);
  });

  test('a new handle reads no state from before its upgrade', async ({ db, advance }) => {
    const old = await filled(db, 3);
    using snapshot = await db.snapshot();
    const before = old.watch();
    await advance(1000);
    await old.put(keyAt(0), { price: 0 });
    const { token } = (await before.next()).value!;
    await before.return();
    using early = db.begin({ readOnly: true });
    await early.in(old).get(keyAt(0));
    const rows = await define(db, V2);
    expect(await old.get(keyAt(1), { snapshot })).toEqual({ price: 1 });
    for (const read of [
      () => rows.get(keyAt(1), { snapshot }),
      () => rows.scan({ snapshot }).next(),
      () => rows.count({ snapshot }),
      () => early.in(rows).get(keyAt(1)),
    ]) {
      expect(await failureOf(read)).toMatchObject(OTHER_VERSION);
    }
    await expect(rows.watch({ after: token }).next()).rejects.toMatchObject({ code: 'NOKV_HISTORY_GONE' });
    const watch = rows.watch();
    await advance(1000);
    await rows.put('a', { cents: 1 });
    await rows.put('b', { cents: 2 });
    const first = (await watch.next()).value!;
    await watch.return();
    for (const after of [first.token, watch.token!]) {
      const resumed = rows.watch({ after });
      expect((await resumed.next()).value).toMatchObject({ key: 'b', value: { cents: 2 } });
      await resumed.return();
    }
    const newest = await define(db, V3);
    await expect(newest.watch({ after: first.token }).next()).rejects.toMatchObject({ code: 'NOKV_HISTORY_GONE' });
  });

  test('a failed trial leaves the old program running', async ({ db }) => {
    const old = await filled(db, 3);
    const unique = { byCents: { fields: ['cents'], unique: true } };
    const cases: [Options, string][] = [
      [{ version: 3, upgrade: { 3: toCents } }, 'no function for version 2'],
      [{ version: 2, upgrade: { 2: () => undefined } }, 'has returned no row'],
      [{ version: 2, upgrade: { 2: () => Promise.reject(new Error('late')) } }, 'must be synchronous'],
      [{ ...V2, schema: z.object({ cents: z.number().max(100) }) }, 'key u0002'],
      [{ version: 2, upgrade: { 2: () => ({ cents: 1 }) }, indexes: unique }, 'has the same cents'],
      [{ version: 2, upgrade: { 2: () => ({ cents: {} }) }, indexes: unique }, 'cannot index the field "cents"'],
      [{ version: 2, upgrade: { 2: () => ({ id: 'other' }) }, key: 'id' }, 'does not match the key'],
    ];
    for (const [options, text] of cases) {
      await expect(define(db, options)).rejects.toMatchObject({
        code: 'NOKV_INVALID',
        message: expect.stringContaining(text),
        hint: expect.stringContaining('still works'),
      });
    }
    await old.put('more', { price: 3 });
    const rows = await define(db, {
      version: 2,
      key: 'id',
      upgrade: { 2: (row: Row, id: string) => ({ ...row, id }) },
    });
    expect(await rows.get('more')).toEqual({ price: 3, id: 'more' });
  });

  test('a row that is written after the trial stops the upgrade until a function accepts it', async (form) => {
    const { db, other } = form;
    const old = await filled(other, 201);
    const schema = z.object({ cents: z.number() });
    const onProgress = afterTrial(form, 201, () => old.put('late', { price: 'free' }));
    const stopped = { code: 'NOKV_INVALID', details: { key: 'late' }, hint: expect.stringContaining('nokv del') };
    await expect(define(db, { ...V2, schema, onProgress })).rejects.toMatchObject(stopped);
    await expect(define(other, { ...V2, schema })).rejects.toMatchObject(stopped);
    await expect(define(other, { version: 2 })).rejects.toThrow('no function for version 2');
    await expect(define(other)).rejects.toThrow('are being upgraded to version 2');
    const upgrade = { 2: (row: Row) => (row['price'] === 'free' ? { cents: -100 } : toCents(row)) };
    expect(await valuesOf(await define(other, { version: 2, upgrade, schema }))).toEqual([
      { cents: -100 },
      ...centsOf(201),
    ]);
  });

  test('a duplicate that is written after the trial can be reached without its index', async (form) => {
    const { db, other } = form;
    const old = await filled(other, 3);
    const indexes = { byCents: { fields: ['cents'], unique: true } };
    const onProgress = afterTrial(form, 3, () => old.put('late', { price: 1 }));
    await expect(define(db, { ...V2, indexes, onProgress })).rejects.toMatchObject({
      code: 'NOKV_DUPLICATE',
      hint: expect.stringContaining('a define that omits this index'),
    });
    await (await define(db, V2)).del('late');
    expect(await (await define(db, { ...V2, indexes })).check()).toMatchObject({ isConsistent: true, rows: 3 });
  });

  test('programs with different new versions continue after a power loss, side by side', async (form) => {
    await filled(form.db, 450);
    await interrupt(form.db, V2);
    form.cutPower();
    await form.start();
    const [second, ...thirds] = await Promise.allSettled([
      define(form.other, V2),
      define(form.db, V3),
      define(form.other, V3),
    ]);
    expect(thirds.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled']);
    if (second.status === 'rejected') expect(second.reason).toMatchObject(OTHER_VERSION);
    expect(await valuesOf(await define(form.db, V3))).toEqual(centsOf(450, 1));
  });

  test('a higher version that fails its trial leaves an unfinished upgrade to its own program', async ({ db }) => {
    await filled(db, 201);
    const second = { ...V2, schema: z.object({ cents: z.number(), priority: z.number().default(3) }) };
    await interrupt(db, second);
    // The first row has version 2, and the last one has version 1.
    for (const cents of [0, 20_000]) {
      const upgrade = { 2: toCents, 3: (row: Row) => (row['cents'] === cents ? undefined : row) };
      await expect(define(db, { version: 3, upgrade })).rejects.toMatchObject({
        details: { key: keyAt(cents / 100) },
        hint: expect.stringContaining('The upgrade to version 2 is unfinished'),
      });
    }
    expect(await valuesOf(await define(db, second))).toEqual(centsOf(201).map((row) => ({ ...row, priority: 3 })));
  });

  test('higher versions take over unfinished upgrades, and run each function once on each row', async ({ db }) => {
    await filled(db, 450);
    await interrupt(db, V2);
    await interrupt(db, V2);
    await interrupt(db, V3);
    await expect(define(db, V2)).rejects.toMatchObject(OTHER_VERSION);
    const upgrade = { ...V3.upgrade, 4: V3.upgrade[3] };
    await interrupt(db, { version: 4, upgrade });
    expect(await valuesOf(await define(db, { version: 4, upgrade }))).toEqual(centsOf(450, 2));
  });

  test('no expired row of the old version returns when the clocks are set back', async (form) => {
    const old = await filled(form.db, 201);
    // These rows lie before, within, between and after the steps. The schema would refuse them.
    const expired = ['a', `${keyAt(7)}x`, `${keyAt(199)}x`, 'z'];
    for (const key of expired) await old.put(key, { price: 'free' }, { ttlMs: 500 });
    await form.advance(1500);
    const second = { ...V2, schema: z.object({ cents: z.number() }) };
    const rows = await define(form.db, second);
    onTestFinished(
      wrapMethod(MachineClock.prototype, 'nowMs', function (original) {
        return original.call(this) - 60_000;
      }),
    );
    await form.advance(1000);
    expect(await valuesOf(rows)).toEqual(centsOf(201));
    form.cutPower();
    await form.start();
    expect(await valuesOf(await define(form.db, second))).toEqual(centsOf(201));
  });

  const testStored = testWith({ isStored: true });
  testStored('a handle of a dropped collection finds no rows, and refuses those without a definition', async (form) => {
    const { db, advance } = form;
    const old = await filled(db, 2);
    const key = keyAt(0);
    const watch = old.watch();
    await advance(1000);
    await old.drop();
    expect([(await watch.next()).value?.type, (await watch.next()).value?.type]).toEqual(['del', 'del']);
    const calls: Record<string, [read: (rows: Rows) => unknown, empty: unknown]> = {
      get: [(rows) => rows.get(key), undefined],
      getAsync: [(rows) => rows.getAsync(key), undefined],
      getEntry: [(rows) => rows.getEntry(key), undefined],
      getMany: [(rows) => rows.getMany([key]), [undefined]],
      has: [(rows) => rows.has(key), false],
      count: [(rows) => rows.count(), 0],
      scan: [(rows) => rows.scan().take(1), []],
      page: [valuesOf, []],
      find: [async (rows) => (await rows.find({ where: { cents: 1 } })).rows, []],
    };
    for (const [call, [read, empty]] of Object.entries(calls)) {
      calls[`${call} in a transaction`] = [() => old.transaction((txn) => read(txn as unknown as Rows)), empty];
    }
    const atSnapshot = async (): Promise<unknown> => {
      using snapshot = await db.snapshot();
      return await old.get(key, { snapshot });
    };
    calls['get at a snapshot'] = [atSnapshot, undefined];
    for (const [call, [read, empty]] of Object.entries(calls)) expect(await read(old), call).toEqual(empty);

    // An import writes the rows first, and the definition last.
    await db.put(storedKey(['rows', '\0r'], key), '{"cents":1}');
    await advance(1000);
    const refused = { code: 'NOKV_NOT_FOUND', details: { collection: 'rows' } };
    for (const [call, [read]] of Object.entries(calls)) {
      expect(await failureOf(() => read(old)), call).toMatchObject(refused);
    }
    const afterMiss = old.transaction(async (txn) => [await txn.get('absent'), await txn.getEntry(key)]);
    await expect(afterMiss).rejects.toMatchObject(refused);
    const seen: Row[] = [];
    await expect(old.modify(key, (row) => ({ seen: seen.push(row) }))).rejects.toMatchObject(refused);
    await expect(old.live().next()).rejects.toMatchObject(refused);
    const drain = async (): Promise<void> => {
      for await (const change of watch) expect(change.type).not.toBe('put');
    };
    await expect(drain()).rejects.toMatchObject(refused);
    expect(seen).toEqual([]);
  });

  test('the hints for another key name ways that work', async ({ db }) => {
    const old = await define(db, { key: 'id' });
    await old.insert({ id: 'a', email: 'a@x' });
    const copy = { hint: expect.stringContaining('copy the rows to a new collection') };
    await expect(define(db, { key: 'email' })).rejects.toMatchObject(copy);
    await expect(define(db, { key: 'email', version: 2, upgrade: { 2: (row: Row) => row } })).rejects.toMatchObject(
      copy,
    );
    const moved = await db.define<string, Row>('moved', { key: 'email' } as object);
    for await (const { value } of old.scan()) await moved.insert(value);
    expect(await moved.get('a@x')).toEqual({ id: 'a', email: 'a@x' });
    const upgrade = { 2: ({ id, ...rest }: Row) => ({ ...rest, uid: id }) };
    expect(await (await define(db, { key: 'uid', version: 2, upgrade })).get('a')).toEqual({ uid: 'a', email: 'a@x' });
  });

  test('adopted rows have version 1, and a new collection needs no functions', async ({ db }) => {
    await db.collection('rows', ENCODINGS).put(keyAt(0), { price: 0 });
    expect(await valuesOf(await define(db, { ...V2, adopt: true }))).toEqual(centsOf(1));
    await db.define('new', { version: 5 });
    await expect(db.define('new', { version: 4 })).rejects.toMatchObject({ details: { version: 5, ownVersion: 4 } });
  });

  test('an adoption whose upgrade would fail leaves the plain collection alone', async ({ db }) => {
    for (const i of [0, 1]) await db.collection('rows', ENCODINGS).put(keyAt(i), { price: 0 });
    const indexes = { byCents: { fields: ['cents'], unique: true } };
    const unindexable = { version: 2, upgrade: { 2: () => ({ cents: {} }) }, indexes };
    for (const options of [{ version: 2 }, { ...V2, key: 'id' }, { ...V2, indexes }, unindexable]) {
      await expect(define(db, { ...options, adopt: true })).rejects.toMatchObject({
        code: 'NOKV_INVALID',
        hint: expect.stringContaining('No row has moved'),
      });
      expect(await db.collection('rows', ENCODINGS).get(keyAt(0))).toEqual({ price: 0 });
    }
  });

  test('an upgrade that fails once the adoption has begun does not promise the plain collection', async ({ db }) => {
    const rows = Array.from({ length: 201 }, (_, i) => ({ type: 'put' as const, key: keyAt(i), value: { price: i } }));
    await db.collection('rows', ENCODINGS).batch(rows);
    await interrupt(db, { adopt: true });
    const hinting = (text: string): object => ({ hint: expect.stringContaining(text) });
    await expect(define(db, { adopt: true, version: 2 })).rejects.toMatchObject(hinting('adoption is unfinished'));
    await expect(define(db, { ...V2, adopt: true, key: 'id' })).rejects.toMatchObject(hinting('have been adopted'));
    expect(await (await define(db)).count()).toBe(201);
  });
});

it('continues an adoption that another program has finished and upgraded', async () => {
  const form = await start('another member');
  const scenario = async (): Promise<void> => {
    const rows = Array.from({ length: 201 }, (_, i) => ({ type: 'put' as const, key: keyAt(i), value: { price: i } }));
    await form.db.collection('rows', ENCODINGS).batch(rows);
    let faster: Promise<Rows> | undefined;
    const onProgress = (): void => {
      if (faster !== undefined) return;
      faster = define(form.other, { ...V2, adopt: true });
      form.block(form.db, 5000);
    };
    expect(await valuesOf(await define(form.db, { ...V2, adopt: true, onProgress }))).toEqual(centsOf(201));
    await faster;
  };
  await form.settled(scenario());
});

it('bounds a step by the size of the new rows', async () => {
  const { db, settled } = await start('one process');
  await settled(filled(db, 5));
  const done: number[] = [];
  const upgrade = { 2: () => ({ text: 'x'.repeat(0.9 * MIB) }) };
  await settled(define(db, { version: 2, upgrade, onProgress: ({ rows, isTrial }) => isTrial ?? done.push(rows) }));
  expect(done).toEqual([2, 4, 5]);
});

it('reads rows of version 1 below a sequence number whose definition a compaction has removed', async () => {
  const { db, settled } = await start('one process');
  const scenario = async (embedded: Db): Promise<void> => {
    const rows = await embedded.define<string, Row>('rows', ENCODINGS);
    await rows.put('a', { price: 1 });
    const version = rows.getEntry('a')!.version;
    await rows.index('byPrice', { fields: ['price'] });
    await embedded.compact();
    expect(rows.get('a', { version })).toEqual({ price: 1 });
    expect(await rows.count({ version })).toBe(1);
    const transaction = embedded.begin({ readVersion: version });
    expect(transaction.in(rows).get('a')).toEqual({ price: 1 });
    transaction.rollback();
  };
  await settled(scenario(db as unknown as Db));
});

it('tells a read-only program to wait for one that may write', async () => {
  const form = await start('another member');
  const scenario = async (): Promise<void> => {
    await filled(form.db, 201);
    const reader = await form.join({ readOnly: true });
    const refused = { code: 'NOKV_READ_ONLY', hint: expect.stringContaining('that may write') };
    await expect(define(reader, V2)).rejects.toMatchObject(refused);
    await interrupt(form.db, V2);
    await expect(define(reader, V2)).rejects.toMatchObject(refused);
    await define(form.db, V2);
    expect(await valuesOf(await define(reader, V2))).toEqual(centsOf(201));
  };
  await form.settled(scenario());
});

it('stores no version while the owner runs release 0.10.0', async () => {
  const { db, settled } = await startEmbedded('another member', { ownerVersion: VERSIONS.member.newest - 1 });
  const old = await settled(filled(db, 1));
  await expect(settled(define(db, V2))).rejects.toThrow('may run release 0.10.0');
  await expect(settled(db.define('new', { version: 2 }))).rejects.toThrow('may run release 0.10.0');
  await settled(old.put('more', { price: 1 }));
});

it('refuses bad options', async () => {
  const { db } = await start('one process');
  const bad = [{ version: 0 }, { version: '2' }, { upgrade: { 2: toCents } }, { version: 2, upgrade: toCents }];
  for (const options of [...bad, { version: 2, upgrade: { 1: toCents } }, { version: 2, upgrade: { 2: 2 } }]) {
    await expect(define(db, options as Options)).rejects.toThrow('Cannot define:');
  }
});

it('describes the key and the version of a collection to the owner', () => {
  const { description, form } = new CollectionLayout(new Uint8Array(0), 'rows', {
    ...ENCODINGS,
    key: ['a'],
    version: 2,
  });
  expect(CollectionLayout.describedBy(description)?.form).toEqual(form);
  for (const rest of ['{"key":[1]}', '{"version":"2"}', '{}', 'null']) {
    expect(CollectionLayout.describedBy(`["","rows","utf8","json",${rest}]`)).toBeUndefined();
  }
});

describe('a cluster', () => {
  it.each([
    ['one region', 1, 20, () => startClusterForm()],
    ['a region for the definition', 2, 21, () => start('a cluster')],
  ])('with %s serves a get with %d requests, and 20 concurrent ones with %d', async (_, one, twenty, begin) => {
    const { db, settled } = await begin();
    const rows = await settled(filled(db, 20));
    let gets = 0;
    intercept((call, handle) => {
      if (call.kind === 'get') gets++;
      return handle();
    });
    await settled(Promise.resolve(rows.get(keyAt(0))));
    expect(gets).toBe(one);
    gets = 0;
    await settled(Promise.all(Array.from({ length: 20 }, async (_, i) => rows.get(keyAt(i)))));
    expect(gets).toBeLessThanOrEqual(twenty + 3);
  });

  it('refuses a read of new rows whose definition is dropped before the check', async () => {
    const { db, other, settled, advance } = await start('a cluster');
    const scenario = async (): Promise<void> => {
      const old = await filled(db, 1);
      const rows = await define(other, V2);
      const { promise: dropped, resolve } = Promise.withResolvers<void>();
      const definitionKey = Buffer.from(storedKey(['rows', '\0z'], 'def'));
      const restore = intercept((call, handle) =>
        call.kind === 'get' && definitionKey.equals(call.keys[0]!) ? dropped.then(handle) : handle(),
      );
      const reads = [() => old.get(keyAt(0)), () => old.getEntry(keyAt(0)), () => old.scan().take(1)].map(failureOf);
      await advance(100);
      restore();
      resolve(await rows.drop());
      for (const failure of await Promise.all(reads)) expect(failure).toMatchObject({ code: 'NOKV_NOT_FOUND' });
    };
    await settled(scenario());
  });

  it('refuses a read that an upgrade overtakes', async () => {
    const { db, other, settled, advance } = await start('a cluster');
    const scenario = async (): Promise<void> => {
      const old = await define(db);
      await old.put('k', { id: 1, price: 1 });
      const byId = await old.index('id', { fields: ['id'], unique: true });
      await byId.get([1]);
      const { promise: upgraded, resolve } = Promise.withResolvers<unknown>();
      const prefix = Buffer.from(storedKey(['rows', '\0r']));
      const restore = intercept((call, handle) => {
        const key = call.kind === 'get' ? call.keys[0] : call.kind === 'scan' ? call.start : undefined;
        return key !== undefined && prefix.equals(key.subarray(0, prefix.length)) ? upgraded.then(handle) : handle();
      });
      const reads = [() => old.get('k'), () => old.getEntry('k'), () => old.page(), () => byId.get([1])].map(failureOf);
      await advance(100);
      restore();
      resolve(await define(other, V2));
      for (const failure of await Promise.all(reads)) expect(failure).toMatchObject(OTHER_VERSION);
    };
    await settled(scenario());
  });
});
