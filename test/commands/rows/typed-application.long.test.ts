/**
 * The commands on the data of a typed application: ordered keys, msgpack values with dates, and every kind of index.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { completeLine } from '../../../src/cli/shell/completion.js';
import { openShellStore } from '../../../src/cli/shell/shell-store.js';
import type { ShellPlace } from '../../../src/cli/shell/shell-target.js';
import { Shell as Interpreter } from '../../../src/cli/shell/shell.js';
import Count from '../../../src/commands/count.js';
import Export from '../../../src/commands/export.js';
import Get from '../../../src/commands/get.js';
import Import from '../../../src/commands/import.js';
import IndexCheck from '../../../src/commands/index/check.js';
import IndexGet from '../../../src/commands/index/get.js';
import IndexList from '../../../src/commands/index/list.js';
import IndexRebuild from '../../../src/commands/index/rebuild.js';
import Put from '../../../src/commands/put.js';
import Scan from '../../../src/commands/scan.js';
import Shell from '../../../src/commands/shell.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import { commandTarget, type Shape } from '../support/command-target.js';
import { type Answer, runInProcess, type Runnable } from '../support/in-process.js';

const ENCODINGS = { keyEncoding: 'ordered', valueEncoding: 'msgpack' } as const;
const ADA = '{"id":"u1","email":"Ada@x"}';
const TICKET_TYPES = ['id=number', 'tags=json', 'createdAt=date', 'closedAt=date']
  .map((type) => `--column-type ${type}`)
  .join(' ');

/** Only one ticket in the middle is closed, so the rows at the ends do not show the type of closedAt. */
const ticketAt = (id: number) => ({
  id,
  tags: id % 20 === 0 ? ['bug', 'ui'] : [],
  createdAt: new Date(Date.UTC(2026, 0, id, 9, 30)),
  closedAt: id === 20 ? new Date('2026-03-01') : null,
  note: id === 1 ? 'Zoë; "a",\nb' : null,
});
const script = (...lines: string[]): string[] => lines.flatMap((line) => ['-e', line]);

