/** Redis collections pass through the export of a key range and through an import whole, or not at all. */

import { beforeAll, expect, it, vi } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { runWhole } from '../../../src/base/time/sliced-work.js';
import type { Db } from '../../../src/engine/db.js';
import { openInspection } from '../../../src/engine/inspect/open-inspection.js';
import { Salvage } from '../../../src/engine/inspect/salvage.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { rangeOf, type RowRange } from '../../../src/engine/requests.js';
import { Reaper } from '../../../src/redis/expiry/reaper.js';
import { ELEMENT_ROWS } from '../../../src/redis/rows/row-keys.js';
import { withCollections } from '../../../src/tools/export/export-collections.js';
import type { ImportOptions } from '../../../src/tools/import/import.js';
import { encodeRow } from '../../../src/tools/json-lines/row-line.js';
import { DamagedCollections } from '../../../src/tools/repair/damaged-collections.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import { exportedPages } from '../../../src/tools/row-store/redis-empty-key.js';
import type { RowStore } from '../../../src/tools/row-store/row-store.js';
import { checkTableExport } from '../../../src/tools/sst/check-table-export.js';
import { serve, serveAgain } from '../../redis/backend/embedded/backend-fixture.js';
import { countRows, run } from '../../redis/keyspace/keyspace-fixture.js';
import { importChecked } from '../import/import-rows.js';

const MEMBERS = Array.from({ length: 30 }, (_, i) => `${i}`.padEnd(40, 'm'));

async function exportOf(db: Db, range: RowRange): Promise<string[]> {
  const [store, lines] = [new DbRows(db), [] as string[]];
  for await (const page of withCollections(exportedPages(store, range), range, store)) {
    lines.push(...page.map(encodeRow));
  }
  return lines;
}

function importInto(db: Db, lines: readonly string[], options: Partial<ImportOptions> = {}, store = new DbRows(db)) {
  const chunks = lines.map((line) => `${line}\n`);
  return importChecked(store, chunks, { batchBytes: 1000, ...options });
}

/** The three keys of the prefix, then 60 element rows and a parent row for each set, and one due row. */
let lines: string[];
/** The same export after a member was removed. */
let later: string[];
let [whole, limited, toEnd] = [0, 0, 0];

beforeAll(async () => {
  const { db, backend } = await serve();
  for (const key of ['', 'u:a', 'u:b', 'v']) await run(backend, 0, 'SADD', key, ...MEMBERS);
  await run(backend, 0, 'EXPIRE', 'u:b', '100000');
  await run(backend, 0, 'SET', 'u:c', 'plain');
  lines = await exportOf(db, { prefix: 'u:' });
  const lengthOf = async (range: RowRange): Promise<number> => (await exportOf(db, range)).length;
  [whole, limited, toEnd] = [
    await lengthOf({}),
    await lengthOf({ limit: 1 }),
    await lengthOf({ gte: 'v', limit: 10_000 }),
  ];
  for (const key of ['u:a', 'u:b']) await run(backend, 0, 'SREM', key, MEMBERS[0]!);
  later = await exportOf(db, { prefix: 'u:' });
});

it('exports the rows of the collections of a range once, and in key order', async () => {
  expect([lines.length, whole, limited, toEnd]).toEqual([3 + 2 * 61 + 1, 5 + 4 * 61 + 1, 1 + 61, 1 + 4 * 61 + 1]);
  const target = await serve();
  await importInto(target.db, lines);
  expect(await exportOf(target.db, {})).toEqual(lines);
  const { backend } = await serveAgain(target);
  expect(await run(backend, 0, 'SMISMEMBER', 'u:b', MEMBERS[29]!, 'other')).toBe('array 1 0');
});

it('refuses tables of a range that lacks the elements of one of its collections', async () => {
  const { db } = await serve();
  await importInto(db, lines);
  expect(() => runWhole(checkTableExport(db, { prefix: 'u:' }))).toThrow('lie outside of it');
  for (const range of [{}, { prefix: 'u:c' }]) expect(() => runWhole(checkTableExport(db, range))).not.toThrow();
});

it('shows no collection of a source that is cut off, and all of them once the import has continued', async () => {
  const { db } = await serve();
  for (const length of [3, 70, 124]) {
    await expect(importInto(db, lines.slice(0, length))).rejects.toThrow('lacks elements of the Redis collection u:');
    expect((await exportOf(db, { prefix: 'u:' })).length).toBe(1);
  }
  expect((await importInto(db, lines)).to).toMatchObject({ rows: lines.length, bad: 0 });
  expect(await exportOf(db, {})).toEqual(lines);
});

