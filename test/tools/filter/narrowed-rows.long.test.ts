/** A search that uses the key or an index of a defined collection must return what a whole scan returns. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { openDb } from '../../../src/engine/db.js';
import { byteClientOf } from '../../../src/library/client/typed/client-view.js';
import { markCollection } from '../../../src/library/indexes/tools/tools.js';
import type { Database, DefinedCollection } from '../../../src/library/types/database.js';
import type { ShownRange } from '../../../src/tools/decoded-rows/app-view.js';
import { withDefinition } from '../../../src/tools/decoded-rows/definitions.js';
import { EncodedView } from '../../../src/tools/decoded-rows/encoded-view.js';
import { CANDIDATES_MAX, SAMPLE_ROWS } from '../../../src/tools/filter/narrowed-rows.js';
import { rowFilter } from '../../../src/tools/filter/row-filter.js';
import { searchView } from '../../../src/tools/filter/row-search.js';
import { viewFilter } from '../../../src/tools/filter/view-filter.js';
import { ClusterRows } from '../../../src/tools/row-store/cluster-rows.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import { placeOf, type RowStore } from '../../../src/tools/row-store/row-store.js';
import { startClusterForm } from '../../conformance/forms.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { pick } from '../../library/queries/list-model.js';
import { seeds } from '../../support/depth.js';

const ROWS = 200;
const NOON = '2026-01-31T12:00:00Z';
const TEXTS = ['a', 'A', 'b', '5', 'NaN', '\uff5e', '\u{1f600}', '2026-01-31', NOON, '2026-01-31T13:00:00+01:00'];
const JSON_VALUES = [...TEXTS, true, false, 0, 5, 5.5, 2 ** 60];
const VALUES = [...JSON_VALUES, 5n, 2n ** 60n + 1n, Infinity, new Date(NOON), new Date('2026-01-31'), Buffer.from('a')];
const OPERANDS = [
  ...[...TEXTS.slice(0, -1), '"5"', '5n', '5.5', '-0', 'Infinity', '1152921504606846977', '1152921504606847000'],
  ...['{"$bytes":"YQ=="}', `{"$date":"${NOON}"}`],
];
const FIELDS = ['k', 'a', 'n.x'];

const openStore = async (): Promise<RowStore> => new DbRows(await openDb(createDbEnv(), '/db'));

async function define(store: RowStore, name: string, options: object): Promise<DefinedCollection<unknown, unknown>> {
  const place = (await placeOf(store)) as Database;
  return (await place.define(name, options)) as unknown as DefinedCollection<unknown, unknown>;
}

/** Runs a search as the commands do, and then as a scan. Returns the number of rows that the first has reported. */
async function compare(store: RowStore, name: string, where: string[], range: ShownRange = {}): Promise<number> {
  const flags = await withDefinition(store, { collection: [name], where });
  const outcomes = [];
  const read: number[] = [];
  for (const [at, matches] of [viewFilter(flags)!, rowFilter(where)!].entries()) {
    const onPage = async (rows: number): Promise<void> => void (read[at] = (read[at] ?? 0) + rows);
    const lines: string[] = [];
    try {
      for await (const page of searchView(new EncodedView(flags), store, range, { matches, onPage })) {
        lines.push(
          ...page.map(({ key, value, expiresAt }) => `${Buffer.concat([key, value]).toString()} ${expiresAt}`),
        );
      }
    } catch (error) {
      expect(error).toMatchObject({ code: 'NOKV_INVALID' });
      lines.push((error as Error).message);
    }
    outcomes.push(lines);
  }
  expect(outcomes[0], `${where.join(' and ')} in ${name}`).toEqual(outcomes[1]);
  return read[0] ?? 0;
}

function randomCondition(random: Prng): string {
  const field = pick(random, [...FIELDS, ...FIELDS, 'text', 'rare']);
  if (random.chance(1, 8)) return `${field}=${pick(random, ['null', 'true'])}`;
  const operand = pick(random, OPERANDS);
  // An unquoted Infinity has no order.
  const comparison = operand === 'Infinity' ? '=' : pick(random, ['=', '=', '=', '<', '<=', '>', '>=', '!=', '~']);
  return `${field}${comparison}${operand}`;
}

