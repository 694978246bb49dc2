/** Imports of RDB files, into a database and into a cluster. */

import { beforeAll, describe, expect, it } from 'vitest';
import type { Backend } from '../../../src/redis/backend.js';
import { Crc64 } from '../../../src/redis/rdb/crc64.js';
import { FIELD_DUE_ROWS } from '../../../src/redis/rows/row-keys.js';
import { type SurveyOptions, surveyRdb, writeRdb } from '../../../src/tools/redis-import/import-rdb.js';
import { OneNodeCluster } from '../../redis/backend/cluster/cluster-fixture.js';
import { killAndServe, serve } from '../../redis/backend/embedded/backend-fixture.js';
import { countRows } from '../../redis/keyspace/keyspace-fixture.js';
import { type Ask, askBackend, bytesOf, contentsOf, fillSample } from '../../redis/rdb/sample-data.js';

function fileOf(...records: Buffer[]): Buffer {
  const bytes = Buffer.concat([Buffer.from('REDIS0012'), ...records, Buffer.of(0xff)]);
  return Buffer.concat([bytes, new Crc64().update(bytes).digest()]);
}

/** Returns the RDB record of a key with a short name. */
async function recordOf(ask: Ask, key: Buffer): Promise<Buffer> {
  const dump = (await ask('DUMP', key)) as Buffer;
  const expiresAt = (await ask('PEXPIRETIME', key)) as number;
  const expiry = Buffer.alloc(expiresAt < 0 ? 0 : 9, 0xfc);
  if (expiresAt >= 0) expiry.writeBigInt64LE(BigInt(expiresAt), 1);
  return Buffer.concat([expiry, Buffer.of(dump[0]!, key.length), key, dump.subarray(1, -10)]);
}

interface Settings {
  readonly chunkBytes?: number;
  readonly keepsExisting?: boolean;
  readonly onlyDb?: number;
  readonly isForCluster?: boolean;
  /** Called while keys are written, before the last chunk. */
  readonly nearEnd?: () => Promise<unknown>;
}

async function importFile(backend: Backend, file: Buffer, settings: Settings = {}) {
  const { chunkBytes = 1000, keepsExisting = false, onlyDb, isForCluster = false } = settings;
  const sourceWith = (nearEnd?: Settings['nearEnd']) => ({
    name: 'test.rdb',
    async *chunks() {
      for (let at = 0; at < file.length; at += chunkBytes) {
        if (at + chunkBytes >= file.length) await nearEnd?.();
        yield file.subarray(at, at + chunkBytes);
      }
    },
  });
  const leftOut: string[] = [];
  const pass = { onlyDb, signal: new AbortController().signal, onProgress: () => undefined };
  const options: SurveyOptions = {
    ...pass,
    isForCluster,
    onUnsupported: ({ key }, what) => leftOut.push(`${String(key)}: ${what}`),
    onExtra: (what) => leftOut.push(what),
    onBadLibrary: (what) => leftOut.push(what),
  };
  const survey = await surveyRdb(sourceWith(), options);
  const counts = await writeRdb(backend, sourceWith(settings.nearEnd), survey, {
    ...pass,
    keepsExisting,
  });
  return { ...counts, leftOut };
}

const MODULE = "81 45e25238df912c03 02 01 05 02'{}' 00";
const SMALL = fileOf(
  ...[
    "fa 03'ver' 01'7' f5 0f'#!lua name=jobs'",
    `f7 ${MODULE} fe 00 fb 05 01`,
    "f8 09 00 01'a' 03'new'",
    "fc 0100000000000000 00 04'past' 01'x'",
    `07 04'json' ${MODULE}`,
    "18 03'ttl' 0100000000000000 02 00 01'a' 01'b' 01 01'c' 01'd'",
    "02 05'empty' 00",
    "fe 0f fd ffffff7f f9 01 01 01'b' 01 01'x'",
    "fe 10 00 01'c' 01'x'",
  ].map(bytesOf),
);

