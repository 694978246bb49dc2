/** Calls that programs for earlier releases make, and that a later feature could break. */

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openDb } from '../../src/api/open.js';
import type { Fs } from '../../src/base/env.js';
import { TableWriter } from '../../src/engine/external/table-writer.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { newEnv } from './fixture.js';

it('switches memtables on a file system without syncDirectoryLater', async () => {
  const env = newEnv();
  const fs = new Proxy<Fs>(env.fs, {
    get(disk, name): unknown {
      const member: unknown = name === 'syncDirectoryLater' ? undefined : Reflect.get(disk, name);
      return typeof member === 'function' ? member.bind(disk) : member;
    },
  });
  const warnings: string[] = [];
  const log = {
    write(level: string, event: string): void {
      if (level === 'warn') warnings.push(event);
    },
  };
  const db = await openDb({ ...env, fs, log }, '/db', {
    memtableBytes: 65_536,
    valueThreshold: 65_536,
  });
  for (let row = 0; row < 30; row++) {
    await db.put(`row${row}`, new Uint8Array(10_000));
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(await db.count()).toBe(30);
  await db.close();
  expect(warnings).toEqual([]);
});

it('writes and exports tables with the compression option of a database', async () => {
  const env = newEnv();
  await using db = await openDb(env, '/db');
  const options = { compression: db.options.compression };
  const writer = new TableWriter(env, '/built', options);
  writer.put('key', new Uint8Array(3000));
  const built = await writer.finish();
  const sizeOf = ({ file }: { file: string }): number => env.fs.readFile(file).length;
  expect(built.map(sizeOf)[0]).toBeLessThan(3000);
  await db.ingest(built.map(({ file }) => file));
  expect((await db.exportTables({}, '/exported', options)).map(sizeOf)[0]).toBeLessThan(3000);
});

it('writes a collection and reads a defined one through a Proxy', async () => {
  await using db = await openDb(newEnv(), '/db');
  const plain = new Proxy(db.collection('plain', { valueEncoding: 'utf8' }), {});
  await plain.put('a', 'one', { ifAbsent: true });
  await plain.del('b');
  expect(await plain.transaction((txn) => txn.get('a'))).toBe('one');
  const users = await db.define<string, number>('users');
  await users.put('a', 1);
  const wrapped = new Proxy(users, {});
  expect([wrapped.get('a'), wrapped.page().rows.length]).toEqual([1, 1]);
  expect(await wrapped.transaction((txn) => txn.get('a'))).toBe(1);
});

it('ignores the position that forEach passes to makeDirectory', () => {
  const { fs } = createNodeEnv();
  const home = temporaryDirectory();
  const [usual, ...others] = ['a', 'b', 'c'].map((name) => join(home, name));
  fs.makeDirectory(usual!);
  const makeDirectory: (directory: string) => void = fs.makeDirectory.bind(fs);
  others.forEach(makeDirectory);
  for (const path of others) expect(statSync(path).mode).toBe(statSync(usual!).mode);
});
