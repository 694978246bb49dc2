/** Sources that are cut off, joined or edited mix no versions of a defined collection, and keep to its key. */

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import Export from '../../../src/commands/export.js';
import Import from '../../../src/commands/import.js';
import SstBuild from '../../../src/commands/sst/build.js';
import SstExport from '../../../src/commands/sst/export.js';
import SstIngest from '../../../src/commands/sst/ingest.js';
import { open } from '../../../src/index.js';
import { hostOf } from '../../../src/library/indexes/tools/tools.js';
import type { DefinedCollection } from '../../../src/library/types/database.js';
import { importLines } from '../../../src/tools/import/import.js';
import { DefinedImport } from '../../../src/tools/import/stored-key-import.js';
import { openRowsToWrite, type RowPlace } from '../../../src/tools/row-store/open-rows.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { storedKey } from '../../library/indexes/fixture.js';
import { type Runnable, runInProcess } from '../support/in-process.js';

type Row = Record<string, string | number>;

const V1 = { key: 'id', keyEncoding: 'utf8', valueEncoding: 'json' };
const V2 = { ...V1, version: 2, upgrade: { 2: ({ id, price }: Row) => ({ id, cents: 100 * Number(price) }) } };
const V3 = { ...V2, version: 3, upgrade: { ...V2.upgrade, 3: (row: Row) => row } };
const UPGRADED = ['a', 'b', 'c'].map((id) => ({ id, cents: 100 }));
const ROWS = ['--collection', 'rows'];
const OK = { status: 0 };

const refusal = (text: string) => ({ status: 2, stderr: expect.stringContaining(text) as string });

/** Creates the database `db`, and exports it before and after an upgrade. The row `a` is deleted in between. */
async function stage(...flags: string[]) {
  const home = temporaryDirectory();
  const at = (name: string): string => join(home, name);
  const run = (command: Runnable, name: string, ...argv: string[]) =>
    runInProcess(command, [...argv, '--workdir', at(name)]);
  const withRows = async <T>(name: string, options: object, work: (rows: DefinedCollection<string, Row>) => T) => {
    await using db = await open(at(name));
    return await work(await db.define<string, Row>('rows', options));
  };
  const rowsIn = (name: string, options: object) =>
    withRows(name, options, async (rows) => (await rows.page({ limit: 9 })).rows.map(({ value }) => value));
  const linesOf = async (name: string, ...more: string[]) =>
    (await run(Export, name, ...flags, ...more)).stdout.split(/(?<=\n)/);
  let files = 0;
  const fileOf = (lines: readonly string[]): string => {
    const file = at(`${files++}.jsonl`);
    writeFileSync(file, lines.join(''));
    return file;
  };
  const tablesIn = (name: string): string[] =>
    (existsSync(at(name)) ? readdirSync(at(name)) : []).flatMap((file) =>
      file.endsWith('.sst') ? join(at(name), file) : [],
    );
  await withRows('db', V1, (rows) => Promise.all(UPGRADED.map(({ id }) => rows.put(id, { id, price: 1 }))));
  const v1 = await linesOf('db');
  await withRows('db', V2, (rows) => rows.del('a'));
  return { at, run, withRows, rowsIn, linesOf, fileOf, tablesIn, v1, v2: await linesOf('db') };
}

const isDefinition = (line: string): boolean => line.includes('nextId');

it('rows that wait for their definition accept no rows and no definition of another version', async () => {
  const { at, run, rowsIn, fileOf, tablesIn, v1, v2 } = await stage();
  expect(await run(Import, 'old', fileOf(v1.slice(0, 2)), '--skip-bad')).toMatchObject(OK);
  for (const lines of [v2, v2.filter(isDefinition)]) {
    expect(await run(Import, 'old', fileOf(lines))).toMatchObject(refusal('rows of version 1 without a definition'));
  }
  expect(await run(SstExport, 'db', '--out', at('tables'))).toMatchObject(OK);
  expect(await run(SstIngest, 'old', ...tablesIn('tables'))).toMatchObject(refusal('has version 1'));
  expect(await run(Import, 'old', fileOf(v1))).toMatchObject(OK);
  expect(await rowsIn('old', V2)).toEqual(UPGRADED);
});

