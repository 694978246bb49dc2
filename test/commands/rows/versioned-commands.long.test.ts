/** The commands mix no versions of a defined collection, and show an unfinished upgrade. */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openTable } from '../../../src/cli/data-browser/data/row-listing.js';
import BackupCreate from '../../../src/commands/backup/create.js';
import BackupRestore from '../../../src/commands/backup/restore.js';
import Collections from '../../../src/commands/collections.js';
import Count from '../../../src/commands/count.js';
import Del from '../../../src/commands/del.js';
import Doctor from '../../../src/commands/doctor.js';
import Export from '../../../src/commands/export.js';
import Get from '../../../src/commands/get.js';
import Import from '../../../src/commands/import.js';
import IndexGet from '../../../src/commands/index/get.js';
import Put from '../../../src/commands/put.js';
import Scan from '../../../src/commands/scan.js';
import Shell from '../../../src/commands/shell.js';
import SstExport from '../../../src/commands/sst/export.js';
import SstIngest from '../../../src/commands/sst/ingest.js';
import { open } from '../../../src/index.js';
import type { DefinedCollection } from '../../../src/library/types/database.js';
import { withDefinition } from '../../../src/tools/decoded-rows/definitions.js';
import { openRowCodec } from '../../../src/tools/decoded-rows/open-view.js';
import { candidatesOf } from '../../../src/tools/filter/row-search.js';
import { viewFilter } from '../../../src/tools/filter/view-filter.js';
import { openRowsToRead, type RowPlace } from '../../../src/tools/row-store/open-rows.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { ENCODINGS, keyAt } from '../../library/indexes/fixture.js';
import { type Runnable, runInProcess } from '../support/in-process.js';

type Row = Record<string, number>;

const COUNT = 201;
const V2 = { version: 2, upgrade: { 2: ({ price }: Row) => ({ cents: 100 * price! }) } };
const UPGRADED = Array.from({ length: COUNT }, (_, i) => ({ cents: 100 * i }));
const ROWS = ['--collection', 'rows'];

const run = (command: Runnable, workdir: string, ...argv: string[]) =>
  runInProcess(command, [...argv, '--workdir', workdir]);

async function withRows<T>(
  workdir: string,
  options: object,
  work: (rows: DefinedCollection<string, Row>) => T,
): Promise<Awaited<T>> {
  await using db = await open(workdir);
  return await work(await db.define<string, Row>('rows', { ...ENCODINGS, ...options }));
}

const upgradedIn = (workdir: string): Promise<Row[]> =>
  withRows(workdir, V2, async (rows) => (await rows.page({ limit: 1000 })).rows.map(({ value }) => value));

/** Creates a database whose rows have version 1. */
async function stage() {
  const home = temporaryDirectory();
  const at = (name: string): string => join(home, name);
  await withRows(at('db'), {}, (rows) =>
    rows.batch(UPGRADED.map((_, i) => ({ type: 'put', key: keyAt(i), value: { price: i } }))),
  );
  const exported = async (name: string, ...flags: string[]): Promise<string> => {
    expect(await run(Export, at('db'), '--out', at(name), ...flags)).toMatchObject({ status: 0 });
    return at(name);
  };
  return { at, db: at('db'), exported };
}

/** Leaves an upgrade that the row "z" has stopped. */
async function stopUpgrade(db: string): Promise<void> {
  await using program = await open(db);
  const old = await program.define<string, Row>('rows');
  const upgrade = { 2: (row: Row) => ('price' in row ? V2.upgrade[2](row) : undefined) };
  const defining = program.define('rows', {
    version: 2,
    upgrade,
    onProgress: ({ isTrial, rows }) => void (isTrial === true && rows === COUNT && old.put('z', {})),
  });
  await expect(defining).rejects.toMatchObject({ details: { key: 'z' } });
}

const rowsIn = (workdir: string) => openRowsToRead({ workdir } as RowPlace);

const refusal = (text: string) => ({ status: 2, stderr: expect.stringContaining(text) as string });

