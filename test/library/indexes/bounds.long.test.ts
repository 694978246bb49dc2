/** A range of an index selects only what its bounds ask for, in every read and every form. */

import { inspect } from 'node:util';
import { describe, expect, it } from 'vitest';
import { endOf } from '../../../src/base/prefix-end.js';
import { Prng } from '../../../src/base/prng.js';
import type { IndexReads } from '../../../src/library/types/defined.js';
import { repetitions, seeds } from '../../support/depth.js';
import { pick, some } from '../queries/list-model.js';
import {
  type Bounds,
  compareTuples,
  hasForeignType,
  isConfined,
  isSelected,
  type Tuple,
  type Value,
} from './bounds-model.js';
import { type Form, FORMS } from './fixture.js';

type Row = Partial<Record<'a' | 'b' | 'c', Value>>;
type Reads = IndexReads<number, Row, Tuple>;
type Outcome = readonly number[] | number | 'refused';

const INVALID = { code: 'NOKV_INVALID' };
const keysOf = (rows: readonly { readonly key: number }[]): number[] => rows.map(({ key }) => key);

/** Stores the rows under their positions. */
async function indexOf(form: Form, rows: readonly Row[], options: object, definition: object = {}) {
  const table = await form.db.define<number, Row>('table', definition);
  const index = await table.index('index', { fields: ['a', 'b'], ...options });
  await table.batch(rows.map((value, key) => ({ type: 'put', key, value })));
  const anyIndex = index as unknown as Reads & { live(options: object): ReturnType<typeof index.live> };
  return { table, index: anyIndex, readsIn: (txn: { in(place: never): unknown }) => txn.in(index as never) as Reads };
}

async function outcomeOf(read: () => Promise<Outcome>): Promise<Outcome> {
  try {
    return await read();
  } catch (error) {
    expect(error).toMatchObject({ ...INVALID, message: expect.stringContaining('Cannot read index') as unknown });
    return 'refused';
  }
}

async function keysInPages(reads: Reads, call: 'page' | 'find', options: object): Promise<number[]> {
  const keys: number[] = [];
  let cursor: string | undefined;
  do {
    const page = await reads[call]({ limit: 2, cursor, ...options });
    if (page.cursor !== undefined) expect(page.rows).toHaveLength(2);
    if (call === 'page' && cursor !== undefined) expect(page.rows).not.toEqual([]);
    keys.push(...keysOf(page.rows));
    cursor = page.cursor;
  } while (cursor !== undefined);
  return keys;
}

async function expectOfAllReads(reads: Reads, range: object, reverse: boolean, keys: Outcome, name: string) {
  const options = { reverse, ...range };
  const count = typeof keys === 'object' ? keys.length : keys;
  const outcomes = {
    page: await outcomeOf(() => keysInPages(reads, 'page', options)),
    find: await outcomeOf(() => keysInPages(reads, 'find', options)),
    scan: await outcomeOf(async () => keysOf(await reads.scan(options).take(1000))),
    count: await outcomeOf(() => reads.count(range)),
    filtered: await outcomeOf(() => reads.count({ filter: () => true, ...range })),
  };
  expect(outcomes, name).toEqual({ page: keys, find: keys, scan: keys, count, filtered: count });
}

const TYPES: readonly Tuple[] = [
  [false, true],
  [-Infinity, -2, -2n, 0, 0n, 0.5, 7, 7n, 2n ** 64n + 1n, Infinity],
  [-1, 0, 5].map((ms) => new Date(ms)),
  ['', 'a', 'a\0', 'b'],
  [Uint8Array.of(), Uint8Array.of(255)],
];
const FIELDS = ['a', 'b', 'c'] as const;

/** Each field holds nulls and a few values of one or two types. */
function randomRows(random: Prng): Tuple[] {
  const columns = FIELDS.map(() => {
    const values = some(random, 1, 2, () => pick(random, TYPES)).flat();
    return [null, ...some(random, 2, 3, () => pick(random, values))];
  });
  return some(random, 20, 30, () => columns.map((values) => pick(random, values)));
}

function randomRange(random: Prng, entries: readonly Tuple[]): Bounds {
  const base = pick(random, entries);
  const shared = random.below(3);
  const valueAt = (i: number): Value => {
    if (random.chance(1, 8)) return pick(random, pick(random, TYPES));
    return (i < shared ? base : pick(random, entries))[i]!;
  };
  const bound = (): Tuple => Array.from({ length: Math.min(3, shared + random.below(3)) }, (_, i) => valueAt(i));
  return {
    ...(random.chance(1, 2) && { prefix: base.slice(0, random.below(shared + 1)) }),
    ...(random.chance(3, 4) && { [pick(random, ['gte', 'gt'])]: bound() }),
    ...(random.chance(3, 4) && { [pick(random, ['lte', 'lt'])]: bound() }),
  };
}

