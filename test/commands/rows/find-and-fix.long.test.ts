/**
 * Filters in `scan`, `count`, `index get` and the shell; `put --merge` and the notes of `put`; `index drop`;
 * `watch --workdir`.
 */

import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import Count from '../../../src/commands/count.js';
import Del from '../../../src/commands/del.js';
import IndexDrop from '../../../src/commands/index/drop.js';
import IndexGet from '../../../src/commands/index/get.js';
import Put from '../../../src/commands/put.js';
import Scan from '../../../src/commands/scan.js';
import Shell from '../../../src/commands/shell.js';
import Top from '../../../src/commands/top.js';
import Undo from '../../../src/commands/undo.js';
import Watch from '../../../src/commands/watch.js';
import { open } from '../../../src/index.js';
import type { Database } from '../../../src/library/types/database.js';
import { DefinedWriter } from '../../../src/tools/decoded-rows/defined-writer.js';
import { EncodedView } from '../../../src/tools/decoded-rows/encoded-view.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { commandTarget, type Shape } from '../support/command-target.js';
import { type Answer, type Runnable, runInProcess } from '../support/in-process.js';

type Row = Record<string, unknown>;

const SHAPES: Shape[] = ['a workdir', 'a workdir with a member', 'a cluster'];
const KEPT = { at: new Date(5), roles: new Set(['a']), count: 7n };
const EXPIRES_AT = Date.UTC(2100, 0);
/** The rows fill several pages, of which some have no match. */
const ROWS = 1000;
const orderOf = (id: number): Row => ({
  ref: `Ref-${id}`,
  cents: id % 400 === 399 ? -id : id,
  city: id % 2 === 1 ? 'New York' : 'Paris',
  ...KEPT,
});

afterEach(() => void vi.unstubAllEnvs());

/** Splits a line at its spaces. An underscore stands for a space within a word. */
const argvOf = (line: string): string[] => line.split(' ').map((word) => word.replaceAll('_', ' '));

/** Creates the defined collection orders, in which the rows 399 and 799 have negative cents, and row 1 expires. */
async function shop(shape: Shape) {
  const { target, program } = await commandTarget(shape);
  const ordersOf = (db: Database) => db.define<number, Row>('orders');
  const withOrders = <T>(work: (orders: Awaited<ReturnType<typeof ordersOf>>) => Promise<T>): Promise<T> =>
    program(async (db) => work(await ordersOf(db)));
  await withOrders(async (orders) => {
    await orders.index('ref', { fields: ['ref'], unique: true });
    await orders.index('city', { fields: ['city'] });
    await orders.batch(Array.from({ length: ROWS }, (_, key) => ({ type: 'put', key, value: orderOf(key) })));
    await orders.put(1, orderOf(1), { expiresAt: EXPIRES_AT });
  });
  const run = (command: Runnable, line: string): Promise<Answer> => runInProcess(command, [...argvOf(line), ...target]);
  const inOrders = (command: Runnable, line: string): Promise<Answer> => run(command, `${line} --collection orders`);
  return { run, inOrders, withOrders, program, target };
}

