/** Append-only files, replayed into a scratch database and imported from there. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { findAofFiles } from '../../../src/tools/redis-import/aof-files.js';
import { AofReader } from '../../../src/tools/redis-import/aof-reader.js';
import { surveyRdb, writeRdb } from '../../../src/tools/redis-import/import-rdb.js';
import { replayAof } from '../../../src/tools/redis-import/replay-aof.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { serve } from '../../redis/backend/embedded/backend-fixture.js';
import { request } from '../../redis/gateway-fixture.js';
import { askBackend, bytesOf, contentsOf } from '../../redis/rdb/sample-data.js';

const FUTURE = 4_000_000_000_000;
const LIBRARY = "#!lua name=l\nredis.register_function('f',function()end)";
/** The keys `slid` and `gone` have expired at time 5. */
const BASE = bytesOf(
  "'REDIS0010' fc 0500000000000000 00 04'slid' 01'1' fc 0500000000000000 00 04'gone' 01'1' ff 0000000000000000",
);

const logOf = (...commands: string[]): Buffer =>
  Buffer.concat(commands.map((command) => Buffer.from(request(...command.split(' ')))));

async function importAof(...contents: Buffer[]) {
  const { backend, env } = await serve();
  const sourceOf = (content: Buffer, i: number) => ({
    name: `file${i}`,
    bytes: content.length,
    async *chunks(start = 0) {
      for (let at = start; at < content.length; at += 7) yield content.subarray(at, at + 7);
    },
  });
  const said: string[] = [];
  const say = (text: string): void => void said.push(text);
  const options = {
    ...{ signal: new AbortController().signal, onProgress: () => undefined, onlyDb: undefined },
    ...{ onUnsupported: () => undefined, onExtra: say, onBadLibrary: say, onBadCommand: say, onWarning: say },
    ...{ scratch: '/scratch', isForCluster: false, keepsExisting: false },
  };
  const rdb = await replayAof(env, contents.map(sourceOf), options, async ({ chunks }) => {
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    return sourceOf(Buffer.concat(parts), 0);
  });
  const counts = await writeRdb(backend, rdb, await surveyRdb(rdb, options), options);
  return { backend, counts, said, keys: await contentsOf(askBackend(backend)) };
}

it('lets no key expire before the last command', async () => {
  const { keys, counts } = await importAof(
    BASE,
    logOf('INCR gone', 'INCR slid', `PEXPIREAT slid ${FUTURE}`, 'SET s v PXAT 9', 'PERSIST s'),
  );
  expect(keys).toEqual({ s: 'string -1 "v"', slid: `string ${FUTURE} "2"` });
  expect(counts).toMatchObject({ added: 2, expired: 1 });
});

it('replays commands after a snapshot, in several databases, with libraries and relative times', async () => {
  const { backend, keys, counts } = await importAof(
    Buffer.concat([BASE, logOf('FLUSHALL', 'SELECT 3', 'SETEX later 1000 v')]),
    Buffer.concat([
      Buffer.from('#TS:1\r\n'),
      logOf('MULTI', 'RPUSH l a b', 'LPOP l', 'EXEC'),
      Buffer.from(request('FUNCTION', 'LOAD', LIBRARY)),
    ]),
  );
  expect([keys, counts.libraries]).toEqual([{ l: 'list -1 ["b"]' }, 1]);
  expect(await askBackend(backend, 3)('TTL', 'later')).toBeGreaterThan(900);
});

it('counts the relative expiry of a field from the present', async () => {
  const { backend } = await importAof(
    logOf('HSET h a 1 b 2', 'HEXPIRE h 1000 FIELDS 1 a', 'HPEXPIRE h 1000000 FIELDS 1 b'),
  );
  expect(await askBackend(backend)('HTTL', 'h', 'FIELDS', 2, 'a', 'b')).toEqual([1000, 1000]);
});

