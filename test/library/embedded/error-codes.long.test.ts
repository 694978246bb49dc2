/**
 * Calls the public API with wrong values in every argument and option. A call may accept a value, but whatever it
 * throws must have a code. An error without one means that the value was not validated, and that V8 or Node stumbled
 * over it.
 */

import { expect, it } from 'vitest';
import { errorFromPlain, errorToPlain, hasCode, rangeError } from '../../../src/base/errors.js';
import * as nokv from '../../../src/index.js';
import { connectWithEnv } from '../../../src/library/client/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { startCluster } from '../../support/simulated-cluster.js';
import { newEnv } from './fixture.js';

/** No string is among them, because the functions that take a path would create it. */
const WRONG: readonly unknown[] = [undefined, null, -1, true, {}, [null], Symbol('wrong'), 1n];
const RANGE = 'prefix gte lt columnFamily snapshot version keyEncoding';
const READ = 'columnFamily snapshot version asOf staleMs valueEncoding';
const WRITE = 'durability ttlMs expiresAt version columnFamily ifAbsent ifValue ifVersion keepExpiry keyEncoding';
const BEGIN = 'isolation readOnly timeoutMs readVersion detectConflicts retries durability';
const TARGET = 'signal onProgress bytesPerSecond s3';

/** An options object in a list of arguments, with the names of the options to try. */
class Options {
  constructor(
    readonly names: string,
    readonly base: object = {},
  ) {}
}
const options = (names: string, base?: object): Options => new Options(names, base);

/** Valid arguments by method. An object is called only with the methods that it has. */
type Calls = Record<string, readonly unknown[]>;
const body = (): void => undefined;
const ROW_CALLS: Calls = {
  get: ['k', options(`${READ} reuse`)],
  getMany: [['k'], options(READ)],
  getAsync: ['k', options(READ)],
  getManyAsync: [['k'], options(READ)],
  has: ['k', options(READ)],
  put: ['k', 'v', options(WRITE)],
  del: ['k', options(WRITE)],
  getEntry: ['k', options(READ)],
  add: ['n', 1, options(WRITE)],
  max: ['n', 1, options(WRITE)],
  deleteRange: ['x', 'y', options(WRITE)],
  batch: [[{ type: 'del', key: 'k' }], options(WRITE)],
  scan: [options(`${RANGE} limit reverse`)],
  iterator: [options(RANGE)],
  versions: ['k', options('since limit columnFamily')],
  count: [options(RANGE), options('signal')],
  estimate: [options(RANGE)],
  clear: [options(RANGE), options(WRITE)],
  watch: [options('prefix after signal columnFamily')],
  collection: ['c', options('keyEncoding valueEncoding')],
  begin: [options(BEGIN)],
  transaction: [body, options(BEGIN)],
  update: [body, options(BEGIN)],
  view: [body, options(BEGIN)],
  in: [undefined],
  rollbackTo: [undefined],
  seek: ['k'],
  take: [1],
  ingest: [[], options('move signal')],
  collectValueLog: [options('ratio dryRun')],
};

function* wrongCalls(valid: readonly unknown[]): Generator<[string, unknown[]]> {
  const args = valid.map((arg) => (arg instanceof Options ? arg.base : arg));
  for (const [i, arg] of valid.entries()) {
    for (const wrong of WRONG) {
      yield [`argument ${i + 1}`, args.with(i, wrong)];
      if (!(arg instanceof Options)) continue;
      for (const name of arg.names.split(' ')) yield [name, args.with(i, { ...arg.base, [name]: wrong })];
    }
  }
}

/** Ends whatever a call has opened. */
async function dispose(result: unknown): Promise<void> {
  const opened = (result ?? {}) as Record<string, (() => unknown) | undefined>;
  await (opened['rollback'] ?? opened['close'] ?? opened['return'] ?? opened['stop'] ?? opened['abort'])?.call(opened);
}