describe.each(SHAPES)('on %s', (shape) => {
  it('scan, count and index get filter rows, and --limit counts the matches', async () => {
    const { inOrders } = await shop(shape);
    for (const [command, line, stdout] of [
      [Scan, '--where cents<0 --keys-only', '399\n799\n'],
      [Scan, '--where cents<0 --keys-only --limit 1 --reverse', '799\n'],
      [Scan, '--where cents<0 --keys-only --from 400', '799\n'],
      [Scan, '--where cents<0 --limit 0', ''],
      [Scan, '--where cents<0 --contains ref-7 --keys-only --json', '{"key":799}\n{"end":true,"rows":1}\n'],
      [Count, '--where city=New_York --where cents>=990 --where count=7 --where at<1971-01-01', '5\n'],
      [Count, '--contains PARIS --limit 300', '300\n'],
      [IndexGet, 'city New_York --where cents<0 --keys-only', '399\n799\n'],
      [IndexGet, 'city --where cents<0 --keys-only --limit 1', '399\n'],
    ] as const) {
      expect(await inOrders(command, line), line).toEqual({ status: 0, stdout, stderr: '' });
    }
    expect((await inOrders(Scan, '--where ref=Ref-1')).stdout).toBe(
      (await inOrders(Scan, '--from 1 --limit 1')).stdout,
    );
    expect((await inOrders(IndexGet, 'city Paris --where cents<0')).status).toBe(3);
    expect((await inOrders(Scan, '--where rfe=1')).stderr).toContain('no row matches');
    for (const [command, line] of [
      [Scan, '--where ref=1'],
      [Count, '--where cents<-5000 --where ref!=1'],
      [Count, '--where ref!=1 --limit 1'],
      [IndexGet, 'city Paris --where ref>1'],
    ] as const) {
      expect(await inOrders(command, line), line).toMatchObject({
        status: 2,
        stdout: '',
        stderr: expect.stringContaining(
          'its value is a number, but in the searched rows the field is always text',
        ) as string,
      });
    }
  });

  it('the shell filters rows, also through an index and in a transaction', async () => {
    const { target } = await shop(shape);
    const script = [
      'use orders',
      `count --where cents<0 --where 'city="New York"'`,
      'scan --where=cents<0 --keys-only --limit 1',
      'count --index city Paris --contains ref-99',
      'begin',
      `put 5000 '{"cents":-1,"city":"Paris"}'`,
      'scan --where cents<0 --keys-only',
      'scan --index city Paris --where cents<0 --keys-only --limit 1',
      'rollback',
    ];
    expect(await runInProcess(Shell, [...script.flatMap((line) => ['--exec', line]), ...target])).toEqual({
      status: 0,
      stdout: '2\n399\n5\n399\n799\n5000\n5000\n',
      stderr: '',
    });
  });

  it('put --merge keeps the other fields and the expiry, and maintains the indexes', async () => {
    const { inOrders, withOrders } = await shop(shape);
    const entryOf = (key: number) => withOrders(async (orders) => orders.getEntry(key));
    expect(await inOrders(Put, '1 {"ref":"new","extra":1} --merge')).toEqual({
      status: 0,
      stdout: '',
      stderr: '',
    });
    const value = { ...orderOf(1), ref: 'new', extra: 1 };
    expect(await entryOf(1)).toMatchObject({ value, expiresAt: EXPIRES_AT });
    expect((await inOrders(IndexGet, 'ref new --keys-only')).stdout).toBe('1\n');
    for (const [line, status] of [
      ['1 {"ref":"Ref-2"}', 9],
      ['1 7', 2],
      ['5000 {"cents":1}', 3],
    ] as const) {
      expect((await inOrders(Put, `${line} --merge`)).status, line).toBe(status);
    }
    expect(await entryOf(5000)).toBeUndefined();
    await inOrders(Put, '1 {} --merge --ttl 1h');
    const entry = await entryOf(1);
    expect(entry?.value).toEqual(value);
    expect(entry?.expiresAt).toBeGreaterThan(0);
    expect(entry?.expiresAt).toBeLessThan(EXPIRES_AT);
    expect(await withOrders((orders) => orders.check())).toMatchObject({ isConsistent: true });
  });

  it('put --merge changes a row outside collections, and refuses what it cannot keep', async () => {
    const { run, program } = await shop(shape);
    // The field a defines a record of msgpackr, which the field b uses.
    const linked = Buffer.from('82a161d4724091a17801a1624002', 'hex');
    await program(async (db) => {
      await db.put('json', '{"id":9007199254740993,"price":4.50}', { expiresAt: EXPIRES_AT });
      await db.put('text', 'Ada');
      await db.put('linked', linked);
    });
    expect((await run(Put, 'json {"a":1} --merge')).status).toBe(0);
    expect((await run(Scan, '--prefix json')).stdout).toBe(
      'json\t{"id":9007199254740993,"price":4.50,"a":1}\texpires 2100-01-01T00:00:00.000Z\n',
    );
    for (const [line, reason] of [
      ['text {"a":1}', 'the stored value is not a JSON object'],
      ['linked {"a":1} --value-encoding msgpack', 'other fields of the stored value would change'],
      ['json {"price.net":1}', 'which is not an object'],
      ['json {"a":1} --column-family lock', 'only to the default column family'],
    ] as const) {
      expect(await run(Put, `${line} --merge`)).toMatchObject({
        status: 2,
        stderr: expect.stringContaining(reason) as string,
      });
    }
  });

  it('put --merge keeps nested fields, and --no-deep names those that it drops', async () => {
    const { inOrders, withOrders } = await shop(shape);
    await withOrders((orders) => orders.put(1, { to: { street: 'Main', city: 'Leeds', zip: 'N1' }, ...KEPT }));
    const row = () => withOrders(async (orders) => orders.get(1));
    expect((await inOrders(Put, '1 {"to":{}} --deep')).status).toBe(2);
    expect((await inOrders(Put, '1 {"to.zip":"B2"} --merge --no-deep')).stderr).toContain('omit --no-deep');
    expect(await inOrders(Put, '1 {"to":{"city":"Oslo"},"to.zip":"B2"} --merge')).toEqual({
      status: 0,
      stdout: '',
      stderr: '',
    });
    expect(await row()).toEqual({ to: { street: 'Main', city: 'Oslo', zip: 'B2' }, ...KEPT });
    expect(await inOrders(Put, '1 {"to":{"city":"Rome"}} --merge --no-deep')).toEqual({
      status: 0,
      stdout: '',
      stderr: expect.stringMatching(/^dropped the fields "to.street", "to.zip"; .* --no-deep/) as string,
    });
    expect(await row()).toEqual({ to: { city: 'Rome' }, ...KEPT });
  });

  it('put names a new collection and dropped fields', async () => {
    const { run, inOrders } = await shop(shape);
    expect((await run(Put, 'a 1 --collection odrers --value-encoding json')).stderr).toBe(
      'created the collection odrers\n',
    );
    expect((await run(Put, 'b 1 --collection odrers')).stderr).toBe('');
    expect((await run(Put, 'a 1 --collection other --value-encoding json --quiet')).stderr).toBe('');
    const row = '{"cents":1,"at":1,"roles":1,"count":1}';
    expect((await inOrders(Put, `2 ${row}`)).stderr).toMatch(/^dropped the fields "ref", "city"; --merge/);
    expect((await inOrders(Put, `2 ${row}`)).stderr).toBe('');
    expect((await inOrders(Put, `3 ${row}`)).stderr).toMatch(/^dropped the fields/);
  });

  it('index drop needs confirmation, and keeps the rows and the other indexes', async () => {
    const { inOrders, withOrders } = await shop(shape);
    const names = () => withOrders(async (orders) => (await orders.indexes()).map(({ name }) => name));
    vi.stubEnv('NOKV_YES', '1');
    const asked = await inOrders(IndexDrop, 'ref');
    expect(asked.status).toBe(2);
    expect(asked.stderr).toContain('Drop the unique index "ref" of orders?');
    expect(await names()).toEqual(['ref', 'city']);
    expect(await inOrders(IndexDrop, 'ref --yes')).toEqual({
      status: 0,
      stdout: 'dropped ref\n',
      stderr: '',
    });
    expect(await names()).toEqual(['city']);
    expect((await inOrders(IndexDrop, 'ref --yes')).status).toBe(3);
    expect((await inOrders(Count, '--quiet')).stdout).toBe(`${ROWS}\n`);
    expect(await withOrders((orders) => orders.check())).toMatchObject({ isConsistent: true });
  });
});

