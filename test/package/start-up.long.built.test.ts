/**
 * What Node loads from dist/node for the library and for commands. Loading is most of the time until the first read.
 */

import { readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { KIB } from '../../src/base/limits.js';
import { ROOT, runNode } from '../commands/support/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';

const FOLDER = join(ROOT, 'dist/node');
/** The source files in each chunk. */
const SOURCES = JSON.parse(readFileSync(join(ROOT, 'dist/chunks.json'), 'utf8')) as Record<string, string[]>;

/** The parts of the library that a short command gets only by asking for them. */
const OPTIONAL =
  /^src\/(backup\/(?!backups)|library\/locks\/(?!local-events)|engine\/(external\/|copy\/|watch\/watcher|threads\/reader)|library\/client|cluster\/(rpc|raftstore)|raft|redis)/;

/**
 * Answers the probe of the thread pool at once (src/env/pool-bypass.ts). On a busy machine, the pool may not get a core
 * in time, and the library then starts a spare thread by design.
 */
const PROMPT_POOL = `{
  const fs = require('node:fs');
  const { fstat } = fs;
  fs.fstat = (fd, ...rest) => (fd === 2 ** 31 - 1 ? process.nextTick(rest.at(-1)) : fstat(fd, ...rest));
}`;

/**
 * Runs a script, and returns the CommonJS files that it has loaded, the source files in them, and the number of threads
 * started.
 */
function loadedBy(script: string, ...args: string[]): { files: string[]; sources: string[]; threads: number } {
  const report = `let threads = 0;
    process.on('worker', () => threads++);
    process.on('exit', () => console.error(JSON.stringify({ files: Object.keys(require.cache), threads })));`;
  const { status, stderr } = runNode(['--eval', `${PROMPT_POOL}\n${report}\n${script}`, ...args], {}, { cwd: ROOT });
  expect([status, stderr]).toEqual([0, expect.stringMatching(/^\{/)]);
  const { files, threads } = JSON.parse(stderr) as { files: string[]; threads: number };
  return { files, threads, sources: files.flatMap((file) => SOURCES[basename(file)] ?? []) };
}

const kibOf = (files: readonly string[]): number =>
  files.reduce((sum, file) => sum + (file.startsWith(FOLDER) ? statSync(file).size : 0), 0) / KIB;

const packagesIn = (paths: readonly string[]): string[] => [
  ...new Set(paths.flatMap((path) => /node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? [])),
];

const USE = `require('./entry/index.cjs').open(process.argv[1], { valueEncoding: 'json' }).then(async (db) => {
  await db.put('key', 1);
  await db.transaction((txn) => txn.put('key', txn.get('key') + 1));
  for await (const row of db.scan()) db.get(row.key);
  db.stats();
  await db.close();
});`;

describe('the library', () => {
  it('reads and writes with a few files, and loads nothing more after `open`', () => {
    const atImport = loadedBy(`require('./entry/index.cjs')`);
    const { files, sources } = loadedBy(USE, temporaryDirectory());
    expect(sources).toEqual(atImport.sources);
    expect(sources.filter((path) => /^src\/(library\/client|cluster\/(rpc|raftstore)|raft|redis)/.test(path))).toEqual(
      [],
    );
    expect(sources.filter((path) => /env\/s3\/|process-facts|index-host/.test(path))).toEqual([]);
    expect(packagesIn(sources)).toEqual([]);
    expect(files.filter((file) => file.startsWith(FOLDER)).length).toBeLessThanOrEqual(25);
    expect(kibOf(files)).toBeLessThan(1825);
    // The fallback to the package's own loader would add a dozen files.
    const ofPackages = files.filter((file) => file.includes('node_modules')).map((file) => basename(file));
    expect(ofPackages).toEqual(['package.json', 'fs-native-extensions.node']);
  });

  it('loads backups, watches and locks at once, because the package may be replaced while the application runs', () => {
    expect(loadedBy(`require('./entry/index.cjs')`).sources).toEqual(
      expect.arrayContaining([
        'src/backup/create-backup.ts',
        'src/backup/restore/restore-directory.ts',
        'src/engine/watch/watcher.ts',
        'src/library/locks/lock.ts',
      ]),
    );
  });

  it('loads MessagePack in `open`, because a read or write would report a failed load as a bad value', () => {
    const script = `require('./entry/index.cjs').open(process.argv[1], { valueEncoding: 'msgpack' }).then((db) => db.close())`;
    expect(loadedBy(script, temporaryDirectory()).sources).toContain('src/library/encoding/msgpack.ts');
  });

  it('loads `object`, and MessagePack with it, only when that encoding is chosen', () => {
    const workdir = temporaryDirectory();
    const encodingsOf = (use: string): string[] => {
      const script = `require('./entry/index.cjs').open(process.argv[1]).then(async (db) => (${use}, db.close()))`;
      const { sources } = loadedBy(script, workdir);
      return ['msgpack', 'object/decode'].filter((name) => sources.includes(`src/library/encoding/${name}.ts`));
    };
    expect(encodingsOf(`await db.define('old', { valueEncoding: 'msgpack' })`)).toEqual(['msgpack']);
    expect(encodingsOf(`await db.define('old')`)).toEqual(['msgpack']);
    expect(encodingsOf(`db.collection('new', { valueEncoding: 'object' })`)).toEqual(['msgpack', 'object/decode']);
  });

  it('loads the code of indexes only in `define`', () => {
    const hasIndexes = (script: string): boolean =>
      loadedBy(script, temporaryDirectory()).sources.includes('src/library/indexes/write/row-writer.ts');
    const define = `db.define('users', { keyEncoding: 'utf8', valueEncoding: 'json' })`;
    const script = `require('./entry/index.cjs').open(process.argv[1]).then((db) => ${define}.then(() => db.close()))`;
    expect([hasIndexes(USE), hasIndexes(script)]).toEqual([false, true]);
  });

  it('loads the code of `multiProcess` only with that option', () => {
    const membersIn = (script: string): string[] =>
      loadedBy(script, temporaryDirectory()).sources.filter((path) =>
        /^src\/(library\/multi-process\/|env\/members\/|library\/embedded\/member-db)/.test(path),
      );
    expect(membersIn(USE)).toEqual([]);
    expect(membersIn(USE.replace('{ value', '{ multiProcess: true, value'))).toContain('src/env/members/owner-code.ts');
  });

  it('loads no code of the cluster client for `multiProcess`', () => {
    const script = USE.replace('{ value', '{ multiProcess: true, value');
    const { sources } = loadedBy(script, temporaryDirectory());
    expect(sources.filter((path) => /^src\/(library\/client|cluster\/raftstore|raft|redis)/.test(path))).toEqual([]);
  });

  it('loads the code of encryption only with a key', () => {
    const encryptionIn = (script: string): string[] =>
      loadedBy(script, temporaryDirectory()).sources.filter((path) =>
        /^src\/(base\/crypto|engine\/encryption|backup\/sealed)\//.test(path),
      );
    expect(encryptionIn(USE)).toEqual([]);
    const withKey = USE.replace('{ value', `{ encryptionKey: '${'a1'.repeat(32)}', value`);
    expect(encryptionIn(withKey)).toContain('src/engine/encryption/encrypted-file.ts');
  });

  it('embeds the ciphers only in the text of the threads that serve an encrypted database', () => {
    const flush = USE.replace('db.stats();', 'await db.flush();');
    const hasCipher = (script: string): boolean =>
      loadedBy(script, temporaryDirectory()).files.some((file) =>
        readFileSync(file, 'utf8').replaceAll('\\\n', '').includes('aes-256-ctr'),
      );
    expect(hasCipher(flush)).toBe(false);
    const withKey = flush.replace('{ value', `{ encryptionKey: '${'a1'.repeat(32)}', value`);
    expect(hasCipher(withKey)).toBe(true);
    // A plain database must not lend its threads to an encrypted one.
    const both = `${flush.slice(0, -1)}.then(() => { process.argv[1] += '/encrypted'; ${withKey} });`;
    expect(loadedBy(both, temporaryDirectory()).threads).toBeGreaterThan(1);
  });

  it('starts no thread for `open` and `get`', () => {
    const script = `require('./entry/index.cjs').open(process.argv[1]).then((db) => db.get('key') ?? db.close())`;
    expect(loadedBy(script, temporaryDirectory()).threads).toBe(0);
  });

  it('keeps the names of classes, functions and private methods for stack traces', () => {
    const script = `require('./entry/index.cjs').open(process.argv[1]).then((db) => {
      try { db.get('k'.repeat(70_000)); } catch (error) { console.log(error.stack); }
      return db.close();
    })`;
    const { stdout } = runNode(['--eval', script, temporaryDirectory()], {}, { cwd: ROOT });
    expect(stdout).toMatch(/at checkKeyLength\d* .*\n.*#encodeString .*\n.*at \w*KeyBuffer\.encode /);
  });

  it('has no code of the command line in any entry point', () => {
    const entries = ['index', 'client', 'config', 'keyv', 'level'];
    const { sources } = loadedBy(entries.map((name) => `require('./entry/${name}.cjs');`).join(''));
    expect(sources.filter((path) => /^src\/(cli|commands)\/|@oclif/.test(path))).toEqual([]);
  });
});

describe('the command line', () => {
  it('gets a key without the code of servers, clusters and optional features', () => {
    const workdir = temporaryDirectory();
    loadedBy(USE, workdir);
    const { files, sources, threads } = loadedBy(`import('./bin/run.js')`, 'nokv', 'get', 'key', '--workdir', workdir);
    expect(sources.filter((path) => OPTIONAL.test(path))).toEqual([]);
    expect(sources.filter((path) => /valibot|jsonc-parser/.test(path))).toEqual([]);
    expect([files.length < 35, kibOf(files) < 1735, threads]).toEqual([true, true, 0]);
  });

  it('starts a server with the code of backups, but without that of encryption', () => {
    const { sources } = loadedBy(`import('./dist/bundle/commands/serve.js')`);
    expect(sources).toContain('src/backup/create-backup.ts');
    expect(sources.filter((path) => /^src\/(base\/crypto|backup\/sealed)\//.test(path))).toEqual([]);
  });

  it('loads the code of indexes only for a defined collection', () => {
    const workdir = temporaryDirectory();
    const define = `db.define('users', { keyEncoding: 'utf8', valueEncoding: 'json' })`;
    loadedBy(
      `require('./entry/index.cjs').open(process.argv[1]).then((db) => ${define}.then(() => db.close()))`,
      workdir,
    );
    const hasIndexes = (name: string, ...command: string[]): boolean =>
      loadedBy(
        `import('./bin/run.js')`,
        'nokv',
        ...command,
        '--collection',
        name,
        '--workdir',
        workdir,
      ).sources.includes('src/library/indexes/write/row-writer.ts');
    expect([
      hasIndexes('plain', 'put', 'k', '1', '--value-encoding', 'json', '--quiet'),
      hasIndexes('plain', 'get', 'k'),
      hasIndexes('users', 'put', 'k', '1'),
    ]).toEqual([false, false, true]);
  });

  it('loads TOML and the AWS SDK only on demand', () => {
    const commands = ['put', 'compact', 'bench/ycsb', 'backup/list'];
    const { sources } = loadedBy(commands.map((name) => `import('./dist/bundle/commands/${name}.js');`).join(''));
    expect(sources).toContain('src/commands/backup/list.ts');
    expect(sources.filter((path) => /smol-toml|s3\/sdk/.test(path))).toEqual([]);
  });

  it('loads all features when a server starts, because the package may be replaced while it runs', () => {
    const { sources } = loadedBy(`import('./dist/bundle/commands/serve.js')`);
    expect(sources).toEqual(expect.arrayContaining(['src/engine/external/ingest.ts', 'src/backup/create-backup.ts']));
  });
});

it('can load every chunk, and has no code for instance metadata', () => {
  const files = Object.keys(SOURCES).map((name) => join(FOLDER, name));
  const loaded = loadedBy(`for (const file of ${JSON.stringify(files)}) require(file);`);
  expect(loaded.sources).toContain('src/env/s3/sdk.ts');
  const pattern = /169\.254\.|fd00:ec2|AWS_CONTAINER_CREDENTIALS/;
  expect(files.filter((file) => pattern.test(readFileSync(file, 'utf8').replaceAll('\\\n', '')))).toEqual([]);
});

it.each(['src/server/redis/worker-threads.ts', 'src/tools/bench/reader-threads.ts'])(
  'exports `serve` from the chunk of %s, which a ModuleThread imports',
  (source) => {
    const file = Object.keys(SOURCES).find((name) => SOURCES[name]?.includes(source));
    loadedBy(`import('./dist/node/${file}').then(({ serve }) => require('node:assert').ok(serve))`);
  },
);
