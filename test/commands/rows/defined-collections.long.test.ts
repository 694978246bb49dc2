/** The data commands and `nokv index` on a defined collection. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { openShellStore } from '../../../src/cli/shell/shell-store.js';
import type { ShellPlace } from '../../../src/cli/shell/shell-target.js';
import Collections from '../../../src/commands/collections.js';
import Count from '../../../src/commands/count.js';
import Del from '../../../src/commands/del.js';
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
import Watch from '../../../src/commands/watch.js';
import { markForRebuild } from '../../../src/library/indexes/tools/tools.js';
import { plainCheckOf, withDefinition } from '../../../src/tools/decoded-rows/definitions.js';
import { ImportPositionStore } from '../../../src/tools/import/import-position.js';
import { ImportWriter } from '../../../src/tools/import/import-writer.js';
import { RowCheck } from '../../../src/tools/import/row-check.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import {
  CITY,
  defineUsers,
  EMAIL,
  ENCODINGS,
  expectIndexesToMatch,
  keyAt,
  putUsers,
  storedKey,
  userAt,
} from '../../library/indexes/fixture.js';
import { wrapMethod } from '../../support/patch.js';
import { commandTarget, type Shape } from '../support/command-target.js';
import { type Answer, runInProcess, type Runnable } from '../support/in-process.js';

const hexOf = (path: readonly string[], own?: string): string => Buffer.from(storedKey(path, own)).toString('hex');
const lineAt = (i: number, value: object = userAt(i)): string => `${JSON.stringify({ key: keyAt(i), value })}\n`;

function expectFailure({ status, stderr }: Answer, expected: number, text: string): void {
  expect([status, stderr.replace(/\s+/g, ' ')]).toEqual([expected, expect.stringContaining(text)]);
}

/** Creates the defined collection users, with two indexes and three rows. */
async function shop(shape: Shape) {
  const { home, target, program } = await commandTarget(shape);
  await program(async (db) => {
    const users = await defineUsers(db);
    await users.index('email', EMAIL);
    await users.index('city', CITY);
    await putUsers(users, 3);
  });
  const raw = (command: Runnable, line: string, ...more: string[]): Promise<Answer> =>
    runInProcess(command, [...line.split(' ').filter(Boolean), ...more, ...target]);
  const run = (command: Runnable, line: string, ...more: string[]): Promise<Answer> =>
    raw(command, line, ...more, '--collection', 'users');
  const out = async (command: Runnable, line: string, ...more: string[]): Promise<string> => {
    const { status, stdout, stderr } = await run(command, line, ...more);
    expect(status, stderr).toBe(0);
    return stdout;
  };
  const verify = (): Promise<void> => program(async (db) => expectIndexesToMatch(await defineUsers(db)));
  return { home, target, program, raw, run, out, verify };
}

