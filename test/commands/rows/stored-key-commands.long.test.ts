/** The commands that work on stored keys maintain the indexes of defined collections, or mark them for a rebuild. */

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import BackupCreate from '../../../src/commands/backup/create.js';
import BackupRestore from '../../../src/commands/backup/restore.js';
import Export from '../../../src/commands/export.js';
import Import from '../../../src/commands/import.js';
import Repair from '../../../src/commands/repair.js';
import SstExport from '../../../src/commands/sst/export.js';
import SstIngest from '../../../src/commands/sst/ingest.js';
import Undo from '../../../src/commands/undo.js';
import { Db as EngineDb } from '../../../src/engine/db.js';
import { open, openTableWriter } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import { IngestMarks } from '../../../src/library/embedded/ingest/mark-ingested.js';
import { openWorkdir } from '../../../src/library/embedded/open-workdir.js';
import type { Database } from '../../../src/library/types/database.js';
import { importLines } from '../../../src/tools/import/import.js';
import { DefinedImport } from '../../../src/tools/import/stored-key-import.js';
import { openRowsToWrite, type RowPlace } from '../../../src/tools/row-store/open-rows.js';
import type { RowStore } from '../../../src/tools/row-store/row-store.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import {
  aliasedUserAt as userAt,
  ALIASES,
  CITY,
  defineUsers,
  EMAIL,
  ENCODINGS,
  expectIndexesToMatch,
  keyAt,
  putUsers,
  storedKey,
  type Users,
} from '../../library/indexes/fixture.js';
import { startThreeStores } from '../../server/loopback-stores.js';
import { text } from '../../support/utf8.js';
import { runInProcess as run } from '../support/in-process.js';

afterEach(() => void vi.unstubAllEnvs());

const REBUILD = 'nokv index rebuild --collection users';

async function using<T>(workdir: string, work: (db: Database) => Promise<T>): Promise<T> {
  const db = await open(workdir);
  return work(db).finally(() => db.close());
}

const withUsers = <T>(workdir: string, work: (users: Users) => Promise<T>): Promise<T> =>
  using(workdir, async (db) => work(await defineUsers(db)));

async function fill(users: Users, count: number): Promise<void> {
  await users.index('email', EMAIL);
  await users.index('city', CITY);
  await users.index('aliases', ALIASES);
  await putUsers(users, count, userAt);
}

async function expectRows(users: Users, count: number): Promise<void> {
  await expectIndexesToMatch(users);
  const numbers = Array.from({ length: count }, (_, i) => i);
  expect(await users.getMany(numbers.map(keyAt))).toEqual(numbers.map(userAt));
}

async function expectMarks(users: Users): Promise<void> {
  expect((await users.indexes()).map(({ state }) => state)).toEqual(['stale', 'stale', 'stale']);
  await users.rebuild();
  await expectIndexesToMatch(users);
}

/** Creates a database with `count` users, and its export. */
async function stage(count = 10) {
  const home = temporaryDirectory();
  const [source, target, file] = [join(home, 'source'), join(home, 'target'), join(home, 'all.jsonl')];
  await withUsers(source, async (users) => {
    await fill(users, count);
    await users.put(keyAt(2), userAt(2), { ttlMs: 3_600_000 });
  });
  await run(Export, ['--workdir', source, '--out', file]);
  return { home, source, target, file, lines: readFileSync(file, 'utf8').split(/(?<=\n)/) };
}

/** Imports one line in each batch. `change` may replace methods of the store. */
async function importSlowly(workdir: string, lines: readonly string[], change?: (store: RowStore) => void) {
  const store = await openRowsToWrite({ workdir } as RowPlace, undefined);
  change?.(store);
  const fail = (what: unknown): never => expect.fail(JSON.stringify(what));
  const common = { source: 'lines', isSkippingBad: false };
  const openPlace = () => store.openPlace!();
  const defined = new DefinedImport({
    ...common,
    openPlace,
    onLeftOut: fail,
    onMarked: fail,
    onWarning: fail,
  });
  const input = ReadableStream.from(lines.map((line) => Buffer.from(line)));
  const options = {
    columnFamily: 'default',
    isRestart: false,
    batchBytes: 1,
    nowMs: Date.now,
  } as const;
  return importLines(store, input, { ...common, ...options, defined }).finally(() => store.close());
}