describe('an import', () => {
  it('takes databases and expiry, and names what it leaves out', async () => {
    const { backend } = await serve();
    expect(await importFile(backend, SMALL, { chunkBytes: 1 })).toEqual({
      ...{ added: 3, replaced: 0, kept: 0, expired: 1 },
      libraries: 0,
      leftOut: [
        'the function library jobs: Invalid library metadata',
        'the state of the module type ReJSON-RL: modules are not supported',
        'json: a value of the module type ReJSON-RL',
        'c: a database above 15',
      ],
    });
    expect(await contentsOf(askBackend(backend))).toEqual({
      a: 'string -1 "new"',
      ttl: 'hash -1 ["a","b"]',
    });
    expect(await contentsOf(askBackend(backend, 15))).toEqual({ b: 'list 2147483647000 ["x"]' });
  });

  it('leaves out the stored keys of a defined collection', async () => {
    const { backend } = await serve();
    const file = fileOf(bytesOf("00 08 ffff 75 fe 0072 ff 6b 02'{}'"));
    expect(await importFile(backend, file)).toMatchObject({
      added: 0,
      leftOut: [expect.stringContaining('a stored key of a defined collection')],
    });
  });

  it('keeps or replaces keys that exist', async () => {
    const { backend } = await serve();
    const ask = askBackend(backend);
    await ask('SADD', 'a', 'old');
    expect(await importFile(backend, SMALL, { keepsExisting: true, onlyDb: 0 })).toMatchObject({
      added: 1,
      kept: 1,
    });
    expect(await contentsOf(ask)).toEqual({ a: 'set -1 ["old"]', ttl: 'hash -1 ["a","b"]' });
    expect(await importFile(backend, SMALL)).toMatchObject({ added: 1, replaced: 2 });
    expect(await contentsOf(ask)).toEqual({ a: 'string -1 "new"', ttl: 'hash -1 ["a","b"]' });
  });

  it('keeps or replaces libraries that exist, and writes nothing if a function name is taken', async () => {
    const { backend } = await serve();
    const fileWith = (name: string, ...more: Buffer[]): Buffer => {
      const code = `#!lua name=${name}\nredis.register_function('f',function()end)`;
      return fileOf(Buffer.of(0xf5, code.length), Buffer.from(code), ...more);
    };
    for (const keepsExisting of [false, false, true]) {
      const { libraries } = await importFile(backend, fileWith('a'), { keepsExisting, onlyDb: 1 });
      expect(libraries).toBe(keepsExisting ? 0 : 1);
    }
    await expect(importFile(backend, fileWith('b', bytesOf("00 01'k' 01'v'")))).rejects.toThrow(
      'Function f already exists',
    );
    expect(await askBackend(backend)('DBSIZE')).toBe(0);
  });

  it('writes nothing of a file that is cut, altered or followed by more', async () => {
    const { backend } = await serve();
    const files: Buffer[] = [Buffer.concat([SMALL, Buffer.from('*1\r\n')])];
    for (let at = 0; at < SMALL.length; at++) {
      files.push(SMALL.subarray(0, at), Buffer.from(SMALL).fill(SMALL[at]! ^ 1, at, at + 1));
    }
    for (const file of files) {
      await expect(importFile(backend, file)).rejects.toThrow(/^Cannot import test.rdb: /);
    }
    expect(await askBackend(backend)('DBSIZE')).toBe(0);
  });
});