describe.each<Shape>(['a workdir', 'a workdir with a member', 'a cluster'])('on %s', (shape) => {
  it('put, del and the shell maintain the indexes', async () => {
    const { run, out, verify } = await shop(shape);
    const ada = '{"email":"ada@x","id":12345678901234567890}';
    await out(Put, `ada ${ada} --ttl 1h`);
    expect(await out(Get, 'ada')).toBe(`${ada}\n`);
    expect((await out(IndexGet, 'email ada@x')).split(/\texpires /)).toEqual([`ada\t${ada}`, expect.any(String)]);
    expectFailure(await run(Put, 'bob {"email":"ada@x"}'), 9, 'key ada has the same email');
    expectFailure(await run(Put, 'bob {"email":[]}'), 1, 'the field "email"');
    await out(Del, 'u0000');
    const script = (...lines: string[]): string[] => lines.flatMap((line) => ['-e', line]);
    const moved = ['begin', 'del u0001', 'put bob {"email":"1@x"}', 'get bob'];
    expect(await out(Shell, '', ...script(...moved, 'rollback', 'count'))).toBe('{"email":"1@x"}\n3\n');
    await out(Shell, '', ...script(...moved, 'commit', 'put eve {}', 'del ada'));
    for (const first of [[], ['begin']]) {
      expectFailure(await run(Shell, '', ...script(...first, 'put x {"email":"1@x"}')), 9, 'bob');
    }
    await out(Del, '--prefix u --yes');
    expect(await run(Scan, '')).toEqual({
      status: 0,
      stdout: 'bob\t{"email":"1@x"}\neve\t{}\n',
      stderr: '',
    });
    await verify();
  });

  it('an import stops at a duplicate, and resumes there', async () => {
    const { home, run, out, verify } = await shop(shape);
    const file = join(home, 'users.jsonl');
    const lines = Array.from({ length: 20 }, (_, i) => lineAt(i + 3));
    writeFileSync(
      file,
      lines
        .with(11, lineAt(14, userAt(4)))
        .with(15, 'no row\n')
        .join(''),
    );
    expectFailure(await run(Import, '', file), 9, `Cannot import line 12 of ${file}: cannot add`);
    expect(await out(Count, '')).toBe('14\n');
    writeFileSync(file, lines.join(''));
    expectFailure(await run(Import, '', file), 0, 'resuming after line 11');
    expect(await out(Count, '')).toBe('23\n');
    await verify();
  });

  it('an import that is killed after its rows does not write them again', async () => {
    const { home, run, out, verify } = await shop(shape);
    const file = join(home, 'users.jsonl');
    // The address of the first line belongs to another row at the end.
    writeFileSync(file, lineAt(3, userAt(7)) + lineAt(3) + lineAt(4, userAt(7)));
    onTestFinished(
      wrapMethod(ImportWriter.prototype, 'writeRows', async function (original, ...args) {
        const refusals = await original.apply(this, args);
        if (args[0].length > 0 && refusals.size === 0) throw new NokvError('NOKV_IO', 'killed');
        return refusals;
      }),
    );
    expect((await run(Import, '--allow repeated-keys', file)).stderr).toContain('killed');
    expect(JSON.parse(await out(Import, '--allow repeated-keys --json', file))).toMatchObject({
      data: { continued_from: { line: 3 }, total: { rows: 3, bad_lines: 0 } },
    });
    await verify();
  });

  it('check finds a raw write, and rebuild repairs the indexes', async () => {
    const { program, raw, run, out, verify } = await shop(shape);
    expect((await raw(IndexCheck, '')).stdout).toMatch(/^users +email +ready +3 +3 +0 +0$/m);
    await program((db) => db.put(storedKey(['users', '\0r'], 'x'), '{"email":"0@x"}', { keyEncoding: 'stored' }));
    const checked = await run(IndexCheck, '');
    expectFailure(checked, 4, 'nokv index rebuild');
    expect(checked.stdout).toMatch(/^users +city +ready +4 +3 +1 +0$/m);
    const refused = await run(IndexRebuild, '');
    expectFailure(refused, 9, 'key u0000 has the same email');
    expect(refused.stdout).toBe('rebuilt city: 4 rows\n');
    expect(await out(IndexList, '')).toMatch(/^users +email +yes +rebuilding +0 +email$/m);
    expectFailure(await run(IndexGet, 'email 0@x'), 7, 'nokv index list');
    await out(Del, 'x');
    expect(await out(IndexRebuild, 'email')).toBe('rebuilt email: 3 rows\n');
    await verify();
  });
});

describe('a collection that a program defines while a command runs', () => {
  it('gets no plain row from the shell', async () => {
    const { target, program } = await shop('a workdir with a member');
    const place = { workdir: target[1], collection: ['late'], columnFamily: 'default', own: {} };
    const store = await openShellStore({ ...place, 'value-encoding': 'json' } as unknown as ShellPlace);
    onTestFinished(() => store.close());
    const [key, value] = [Buffer.from('k'), Buffer.from('{}')];
    const transaction = await store.begin();
    await transaction.put(key, value, 0);
    await program((db) => db.define('late', ENCODINGS));
    const changed = { code: 'NOKV_CHANGED' };
    await expect(store.checkWrite('put', [key], value)).rejects.toMatchObject(changed);
    await expect(transaction.commit()).rejects.toMatchObject(changed);
    await program((db) => db.define('late', ENCODINGS));
  });

  it('gets no plain row from an import', async () => {
    const { home, program, raw } = await shop('a workdir with a member');
    const file = join(home, 'late.jsonl');
    writeFileSync(file, lineAt(0));
    // The check runs when the first lines have been read.
    vi.spyOn(RowCheck.prototype, 'judge').mockImplementationOnce(async () => {
      await program((db) => db.define('late', ENCODINGS));
      return undefined;
    });
    expectFailure(await raw(Import, '--collection late --value-encoding json', file), 7, 'has just changed');
    expect((await raw(Import, '--collection late', file)).status).toBe(0);
    expect(await program(async (db) => (await db.define('late', ENCODINGS)).count())).toBe(1);
  });
});