it('a copy of rows that wait for their definition keeps their version', async () => {
  const { at, run, withRows, linesOf, fileOf, tablesIn, v1, v2 } = await stage();
  expect(await run(Import, 'cut', fileOf(v2.slice(0, 2)), '--skip-bad')).toMatchObject(OK);
  expect(await run(Import, 'copy', fileOf(await linesOf('cut')), '--skip-bad')).toMatchObject(OK);
  for (const name of ['cut', 'copy']) {
    expect(await run(Import, name, fileOf(v1))).toMatchObject(refusal('rows of version 2 without a definition'));
  }
  await withRows('v1', V1, () => undefined);
  expect(await run(SstExport, 'cut', '--out', at('tables'))).toMatchObject(OK);
  expect(await run(SstIngest, 'v1', ...tablesIn('tables'))).toMatchObject(refusal('has version 2'));
  expect(await run(Import, 'copy', fileOf(v2))).toMatchObject(OK);
  expect(await run(SstExport, 'db', '--out', at('whole'))).toMatchObject(OK);
  expect(await run(SstIngest, 'cut', ...tablesIn('whole'))).toMatchObject(OK);
  for (const name of ['cut', 'copy']) expect(await linesOf(name)).toEqual(v2);
});

it('rows that have lost their definition take it back before any row of a higher version', async () => {
  const { at, run, rowsIn, fileOf, v2 } = await stage();
  {
    await using db = await open(at('db'), { keyEncoding: 'stored' });
    await db.del(storedKey(['rows', '\0z'], 'def'));
  }
  expect(await run(Import, 'db', fileOf(v2))).toMatchObject(refusal('A lost definition'));
  expect(await run(Import, 'db', fileOf(v2.filter(isDefinition)))).toMatchObject(OK);
  expect(await rowsIn('db', V2)).toEqual(UPGRADED.slice(1));
});

it('an import withholds a definition whose key a row contradicts', async () => {
  const { run, rowsIn, fileOf, v1 } = await stage();
  const edited = fileOf(v1.map((line) => line.replace(String.raw`\"id\":\"b\"`, String.raw`\"id\":\"x\"`)));
  for (const flags of [[], ['--skip-bad']]) {
    expect(await run(Import, 'new', edited, ...flags)).toMatchObject(refusal('does not match the key'));
    await expect(rowsIn('new', V1)).rejects.toThrow('no definition');
  }
  writeFileSync(edited, v1.join(''));
  expect(await run(Import, 'new', edited, '--restart')).toMatchObject(OK);
  expect(await rowsIn('new', V2)).toEqual(UPGRADED);
});

it('an export during an upgrade fits only its own step, and has the new key only in its upgraded rows', async () => {
  const { run, withRows, linesOf, fileOf } = await stage();
  const puts = Array.from({ length: 201 }, (_, i) => ({ type: 'put' as const, key: `k${1000 + i}`, value: {} }));
  await withRows('half', { ...V1, key: undefined }, (rows) => rows.batch(puts));
  const keyed = { ...V1, version: 2, upgrade: { 2: (_: Row, id: string) => ({ id }) } };
  const stop = new AbortController();
  const onProgress = ({ isTrial }: { isTrial?: boolean }): void => (isTrial === true ? undefined : stop.abort());
  await expect(withRows('half', { ...keyed, signal: stop.signal, onProgress }, () => 0)).rejects.toThrow('abort');
  const half = await linesOf('half');
  const edited = half.map((line) => line.replace(String.raw`\"k1199\"`, String.raw`\"x\"`));
  expect(await run(Import, 'new', fileOf(edited))).toMatchObject(refusal('does not match the key'));
  await withRows('half', keyed, () => undefined);
  expect(await run(Import, 'new', fileOf(await linesOf('half')))).toMatchObject(refusal('200 rows upgraded'));
  expect(await run(Import, 'new', fileOf(half))).toMatchObject(OK);
  expect(await withRows('new', keyed, (rows) => rows.check())).toMatchObject({ rows: 201, misplacedRows: 0 });
});

