/** Tests the rules by which `modify` applies a schema to a row that is partly stored and partly new. */

import { type } from 'arktype';
import * as v from 'valibot';
import { beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { SchemaError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import type { StandardSchema } from '../../../src/library/indexes/standard-schema.js';
import { type Form, startEmbedded } from '../../conformance/forms.js';
import { repetitions, SEED } from '../../support/depth.js';

let form: Form;
beforeAll(async () => {
  form = await startEmbedded('one process');
});

/** Returns the row after the call. After a refusal, which must leave the row as it was, it returns the field. */
function modified<R>(
  schema: StandardSchema,
  stored: R,
  fn: (row: R) => unknown,
  valueEncoding: 'json' | 'msgpack' = 'msgpack',
): Promise<unknown> {
  const run = async (): Promise<unknown> => {
    await (await form.db.define(valueEncoding, { valueEncoding })).put('k', stored);
    const rows = await form.db.define(valueEncoding, { schema });
    try {
      await rows.modify('k', (row) => fn(row as R));
      return await rows.get('k');
    } catch (error) {
      expect(error).toMatchObject({ code: 'NOKV_INVALID' });
      expect(await rows.get('k')).toEqual(stored);
      return `refused: ${error instanceof SchemaError ? error.details.field : String(error)}`;
    }
  };
  return form.settled(run());
}

const set = (fields: object) => (row: object) => ({ ...row, ...fields });
const [n, name, cents] = [z.number(), z.string().trim().toLowerCase(), z.number().transform((x) => 100 * x)];
let ticks = 0;
const salted = z.string().transform((text) => `${text}#${ticks++}`);
const slugged = (more = {}) => z.object({ name, ...more }).transform((row) => ({ ...row, slug: `/${row.name}` }));
const totalled = z.object({ cents, n }).transform((row) => ({ ...row, total: row.cents * row.n }));
const split = z.object({ n, list: z.string().transform((text) => text.split(',')) });
const union = z.discriminatedUnion('is', [z.object({ is: z.literal('open'), n }), z.object({ is: z.literal('done') })]);
const priced = z.object({ cents, n });
const compared = priced.transform((row) => ({ ...row, over: row.cents > row.n }));
const capped = priced.transform((row) => ({ ...row, n: Math.min(row.n, row.cents) }));
const covered = priced.refine((row) => row.n <= row.cents);
const prefixed = z
  .object({ id: z.string().transform((id) => `u:${id}`), owner: z.string() })
  .transform((row) => ({ ...row, own: row.id === row.owner }));
const hashed = z.object({
  hash: z.string().transform((text) => btoa(text)),
  old: z.string(),
  n: n.default(1),
});
const reused = hashed.transform((row) => ({ ...row, same: row.hash === row.old }));
const looseUnion = z.union([union.options[0].loose(), union.options[1]]);
const loose = z.object({ a: z.looseObject({ n: n.optional() }) });

describe('fields', () => {
  // prettier-ignore
  it.each<[string, StandardSchema, object, object, unknown]>([
    ['transforms only the changed ones', z.object({ a: cents, b: cents }), { a: 100, b: 200 }, { b: 3 }, { a: 100, b: 300 }],
    ['keeps a value from before a transform', z.object({ name, n }), { name: ' A', n: 1 }, { n: 2 }, { name: ' A', n: 2 }],
    ['keeps a salted hash', z.object({ salted, name }), { salted: 'x#', name: 'a' }, { name: 'B' }, { salted: 'x#', name: 'b' }],
    ['adds defaults', z.object({ a: z.object({ n: n.default(7) }) }), { a: { x: 1 } }, {}, { a: { n: 7, x: 1 } }],
    ['adds a required one', z.object({ name, n }), { name: 'A', x: 1 }, { n: 1 }, { name: 'A', x: 1, n: 1 }],
    ['repairs an invalid one', z.object({ n }), { n: 'a', x: 1 }, { n: 1 }, { n: 1, x: 1 }],
    ['names an invalid stored one', z.object({ n }), { n: 'a' }, {}, 'refused: n'],
    ['coerces', z.object({ at: z.coerce.date() }), { at: new Date(1), x: 1 }, { at: 2 }, { at: new Date(2), x: 1 }],
    ['keeps what a fallback would replace', z.object({ n: n.catch(0) }), { n: 'a' }, {}, { n: 'a' }],
    ['strips a new unknown one', z.object({}), { x: 1 }, { y: 2 }, { x: 1 }],
    ['refuses to change an unknown one', z.object({}), { x: 1 }, { x: 2 }, 'refused: x'],
    ['removes those set to undefined', z.object({ n: n.optional() }), { n: 1, x: 1, y: 1 }, { n: undefined, x: undefined }, { y: 1 }],
    ['keeps an omitted unknown one', z.object({ a: z.object({ n: n.optional() }) }), { a: { n: 1, x: 1 } }, { a: {} }, { a: { x: 1 } }],
    ['obeys a strict object', z.strictObject({}), { x: 1 }, {}, 'refused: '],
    ['lets no strict object drop one', z.object({ a: z.strictObject({}) }), { a: { x: 1 } }, { a: {} }, 'refused: a.x'],
    ['removes one from a strict object', z.strictObject({}), { x: 1 }, { x: undefined }, {}],
    ['switches a union', union, { is: 'open', n: 1, x: 1 }, { is: 'done' }, { is: 'done', x: 1 }],
    ['updates a derived one', slugged(), { name: 'a', slug: '/a', x: 1 }, { name: 'B' }, { name: 'b', slug: '/b', x: 1 }],
    ['refuses an outdated derived one', slugged(), { name: 'a', slug: 'old' }, { name: 'b' }, 'refused: slug'],
    ['derives none beside a second transform', slugged({ cents }), { name: 'a', slug: '/a', cents: 1 }, { name: 'b' }, 'refused: cents'],
    ['derives none from a second transform', totalled, { cents: 100, n: 1, total: 100 }, { n: 2 }, 'refused: total'],
    ['sees through a factor of zero', totalled, { cents: 100, n: 0, total: 0 }, { n: 2 }, 'refused: total'],
    ['adds none from a second transform', totalled, { cents: 100, n: 1 }, {}, 'refused: total'],
    ['keeps no comparison with a second transform', compared, { cents: 100, n: 50, over: true }, { n: 500 }, 'refused: over'],
    ['keeps no comparison that has changed', compared, { cents: 100, n: 500, over: false }, { n: 50 }, 'refused: over'],
    ['keeps a comparison that still holds', compared, { cents: 100, n: 50, over: true }, { n: 9 }, { cents: 100, n: 9, over: true }],
    ['compares none with a second prefix', prefixed, { id: 'u:1', owner: '', own: false }, { owner: 'u:1' }, 'refused: own'],
    ['keeps a hash', hashed, { hash: 'YQ==', old: '', n: 1, x: 1 }, { old: 'a' }, { hash: 'YQ==', old: 'a', n: 1, x: 1 }],
    ['compares none with a second hash', reused, { hash: 'YQ==', old: '', n: 1, same: false }, { old: 'YQ==' }, 'refused: hash'],
    ['caps none by a second transform', capped, { cents: 100, n: 1 }, { n: 500 }, 'refused: n'],
    ['passes no refinement by a second transform', covered, { cents: 100, n: 1 }, { n: 500 }, 'refused: cents'],
    ['passes a refinement that holds', covered, { cents: 1999, n: 1 }, { n: 500 }, { cents: 1999, n: 500 }],
    ['drops no extra of a loose variant', looseUnion, { is: 'open', n: 1, x: 1 }, { is: 'done' }, 'refused: x'],
    ['switches from a loose variant', looseUnion, { is: 'open', n: 1, x: 1 }, { is: 'done', x: undefined }, { is: 'done' }],
    ['drops no omitted extra of a loose object', loose, { a: { x: 1 } }, { a: { n: 2 } }, 'refused: a.x'],
    ['removes a known one from a loose object', loose, { a: { n: 1, x: 1 } }, { a: { x: 1 } }, { a: { x: 1 } }],
    ['replaces free-form data', z.object({ a: z.record(name, z.unknown()) }), { a: { x: 1 } }, { a: { y: 1 } }, { a: { y: 1 } }],
    ['refuses an output that is no input', split, { n: 1, list: ['a'] }, { n: 2 }, 'refused: list'],
    ['takes the input in its place', split, { n: 1, list: ['a'], x: 1 }, { list: 'a,b' }, { n: 1, list: ['a', 'b'], x: 1 }],
    ['renames none twice', z.record(z.string().transform((key) => `_${key}`), n), { _a: 1 }, {}, 'refused: __a'],
  ])('%s', async (_title, schema, stored, fields, expected) => {
    expect(await modified(schema, stored, set(fields))).toEqual(expected);
  });

  it('sees changes in place, by the function and by the schema', async () => {
    const doubling = z.any().transform((row: { n: number }) => Object.assign(row, { n: 2 * row.n }));
    const result = await modified(doubling, { n: 2, at: new Date(1), bytes: Uint8Array.of(1) }, (row) => {
      row.at.setTime((row.bytes[0] = 2));
      return row;
    });
    expect(result).toEqual({ n: 2, at: new Date(2), bytes: Uint8Array.of(2) });
  });

  it('treats __proto__ and constructor as ordinary names', async () => {
    const stored = JSON.parse('{"n":1,"__proto__":{"x":1},"constructor":2}') as object;
    for (const fn of [set({ n: 2 }), () => ({ n: 2 })]) {
      expect(JSON.stringify(await modified(z.object({ n }), stored, fn, 'json'))).toBe(
        '{"n":2,"__proto__":{"x":1},"constructor":2}',
      );
    }
  });

  it('gives the schema a date only where it refuses the text of json', async () => {
    const text = new Date(1).toJSON();
    const schema = z.object({ a: z.date(), b: z.string(), c: z.coerce.date(), n });
    const stored = { a: text, b: text, c: text, n: 1 };
    expect(await modified(schema, stored, set({ n: 2 }), 'json')).toEqual({ ...stored, n: 2 });
    expect(await modified(schema, stored, set({ n: 'x' }), 'json')).toBe('refused: n');
  });

  it('refuses a cycle', async () => {
    expect(await modified(z.any(), {}, (row) => Object.assign(row, { row }))).toContain('a cycle');
  });
});

describe('computed fields', () => {
  const text = z.string();
  const hashing = (password: z.ZodType<string | undefined>, hashOf: (given?: string) => unknown) =>
    z
      .object({ n, note: text.optional(), password })
      .transform(({ password: given, ...rest }) => ({ ...rest, hash: hashOf(given) }));
  const salt = (given = '') => `${given}#${ticks++}`;
  const required = hashing(text, salt);
  const optional = hashing(text.optional(), (given) => (given === undefined ? null : salt(given)));
  const defaulted = hashing(text.optional(), salt);
  const taxed = (more = {}) =>
    z.object({ n, tax: n, ...more }).transform((row) => ({ ...row, total: row.n + row.tax }));
  const freeOfCharge = z.object({ price: n.default(0) }).transform(({ price }) => ({ cents: 100 * price }));
  const counted = z.object({ tag: text }).transform(({ tag }) => ({ counts: { [tag]: 1 } }));
  const stamped = z.object({ n, password: text }).transform((row) => ({ ...row, hash: salt(row.password) }));
  const unsalted = hashing(text, (given) => `${given}#`);
  const transforming = z.object({ n, salted, a: cents, b: cents.default(0) });
  const transformed = { salted: 'x#', a: 100, b: 100 };
  const old = { n: 1, hash: 'old#' };

  // prettier-ignore
  it.each<[string, StandardSchema, object, object, unknown]>([
    ['ignores no required password', required, old, { password: 'new' }, 'refused: hash'],
    ['ignores no optional password', optional, old, { password: 'new' }, 'refused: hash'],
    ['ignores no password with a default', defaulted, old, { password: 'new' }, 'refused: hash'],
    ['keeps the hash beside a new note', defaulted, old, { note: 'a' }, { ...old, note: 'a' }],
    ['keeps the hash beside a stripped field', optional, old, { n: 2, x: 1 }, { ...old, n: 2 }],
    ['computes one that is set to undefined', unsalted, old, { password: 'new', hash: undefined }, { n: 1, hash: 'new#' }],
    ['ignores no input that equals its default', freeOfCharge, { cents: 500 }, { price: 0 }, 'refused: cents'],
    ['ignores no new required input', taxed(), { n: 100, total: 100 }, { tax: 19 }, 'refused: total'],
    ['finds one that the schema also requires', taxed({ total: n }), { n: 100, total: 100 }, { tax: 19 }, 'refused: total'],
    ['finds one beside a transformed field', taxed({ n: cents }), { n: 100, total: 100 }, { tax: 19 }, 'refused: total'],
    ['keeps one that is still right', taxed(), { n: 100, total: 100 }, { tax: 0 }, { n: 100, tax: 0, total: 100 }],
    ['keeps no outdated part of an object', counted, { counts: { a: 1 } }, { tag: 'b' }, 'refused: counts'],
    ['takes no transformed field for one', transforming, transformed, { n: 1 }, { ...transformed, n: 1 }],
    ['cannot judge a salt beside its stored input', stamped, { ...old, password: 'old' }, { password: 'new' }, { ...old, password: 'new' }],
  ])('%s', async (_title, schema, stored, fields, expected) => {
    expect(await modified(schema, stored, set(fields))).toEqual(expected);
  });

  // prettier-ignore
  it.each<[string, z.ZodType, unknown]>([
    ['a default with an unknown part', z.object({ theme: text }).default({ theme: 'light' }), { theme: 'light', beta: true }],
    ['a replacement for null', z.array(text).nullish().transform((list) => list ?? []), null],
    ['a default in lower case', text.toLowerCase().default('en'), 'EN'],
    ['a cap', n.transform((x) => Math.min(x, 100)), 150],
    ['a catch', z.enum(['en', 'de']).catch('en'), 'fr'],
    ['a constant', z.unknown().optional().transform(() => 2), 1],
  ])('adds a required field beside %s', async (title, field, value) => {
    // Beside an enum, a field that follows no tested value cannot be told from a computed one.
    const roles = /catch|constant/.test(title) ? [text] : [text, z.enum(['user', 'admin'])];
    for (const role of roles) {
      const result = await modified(z.object({ role, field }), { field: value }, set({ role: 'user' }));
      expect(result).toEqual({ field: value, role: 'user' });
    }
  });

  it('ignores no dropped input of which a field uses only a part', async () => {
    const paid = z.object({ card: text }).transform(({ card }) => ({ last4: card.slice(-4) }));
    expect(await modified(paid, { last4: '1111' }, set({ card: '55559999' }))).toBe('refused: last4');
    const listed = z.object({ items: z.array(text) }).transform(({ items }) => ({ count: items.length }));
    expect(await modified(listed, { count: 1 }, set({ items: ['a', 'b'] }))).toBe('refused: count');
  });

  it('tries only numbers near the given one, because a schema may loop that often', async () => {
    const tried: number[] = [];
    const schema = z.object({
      n: n.refine((one) => tried.push(one)),
      lang: z.enum(['en']).catch('en'),
    });
    expect(await modified(schema, { lang: 'fr' }, set({ n: 12 }))).toEqual({ lang: 'fr', n: 12 });
    expect(Math.max(...tried)).toBeLessThan(200);
  });

  it('ignores no new input that is an enum, or that a field only compares', async () => {
    const planned = z
      .object({ plan: z.enum(['free', 'pro']) })
      .transform((row) => ({ ...row, quota: row.plan === 'pro' ? 100 : 1 }));
    expect(await modified(planned, { quota: 1 }, set({ plan: 'pro' }))).toBe('refused: quota');
    const aged = z.object({ n }).transform((row) => ({ ...row, isAdult: row.n >= 18 }));
    expect(await modified(aged, { isAdult: true }, set({ n: 5 }))).toBe('refused: isAdult');
    const limited = z
      .object({ cents, limit: n })
      .transform((row) => ({ cents: row.cents, over: row.cents > row.limit }));
    expect(await modified(limited, { cents: 200, over: true }, set({ limit: 300 }))).toBe('refused: over');
  });

  it('keeps no comparison that the second transform of a changed field has hidden', async () => {
    const stored = { cents: 200, n: 300, over: false };
    expect(await modified(compared, stored, set({ cents: 7, n: 1 }))).toBe('refused: over');
  });

  it('judges a field that is computed from the clock, between whichever runs the clock ticks', async () => {
    for (let pattern = 0; pattern < 32; pattern++) {
      let [now, runs] = [1000, 0];
      const lease = z.object({ n, ttl: n }).transform((row) => {
        if (runs < 5 && (pattern >> runs++) % 2 === 1) now++;
        return { ...row, until: now + row.ttl };
      });
      const stored = { n: 1, ttl: 100, until: 100 };
      expect(await modified(lease, stored, set({ ttl: 500 })), `${pattern}`).toBe('refused: until');
      runs = 0;
      expect(await modified(lease, stored, set({ n: 2 })), `${pattern}`).toEqual({
        ...stored,
        n: 2,
      });
    }
  });

  it('applies the schema in a transaction too', async () => {
    const run = async (): Promise<unknown> => {
      await (await form.db.define('in')).put('k', { cents: 100, n: 1, x: 1 });
      const rows = await form.db.define('in', { schema: priced });
      return form.db.transaction((txn) => txn.in(rows).modify('k', (row) => ({ ...row, n: 2 })));
    };
    expect(await form.settled(run())).toEqual({ cents: 100, n: 2, x: 1 });
  });
});

describe('the usual schema', () => {
  it('runs twice, and gets a copy of the result', async () => {
    let runs = 0;
    const schema = z.any().transform((row: { list: { name: string }[] }) => {
      runs++;
      for (const one of row.list) one.name = one.name.trim();
      return row;
    });
    const own = Object.freeze({ name: ' b' });
    const result = await modified(schema, { list: [{ name: 'a' }] }, ({ list }) => ({
      list: [...list, own],
    }));
    expect([result, runs]).toEqual([{ list: [{ name: 'a' }, { name: 'b' }] }, 2]);
  });
});

describe('dates and bytes', () => {
  const [noon, midnight] = [new Date('2026-01-31T12:00:00.000Z'), new Date('2026-01-31')];
  const parsed = z.iso.datetime().pipe(z.coerce.date());
  const zoneless = v.pipe(
    v.string(),
    v.isoDateTime(),
    v.transform((text) => new Date(`${text}Z`)),
  );
  const asStored = (row: object, encoding: string): object =>
    encoding === 'json' ? (JSON.parse(JSON.stringify(row)) as object) : structuredClone(row);

  // prettier-ignore
  it.each<[string, StandardSchema, unknown]>([
    ['ISO text with zod', z.object({ n, at: parsed }), noon],
    ['ISO text with Valibot', v.object({ n: v.number(), at: v.pipe(v.string(), v.isoTimestamp(), v.toDate()) }), noon],
    ['ISO text with ArkType', type({ n: 'number', at: 'string.date.iso.parse' }), noon],
    ['whole seconds', z.object({ n, at: z.iso.datetime({ precision: 0 }).pipe(z.coerce.date()) }), noon],
    ['whole minutes', z.object({ n, at: z.iso.datetime({ precision: -1 }).pipe(z.coerce.date()) }), noon],
    ['whole minutes without a zone', v.object({ n: v.number(), at: zoneless }), noon],
    ['a day', z.object({ n, at: z.iso.date().pipe(z.coerce.date()) }), midnight],
    ['a Buffer', z.object({ n, at: z.instanceof(Buffer) }), Buffer.from('salt')],
    ['several forms', z.object({ n, at: z.tuple([parsed, z.date(), z.instanceof(Buffer)]) }), [noon, noon, Buffer.of(1)]],
  ])('converts for a schema that takes %s', async (_title, schema, at) => {
    for (const encoding of ['msgpack', 'json'] as const) {
      const result = await modified(schema, asStored({ n: 1, at }, encoding), set({ n: 2 }), encoding);
      expect(result).toEqual(asStored({ n: 2, at }, encoding));
    }
  });

  it('takes a new date in either form, and names another invalid field', async () => {
    const change = (fields: object) => modified(z.object({ at: parsed, n }), { n: 1, at: noon }, set(fields));
    for (const at of [midnight, midnight.toISOString()]) expect(await change({ at })).toEqual({ n: 1, at: midnight });
    expect(await change({ n: 'a' })).toBe('refused: n');
    expect(await change({ at: new Date(Number.NaN) })).toBe('refused: at');
  });

  it('gives no date as text to a schema that would keep the text', async () => {
    const schema = z.object({ at: z.string(), since: z.date() });
    expect(await modified(schema, { at: '', since: noon }, set({ at: noon }))).toBe('refused: at');
  });
});

describe('lists', () => {
  const item = z.object({ id: n, cents, n });
  const [a, b] = [
    { id: 1, cents: 100, n: 0, x: 'a' },
    { id: 2, cents: 200, n: 0, x: 'b' },
  ];

  it('follows elements through random insertions, removals, moves and edits', async () => {
    const random = new Prng(SEED);
    for (let round = 0; round < repetitions(40, 2000); round++) {
      const stored = [1, 2, 3, 4].map((id) => ({
        id,
        cents: 100 * (1 + random.below(3)),
        n: 0,
        x: random.below(3),
      }));
      const isGrowing = random.chance(1, 2);
      const pairs: [given: object, expected: object][] = isGrowing
        ? [
            [
              { id: 9, cents: 9, n: 0 },
              { id: 9, cents: 900, n: 0 },
            ],
          ]
        : [];
      for (const old of stored.filter(() => isGrowing || random.chance(2, 3))) {
        const [given, expected] = [
          [{}, {}],
          [{ n: 1 }, { n: 1 }],
          [{ cents: 7 }, { cents: 700 }],
        ][random.below(3)]!;
        pairs.splice(random.below(pairs.length + 1), 0, [
          { ...old, ...given },
          { ...old, ...expected },
        ]);
      }
      const result = await modified(z.array(item), stored, () => pairs.map(([given]) => given));
      expect(result, JSON.stringify({ stored, pairs })).toEqual(pairs.map(([, expected]) => expected));
    }
  });

  it('gives no element the unknown fields of another', async () => {
    expect(await modified(z.array(item), [a, b], () => [a, { id: 3, cents: 3, n: 0 }])).toBe('refused: 1.x');
  });

  it('runs the schema a fixed number of times if every element loses a field', async () => {
    let runs = 0;
    const list = z.array(z.looseObject({ id: n, n: n.optional() }));
    const counted = z
      .any()
      .refine(() => ++runs > 0)
      .pipe(list);
    const ids = Array.from({ length: 300 }, (_, id) => ({ id }));
    expect(await modified(counted, ids.map(set({ n: 1 })), () => ids)).toEqual(ids);
    expect(runs).toBe(6);
    const [records, emptied] = [ids.map(({ id }) => ({ [id]: 1 })), ids.map(() => ({}))];
    expect(await modified(z.array(z.record(name, n)), records, () => emptied)).toEqual(emptied);
  });

  it('recognizes stored values in another list', async () => {
    const move = (element: z.ZodType) =>
      modified(
        z.record(z.string(), z.array(element)),
        { todo: [a], done: [] },
        set({ todo: [], done: [{ ...a, n: 1 }] }),
      );
    expect(await move(z.object({ n }))).toEqual({ todo: [], done: [{ ...a, n: 1 }] });
    expect(await move(item)).toBe('refused: done.0.cents');
  });

  it('lets the schema sort only a list from which nothing can be lost', async () => {
    const schema = z.object({
      list: z.array(z.object({ id: n })).transform((list) => list.toSorted((p, q) => p.id - q.id)),
    });
    const append = (row: { list: object[] }) => ({ list: [...row.list, { id: 0 }] });
    expect(await modified(schema, { list: [{ id: 1 }], x: 1 }, append)).toEqual({
      list: [{ id: 0 }, { id: 1 }],
      x: 1,
    });
    expect(await modified(schema, { list: [a, b] }, append)).toBe('refused: list');
  });

  it('merges maps and sets, and keeps unknown values of every type', async () => {
    const schema = z.object({
      map: z.map(n, item),
      set: z.set(cents),
      dated: z.map(z.date(), cents),
    });
    const rest = {
      dated: new Map([[new Date(1), 100]]),
      x: [1n, NaN, /a/g, Float32Array.of(1), undefined],
    };
    const result = await modified(
      schema,
      {
        map: new Map([
          [1, a],
          [2, b],
        ]),
        set: new Set([100]),
        ...rest,
      },
      (row) => {
        row.map.delete(1);
        row.map.get(2)!.n++;
        row.set.add(2);
        return row;
      },
    );
    expect(result).toEqual({
      map: new Map([[2, { ...b, n: 1 }]]),
      set: new Set([100, 200]),
      ...rest,
    });
  });
});

describe('a caught error', () => {
  const schema = z.object({ cents, error: z.unknown() });
  const failure = (code: unknown) => Object.assign(new Error('refused'), { code, errno: -111, retry: () => undefined });

  it('is stored with its code, also if only the code changes', async () => {
    const row = await modified(schema, { cents: 100, error: failure('A') }, set({ error: failure('B') }));
    expect(row).toMatchObject({ cents: 100, error: { message: 'refused', code: 'B' } });
  });

  it('is stored with the code of its cause, as fetch reports a refused connection', async () => {
    const cause = Object.assign(new AggregateError([failure(1)]), { code: 'ECONNREFUSED' });
    const error = new TypeError('fetch failed', { cause });
    expect(await modified(schema, { cents: 100, error: null }, set({ error }))).toMatchObject({
      error: { name: 'TypeError', cause: { code: 'ECONNREFUSED' } },
    });
  });

  it('is stored without a code that the encoding would refuse', async () => {
    const row = await modified(schema, { cents: 100, error: null }, set({ error: failure(Symbol()) }));
    expect(row).toEqual({ cents: 100, error: new Error('refused', { cause: undefined }) });
  });
});

describe('a time that the schema sets to now', () => {
  const blank = z.preprocess((text) => (text === '' ? undefined : text), z.string().optional());
  const TIMES: [string, (ms: number) => unknown][] = [
    ['a date', (ms) => new Date(ms)],
    ['ISO text', (ms) => new Date(ms).toISOString()],
    ['milliseconds', (ms) => ms],
    ['seconds', (ms) => Math.floor(ms / 1000)],
    ['the text of SQL', (ms) => new Date(ms).toISOString().slice(0, 19).replace('T', ' ')],
    ['the text of HTTP', (ms) => new Date(ms).toUTCString()],
    ['digits', String],
    ['a bigint', BigInt],
  ];
  const CHANGES: [object, object, object][] = [
    [{ phone: blank }, { n: 2, phone: '' }, { n: 2 }],
    [{ role: z.enum(['user', 'admin']) }, { role: 'user' }, { role: 'user' }],
    [{ tags: z.array(z.string()) }, { tags: [] }, { tags: [] }],
  ];

  it.each(TIMES)('depends on no new field: %s', async (_, timeOf) => {
    // The clock of the last writer may have been ahead.
    for (const offsetMs of [-60_000, 60_000]) {
      const stored = { n: 1, updatedAt: timeOf(form.nowMs() + offsetMs) };
      for (const [fields, change, saved] of CHANGES) {
        const schema = z
          .object({ n, ...fields })
          .transform((row) => ({ ...row, updatedAt: timeOf(form.env.clock.nowMs()) }));
        expect(await modified(schema, stored, set(change))).toEqual({ ...stored, ...saved });
      }
    }
  });

  it.each([0, 1, 5000])('is not a deadline that an input sets to %i ms from now', async (ttlMs) => {
    const schema = z
      .object({ ttlMs: n.default(60_000) })
      .transform((row) => ({ expiresAt: new Date(form.env.clock.nowMs() + row.ttlMs) }));
    expect(await modified(schema, { expiresAt: new Date(5) }, set({ ttlMs }))).toBe('refused: expiresAt');
  });

  it.each<[z.ZodType, unknown, (input: never) => number]>([
    [n, 0, (days: number) => days * 86_400_000],
    [n.default(0), 0, (days: number) => days * 86_400_000],
    [z.boolean(), true, (isRevoked: boolean) => (isRevoked ? 0 : 9000)],
    [z.enum(['now', 'later']), 'now', (when: string) => (when === 'now' ? 0 : 9000)],
  ])('is not a time that is now only for this input (%#)', async (type, input, delayOf) => {
    const schema = z
      .object({ input: type })
      .transform((row) => ({ at: form.env.clock.nowMs() + delayOf(row.input as never) }));
    expect(await modified(schema, { at: 5 }, set({ input }))).toBe('refused: at');
  });

  it('does not hide another field that is computed from the new one', async () => {
    const schema = z
      .object({ plan: z.enum(['free', 'pro']) })
      .transform((row) => ({ quota: row.plan === 'pro' ? 9 : 1, at: form.env.clock.nowMs() }));
    expect(await modified(schema, { at: 5, quota: 1 }, set({ plan: 'pro' }))).toBe('refused: quota');
  });
});
