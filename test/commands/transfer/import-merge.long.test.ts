/** `nokv import --collection` with --merge, --update-only, --dry-run and --omit-empty, in every shape. */

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import Import from '../../../src/commands/import.js';
import { CollectionKeys } from '../../../src/library/indexes/collection-keys.js';
import type { Database } from '../../../src/library/types/database.js';
import { wrapMethod } from '../../support/patch.js';
import { commandTarget, type Shape } from '../support/command-target.js';
import { runInProcess } from '../support/in-process.js';

type Row = Record<string, unknown>;

const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'msgpack' } as const;
const KEPT = { hash: new Uint8Array([1]), at: new Date(5), roles: new Set(['a']), count: 7n };
const userOf = (id: string): Row => ({ id, name: 'Old', email: `${id}@x`, ...KEPT });
const EXPIRES_AT = Date.UTC(2100, 0);

/** Creates the collection users with three rows, of which the first expires. A defined one has a unique index. */
async function shop(shape: Shape, isDefined: boolean) {
  const { home, target, program } = await commandTarget(shape);
  const usersOf = async (db: Database) =>
    isDefined ? db.define<string, Row>('users', ENCODINGS) : db.collection<string, Row>('users', ENCODINGS);
  const withUsers = <T>(work: (users: Awaited<ReturnType<typeof usersOf>>) => Promise<T>): Promise<T> =>
    program(async (db) => work(await usersOf(db)));
  await withUsers(async (users) => {
    if ('index' in users) await users.index('email', { fields: ['email'], unique: true });
    await users.put('a', userOf('a'), { expiresAt: EXPIRES_AT });
    for (const id of ['b', 'c']) await users.put(id, userOf(id));
  });
  const run = async (lines: readonly string[], flags: string) => {
    const file = join(home, 'rows');
    writeFileSync(file, `${lines.join('\n')}\n`);
    const all = `--collection users --key-encoding utf8 --value-encoding msgpack --key-column id ${flags}`;
    const answer = await runInProcess(Import, [file, ...all.trim().split(' '), ...target]);
    const messages = answer.stderr.replace(/^(Checking|Importing): .*\n/gm, '');
    return { ...answer, stderr: messages.replace(/\s+/g, ' ') };
  };
  const rows = (): Promise<Record<string, Row>> =>
    withUsers(async (users) => {
      if ('check' in users) expect(await users.check()).toMatchObject({ isConsistent: true });
      return Object.fromEntries((await users.scan().take(1000)).map(({ key, value }) => [key, value]));
    });
  return { run, rows, withUsers };
}

const SHAPES: Shape[] = ['a workdir', 'a workdir with a member', 'a cluster'];