describe('an import of a whole database', () => {
  it('stores the definition only after all batches, also when it resumes', async () => {
    const { target, lines } = await stage();
    let batches = 0;
    // The last row fails, while the batch of the definition is already under way.
    const failing = (store: RowStore): void => {
      const batch = store.batch.bind(store);
      store.batch = (...args) => (batches++ === lines.length - 1 ? Promise.reject(new Error('full')) : batch(...args));
    };
    await expect(importSlowly(target, lines, failing)).rejects.toThrow('full');
    await expect(using(target, defineUsers)).rejects.toThrow('no definition');
    await expect(importSlowly(target, [...lines, 'bad\n'])).rejects.toThrow('Cannot import line');
    await expect(using(target, defineUsers)).rejects.toThrow('no definition');
    expect((await importSlowly(target, lines)).from.line).toBe(lines.length);
    await withUsers(target, (users) => expectRows(users, 10));
  });

  it('marks the indexes of a source that lacks an entry', async () => {
    const { home, target, lines } = await stage();
    writeFileSync(join(home, 'cut.jsonl'), lines.slice(1).join(''));
    const answer = await run(Import, [join(home, 'cut.jsonl'), '--workdir', target]);
    expect(answer).toMatchObject({
      status: 0,
      stderr: expect.stringContaining(REBUILD) as unknown,
    });
    await withUsers(target, expectMarks);
  });

  it.each(['', '--allow=repeated-keys'])('refuses a file that ends before a definition, with "%s"', async (flag) => {
    const { home, target, lines } = await stage();
    const cut = join(home, 'cut.jsonl');
    for (const end of ['', lines.at(-1)?.slice(0, 9), `{"end":true,"rows":${lines.length}}\n`]) {
      writeFileSync(cut, `${lines.slice(0, -1).join('')}${end}`);
      const { status, stderr } = await run(Import, [cut, '--workdir', target, flag].filter(Boolean));
      expect([status, stderr]).toEqual([2, expect.stringMatching(/lacks the definition[^]*Nothing was written/)]);
      expect((await run(Export, ['--workdir', target])).stdout).toBe('');
    }
  });

  it('fails for a pipe that ends before a definition, and resumes with the whole export', async () => {
    const { target, lines } = await stage();
    const piped = (some: readonly string[]) => {
      const stdin = Readable.from([Buffer.from(some.join(''))]);
      vi.spyOn(process as { stdin: Readable }, 'stdin', 'get').mockReturnValue(stdin);
      return run(Import, ['-', '--workdir', target]);
    };
    const { status, stderr } = await piped(lines.slice(0, -2));
    expect([status, stderr]).toEqual([2, expect.stringMatching(/lacks the definition[^]*--skip-bad/)]);
    expect((await piped(lines)).status).toBe(0);
    await withUsers(target, (users) => expectRows(users, 10));
  });

  it.each(['a checksum', 'a last line', '--skip-bad'])(
    'takes a range without the definition, given %s',
    async (proof) => {
      const { home, source, target, lines } = await stage();
      const [first, rest] = [join(home, 'first.jsonl'), join(home, 'rest.jsonl')];
      const range = ['--workdir', source, '--limit', String(lines.length - 2)];
      if (proof === 'a checksum') await run(Export, [...range, '--out', first]);
      else writeFileSync(first, (await run(Export, proof === 'a last line' ? [...range, '--json'] : range)).stdout);
      const flags = proof === '--skip-bad' ? [proof] : [];
      expect((await run(Import, [first, '--workdir', target, ...flags])).status).toBe(0);
      writeFileSync(rest, lines.slice(-2).join(''));
      expect((await run(Import, [rest, '--workdir', target])).status).toBe(0);
      // The target has the definition now, so the range needs no proof.
      writeFileSync(rest, lines.slice(0, -1).join(''));
      expect((await run(Import, [rest, '--workdir', target])).status).toBe(0);
      await withUsers(target, (users) => expectRows(users, 10));
    },
  );

  it('rotates and shifts claims across batches and an interruption', async () => {
    const { target, lines } = await stage();
    await withUsers(target, async (users) => {
      await fill(users, 0);
      // The first five rows form a cycle, and the others a chain.
      for (const [i, email] of [4, 0, 1, 2, 3, 99, 5, 6, 7, 8].entries()) await users.put(keyAt(i), userAt(email));
    });
    await expect(importSlowly(target, [...lines.slice(0, -3), 'bad\n'])).rejects.toThrow('Cannot import line');
    await withUsers(target, expectIndexesToMatch);
    await importSlowly(target, lines);
    await withUsers(target, async (users) => {
      await expectRows(users, 10);
      expect((await users.getEntry(keyAt(2)))?.expiresAt).toBeGreaterThan(0);
    });
  });

  it("lists duplicates, and keeps the target's indexes", async () => {
    const { target, file } = await stage();
    await withUsers(target, async (users) => {
      await users.index('email', EMAIL);
      await users.put('other', userAt(9));
    });
    const { status, stdout, stderr } = await run(Import, [file, '--workdir', target, '--json']);
    expect(status).not.toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({
      error: { code: 'NOKV_DUPLICATE' },
      data: { bad_lines: 1 },
    });
    expect(stderr).toMatch(/left out line \d+: .*u0009.*other/);
    expect(stderr).toContain('the index "city" of the source is not imported');
    expect((await run(Import, [file, '--workdir', target, '--skip-bad'])).status).toBe(0);
    await withUsers(target, (users) => expectRows(users, 9));
  });

  it('refuses other encodings, and plain rows of a defined name', async () => {
    const { home, target, file } = await stage();
    const count = () =>
      using(target, async (db) => (await db.define('users', { ...ENCODINGS, valueEncoding: 'msgpack' })).count());
    await count();
    expect((await run(Import, [file, '--workdir', target])).stderr).toContain('has other encodings');
    await using(join(home, 'plain'), (db) => db.collection('users').put('k', '{}'));
    await run(Export, ['--workdir', join(home, 'plain'), '--out', `${file}2`]);
    expect((await run(Import, [`${file}2`, '--workdir', target])).stderr).toContain('is plain in the source');
    expect(await count()).toBe(0);
  });
});