it.each(SHAPES.slice(1))(
  'put --merge on %s keeps a write that comes between its read and its commit',
  async (shape) => {
    const { inOrders, withOrders } = await shop(shape);
    vi.spyOn(DefinedWriter.prototype, 'writerIn').mockImplementationOnce(function (this: DefinedWriter, transaction) {
      return async (operations) => {
        await withOrders((orders) => orders.put(2, { ...orderOf(2), city: 'Rome' }));
        return this.writerIn(transaction)(operations);
      };
    });
    expect((await inOrders(Put, '2 {"cents":0} --merge')).status).toBe(0);
    expect(await withOrders(async (orders) => orders.get(2))).toEqual({
      ...orderOf(2),
      city: 'Rome',
      cents: 0,
    });
  },
);

it('a filter refuses fields of undecoded values, and reports an undecodable row after the matches before it', async () => {
  const { run, program } = await shop('a workdir');
  await program(async (db) => {
    await db.put('a', '{"n":1}');
    await db.put('b', 'Not JSON');
  });
  expect((await run(Scan, '--where n!=1')).stderr).toContain('they have no fields');
  expect((await run(Scan, '--contains json')).stdout).toBe('b\tNot JSON\n');
  expect((await run(Count, '--where .=Not_JSON')).stdout).toBe('1\n');
  expect(await run(Scan, '--where n=1 --value-encoding json')).toMatchObject({
    status: 1,
    stdout: 'a\t{"n":1}\n',
  });
  expect((await run(Scan, '--where n=1 --value-encoding json --limit 1')).status).toBe(0);
});

it('a variable of a filter is announced, and keeps del --prefix from deleting more than scan shows', async () => {
  const { inOrders } = await shop('a workdir');
  vi.stubEnv('NOKV_ROW_WHERE', 'cents<0');
  const { stdout, stderr } = await inOrders(Count, '--limit 5');
  expect([stdout, stderr.includes('NOKV_ROW_WHERE selects rows')]).toEqual(['2\n', true]);
  expect((await inOrders(Del, '--prefix 1 --yes')).stderr).toContain('Cannot apply NOKV_ROW_WHERE');
});