/** Returns a sheet as Excel saves it, with a byte order mark and CRLF. */
function sheetOf(records: readonly (readonly string[])[], delimiter: string): string {
  const quoted = (cell: string): string =>
    /["\n]/.test(cell) || cell.includes(delimiter) ? `"${cell.replaceAll('"', '""')}"` : cell;
  return `\uFEFF${records.map((cells) => `${cells.map(quoted).join(delimiter)}\r\n`).join('')}`;
}

async function tracker(shape: Shape) {
  const { home, target, program } = await commandTarget(shape);
  await program(async (db) => {
    const users = await db.define<string, { id: string; email: string }>('users', ENCODINGS);
    await users.index('email', { fields: ['email'], unique: true, ignoreCase: ['email'] });
    await users.put('u1', { id: 'u1', email: 'Ada@x' });
    const tickets = await db.define<number, ReturnType<typeof ticketAt>>('tickets', ENCODINGS);
    await tickets.index('tag', { fields: ['tags', 'createdAt'], each: 'tags' });
    await tickets.index('closed', { fields: ['closedAt'], sparse: true });
    await Promise.all(Array.from({ length: 40 }, (_, i) => tickets.put(i + 1, ticketAt(i + 1))));
    await db.collection('plain', ENCODINGS).put('first', { n: 1 });
    await db.put('top', 'v');
  });
  const runner =
    (isTerminal: boolean) =>
    (command: Runnable, line: string, ...more: string[]): Promise<Answer> =>
      runInProcess(command, [...line.split(' ').filter(Boolean), ...more, ...target], isTerminal);
  const run = runner(false);
  const out = async (command: Runnable, line: string, ...more: string[]): Promise<string> => {
    const { status, stdout, stderr } = await run(command, line, ...more);
    expect(status, stderr).toBe(0);
    return stdout;
  };
  const load = (content: string | Buffer, line: string, ...more: string[]): Promise<Answer> => {
    writeFileSync(join(home, 'sheet.csv'), content);
    return run(Import, `--quiet --key-column id --collection ${line}`, ...more, join(home, 'sheet.csv'));
  };
  return { home, target, program, run, onTerminal: runner(true), out, load };
}

const answer = (status: number, text: string) => ({
  status,
  stderr: expect.stringContaining(text) as string,
});
const SILENT = { status: 0, stderr: '' };

describe.each<Shape>(['a workdir', 'a workdir with a member', 'a cluster'])('on %s', (shape) => {
  it('the shell switches collections and reads indexes, and scan and count leave out the stored keys', async () => {
    const { run, onTerminal, out } = await tracker(shape);
    const session = [
      ['use users'],
      ['indexes', 'email\tyes\tready\temail (ignoreCase: email)'],
      ['scan --index email ADA@X', `"u1"\t${ADA}`],
      ['use tickets'],
      ['count --index tag', '4'],
      ['scan --index closed --to {"$date":"2027-01-01"} --keys-only', '20'],
      ['begin'],
      ['put 41 {"tags":["bug"],"createdAt":{"$date":"2027-01-01"}}'],
      ['scan --index tag bug --reverse --limit 2 --keys-only', '41', '40'],
      ['count --index tag bug', '3'],
      ['commit'],
      ['count --index tag bug {"$date":"2027-01-01"}', '1'],
      ['use plain --key-encoding ordered --value-encoding msgpack'],
      ['use'],
      ['get top', 'v'],
      ['use plain'],
      ['get first', '{"n":1}'],
    ];
    const printed = await out(Shell, '', ...script(...session.map(([line]) => line!)));
    expect(printed.trimEnd().split('\n')).toEqual(session.flatMap((step) => step.slice(1)));
    expect(await out(Shell, '--read-only', ...script('use users', 'begin', 'count --index email', 'rollback'))).toBe(
      '1\n',
    );
    const named = answer(0, 'leaves out the collections plain, tickets, users. ');
    for (const runOn of [onTerminal, run]) {
      expect(await runOn(Scan, '--reverse --limit 1')).toEqual({ ...named, stdout: 'top\tv\n' });
      expect(await runOn(Count, '')).toEqual({ ...named, stdout: '1\n' });
      expect(await runOn(Count, '--json')).toEqual({ ...named, stdout: expect.stringMatching(/"rows": ?1\b/) });
      expect(await runOn(Shell, '-e scan -e count')).toEqual({ ...named, stdout: 'top\tv\n1\n' });
    }
    // There are 44 rows, 7 entries and 2 definitions.
    const stored = '--key-encoding bytes --value-encoding bytes';
    expect(await run(Count, stored)).toEqual({ ...SILENT, stdout: '53\n' });
    expect(await out(Shell, `-e count ${stored}`)).toBe('53\n');
    expect(await out(Scan, '--json')).toContain('{"end":true,"rows":53}');
    expect((await onTerminal(Count, '--prefix ffff --key-format hex')).stdout).toBe('52\n');
  });

  it('an import takes the stored types, and refuses other names and keys', async () => {
    const { out, load } = await tracker(shape);
    const record = ['41', '["new"]', '2026-02-01', '2026-02-02', ''];
    const first = await load(sheetOf([['ID', 'Tags', 'Created_At', 'closedAt', 'note'], record], ';'), 'tickets');
    expect(first).toMatchObject(answer(2, 'it has "Tags", but the index "tag" reads "tags"'));
    expect(await load(sheetOf([Object.keys(ticketAt(1)), record], ';'), 'tickets --empty-as-null')).toMatchObject(
      SILENT,
    );
    expect(await out(IndexGet, 'tag new --collection tickets')).toBe(
      '41\t{"id":41,"tags":["new"],"createdAt":{"$date":"2026-02-01T00:00:00.000Z"},' +
        '"closedAt":{"$date":"2026-02-02T00:00:00.000Z"},"note":null}\n',
    );
    expect(await load('id,Email\nu2,ada@x\n', 'users')).toMatchObject(answer(2, 'the index "email" reads'));
    expect(await load('id,email\nU1,d@x\n', 'users')).toMatchObject(
      answer(2, '"U1" differs only in case from the stored key "u1"'),
    );
    expect(await load('id,email\nu1,ada@x\nu2,b@x\n', 'users')).toMatchObject(SILENT);
  });
});

it('rows survive a round trip through an export, and through sheets of several countries', async () => {
  const { home, run, out, load } = await tracker('a workdir');
  const before = await out(Export, '--collection tickets');
  const file = join(home, 'tickets.CSV');
  expect(await run(Export, '--collection tickets --quiet --out', file)).toMatchObject(answer(2, 'is JSON Lines'));
  expect(await run(Export, '--collection tickets --quiet --out', `${file}.jsonl`)).toMatchObject(SILENT);
  expect(await run(Import, '--collection tickets --quiet', `${file}.jsonl`)).toMatchObject(SILENT);
  for (const [locale, timeZone, order, delimiter, charset] of [
    ['de-DE', 'Europe/Berlin', 'dmy', ';', 'utf8'],
    ['en-US', 'America/New_York', 'mdy', ',', 'utf8'],
    ['en-GB', 'Asia/Kolkata', 'dmy', '\t', 'utf16le'],
  ] as const) {
    const cellOf = (field: unknown): string =>
      field instanceof Date
        ? field.toLocaleString(locale, { timeZone })
        : typeof field === 'string'
          ? field
          : field === null
            ? ''
            : JSON.stringify(field);
    const records = [1, 20, 40].map((id) => Object.values(ticketAt(id)).map(cellOf));
    const sheet = Buffer.from(sheetOf([Object.keys(ticketAt(1)), ...records], delimiter), charset);
    await out(Shell, '--collection tickets', ...script('del 1 20 40'));
    const line = `tickets ${TICKET_TYPES} --empty-as-null --time-zone ${timeZone}`;
    expect(await load(sheet, line)).toMatchObject(answer(2, 'needs --date-order'));
    expect(await load(sheet, `${line} --date-order ${order}`)).toMatchObject(SILENT);
    expect(await out(Export, '--collection tickets')).toBe(before);
  }
});

it('the commands show, check and rebuild every kind of index, and keep the types of keys', async () => {
  const { run, out } = await tracker('a workdir');
  expect(await out(IndexList, '')).toMatch(
    /tags,createdAt \(each: tags\)\n.* closedAt \(sparse\)\n.* email \(ignoreCase: email\)\n$/,
  );
  expect(JSON.parse(await out(IndexList, '--json'))).toMatchObject({
    data: {
      collections: [{ indexes: [{ each: 'tags' }, { sparse: true }] }, { indexes: [{ ignore_case: ['email'] }] }],
    },
  });
  await out(IndexRebuild, '--collection tickets');
  expect(await out(IndexCheck, '')).toMatch(/tag +ready +40 +4 +0 +0\n.*closed +ready +40 +1 +0 +0\n/);
  expect(await out(IndexGet, 'tag --keys-only --collection tickets')).toBe('20\n40\n20\n40\n');
  expect((await run(Put, 'u2 {"email":"ADA@X"} --collection users')).status).toBe(9);
  expect(await out(Get, 'u1 --collection users')).toBe(`${ADA}\n`);
  expect(await out(Scan, '--prefix u --keys-only --collection users')).toBe('"u1"\n');
  expect(await out(Scan, '--from 9 --to 11 --keys-only --collection tickets')).toBe('9\n10\n');
  expect(await run(Get, '"9" --collection tickets')).toMatchObject(answer(3, '7 is a number'));
});

it('an import compares a plain collection too, also after a stop at its first record, and needs no right to list it', async () => {
  const { load, out } = await tracker('a workdir');
  const plain = 'plain --key-encoding ordered --value-encoding msgpack';
  expect((await load('id,n\n,1\n', 'plain')).status).toBe(2);
  expect((await load('id,n\n,1\n', plain)).status).toBe(2);
  expect(await load('id,n\na,1\n', 'plain')).toMatchObject(SILENT);
  expect(await out(Get, 'a --collection plain')).toBe('{"id":"a","n":1}\n');
  vi.spyOn(DbRows.prototype, 'scan').mockImplementation(() => {
    throw new NokvError('NOKV_DENIED', 'Permission denied');
  });
  expect(await load('id,N\nb,1\n', plain)).toMatchObject(SILENT);
  expect(await load('id,N\na,1\n', plain)).toMatchObject(answer(2, 'would erase'));
});

it('the shell completes names, and stays in its collection unless a switch succeeds', async () => {
  const { target } = await tracker('a workdir');
  const place = { workdir: target[1], columnFamily: 'default', 'value-encoding': 'json' };
  const store = await openShellStore({ ...place, own: {} } as unknown as ShellPlace);
  onTestFinished(() => store.close());
  const sink = { line: () => Promise.resolve(true), note: () => Promise.resolve() };
  const shell = new Interpreter(store, sink, {
    mode: 'table',
    keyFormat: 'auto',
    valueFormat: 'auto',
    isTerminal: true,
    scanLimit: 9,
    isTimed: false,
  });
  const { signal } = new AbortController();
  const run = (line: string) => shell.execute(line, signal);
  await expect(run('scan --index email')).rejects.toThrow('not in a defined collection');
  await run('use plain');
  await run('put a 1');
  await run('use new');
  await expect(run('put a 1')).rejects.toThrow('no encodings are recorded');
  await run('use users');
  await expect(run("use ''")).rejects.toMatchObject({ code: 'NOKV_INVALID' });
  await expect(run('use tickets --value-encoding json')).rejects.toThrow('is defined with msgpack');
  await expect(shell.execute('use tickets', AbortSignal.abort())).rejects.toThrow('aborted');
  await expect(run('count --index nope')).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
  await expect(run('count --index email {}')).rejects.toMatchObject({ code: 'NOKV_INVALID' });
  await run('put "7" {}');
  await run('begin');
  await expect(run('use tickets')).rejects.toThrow('a transaction is open');
  expect(shell.prompt).toBe('nokv users (transaction)> ');
  shell.end();
  // The lookups run first, because completion abandons a slow one.
  const collections = await shell.store.collectionNames([], signal);
  const indexes = await shell.store.indexNames();
  const keys = await shell.store.candidates(new Uint8Array(0));
  const names = { collectionNames: async () => collections, indexNames: async () => indexes };
  const complete = async (line: string) => (await completeLine(line, 'utf8', async () => keys, names))[0];
  expect(await Promise.all(['use t', 'scan --index ', 'get '].map(complete))).toEqual([
    ['tickets '],
    ['email '],
    ['u1'],
  ]);
});