async function tablesOf(workdir: string, out: string): Promise<string[]> {
  await run(SstExport, ['--workdir', workdir, '--out', out]);
  return readdirSync(out)
    .filter((name) => name.endsWith('.sst'))
    .map((name) => join(out, name));
}

/** Ends the next ingest before its second mark, as a kill would. */
function killAfterIngest(): void {
  vi.spyOn(IngestMarks.prototype, 'after').mockImplementation((ingest) =>
    ingest.then(() => Promise.reject(new Error('killed'))),
  );
}

describe('an ingest', () => {
  it('stores the definition of a table with marks, and a rebuild avoids the ids that it does not know', async () => {
    const { home, source, target } = await stage();
    const tables = await tablesOf(source, join(home, 'tables'));
    await withUsers(target, async (users) => {
      await users.index('joined', { fields: ['joined'] });
      await fill(users, 12);
    });
    killAfterIngest();
    await run(SstIngest, [...tables, '--workdir', target]);
    await withUsers(target, expectMarks);
  });

  it('keeps the deletes and expiry times of a table with a definition, and moves the original', async () => {
    const { home, source, target } = await stage();
    const key = storedKey(['users', '\0z'], 'def');
    const definition = await using(source, async (db) => (await db.get(key)) as Uint8Array);
    const writer = openTableWriter(join(home, 'tables'));
    const expiresAt = Date.now() + 3_600_000;
    writer.deleteRange('a', 'c');
    writer.put('b', 'new', { expiresAt });
    writer.del('d');
    writer.put(key, definition);
    const file = (await writer.finish())[0]?.file as string;
    await using(target, (db) => db.batch(['a', 'b', 'd', 'e'].map((one) => ({ type: 'put', key: one, value: 'old' }))));
    // The marked copy belongs in the workdir, where it is encrypted like the other files.
    vi.stubEnv('TMPDIR', join(home, 'missing'));
    const { stdout } = await run(SstIngest, [file, '--workdir', target, '--move', '--json']);
    expect(JSON.parse(stdout)).toMatchObject({
      data: { tables: [{ file, entries: 3, range_deletes: 1 }], left_behind: [] },
    });
    expect([existsSync(file), readdirSync(target).filter((name) => name.startsWith('staged-'))]).toEqual([false, []]);
    await using(target, async (db) => {
      const values = await db.getMany(['a', 'b', 'd', 'e']);
      expect(values.map((one) => one && text(one))).toEqual([undefined, 'new', undefined, 'old']);
      expect((await db.getEntry('b'))?.expiresAt).toBe(expiresAt);
    });
  });

  it('refuses to move a table of the database itself, also if it holds a definition', async () => {
    const { home, source, target } = await stage();
    const tables = await tablesOf(source, join(home, 'tables'));
    // The engine's own ingest keeps the definition unmarked, so the command would replace its table by a copy.
    const db = await openWorkdir(target, undefined);
    await db.ingest(tables).finally(() => db.close());
    const own = readdirSync(target)
      .filter((name) => name.endsWith('.sst'))
      .map((name) => join(target, name));
    const { stderr } = await run(SstIngest, [...own, '--workdir', target, '--move']);
    expect(own.filter((file) => !existsSync(file))).toEqual([]);
    expect(stderr).toContain('it is a table of this database');
    await withUsers(target, (users) => expectRows(users, 10));
  });

  it('marks before it writes, and again when it has replaced the definition by an older one', async () => {
    const { home, source, target } = await stage();
    const tables = await tablesOf(source, join(home, 'tables'));
    await withUsers(target, (users) => fill(users, 12));
    let definition = '';
    vi.spyOn(EngineDb.prototype, 'ingest').mockImplementation(function (this: EngineDb) {
      definition = Buffer.from([...this.scan()].at(-1)?.value ?? []).toString();
      return Promise.reject(new Error('killed'));
    });
    await run(SstIngest, [...tables, '--workdir', target]);
    expect(definition).toContain('stale');
    await withUsers(target, expectMarks);
    expect((await run(SstIngest, [...tables, '--workdir', target])).stderr).toContain(REBUILD);
    await withUsers(target, async (users) => {
      await users.put(keyAt(11), { email: 'changed' });
      await expectMarks(users);
    });
  });

  it('does not mark a collection that only lies between its keys', async () => {
    const { home, source, target } = await stage();
    await using(target, async (db) => {
      for (const name of ['a', 'z']) await db.collection(name).put('k', 'v');
    });
    const answer = await run(SstIngest, [...(await tablesOf(target, join(home, 'tables'))), '--workdir', source]);
    expect(answer.status).toBe(0);
    await withUsers(source, (users) => expectRows(users, 10));
  });
});