/** Returns a line for each argument or option for which a call has thrown an error without a code. */
async function uncoded(target: object, calls: Calls): Promise<string[]> {
  const found = new Map<string, string>();
  for (const [name, valid] of Object.entries(calls)) {
    const method: unknown = Reflect.get(target, name);
    if (typeof method !== 'function') continue;
    for (const [what, args] of wrongCalls(valid)) {
      try {
        await dispose(await Reflect.apply(method, target, args));
      } catch (error) {
        const { code, message } = error as { code?: unknown; message: string };
        if (!/^NOKV_(?!INTERNAL)/.test(String(code))) found.set(`${name}, ${what}`, message);
      }
    }
  }
  return [...found].map(([call, message]) => `${call}: ${message}`);
}

interface Store {
  begin(): object;
  scan(): object;
  batch(operations: never[]): unknown;
}

async function uncodedOfRows(store: Store): Promise<string[]> {
  const lines = await uncoded(store, ROW_CALLS);
  for (const opened of [store.begin(), store.scan()]) {
    lines.push(...(await uncoded(opened, ROW_CALLS)));
    await dispose(opened);
  }
  const others = {
    operation: (operation: never) => store.batch([operation]),
    commit: async (given: unknown) => {
      const transaction = store.begin() as { commit(options: unknown): unknown };
      try {
        await transaction.commit(given);
      } finally {
        await dispose(transaction);
      }
    },
  };
  const operation = options(`type key value in ${WRITE}`, { type: 'put', key: 'k', value: 'v' });
  return [...lines, ...(await uncoded(others, { operation: [operation], commit: [options('durability version')] }))];
}

const TEXTS = { keyEncoding: 'utf8', valueEncoding: 'utf8' } as const;

it('gives a code to every error of an embedded database', async () => {
  const db = await nokv.open(':memory:', { memtableBytes: 65_536 });
  const lines = [...(await uncodedOfRows(db)), ...(await uncodedOfRows(db.collection('c', TEXTS)))];
  await db.close();
  expect(lines).toEqual([]);
});

it('gives a code to every error of a cluster client', async () => {
  const world = await startCluster();
  const [bytes, typed] = [await world.connect(), await world.connect(TEXTS as object)];
  const connect = (addresses: string, given: object): Promise<unknown> =>
    connectWithEnv(world.clientEnv(), addresses, given);
  const names = 'timeoutMs user password passwordFile secret secretFile tls clusterId keyEncoding';
  const run = async (): Promise<string[]> => [
    ...(await uncodedOfRows(bytes)),
    ...(await uncodedOfRows(typed)),
    ...(await uncoded({ connect }, { connect: [world.addresses, options(names)] })),
  ];
  expect(await world.settled(run(), 3_600_000)).toEqual([]);
});

it('gives a code to every error of the calls that take paths', async () => {
  const directory = temporaryDirectory();
  const [backups, tables] = [`${directory}/backups`, `${directory}/tables`];
  const db = await nokv.openWithEnv(newEnv(), '/db', { ...TEXTS, memtableBytes: 65_536 });
  await db.put('k', 'v');
  const lines = await uncoded(db, {
    backup: ['/backups', options(`${TARGET} link`)],
    exportTables: [options(RANGE), '/tables', options('tableBytes signal')],
    followBackup: [undefined, options(TARGET)],
  });
  const source = await nokv.open(':memory:');
  await source.backup(backups);
  await source.close();
  const calls: Calls = {
    open: [':memory:', options('shared lockTimeoutMs valuePolicies keyEncoding', { readOnly: true })],
    attach: [undefined, options('cacheBytes')],
    loadOptions: [`${directory}/missing`],
    openTableWriter: [tables, options('tableBytes compression')],
    listBackups: [backups],
    describeBackups: [backups, options(TARGET)],
    verifyBackups: [backups, options(`${TARGET} id`)],
    pruneBackups: [backups, 1, options(`${TARGET} dryRun`)],
    restoreBackup: [backups, directory, options(`${TARGET} id at`)],
  };
  expect([...lines, ...(await uncoded(nokv, calls))]).toEqual([]);
});

it('keeps the class of an argument error, and carries its code between threads', () => {
  const error = errorFromPlain(errorToPlain(rangeError('too large')));
  expect([error.constructor, hasCode(error, 'NOKV_INVALID')]).toEqual([RangeError, true]);
  expect(error).not.toBeInstanceOf(nokv.NokvError);
});