it('replays the forms of HSETEX and HGETDEL that Redis 8.8 and Valkey 9.1 log', async () => {
  const { backend, said } = await importAof(
    logOf(
      `HSETEX h PXAT ${FUTURE} FIELDS 3 kept 1 reset 1 taken 1`,
      'HSETEX h KEEPTTL FIELDS 2 fresh 1.5 kept 2.5',
      'HSETEX h FXX FIELDS 1 reset 2',
      `HSETEX h FNX FIELDS 1 PXAT FIELDS PXAT ${FUTURE + 1}`,
      'HSETEX h PXAT 9 FIELDS 2 gone 1 saved 1',
      'HSETEX h FIELDS 1 gone 2 keepttl',
      'HPERSIST h FIELDS 1 saved',
      'HGETDEL h FIELDS 2 taken absent',
    ),
  );
  const ask = askBackend(backend);
  const fields = ['kept', 'fresh', 'reset', 'PXAT', 'saved', 'gone', 'taken'];
  expect(said).toEqual([]);
  expect(((await ask('HMGET', 'h', ...fields)) as (Buffer | null)[]).join()).toBe('2.5,1.5,2,FIELDS,1,,');
  expect(await ask('HPEXPIRETIME', 'h', 'FIELDS', 7, ...fields)).toEqual([FUTURE, -1, -1, FUTURE + 1, -1, -2, -2]);
});

it.each([
  'HSETEX',
  'HSETEX h FIELDS 2 a 1',
  'HSETEX h FIELDS 1 a 1 PXAT',
  'HSETEX h NEW FIELDS 1 a 1',
  'HSETEX h KEEPTTL PXAT 9 FIELDS 1 a 1',
  'HGETDEL h FIELDS 1 a b',
])('names %j as a command that it cannot run', async (command) => {
  expect(await importAof(logOf(command))).toMatchObject({
    said: [expect.stringContaining('syntax error')],
    counts: { added: 0 },
  });
});

it('leaves out a cut end of the last file, and refuses one elsewhere', async () => {
  const log = logOf('SET a 1', 'MULTI', 'SET a 2', 'EXEC');
  for (const cut of [log.subarray(0, -3), log.subarray(0, -logOf('EXEC').length)]) {
    expect(await importAof(cut)).toMatchObject({
      keys: { a: 'string -1 "1"' },
      said: ['file0 ends inside a command or a transaction, which is left out'],
    });
    await expect(importAof(cut, log)).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
  }
});

it('names the commands that it cannot run', async () => {
  const { said } = await importAof(logOf('JSON.SET j . 1', 'RENAME j k', 'SELECT 16', 'SET a 1'));
  expect(said).toEqual([
    'the command JSON.SET of database 0: it is not supported',
    'the command RENAME of database 0: ERR no such key',
    'the command SET of database 16: a database above 15 is not supported',
  ]);
});

it.each(['\0\0', 'SET a 1\r\n', '*0\r\n', '*1\r\n$1\r\nab\r\n', '*1\r\n$-1\r\n', '*1\r\n*1\r\n'])(
  'treats %j as corruption',
  (text) => {
    expect(() => new AofReader(0).read(Buffer.from(text))).toThrow('other than a command');
  },
);

it('finds the files of a manifest in order, and refuses a missing or foreign one', () => {
  const directory = temporaryDirectory();
  const { fs } = createNodeEnv();
  const pathsOf = (manifest: string) => {
    writeFileSync(join(directory, 'a.manifest'), manifest);
    return findAofFiles(fs, directory)?.paths;
  };
  // macOS keeps the attributes of a manifest in such a file.
  writeFileSync(join(directory, '._a.manifest'), '');
  expect(() => findAofFiles(fs, directory)).toThrow('no AOF manifest');
  const paths = ['the base', 'a.1.incr.aof'].map((name) => join(directory, name));
  for (const path of paths) writeFileSync(path, '');
  expect(pathsOf('file a.1.incr.aof seq 1 type i\nfile old seq 1 type h\nfile "the base" seq 2 type b\n')).toEqual(
    paths,
  );
  expect(() => pathsOf('file lost seq 1 type i\n')).toThrow('lost is missing');
  expect(() => pathsOf('file ../other seq 1 type i\n')).toThrow('a line is invalid');
  // A manifest that was copied before a rewrite began lacks the file with the later writes.
  writeFileSync(join(directory, 'a.2.incr.aof'), logOf('SET a 1'));
  expect(() => pathsOf('file a.1.incr.aof seq 1 type i\n')).toThrow('it lacks the later file a.2.incr.aof');
  expect(pathsOf('file a.2.incr.aof seq 2 type i\n')).toHaveLength(1);
  expect(() => findAofFiles(fs, paths[1]!)).toThrow('only the latest writes');
});