async function compareAtRandom(store: RowStore, random: Prng, valueEncoding: string, searches: number): Promise<void> {
  const key = pick(random, [undefined, ['k', 'id']]);
  const indexes = {
    byA: { fields: ['a', 'n.x'], ...pick(random, [{}, { sparse: true }, { ignoreCase: ['a'] }]) },
    byX: ['n.x', 'k'],
    byText: ['text'],
    byRare: ['rare'],
  };
  const rows = await define(store, valueEncoding, { valueEncoding, indexes, ...(key && { key }) });
  const value = (): unknown => pick(random, valueEncoding === 'json' ? JSON_VALUES : VALUES);
  const puts = Array.from({ length: ROWS }, (_, id) => {
    const row = {
      id,
      k: value(),
      a: id % 7 === 0 ? null : value(),
      text: 'a',
      ...(id % 5 > 0 && { n: { x: value() } }),
    };
    const expiry = id % 3 === 0 && { ttlMs: 1e9 };
    return {
      type: 'put',
      key: key ? [row.k, id] : id,
      value: { ...row, ...(id === 150 && { rare: 5 }) },
      ...expiry,
    } as const;
  });
  await rows.batch(puts);
  let narrowed = 0;
  for (let i = 0; i < searches; i++) {
    const where = Array.from({ length: 1 + random.below(3) }, () => randomCondition(random));
    const bound = random.chance(1, 4) && { gte: Buffer.from(key ? '[5]' : '20') };
    const limit = pick(random, [Infinity, Infinity, 3]);
    const read = await compare(store, valueEncoding, where, { reverse: random.chance(1, 2), limit, ...bound });
    if (limit === Infinity && bound === false && read !== ROWS) narrowed++;
  }
  expect(narrowed).toBeGreaterThan(0);
}

describe('a search of a defined collection', () => {
  it.for(seeds(2, 30))('returns the rows and the errors of a scan (seed %i)', async (seed) => {
    const [store, random] = [await openStore(), new Prng(seed)];
    for (const encoding of ['object', 'json']) await compareAtRandom(store, random, encoding, 200);
  });

  it('does so on a cluster, with the expiry times', async () => {
    const form = await startClusterForm();
    await form.settled(compareAtRandom(new ClusterRows(byteClientOf(form.db), 1), new Prng(1), 'object', 20));
  });

  it('reads only the rows that the key or a ready index selects', async () => {
    const store = await openStore();
    const indexes = { byGroup: ['group', 'n'], byTag: { fields: ['tags'], each: 'tags' }, bySize: ['tags.length'] };
    const rows = await define(store, 'rows', { key: ['tenant', 'n'], indexes });
    const puts = Array.from({ length: 1000 }, (_, n) => {
      const value = { tenant: `t${n % 50}`, n, group: `g${n % 100}`, tags: ['x'], other: { list: [{ length: 2 }] } };
      return { type: 'put', key: [value.tenant, n], value } as const;
    });
    await rows.batch(puts);
    await rows.index('list', { fields: ['other.list.length'] });
    const rowsRead = (...where: string[]): Promise<number> => compare(store, 'rows', where);
    expect(await rowsRead('tenant=t7')).toBe(SAMPLE_ROWS + 20);
    expect(await rowsRead('group=g7', 'n>100', 'n<400')).toBe(SAMPLE_ROWS + 3);
    expect(await rowsRead('group=none')).toBe(SAMPLE_ROWS);
    for (const where of ['tags=x', 'other.list.length=2', 'group!=g7', 'group=7']) {
      expect(await rowsRead(where)).toBe(1000);
    }
    await markCollection(await placeOf(store), ['rows']);
    expect(await rowsRead('group=g7')).toBe(1000);
  });

  it('scans if an index selects too many rows', async () => {
    const store = await openStore();
    const rows = await define(store, 'rows', { indexes: { byN: ['n'] } });
    const count = CANDIDATES_MAX + 500;
    await rows.batch(Array.from({ length: count }, (_, n) => ({ type: 'put', key: n, value: { n } })));
    expect(await compare(store, 'rows', ['n>=10'], { keysOnly: true })).toBe(count);
  });
});