describe.each(SHAPES.flatMap((shape) => [[shape, true] as const, [shape, false] as const]))(
  'on %s, defined: %s',
  (shape, isDefined) => {
    it('a dry run counts, and a merge keeps the other fields and the expiry', async () => {
      const { run, rows, withUsers } = await shop(shape, isDefined);
      const before = await rows();
      const lines = ['id,name,email', 'a,Ada,ada@x', 'b,,b@x', 'n,New,a@x', 'n,,n@x'];
      expect((await run(lines, '--dry-run')).stderr).toContain(
        'erase the stored fields "hash", "at", "roles", "count"',
      );
      const dry = await run(lines, '--dry-run --replace --allow repeated-keys');
      expect(dry.stdout).toBe('1 new row, 3 replaced rows (dry run, nothing was written)\n');
      const merge = '--merge --omit-empty --allow repeated-keys,new-rows';
      const merged = await run(lines, `${merge} --dry-run --json`);
      expect(JSON.parse(merged.stdout)).toMatchObject({
        data: { rows: 4, dry_run: { new_rows: 1, replaced_rows: 3 } },
      });
      expect(merged.stderr).not.toContain('erase');
      expect(await rows()).toEqual(before);

      expect((await run(lines, merge)).status).toBe(0);
      expect(await rows()).toStrictEqual({
        ...before,
        a: { ...userOf('a'), name: 'Ada', email: 'ada@x' },
        n: { id: 'n', name: 'New', email: 'n@x' },
      });
      const expiries = await withUsers(async (users) => [await users.getEntry('a'), await users.getEntry('b')]);
      expect(expiries.map((entry) => entry?.expiresAt)).toEqual([EXPIRES_AT, 0]);
    });

    it('a merge refuses a stored value without fields, unless it may skip the line', async () => {
      const { run, rows, withUsers } = await shop(shape, isDefined);
      await withUsers((users) => users.put('b', 'text' as unknown as Row));
      const lines = ['id,name', 'a,Ada', 'b,Bob', 'c,Cy'];
      for (const flags of ['--merge --dry-run', '--merge']) {
        const { status, stderr } = await run(lines, flags);
        expect([status, stderr]).toEqual([
          2,
          expect.stringMatching(/line 3 .* the stored value is not a MessagePack object/),
        ]);
      }
      const { status, stderr } = await run(lines, '--merge --skip-bad');
      expect([status, stderr]).toEqual([0, expect.stringContaining('left out line 3')]);
      expect(await rows()).toEqual({
        a: { ...userOf('a'), name: 'Ada' },
        b: 'text',
        c: { ...userOf('c'), name: 'Cy' },
      });
    });

    it('--update-only changes nested fields, and adds no row and no key column', async () => {
      const { run, rows, withUsers } = await shop(shape, isDefined);
      await withUsers((users) => users.put('b', { email: 'b@x', to: { street: 'Main', zip: 1 } }));
      const before = await rows();
      const lines = ['ID,to.zip', 'Total,9', 'b,2'];
      const flags = '--update-only';
      const stderr = 'left out line 2: there is no row with its key ';
      expect(await run(lines, `${flags} --dry-run`)).toEqual({
        status: 0,
        stdout: '0 new rows, 1 merged row, 1 bad line left out (dry run, nothing was written)\n',
        stderr,
      });
      for (const bad of [
        await run(lines, '--update-only --no-deep'),
        await run(['id,name,to.zap', 'b,Bob,'], `--update-only --omit-empty`),
      ]) {
        expect(bad).toMatchObject({
          status: 2,
          stderr: expect.stringMatching(/no stored row has the field "to.z.p"/) as string,
        });
      }
      expect(await rows()).toEqual(before);
      expect(await run(lines, flags)).toMatchObject({ status: 0, stderr });
      expect(await rows()).toStrictEqual({
        ...before,
        b: { email: 'b@x', to: { street: 'Main', zip: 2 } },
      });
    });

    if (isDefined) {
      it('a refused line leaves no trace in a later line of its key', async () => {
        const { run, rows } = await shop(shape, isDefined);
        const lines = ['id,name,email', 'a,Wrong,b@x', 'a,,new@x', 'n,,new@x'];
        const merge = '--merge --omit-empty --allow repeated-keys,new-rows';
        expect((await run(lines, `${merge} --dry-run`)).status).toBe(9);
        const flags = `${merge} --skip-bad`;
        expect((await run(lines, `${flags} --dry-run`)).stdout).toContain(
          '0 new rows, 1 merged row, 2 bad lines left out',
        );
        expect((await run(lines, flags)).stdout).toContain('2 bad lines left out');
        expect((await rows())['a']).toEqual({ ...userOf('a'), email: 'new@x' });
      });
    }

    if (shape !== 'a workdir') {
      it('a merge keeps a write that follows its read', async () => {
        const { run, rows, withUsers } = await shop(shape, isDefined);
        let hasRaced = false;
        onTestFinished(
          wrapMethod(CollectionKeys.prototype, 'transaction', function (original, body, options) {
            const racing: typeof body = async (transaction) => {
              const result = await body(transaction);
              if (hasRaced) return result;
              hasRaced = true;
              await withUsers((users) => users.put('b', { ...userOf('b'), count: 8n }));
              return result;
            };
            return original.call(this, racing, options);
          }),
        );
        expect(await run(['id,name', 'b,Bob'], '--merge')).toMatchObject({ status: 0 });
        expect((await rows())['b']).toEqual({ ...userOf('b'), name: 'Bob', count: 8n });
      });
    }
  },
);

it('refuses to erase a field that only a row in the middle has', async () => {
  const { run, rows, withUsers } = await shop('a workdir', false);
  await withUsers(async (users) => {
    await users.clear();
    await users.batch(
      Array.from({ length: 60 }, (_, i) => {
        const id = `u${100 + i}`;
        return {
          type: 'put',
          key: id,
          value: { id, ...(i === 30 && { token: 't' }), ...(i === 0 && { due: new Date(0) }) },
        };
      }),
    );
  });
  const lines = ['id,due', 'u130,'];
  const { stderr } = await run(lines, '--column-type due=date --dry-run');
  expect(stderr).toContain('erase the stored field "token"');
  expect((await run(lines, '--column-type due=date --omit-empty --merge --quiet')).stderr).toBe('');
  expect((await rows())['u130']).toStrictEqual({ id: 'u130', token: 't' });
});