it('watch decodes the changes of the rows, and shows no entries', async () => {
  const { program, out } = await shop('a cluster');
  const token = await program(async (db) => {
    const users = await defineUsers(db);
    const watch = users.watch();
    const first = watch.next();
    // The watch may start after any of these writes.
    for (let isSeen = false; !isSeen;) {
      isSeen = await Promise.race([first.then(() => true), users.del('u0000').then(() => false)]);
    }
    await watch.return();
    await users.put('ada', { email: 'ada@x' });
    return ((await first).value as { token: string }).token;
  });
  expect(await out(Watch, `a --limit 1 --after ${token}`)).toBe('put\tada\t{"email":"ada@x"}\n');
});

it('refuses flags that contradict the definition, and accepts those that repeat it', async () => {
  const { home, run, out } = await shop('a workdir');
  const file = join(home, 'empty.jsonl');
  writeFileSync(file, '');
  const commands = [
    [Get, 'u0000'],
    [Put, 'a {}'],
    [Del, 'a'],
    [Del, '--prefix a'],
    [Scan, ''],
    [Count, ''],
    [Shell, '-e count'],
    [Export, ''],
    [Export, '--skip-damaged'],
    [Import, file],
  ] as const;
  for (const [command, line] of commands) {
    for (const flag of ['--value-encoding bytes', '--column-family lock']) {
      expectFailure(await run(command, `${line} ${flag}`), 2, `${flag}: the collection users is`);
    }
    await out(command, `${line} --key-encoding utf8 --value-encoding json`);
  }
  expectFailure(await run(Get, 'a --key-encoding bytes'), 2, 'defined with utf8 keys');
  expectFailure(await run(Get, 'a --value-format hex'), 2, 'which are written as JSON');
  vi.stubEnv('NOKV_VALUE_ENCODING', 'msgpack');
  onTestFinished(() => void vi.unstubAllEnvs());
  expectFailure(await run(Put, 'a {}'), 2, 'unset NOKV_VALUE_ENCODING');
});

it.each<Shape>(['a workdir', 'a cluster'])('refuses the stored keys on %s', async (shape) => {
  const { program, raw, run, verify } = await shop(shape);
  const [row, stray] = [hexOf(['users', '\0r'], 'u0000'), hexOf(['users'], 'k')];
  for (const [command, line, ...more] of [
    [Put, `${row} {}`],
    [Put, `${stray} {}`],
    [Del, row],
    [Del, `--yes --prefix ${hexOf(['users', '\0i1'])}`],
    [Del, `--yes --prefix ${hexOf(['users', '\0z'])}`],
    [Shell, '', '-e', 'begin', '-e', `del ${row}`],
  ] as const) {
    expectFailure(await raw(command, `${line} --key-format hex`, ...more), 2, 'would bypass');
  }
  expect((await raw(Put, `${hexOf(['other', '\0r'], 'k')} v --key-format hex`)).status).toBe(0);
  await program((db) => db.put(storedKey(['users'], 'k'), 'v', { keyEncoding: 'stored' }));
  expectFailure(await run(IndexCheck, ''), 4, `--prefix ${hexOf(['users'])} --key-format hex`);
  expect((await raw(Del, `--yes --prefix ${hexOf(['users'])} --key-format hex`)).status).toBe(0);
  for (const prefix of ['ff', `${hexOf(['users']).slice(0, -2)}fe`]) {
    expectFailure(await raw(Del, `--yes --prefix ${prefix} --key-format hex`), 2, '--with-collections');
  }
  const inFamily = '--key-format hex --column-family write';
  expect((await raw(Put, `${hexOf(['other'], 'k')} v ${inFamily}`)).status).toBe(0);
  expectFailure(await raw(Del, `--yes --prefix ff ${inFamily}`), 2, 'covers the collection other');
  expect((await raw(Del, `--yes --prefix ${hexOf(['other'])} ${inFamily}`)).status).toBe(0);
  await verify();
  expectFailure(await raw(Del, '--yes --prefix ffff --key-format hex --with-collections'), 0, 'collection users, with');
  expect((await raw(Count, '')).stdout).toBe('0\n');
});