it.each([
  ['a collection', ROWS],
  ['a database', []],
])('an import of %s mixes no versions', async (_, flags) => {
  const { at, db, exported } = await stage();
  const old = await exported('old.jsonl', ...flags);
  await withRows(at('v1'), {}, () => undefined);
  await upgradedIn(db);
  for (const more of [[], ['--skip-bad'], flags.length > 0 ? ['--replace'] : []]) {
    expect(await run(Import, db, old, ...flags, ...more)).toMatchObject(refusal('the file states no version'));
  }
  expect(await upgradedIn(db)).toEqual(UPGRADED);

  const current = await exported('new.jsonl', ...flags);
  const text = readFileSync(current, 'utf8');
  expect(text.split('\n')[0]).toBe('{"collection":["rows"],"row_version":2}');
  writeFileSync(current, text.replaceAll('\n', '\r\n'));
  expect(await run(Import, at('v1'), current, ...flags)).toMatchObject(refusal('its rows have version 2'));
  expect(await withRows(at('v1'), {}, (rows) => rows.count())).toBe(0);
  await withRows(db, V2, (rows) => rows.clear());
  expect(await run(Import, db, current, ...flags)).toMatchObject({ status: 0 });
  expect(await upgradedIn(db)).toEqual(UPGRADED);

  // The hint for the old export leads through a database that the new program upgrades.
  expect(await run(Import, at('v1'), old, ...flags)).toMatchObject({ status: 0 });
  expect(await upgradedIn(at('v1'))).toEqual(UPGRADED);
});

it('a file without a version needs --row-version once the collection has been upgraded', async () => {
  const { at, db } = await stage();
  await upgradedIn(db);
  writeFileSync(at('rows.csv'), 'id,cents\nu9999,7\n');
  const argv = [at('rows.csv'), ...ROWS, '--key-column', 'id', '--value-column', 'cents', '--replace'];
  expect(await run(Import, db, ...argv)).toMatchObject(refusal('--row-version 2'));
  expect(await run(Import, db, ...argv, '--row-version', '3')).toMatchObject(refusal('its rows have version 3'));
  expect(await run(Import, db, ...argv.slice(0, 5), '--row-version', '2')).toMatchObject({ status: 0 });
  expect(await run(Put, db, 'k', '{"cents":1}', ...ROWS)).toMatchObject({ status: 0 });
  expect((await run(Collections, db)).stdout).toBe('rows  (defined, version 2)\n');
});

it('an import with --key-column reads the line that states the version', async () => {
  const { at, db } = await stage();
  writeFileSync(at('new.jsonl'), '{"collection":["rows"],"row_version":2}\n{"id":"new","cents":7}\n');
  const argv = [at('new.jsonl'), ...ROWS, '--key-column', 'id'];
  expect(await run(Import, db, ...argv, '--skip-bad')).toMatchObject(refusal('its rows have version 2'));
  await upgradedIn(db);
  expect(await run(Import, db, ...argv)).toMatchObject({ status: 0 });
});

it('an ingest does not replace the key of a collection', async () => {
  const { at, db } = await stage();
  expect(await run(SstExport, db, '--out', at('tables'))).toMatchObject({ status: 0 });
  const tables = readdirSync(at('tables')).flatMap((file) => (file.endsWith('.sst') ? join(at('tables'), file) : []));
  await withRows(at('keyed'), { key: 'id' }, () => undefined);
  expect(await run(SstIngest, at('keyed'), ...tables)).toMatchObject(refusal('with another key'));
});

it('an ingest mixes no versions', async () => {
  const { at, db } = await stage();
  const tablesIn = async (name: string): Promise<string[]> => {
    expect(await run(SstExport, db, '--out', at(name))).toMatchObject({ status: 0 });
    return readdirSync(at(name)).flatMap((file) => (file.endsWith('.sst') ? join(at(name), file) : []));
  };
  const old = await tablesIn('old');
  await upgradedIn(db);
  expect(await run(SstIngest, db, ...old)).toMatchObject(refusal('that of the tables has version 1'));
  expect(await run(SstIngest, db, ...(await tablesIn('new')))).toMatchObject({ status: 0 });
  expect(await upgradedIn(db)).toEqual(UPGRADED);
});