it.each([true, false])('a merge removes the expiry time for a 0, defined: %s', async (isDefined) => {
  const { home, target, program } = await commandTarget('a workdir');
  const options = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
  const usersOf = async (db: Database) =>
    isDefined ? db.define<string, Row>('u', options) : db.collection<string, Row>('u', options);
  await program(async (db) => {
    for (const id of 'ab') await (await usersOf(db)).put(id, { id }, { expiresAt: EXPIRES_AT });
  });
  const file = join(home, 'rows.jsonl');
  writeFileSync(file, '{"key":"a","value":{"n":1},"expires_at":0}\n{"key":"b","value":{"n":1}}\n');
  const flags = '--collection u --key-encoding utf8 --value-encoding json --merge --allow new-fields'.split(' ');
  expect((await runInProcess(Import, [file, ...flags, ...target])).status).toBe(0);
  await program(async (db) => {
    const users = await usersOf(db);
    expect([await users.getEntry('a'), await users.getEntry('b')]).toMatchObject([
      { value: { id: 'a', n: 1 }, expiresAt: 0 },
      { value: { id: 'b', n: 1 }, expiresAt: EXPIRES_AT },
    ]);
  });
});

it('a dry run refuses a directory with other files, as the import does', async () => {
  const { home } = await commandTarget('a workdir');
  const file = join(home, 'rows.csv');
  writeFileSync(file, 'id,name\na,Ada\n');
  const args = [
    file,
    '--workdir',
    home,
    ...'--key-column id --collection u --value-encoding json --dry-run'.split(' '),
  ];
  expect((await runInProcess(Import, args)).status).toBe(2);
  expect((await runInProcess(Import, [...args, '--among-files'])).status).toBe(0);
});

it('a dry run creates no database, and the flags refuse what they cannot do', async () => {
  const { home, target } = await commandTarget('a workdir');
  const file = join(home, 'rows.csv');
  writeFileSync(file, 'id,name\na,Ada\n');
  const run = (flags: string) => runInProcess(Import, [file, '--key-column', 'id', ...flags.split(' '), ...target]);
  expect((await run('--collection users --value-encoding json --dry-run')).stdout).toContain(
    '1 new row, 0 replaced rows',
  );
  for (const flags of [
    '--merge',
    '--dry-run',
    '--update-only',
    '--collection users --deep',
    '--collection users --value-encoding json --merge --replace',
    '--collection users --value-encoding json --update-only --allow new-rows',
    '--collection users --merge --column-family lock',
    '--omit-empty --empty-as-null',
    '--omit-empty --value-column name',
  ]) {
    expect((await run(flags)).status, flags).toBe(2);
  }
  expect((await run('--collection users --value-encoding json --update-only')).status).toBe(3);
  expect(existsSync(join(home, 'db'))).toBe(false);
  // This variable belongs to other commands, and a script that sets it has always imported.
  vi.stubEnv('NOKV_DRY_RUN', 'true');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect((await run('--collection users --value-encoding json')).stdout).toMatch(/^1 row/);
});

it('--update-only finds a rare field, fails if no key matches, and resumes after the lines that it left out', async () => {
  const { run, rows, withUsers } = await shop('a workdir', true);
  await withUsers((users) =>
    users.batch(
      Array.from({ length: 600 }, (_, i) => ({
        type: 'put',
        key: `u${i}`,
        value: { email: `${i}`, ...(i === 400 && { rare: 'r' }) },
      })),
    ),
  );
  expect(await run(['id,rare', 'a,yes'], '--update-only')).toMatchObject({ status: 0, stderr: '' });
  expect((await run(['id,name', 'A,Ada'], '--update-only')).status).toBe(2);
  const lines = ['id,email', 'x,x@x', 'a,ada@x', 'y,y@x', 'b,0', 'c,cy@x'];
  expect((await run(lines, '--update-only --restart')).status).toBe(9);
  const resumed = await run(lines.with(4, 'b,bob@x'), '--update-only --json');
  expect(JSON.parse(resumed.stdout)).toMatchObject({
    data: { rows: 2, total: { rows: 3, bad_lines: 2 } },
  });
  const after = await rows();
  expect(['a', 'b', 'c', 'x', 'y'].map((key) => after[key]?.['email'])).toEqual([
    'ada@x',
    'bob@x',
    'cy@x',
    undefined,
    undefined,
  ]);
});

it('refuses the flags of CSV for JSON Lines, unless the user describes the cells', async () => {
  const { run, rows } = await shop('a workdir', false);
  const before = await rows();
  for (const flags of ['--merge --omit-empty', '--column-type name=text']) {
    expect(await run(['{"id":"a","name":""}'], flags)).toMatchObject({
      status: 2,
      stderr: expect.stringMatching(/applies only to CSV, and .* has lines of JSON/) as string,
    });
  }
  expect(await rows()).toEqual(before);
  expect((await run(['{"a":1}\tn'], '--columns data,id --column-type data=json')).status).toBe(0);
  expect((await rows())['n']).toEqual({ data: { a: 1 }, id: 'n' });
});