describe('collections larger than a batch', () => {
  const cluster = OneNodeCluster.forTests(undefined, ['m']);
  const KEY = 'list:large';
  let expected: Record<string, string>;
  let all: Buffer;
  let list: Buffer;

  beforeAll(async () => {
    const ask = askBackend((await serve()).backend);
    await fillSample(ask, 5000);
    expected = await contentsOf(ask);
    const keys = (await ask('KEYS', '*')) as Buffer[];
    all = fileOf(...(await Promise.all(keys.map((key) => recordOf(ask, key)))));
    list = fileOf(await recordOf(ask, Buffer.from(KEY)));
  });

  it.each([
    ['a database', async (): Promise<Backend> => (await serve()).backend],
    ['a cluster', (): Promise<Backend> => cluster.serve()],
  ])('arrive whole in %s', async (_name, open) => {
    const backend = await open();
    await importFile(backend, all);
    expect(await contentsOf(askBackend(backend))).toEqual(expected);
  });

  it('get the row that schedules the expiry of their fields only with their name', async () => {
    const [source, { backend }] = [askBackend((await serve()).backend), await serve()];
    const names = Array.from({ length: 4500 }, (_, i) => `f${i}`);
    await source('HSET', 'h', ...names.flatMap((name) => [name, 1]));
    await source('HPEXPIREAT', 'h', 2 ** 42, 'FIELDS', 2, 'f0', 'f4499');
    const dueRows: number[] = [];
    const count = async (): Promise<unknown> => dueRows.push(await countRows(backend, FIELD_DUE_ROWS));
    await importFile(backend, fileOf(await recordOf(source, Buffer.from('h'))), { nearEnd: count });
    await count();
    expect(dueRows).toEqual([0, 1]);
    expect(await contentsOf(askBackend(backend))).toEqual(await contentsOf(source));
  });

  it('leave the old value after a kill, and a second run finishes', async () => {
    const served = await serve();
    await askBackend(served.backend)('SET', KEY, 'old');
    await new Promise((resolve, reject) => {
      // The import hangs from here on.
      importFile(served.backend, list, { nearEnd: () => new Promise(resolve) }).catch(reject);
    });
    const { backend } = await killAndServe(served);
    const ask = askBackend(backend);
    expect(await ask('GET', KEY)).toEqual(Buffer.from('old'));
    const [temporary] = (await ask('KEYS', 'nokv:importing:*')) as Buffer[];
    expect(await ask('TTL', temporary!)).toBeGreaterThan(0);
    await importFile(backend, list);
    expect(await contentsOf(ask)).toEqual({ [KEY]: expected[KEY] });
  });

  it('leave nothing after a failure, or when the database is flushed meanwhile', async () => {
    const { backend } = await serve();
    const ask = askBackend(backend);
    await expect(importFile(backend, list, { nearEnd: () => Promise.reject(new Error('cut')) })).rejects.toThrow('cut');
    expect(await contentsOf(ask)).toEqual({});
    await expect(importFile(backend, list, { nearEnd: () => ask('FLUSHDB') })).rejects.toThrow('temporary key');
    expect(await contentsOf(ask)).toEqual({});
  });

  it('do not replace a key that came meanwhile, if keys are kept', async () => {
    const { backend } = await serve();
    const ask = askBackend(backend);
    await importFile(backend, list, {
      keepsExisting: true,
      nearEnd: () => ask('SET', KEY, 'mine'),
    });
    expect(await contentsOf(ask)).toEqual({ [KEY]: 'string -1 "mine"' });
  });
});

describe('a string that is too large for a row of a cluster', () => {
  const cluster = OneNodeCluster.forTests();
  const settings = { isForCluster: true, chunkBytes: 2 ** 20 };
  const value = Buffer.alloc(17 * 2 ** 20).fill('x', 2 ** 20 - 5000, 2 ** 20 + 5000);
  const start = bytesOf("fc 00409452a3030000 00 01'a' 80 01100000");
  const file = fileOf(start, value);

  it('is stored in chunks by an import and by RESTORE', async () => {
    const backend = await cluster.serve();
    const ask = askBackend(backend);
    expect(await importFile(backend, file, settings)).toMatchObject({ added: 1, leftOut: [] });
    await ask('RESTORE', 'b', '0', (await ask('DUMP', 'a')) as Buffer);
    expect(((await ask('GET', 'b')) as Buffer).equals(value)).toBe(true);
    expect([await ask('PEXPIRETIME', 'a'), await ask('DBSIZE')]).toEqual([4_000_000_000_000, 2]);
  });
});