it.each([
  ['a collection', ROWS],
  ['a database', []],
])('the version of an export of %s ends with that export', async (_, flags) => {
  const { at, run, withRows, rowsIn, fileOf, v1, v2 } = await stage(...flags);
  await withRows('v2', V2, () => undefined);
  for (const name of flags.length > 0 ? ['v2'] : ['v2', 'empty']) {
    expect(await run(Import, name, fileOf([...v2, v1[0]!]), ...flags)).toMatchObject(refusal('states no version'));
    expect(await rowsIn(name, V2)).toEqual([]);
  }
  expect(await run(Export, 'db', '--out', at('saved.jsonl'), ...flags)).toMatchObject(OK);
  writeFileSync(at('saved.jsonl'), readFileSync(at('saved.jsonl'), 'utf8').replaceAll('\n', '\r\n'));
  expect(await run(Import, 'v2', at('saved.jsonl'), ...flags)).toMatchObject(OK);
});

it.each([[[]], [['--sort']]])('sst build %j keeps the version of its rows', async (flags) => {
  const { at, run, rowsIn, fileOf, tablesIn, v1, v2 } = await stage();
  const build = (lines: string[]) => runInProcess(SstBuild, [fileOf(lines), '--out', at('tables'), ...flags]);
  expect(await build(v2.filter((line) => !isDefinition(line)))).toMatchObject(refusal('lacks the definition'));
  expect(await build([v1[0]!, ...v2])).toMatchObject(refusal('have version 1'));
  expect(tablesIn('tables')).toEqual([]);
  expect(await build(v2)).toMatchObject(OK);
  expect(await run(SstIngest, 'new', ...tablesIn('tables'))).toMatchObject(OK);
  expect(await rowsIn('new', V2)).toEqual(UPGRADED.slice(1));
});

it('sst export does not separate the rows of a higher version from their definition', async () => {
  const { at, run } = await stage();
  const end = Buffer.from(storedKey(['rows', '\0r'], 'c')).toString('hex');
  const argv = ['--out', at('tables'), '--key-format', 'hex', '--to', end];
  expect(await run(SstExport, 'db', ...argv)).toMatchObject(refusal('without its definition'));
});

it('the hint for an older export of a collection leads to its import', async () => {
  const { run, withRows, rowsIn, linesOf, fileOf, v2 } = await stage(...ROWS);
  await withRows('v3', V3, () => undefined);
  expect(await run(Import, 'v3', fileOf(v2), ...ROWS)).toMatchObject(refusal('define the collection with version 2'));
  await withRows('between', { keyEncoding: 'utf8', valueEncoding: 'json', version: 2 }, () => undefined);
  expect(await run(Import, 'between', fileOf(v2), ...ROWS)).toMatchObject(OK);
  await withRows('between', V3, () => undefined);
  expect(await run(Import, 'v3', fileOf(await linesOf('between')), ...ROWS)).toMatchObject(OK);
  expect(await rowsIn('v3', V3)).toEqual(UPGRADED.slice(1));
});

it('an import withholds a definition of format 3 while a process of release 0.10.0 takes part', async () => {
  const { at, rowsIn, v2 } = await stage();
  const importBeside = async (isOldRelease: boolean) => {
    const store = await openRowsToWrite({ workdir: at('new') } as RowPlace, undefined);
    const host = hostOf(await store.openPlace!());
    const place = { indexHost: { ...host, allowsObjectRows: () => !isOldRelease } };
    const fail = (what: unknown): never => expect.fail(JSON.stringify(what));
    const common = { source: 'lines', isSkippingBad: false };
    const reports = { onLeftOut: fail, onMarked: fail, onWarning: fail };
    const defined = new DefinedImport({ ...common, ...reports, openPlace: () => Promise.resolve(place) });
    const options = { ...common, defined, columnFamily: 'default', isRestart: false, nowMs: Date.now } as const;
    return importLines(store, ReadableStream.from([Buffer.from(v2.join(''))]), options).finally(() => store.close());
  };
  await expect(importBeside(true)).rejects.toMatchObject({
    code: 'NOKV_FORMAT',
    message: expect.stringContaining('may run release 0.10.0') as string,
  });
  await expect(rowsIn('new', V2)).rejects.toThrow('no definition');
  await importBeside(false);
  expect(await rowsIn('new', V2)).toEqual(UPGRADED.slice(1));
});