describe.each(FORMS)('on %s', (formName, start) => {
  const test = (title: string, body: (form: Form) => Promise<void>): void =>
    it(title, async () => {
      const form = await start();
      await form.settled(body(form));
    });

  for (const seed of seeds(formName === 'an embedded database' ? 6 : 1, 20)) {
    test(`all reads of random ranges agree with the model, seed ${seed}`, async (form) => {
      const random = new Prng(seed + formName.length);
      const entries = randomRows(random);
      const rows = entries.map(([a, b, c]) => ({ a: a!, ...(b !== null && { b: b! }), c: c! }));
      const { table, index, readsIn } = await indexOf(form, rows, { fields: FIELDS });
      const sorted = [...entries.keys()].sort((a, b) => compareTuples(entries[a]!, entries[b]!));
      for (let left = repetitions(30, 100); left > 0; left--) {
        const [range, reverse] = [randomRange(random, entries), random.chance(1, 2)];
        const selected = sorted.filter((key) => isSelected(entries[key]!, range));
        if (reverse) selected.reverse();
        const keys = !isConfined(range) || hasForeignType(entries, range) ? 'refused' : selected;
        const name = inspect({ range, entries }, { depth: 3 });
        if (random.chance(1, 2)) await expectOfAllReads(index, range, reverse, keys, name);
        else await table.transaction((txn) => expectOfAllReads(readsIn(txn), range, reverse, keys, name));
        const shown = await outcomeOf(async () => {
          for await (const page of index.live({ reverse, ...range })) return keysOf(page.rows);
          throw new Error('the list has ended without a state');
        });
        expect(shown, name).toEqual(keys);
      }
    });
  }

  for (const valueEncoding of ['msgpack', 'json']) {
    test(`a purge by date spares the rows without a date, under ${valueEncoding}`, async (form) => {
      const rows = [{ a: new Date(1) }, { a: new Date(9) }, {}, { a: null }, { a: false }];
      const { table, index, readsIn } = await indexOf(form, rows, {}, { valueEncoding });
      const purge = () =>
        table.transaction(async (txn) => {
          for await (const { key } of readsIn(txn).scan({ lt: [new Date(5)] })) txn.del(key);
        });
      await purge();
      await purge();
      expect(keysOf((await index.page()).rows)).toEqual([2, 3, 4, 1]);
      expect(keysOf((await index.page({ gt: [null] })).rows)).toEqual([4, 1]);
      expect(await index.count({ gte: undefined, lt: undefined, prefix: undefined })).toBe(4);
    });
  }

  test('names the cause of each refusal', async (form) => {
    const { index } = await indexOf(form, [{ a: 'acme', b: new Date(1) }, { a: 'new' }], {});
    await expect(index.count({ prefix: ['acme'], lt: ['acme', '2026-02-01'] })).rejects.toThrow(
      'the bound for "b" is a string, but that field holds only other types, such as a date',
    );
    await expect(index.count({ gt: ['acme', true], lte: ['new'] })).rejects.toThrow('the bound for "b" is a boolean');
    expect(await index.count({ prefix: ['new'], lt: ['new', '2026-02-01'] })).toBe(0);
    await expect(index.count({ prefix: ['acme'], gte: [new Date(0)] })).rejects.toThrow('gte must begin with');
    await expect(index.count({ gte: ['acme', new Date(0)] })).rejects.toThrow('no opposite bound');
    await expect(index.count({ lt: endOf(['acme', new Date(0)]) })).rejects.toThrow('no opposite bound');
    expect(await index.count({ prefix: [], gte: ['acme', new Date(0)] })).toBe(2);
    await expect(index.count({ gte: [NaN] })).rejects.toThrow('the value for "a" is invalid');
  });

  test('compares a bound with the prefix regardless of case', async (form) => {
    const { index } = await indexOf(form, [{ a: 'Acme', b: 2 }], { ignoreCase: ['a'] });
    expect(await index.count({ prefix: ['ACME'], gte: ['acme', 1] })).toBe(1);
  });

  test('a bound treats a number and its bigint as equal', async (form) => {
    const { index } = await indexOf(form, [{ a: 5 }, { a: 5n }], {});
    const counts = [{ gte: [5n] }, { lte: [5] }, { gt: [5] }, { lt: [5n] }].map((range) => index.count(range));
    expect(await Promise.all(counts)).toEqual([2, 2, 0, 0]);
  });

  test('refuses a leading number that its field holds as a bigint, and the reverse', async (form) => {
    const { index } = await indexOf(
      form,
      [
        { a: 5n, b: 1 },
        { a: 5n, b: 15 },
        { a: 7, b: 99 },
      ],
      {},
    );
    await expect(index.count({ gte: [5, 10], lte: [5, 20] })).rejects.toThrow('holds that value as a bigint');
    await expect(index.count({ prefix: [], gt: [5, 10] })).rejects.toThrow('holds that value as a bigint');
    await expect(index.count({ gte: [5], lt: [7n, 10] })).rejects.toThrow('holds that value as a number');
    expect(await index.count({ gte: [5n, 10n], lte: [7, 99n] })).toBe(2);
    expect(await index.count({ gte: [4, 10], lte: [8n, 0] })).toBe(3);
  });

  test('the check of an empty range adds no conflict with rows of the same type', async (form) => {
    const { table, readsIn } = await indexOf(form, [{ a: 1 }], {});
    let attempts = 0;
    await table.transaction(async (txn) => {
      expect(await readsIn(txn).count({ gte: [5] })).toBe(0);
      if (attempts++ === 0) await table.put(0, { a: 2 });
      txn.put(1, { a: 9 });
    });
    expect(attempts).toBe(1);
  });

  test('a unique lookup with a null finds nothing, and a number is no options object', async (form) => {
    const { table, index, readsIn } = await indexOf(form, [{ a: 'acme' }, { a: 'acme', b: 'f3' }], { unique: true });
    const lookups = async (reads: Reads) => {
      expect([await reads.get(['acme', null]), (await reads.get(['acme', 'f3']))?.key]).toEqual([undefined, 1]);
      await expect((async () => reads.get(['acme', 'f3'], 0))()).rejects.toMatchObject(INVALID);
    };
    await lookups(index);
    await table.view((txn) => lookups(readsIn(txn)));
  });
});