it('commands show a stopped upgrade, copy it, and delete the row that stops it', async () => {
  const { at, db, exported } = await stage();
  await stopUpgrade(db);
  expect((await run(Collections, db)).stdout).toBe('rows  (defined, upgrading from version 1 to 2, 200 rows done)\n');
  expect((await run(Collections, db, '--json')).stdout).toContain('"version":2,"upgrading":{"from":1,"rows":200}');
  expect(JSON.parse((await run(Doctor, db, '--json')).stdout)).toMatchObject({
    data: { findings: [{ id: 'upgrade-unfinished', evidence: [expect.stringContaining('200 rows done')] }] },
  });
  expect((await run(Get, db, keyAt(1), ...ROWS)).stdout).toContain('"cents"');
  const unfinished = refusal('has not finished');
  expect(await run(Put, db, 'k', '{}', ...ROWS)).toMatchObject(unfinished);
  expect(await run(Export, db, ...ROWS)).toMatchObject(unfinished);
  expect(await run(Del, db, 'z', ...ROWS)).toMatchObject({ status: 0 });

  const whole = await exported('whole.jsonl');
  expect(await run(Import, db, whole)).toMatchObject(unfinished);
  expect(await run(Import, at('imported'), whole)).toMatchObject({ status: 0 });
  expect(await run(BackupCreate, db, '--to', at('backups'))).toMatchObject({ status: 0 });
  expect(await runInProcess(BackupRestore, ['--from', at('backups'), '--to', at('restored')])).toMatchObject({
    status: 0,
  });
  for (const name of ['db', 'imported', 'restored']) expect(await upgradedIn(at(name))).toEqual(UPGRADED);
  expect(await run(Import, db, whole)).toMatchObject(refusal('was exported during an upgrade'));
});

it('no condition selects rows during an upgrade', async () => {
  const { db } = await stage();
  await stopUpgrade(db);
  const unfinished = { ...refusal('start the program that has version 2'), stdout: '' };
  const where = [...ROWS, '--where', 'price>7'];
  expect(await run(Count, db, ...where)).toMatchObject(unfinished);
  expect(await run(Scan, db, ...where, '--limit', '1')).toMatchObject(unfinished);
  expect(await run(IndexGet, db, 'price', ...where)).toMatchObject(unfinished);
  for (const line of ['count --where price>7', 'scan --where price>7']) {
    expect(await run(Shell, db, ...ROWS, '-e', line)).toMatchObject(unfinished);
    expect(await run(Shell, db, ...ROWS, '-e', 'begin', '-e', line)).toMatchObject(unfinished);
  }
  expect(await run(Count, db, ...ROWS)).toMatchObject({ status: 0, stdout: '202\n' });
  expect(await run(Scan, db, ...ROWS)).toMatchObject({ status: 0 });

  const store = await rowsIn(db);
  try {
    const place = { path: ['rows'] };
    const browsing = async () => {
      const table = await openTable(store, place);
      const query = { place, values: [], isDescending: false, where: ['price>7'], text: '' };
      const start = { position: undefined, isReverse: false, isInclusive: true, limit: Infinity };
      const conditions = viewFilter({ ...table.flags, where: query.where });
      for await (const page of table.walk(query, start, conditions)) expect(page).toEqual([]);
    };
    await expect(browsing()).rejects.toThrow('has not finished');
  } finally {
    await store.close();
  }
});

it.each([
  ['begun', stopUpgrade, 'has not finished'],
  ['finished', upgradedIn, 'upgraded during the search'],
])('a search fails if an upgrade has %s since its first page', async (_, upgrade, message) => {
  const [before, after] = [await stage(), await stage()];
  await upgrade(after.db);
  const [old, upgraded] = [await rowsIn(before.db), await rowsIn(after.db)];
  try {
    let current = old;
    const source = {
      get: (key: Uint8Array) => current.get(key),
      async *scan() {
        yield [];
        current = upgraded;
        yield [];
      },
    };
    const flags = await withDefinition(old, { collection: ['rows'], where: ['price>7'] });
    const pages = candidatesOf(await openRowCodec(flags), source, {}, { matches: viewFilter(flags)! });
    await pages.next();
    await expect(pages.next()).rejects.toThrow(message);
  } finally {
    await Promise.all([old.close(), upgraded.close()]);
  }
});