it.each([
  ['scan', Scan, '--where cents=none'],
  ['count', Count, '--where cents=none'],
  ['index get', IndexGet, 'city --where cents=none'],
  ['the shell', Shell, '--exec count_--where_cents=none'],
] as const)('Ctrl-C stops a search of %s that finds nothing', async (_, command, line) => {
  const { inOrders } = await shop('a workdir');
  const others = process.listeners('SIGINT');
  let decoded = 0;
  vi.spyOn(EncodedView.prototype, 'decodedRow').mockImplementation((row) => {
    // The handler runs in a later turn of the event loop, as that of a real signal does.
    if (decoded++ === 0) {
      setImmediate(() => process.listeners('SIGINT').find((one) => !others.includes(one))?.('SIGINT'));
    }
    return row;
  });
  expect((await inOrders(command, line)).status).toBe(130);
  expect(decoded).toBeLessThan(ROWS);
});

describe('watch', () => {
  it('joins a workdir that several processes share', async () => {
    const { inOrders, run, withOrders, program } = await shop('a workdir with a member');
    const token = await program(async (db) => {
      const watch = db.watch();
      onTestFinished(async () => {
        await watch.return();
      });
      return Promise.resolve(watch.token);
    });
    await withOrders(async (orders) => {
      await orders.put(2, { cents: 1 });
      await orders.del(3);
    });
    await program((db) => db.clear({ gte: 'a', lt: 'c' }));
    expect((await inOrders(Watch, `--after ${token} --limit 2`)).stdout).toBe('put\t2\t{"cents":1}\ndel\t3\n');
    expect((await run(Watch, `a --after ${token} --limit 1`)).stdout).toBe('deleteRange\ta\tc\n');
    const [line = ''] = (await run(Watch, `a --after ${token} --limit 1 --json`)).stdout.split('\n');
    expect(JSON.parse(line)).toMatchObject({ type: 'deleteRange', start_utf8: 'a', end_utf8: 'c' });
  });

  it('names the alternatives for any other workdir', async () => {
    const workdir = join(temporaryDirectory(), 'db');
    const watch = (): Promise<Answer> => runInProcess(Watch, ['--workdir', workdir]);
    const refusal = { status: 2, stderr: expect.stringContaining('multiProcess: true') as string };
    expect((await watch()).status).toBe(3);
    await (await open(workdir)).close();
    expect(await watch()).toMatchObject(refusal);
    await (await open(workdir, { multiProcess: true })).close();
    const db = await open(workdir);
    onTestFinished(() => db.close());
    expect(await watch()).toMatchObject(refusal);
  });
});

it.each([
  ['top', Top, '--expvar HOST:PORT'],
  ['undo', Undo, 'nokv backup restore'],
] as const)('%s names the alternative for a workdir', async (name, command, alternative) => {
  const refusal = { status: 2, stderr: expect.stringContaining(alternative) as string };
  for (const line of ['--workdir data', '--workdir=data', '-w data']) {
    expect(await runInProcess(command, argvOf(line)), line).toMatchObject(refusal);
  }
  vi.stubEnv('NOKV_WORKDIR', 'data');
  const answer = await runInProcess(command, name === 'undo' ? ['--prefix', 'a'] : []);
  expect(answer).toMatchObject(refusal);
  expect(answer.stderr).toContain('on a workdir');
});

it('NOKV_WORKDIR and NOKV_OPTIONS do not keep watch, top and undo from a cluster', async () => {
  const { target, program } = await commandTarget('a cluster');
  const token = await program(async (db) => {
    const watch = db.watch();
    const first = watch.next();
    // The watch may start after any of these writes.
    await vi.waitUntil(() => db.put('a', '1').then(() => watch.token !== undefined), {
      timeout: 60_000,
    });
    await db.put('a', '1');
    const { value } = await first;
    await watch.return();
    await db.put('b', '2');
    return value?.token;
  });
  vi.stubEnv('NOKV_WORKDIR', join(temporaryDirectory(), 'absent'));
  vi.stubEnv('NOKV_OPTIONS', join(temporaryDirectory(), 'absent.toml'));
  for (const flags of [target, []]) {
    if (flags.length === 0) vi.stubEnv('NOKV_CLUSTER', target[1]);
    const run = (command: Runnable, line: string) => runInProcess(command, [...argvOf(line), ...flags]);
    expect((await run(Watch, `b --after ${token} --limit 1`)).stdout).toBe('put\tb\t2\n');
    expect((await run(Top, '--limit 1 --interval 100ms')).status).toBe(0);
    expect(await run(Undo, `--prefix none --as-of ${Date.now() - 1} --dry-run`)).toMatchObject({
      status: 0,
    });
  }
});