it('exports and imports with the stored encodings, also CSV with tuples as keys', async () => {
  const { home, program, raw } = await shop('a workdir');
  await program(async (db) => {
    for (const name of ['orders', 'copy']) {
      const rows = await db.define(name, { keyEncoding: 'ordered', valueEncoding: 'msgpack' });
      await rows.index('n', { fields: ['n'] });
    }
  });
  const [csv, file] = [join(home, 'orders.csv'), join(home, 'orders.jsonl')];
  writeFileSync(csv, 'user,n\nada,2\nbob,1\n');
  await raw(Import, `${csv} --collection orders --key-column user --key-column n --column-type n=number`);
  expect((await raw(Export, `--collection orders --out ${file}`)).stderr).not.toContain('warning');
  await raw(Import, `${file} --collection copy`);
  await raw(Del, '--collection copy --prefix ["eve"] --yes');
  const keys = async (): Promise<string> => (await raw(IndexGet, 'n --collection copy --keys-only')).stdout;
  expect(await keys()).toBe('["bob",1]\n["ada",2]\n');
  await raw(Del, '--collection copy --prefix ["bob"] --yes');
  expect(await keys()).toBe('["ada",2]\n');
  const salvaged = await raw(Export, '--collection copy --skip-damaged');
  expect(salvaged.stdout).toBe('{"key":["ada",2],"value":{"user":"ada","n":2}}\n');
  expectFailure(await raw(Count, '--value-encoding json'), 0, 'collections copy, orders, users;');
});

it('an import with --skip-bad names the duplicates, and does not miss them when it resumes', async () => {
  const { home, run, out, verify } = await shop('a workdir');
  const file = join(home, 'users.csv');
  const csv = 'id,email\na,a@x\nb,a@x\nc,0@x\nd,d@x\n';
  const line = `${file} --key-column id --skip-bad`;
  writeFileSync(file, csv);
  // The run fails after its rows are written, so it keeps its checkpoint.
  vi.spyOn(ImportPositionStore.prototype, 'clear').mockImplementationOnce(() => {
    throw new NokvError('NOKV_INVALID', 'stopped');
  });
  const first = await run(Import, line);
  expectFailure(first, 2, 'left out line 3: cannot add key b to the unique index "email"');
  writeFileSync(file, `${csv}e,e@x\n`);
  expect(JSON.parse(await out(Import, `${line} --json`))).toMatchObject({
    data: { rows: 1, total: { rows: 3, bad_lines: 2 } },
  });
  await verify();
});

it('an import refuses a column that is named like the path of an index', async () => {
  const { home, run, out } = await shop('a workdir');
  const file = join(home, 'users.csv');
  writeFileSync(file, 'id,address.city\na,Rome\nb,Oslo\n');
  expectFailure(await run(Import, '--key-column id --allow new-fields', file), 2, 'top-level field with dots');
  await out(Import, '--key-column id --merge --allow new-rows', file);
  expect(await out(IndexGet, 'city Rome --keys-only')).toBe('a\n');
});

it('reads beside a program that holds the workdir', async () => {
  const { program, raw, run, out } = await shop('a workdir');
  await program(async (db) => {
    await putUsers(await defineUsers(db), 300);
    await db.collection('plain').put('k', 'v');
    const keys = async (line: string): Promise<string[]> =>
      (await out(IndexGet, `${line} --keys-only`)).split('\n').filter(Boolean);
    expect(await keys('email')).toHaveLength(300);
    expect(await keys('city c1 --reverse --limit 2')).toEqual(['u0298', 'u0295']);
    expect(await keys('city --from ["c2",5] --to ["c2",11]')).toEqual(['u0005', 'u0008']);
    expect(await keys('city --from c2')).toHaveLength(100);
    expect(await keys('city c1 --from ["c1",295]')).toEqual(['u0295', 'u0298']);
    expect(await keys('city --from ["c1",295] --to []')).toHaveLength(102);
    expectFailure(await run(IndexGet, 'city --from ["c1",295]'), 2, '--from has several values');
    expectFailure(await run(IndexGet, 'city --from ["c1",295]'), 2, "add --to '[]'");
    expectFailure(await run(IndexGet, 'city --to ["c1",295]'), 2, "add --from '[]'");
    expectFailure(await run(IndexGet, 'city c1 --from 295'), 2, '--from must begin with the given values');
    expectFailure(await run(IndexGet, 'city --to 7'), 2, 'holds only other types');
    expectFailure(await run(IndexGet, 'city --to 7'), 2, '{"$date":');
    expect(await keys('city nowhere')).toEqual([]);
    expect(await out(IndexGet, 'city c0 0 --json')).toBe(`${lineAt(0)}{"end":true,"rows":1}\n`);
    expectFailure(await run(IndexGet, 'city c0 "0"'), 3, 'no row has this address.city and joined');
    expectFailure(await run(IndexGet, 'email a b'), 2, 'more values than fields');
    expectFailure(await run(IndexGet, 'email {}'), 2, 'is an array or an object');
    expectFailure(await run(IndexGet, 'name'), 3, 'nokv index list');
    expectFailure(await raw(IndexList, '--collection plain'), 3, 'plain is not defined');
    expect(await out(Shell, '', '-e', 'begin', '-e', 'count', '-e', 'rollback')).toBe('300\n');
    expect(JSON.parse(await out(IndexCheck, '--json'))).toMatchObject({
      data: { collections: [{ collection: ['users'], consistent: true, rows: 300 }] },
    });
    expect((await raw(Collections, '')).stdout).toBe('plain\nusers  (defined)\n');
    expect((await raw(Collections, '--json')).stdout).toContain(
      '{"collection":["plain"]}\n{"collection":["users"],"defined":true}\n',
    );
    await markForRebuild(db, [{ start: new Uint8Array(0), end: undefined }]);
    expectFailure(await run(IndexGet, 'email 0@x'), 4, 'nokv index rebuild');
  });
});