it('notices that the empty Redis key of an interrupted run is gone', async () => {
  const source = await serve();
  await run(source.backend, 0, 'MSET', '', 'empty', 'a', '1');
  const rows = await exportOf(source.db, {});
  const { db, backend } = await serve();
  await expect(importInto(db, [...rows, 'bad'])).rejects.toThrow('line 3');
  await run(backend, 0, 'DEL', '');
  await expect(importInto(db, rows)).rejects.toMatchObject({
    code: 'NOKV_CONFLICT',
    details: { rows: 1 },
  });
});

it('leaves out a collection of which a bad line was skipped', async () => {
  const { db } = await serve();
  const { to } = await importInto(db, lines.with(10, 'damaged'), { isSkippingBad: true });
  expect(to).toMatchObject({ rows: lines.length - 2, bad: 2 });
  expect(Array.from(db.scan({ prefix: 'u:' })).length).toBe(2);
  expect((await exportOf(db, {})).length).toBe(2 + 61 + 1);
});

it('does not mix in the elements that an abandoned import of an earlier export has left', async () => {
  const { db } = await serve();
  const onElementsLeft = vi.fn();
  await expect(importInto(db, lines.slice(0, 70), { onElementsLeft })).rejects.toThrow('lacks elements');
  expect(onElementsLeft).toHaveBeenCalledOnce();
  await importInto(db, later, { isRestart: true });
  expect(await exportOf(db, {})).toEqual(later);
});

it('does not publish a collection again that was deleted after an interruption', async () => {
  const { db, backend, env } = await serve();
  const store = new DbRows(db);
  const write = store.batch.bind(store);
  // The last write of an import deletes its checkpoint.
  store.batch = (operations, options) =>
    operations.every(({ type }) => type === 'del')
      ? Promise.reject(new Error('interrupted'))
      : write(operations, options);
  await expect(importInto(db, lines, {}, store)).rejects.toThrow('interrupted');
  await run(backend, 0, 'DEL', 'u:a');
  await new Reaper(backend, env.clock, SILENT_LOG).work();
  const [before, problems] = [await exportOf(db, {}), [] as string[]];
  await importInto(db, lines, { onBadLine: (_line, problem) => problems.push(problem) });
  expect(await exportOf(db, {})).toEqual(before);
  expect(problems).toEqual(['the Redis collection u:a was deleted or renamed during the import']);
});

it('takes the lines in any order, a renamed collection, and a later row of its key', async () => {
  const target = await serve();
  const edited = lines.map((line) => line.replace('"u:a"', '"renamed"')).reverse();
  await importInto(target.db, [...edited, '{"key":"u:b","value":"later"}']);
  expect(Array.from(target.db.scan()).some(({ value }) => Buffer.from(value).toString() === 'krenamed')).toBe(true);
  const { backend } = await serveAgain(target);
  expect([await run(backend, 0, 'SISMEMBER', 'renamed', MEMBERS[0]!), await run(backend, 0, 'STRLEN', 'u:b')]).toEqual([
    '1',
    '5',
  ]);
});

it('does not mix the elements in the last key range of an export into a collection that the database has', async () => {
  const { db, backend } = await serve();
  await importInto(db, lines);
  await run(backend, 0, 'SREM', 'u:a', MEMBERS[0]!);
  await run(backend, 0, 'RENAME', 'u:b', 'renamed');
  const before = await exportOf(db, {});
  await importInto(db, lines.slice(3));
  expect(await exportOf(db, {})).toEqual(before);
});

it.each([
  ['in order', () => lines],
  ['with the heads last', () => lines.toReversed()],
])('replaces the collections that the database has, from lines %s', async (_, linesOf) => {
  const target = await serve();
  await importInto(target.db, lines);
  await run(target.backend, 0, 'SADD', 'u:b', 'added');
  await run(target.backend, 0, 'RENAME', 'u:a', 'renamed');
  await importInto(target.db, linesOf());
  const { backend, env } = await serveAgain(target);
  await run(backend, 0, 'SREM', 'u:a', MEMBERS[0]!);
  await new Reaper(backend, env.clock, SILENT_LOG).work();
  const has = (key: string) => run(backend, 0, 'SMISMEMBER', key, MEMBERS[0]!, MEMBERS[29]!, 'added');
  expect([await has('u:a'), await has('u:b'), await has('renamed')]).toEqual([
    'array 0 1 0',
    'array 1 1 0',
    'array 1 1 0',
  ]);
  expect(await countRows(backend, ELEMENT_ROWS)).toBe(3 * 60 - 2);
});