it('a repair marks the indexes only if it has lost keys', async () => {
  const { home, source, target } = await stage(600);
  const db = await open(source);
  await db.flush().finally(() => db.close());
  expect(await run(Repair, ['--workdir', source, '--out', join(home, 'whole')])).toMatchObject({
    status: 0,
    stderr: '',
  });
  await withUsers(join(home, 'whole'), (users) => expectRows(users, 600));
  const table = join(source, readdirSync(source).find((name) => name.endsWith('.sst')) ?? '');
  const bytes = readFileSync(table);
  writeFileSync(table, bytes.fill(0x55, 100, 110));
  expect((await run(Repair, ['--workdir', source, '--out', target])).stderr).toContain(REBUILD);
  await withUsers(target, expectMarks);
});

it('a repair names a collection that has lost its definition, which an import puts back', async () => {
  const { home, source, target } = await stage();
  const key = storedKey(['users', '\0z'], 'def');
  const tablesIn = (): string[] => readdirSync(source).filter((name) => name.endsWith('.sst'));
  const db = await open(source);
  await db.flush();
  const before = tablesIn();
  await db.put(key, db.get(key) as Uint8Array, { keyEncoding: 'stored' });
  await db.flush().finally(() => db.close());
  const table = join(source, tablesIn().find((name) => !before.includes(name)) ?? '');
  writeFileSync(table, readFileSync(table).fill(0x55, 20, 30));
  const { stderr } = await run(Repair, ['--workdir', source, '--out', target]);
  expect(stderr).toContain('the collection users has no readable definition');
  await expect(using(target, defineUsers)).rejects.toThrow('no definition');

  // The new definition has no indexes, so it does not know the ids of the entries that are left.
  const [empty, file] = [join(home, 'empty'), join(home, 'definition.jsonl')];
  await withUsers(empty, () => Promise.resolve());
  await run(Export, ['--workdir', empty, '--out', file]);
  expect((await run(Import, [file, '--workdir', target])).status).toBe(0);
  await withUsers(target, async (users) => {
    await users.index('city', CITY);
    await expectRows(users, 10);
  });
});