it('takes a collection for plain only if its definition is absent or denied', async () => {
  const flags = { collection: ['users'] };
  const failing = (code: 'NOKV_DENIED' | 'NOKV_TIMEOUT') => ({
    get: () => Promise.reject(new NokvError(code, 'Cannot read')),
  });
  const denied = await withDefinition(failing('NOKV_DENIED'), flags);
  expect(denied).toEqual({ ...flags, isDefinitionDenied: true });
  // Each further read would be another line in the audit log.
  expect(await withDefinition(failing('NOKV_TIMEOUT'), denied)).toBe(denied);
  await plainCheckOf(failing('NOKV_TIMEOUT'), denied)();
  await expect(withDefinition(failing('NOKV_TIMEOUT'), flags)).rejects.toThrow('Cannot read');
});

it('says that access is denied if a filter or an index needs a definition that the user may not read', async () => {
  const { raw } = await shop('a workdir');
  for (const [command, line] of [
    [Scan, '--where city=London'],
    [Count, '--where age>3'],
    [Shell, '--read-only -e indexes'],
  ] as const) {
    const get = vi.spyOn(DbRows.prototype, 'get');
    get.mockRejectedValueOnce(new NokvError('NOKV_DENIED', 'Permission denied'));
    const { stderr } = await raw(command, `${line} --collection users`);
    expect(stderr).toMatch(/collection users is denied \[NOKV_DENIED].*nokv role grant/s);
  }
});

it('writes to a collection whose definition the user may not read only with --assume-plain', async () => {
  const { home, raw } = await shop('a workdir');
  const file = join(home, 'plain.jsonl');
  writeFileSync(file, '{"key":"k","value":"v"}\n');
  const stored = async () => (await raw(Export, '')).stdout;
  const denied = async (command: Runnable, line: string, ...words: string[]) => {
    const get = vi.spyOn(DbRows.prototype, 'get');
    get.mockRejectedValueOnce(new NokvError('NOKV_DENIED', 'Permission denied'));
    return raw(command, `${line} --key-encoding bytes --value-encoding bytes`, ...words);
  };
  for (const [command, line, ...words] of [
    [Import, file],
    [Del, 'k'],
    [Put, 'k v'],
    [Del, '--prefix k --yes'],
    [Shell, '', '-e', 'put k v'],
    [Shell, '', '-e', 'begin', '-e', 'del k', '-e', 'commit'],
  ] as const) {
    const before = await stored();
    const refused = await denied(command, `${line} --collection users`, ...words);
    expectFailure(refused, 10, 'access to the definition of the collection users is denied');
    expectFailure(refused, 10, '--assume-plain');
    expect(await stored()).toBe(before);
    const stated = await denied(command, `${line} --collection plain --assume-plain`, ...words);
    expect([stated.status, stated.stderr]).toEqual([0, expect.not.stringContaining('warning')]);
  }
  expect((await denied(Shell, '--collection plain -e count')).status).toBe(0);
});