it('keeps a collection until its replacement is whole, also if the import resumes after the reaper has run', async () => {
  const target = await serve();
  const { db, backend, env } = target;
  await importInto(db, lines);
  for (const key of ['u:a', 'u:b']) await run(backend, 0, 'SADD', key, 'added');
  await expect(importInto(db, lines.slice(0, 100), { nowMs: () => 1 })).rejects.toThrow('lacks elements');
  expect(await run(backend, 0, 'SMISMEMBER', 'u:a', MEMBERS[29]!, 'added')).toBe('array 1 1');
  await run(backend, 0, 'DEL', 'u:b');
  await new Reaper(backend, env.clock, SILENT_LOG).work();
  expect((await importInto(db, lines, { nowMs: () => 2 })).from.line).toBe(100);
  const served = await serveAgain(target);
  for (const key of ['u:a', 'u:b']) {
    expect(await run(served.backend, 0, 'SMISMEMBER', key, ...MEMBERS, 'added')).toBe(`array ${'1 '.repeat(30)}0`);
  }
});

it('keeps the new id of a collection whose first elements were written without their checkpoint', async () => {
  const target = await serve();
  const { db, backend, env } = target;
  await importInto(db, lines);
  await run(backend, 0, 'DEL', 'u:a', 'u:b');
  // A cluster writes the checkpoint after the rows, so a kill can come between the two.
  const store: RowStore = new DbRows(db);
  const load: RowStore['load'] = (writes) =>
    writes[0]?.columnFamily === 'default' ? store.batch(writes) : Promise.resolve();
  const killed = Object.assign(new DbRows(db), { load });
  await expect(importInto(db, lines.slice(0, 10), {}, killed)).rejects.toThrow('lacks elements');
  await new Reaper(backend, env.clock, SILENT_LOG).work();
  await expect(importInto(db, lines.slice(0, 50))).rejects.toThrow('lacks elements');
  expect((await importInto(db, lines)).from.line).toBe(50);
  const served = await serveAgain(target);
  for (const key of ['u:a', 'u:b']) {
    expect(await run(served.backend, 0, 'SMISMEMBER', key, ...MEMBERS)).toBe(`array${' 1'.repeat(30)}`);
  }
  expect(await countRows(served.backend, ELEMENT_ROWS)).toBe(2 * 60);
});

it('does not import a collection whose elements lay in a corrupt block', async () => {
  const { db, backend, env } = await serve();
  const many = Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(80, 'm'));
  await run(backend, 0, 'SADD', 'whole', ...MEMBERS);
  await run(backend, 3, 'SADD', 'torn', ...many);
  await db.flush();
  const { workdir } = db;
  await db.close();
  const table = env.fs.join(
    workdir,
    env.fs.list(workdir).find((name) => name.endsWith('.sst'))!,
  );
  env.fs.rot(table, env.fs.stat(table)!.bytes >> 1, 1);
  const damaged = new DamagedCollections();
  const salvage = new Salvage(openInspection(env, workdir, {}), false, damaged.onLoss);
  const salvaged: string[] = [];
  for await (const page of damaged.filter([[...salvage.read(rangeOf(FAMILY_DEFAULT, {}))]], false)) {
    salvaged.push(...page.map(encodeRow));
  }

  const target = await serve();
  await expect(importInto(target.db, salvaged)).rejects.toThrow('lacks elements');
  expect(damaged.found).toEqual([{ key: new TextEncoder().encode('torn'), database: 3 }]);
  await importInto(target.db, salvaged, { isSkippingBad: true });
  expect((await exportOf(target.db, {})).length).toBe(1 + 61);
});

it.each([{}, { prefix: 'h' }])(
  'gives a hash with expiring fields one field due row, from the export of %j',
  async (range) => {
    const [source, target] = [await serve(), await serve()];
    await run(source.backend, 0, 'HSET', 'h', 'a', '1');
    await run(source.backend, 0, 'HPEXPIREAT', 'h', String(2 ** 42), 'FIELDS', '1', 'a');
    await importInto(target.db, await exportOf(source.db, range));
    expect(await exportOf(target.db, {})).toEqual(await exportOf(source.db, {}));
    const { backend } = await serveAgain(target);
    expect(await run(backend, 0, 'HPEXPIRETIME', 'h', 'FIELDS', '1', 'a')).toBe(`array ${2 ** 42}`);
  },
);