it('a backup is restored into both shapes, and a cluster takes an undo, an import and an ingest', async () => {
  const { home, source, target, file } = await stage();
  const backups = join(home, 'backups');
  expect((await run(BackupCreate, ['--workdir', source, '--to', backups])).status).toBe(0);
  expect((await run(BackupRestore, ['--from', backups, '--to', target])).status).toBe(0);
  await withUsers(target, (users) => expectRows(users, 10));

  const { addresses } = await startThreeStores();
  const at = ['--cluster', addresses.join(',')];
  expect(await run(BackupRestore, ['--from', backups, '--staging-dir', home, ...at])).toMatchObject({ status: 0 });
  const client = await connect(addresses);
  onTestFinished(() => client.close());
  const users = await defineUsers(client);
  await expectRows(users, 10);

  await users.batch([8, 9].map((i) => ({ type: 'del', key: keyAt(i) })));
  await users.put('other', userAt(9));
  const undone = await run(Undo, [
    '--collection',
    'users',
    '--prefix',
    'u',
    '--from',
    backups,
    '--staging-dir',
    home,
    '--trust-backup',
    '--yes',
    ...at,
  ]);
  expect(undone.stdout).toMatch(
    /^left alone, duplicate: u0009 \(.*\)\nrestored 1 key, deleted 0, left 1 alone; 10 examined\n$/,
  );
  await users.del('other');
  expect(await run(Import, [file, ...at])).toMatchObject({ status: 0 });
  await expectRows(users, 10);

  killAfterIngest();
  expect((await run(SstIngest, [...(await tablesOf(source, join(home, 'tables'))), ...at])).stderr).toContain(REBUILD);
  await expectMarks(users);
});

it('an ingest into a cluster refuses a misplaced row, and keeps an upgrade out', async () => {
  const home = temporaryDirectory();
  const { addresses } = await startThreeStores();
  const client = await connect(addresses);
  onTestFinished(() => client.close());
  const ingest = async (email: string) => {
    const writer = openTableWriter(join(home, email));
    writer.put(storedKey(['users', '\0r'], 'a'), JSON.stringify({ email }));
    return run(SstIngest, [...(await writer.finish()).map(({ file }) => file), '--cluster', addresses.join(',')]);
  };
  const users = await defineUsers(client, { key: 'email' });
  const byEmail = await users.index('email', EMAIL);
  expect(await ingest('b')).toMatchObject({ status: 2, stderr: expect.stringContaining('does not match') as string });
  expect([await users.count(), await byEmail.get(['b'])]).toEqual([0, undefined]);

  const upgrade = () => defineUsers(client, { version: 2, upgrade: { 2: (row: object) => ({ ...row, joined: 2 }) } });
  const spy = vi.spyOn(IngestMarks.prototype, 'before');
  spy.mockImplementation(async function (this: IngestMarks, ...args) {
    spy.mockRestore();
    await this.before(...args);
    await expect(upgrade()).rejects.toThrow('an ingest into it has not finished');
  });
  expect(await ingest('a')).toMatchObject({ status: 0 });
  expect(await (await upgrade()).get('a')).toEqual({ email: 'a', joined: 2 });
});

describe('an import of a defined collection beside plain rows of the same name', () => {
  const plainOf = (db: Database) => db.collection('users', ENCODINGS);

  it('stops before it writes a key of that collection', async () => {
    const { target, lines } = await stage(3);
    await using(target, (db) => plainOf(db).put('own', {}));
    await expect(importSlowly(target, lines)).rejects.toThrow('plain in the target');
    expect(await using(target, async (db) => (await defineUsers(db, { adopt: true })).count())).toBe(1);
  });

  it('copies a source that has both, and warns', async () => {
    const { home, source, target } = await stage(3);
    const [file, stray] = [join(home, 'strays.jsonl'), storedKey(['users'], 'stray')];
    await using(source, (db) => db.put(stray, '{}', { keyEncoding: 'stored' }));
    await run(Export, ['--workdir', source, '--out', file]);
    expect((await run(Import, [file, '--workdir', target])).stderr).toContain('stray rows');
    await using(target, async (db) => {
      expect(db.has(stray)).toBe(true);
      await db.del(stray, { keyEncoding: 'stored' });
    });
    await withUsers(target, (users) => expectRows(users, 3));
  });

  it('withholds the definition if the rows have appeared since its start', async () => {
    const { target, lines } = await stage(3);
    await expect(importSlowly(target, lines.slice(0, 3))).rejects.toThrow();
    await using(target, (db) => plainOf(db).put('own', {}));
    await expect(importSlowly(target, lines)).rejects.toThrow('Cannot import the definition');
    await using(target, (db) => plainOf(db).del('own'));
    await importSlowly(target, lines);
    await withUsers(target, (users) => expectRows(users, 3));
  });
});
