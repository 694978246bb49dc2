/** An ingest bypasses the indexes of defined collections, so it marks them for a rebuild. */

import { describe, expect, it } from 'vitest';
import type { Env } from '../../../src/base/env.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { KEY } from '../../support/encryption.js';
import { LocalMachine } from '../multi-process/local-machine.js';
import { defineUsers, EMAIL, storedKey, userAt } from './fixture.js';

const UNHEALTHY = { code: 'NOKV_UNHEALTHY' };
const ROWS = { prefix: storedKey(['users', '\0r']) };

/** Opens a database whose collection has one user. */
async function openUsers(env: Env, workdir: string, i: number, options: object = {}) {
  const db = await openDb(env, workdir, options);
  const users = await defineUsers(db);
  const byEmail = await users.index('email', EMAIL);
  await users.put(`u${i}`, userAt(i));
  const find = async (email: string) => (await byEmail.get([email]))?.key;
  return { db, users, find, [Symbol.asyncDispose]: () => db.close() };
}

async function exported(fs: MemFs, range: object): Promise<string[]> {
  await using source = await openUsers(createDbEnv(9, fs), '/source', 1);
  await source.db.put('plain', 'row');
  return (await source.db.exportTables(range, '/tables')).map(({ file }) => file);
}

const stagedIn = (fs: MemFs): string[] => fs.list('/db').filter((name) => name.startsWith('staged-'));

describe.each([
  ['a plain database', {}],
  ['an encrypted database', KEY],
  ['a member', { multiProcess: true }],
])('%s', (_, options) => {
  it.each([
    ['rows', ROWS],
    ['a whole database with its definition', {}],
  ])('cannot read an index after an ingest of %s, until a rebuild', async (_, range) => {
    const fs = new MemFs({ seed: 1 });
    const machine = new LocalMachine(fs);
    const files = await exported(fs, range);
    const { db, users, find } = await machine.settled(openUsers(machine.start().env, '/db', 2, options));
    const { tables, leftBehind } = await machine.settled(db.ingest(files, { move: true }));
    expect([tables.map(({ file }) => file), leftBehind]).toEqual([files, []]);
    expect([fs.list('/tables'), stagedIn(fs)]).toEqual([[], []]);
    await expect(find('1@x')).rejects.toMatchObject(UNHEALTHY);
    await machine.settled(users.rebuild());
    expect([await find('1@x'), await find('2@x')]).toEqual(['u1', 'u2']);
    await machine.settled(db.close());
  });
});

it('leaves the indexes readable if the tables have no keys of the collection', async () => {
  const env = createDbEnv();
  const files = await exported(env.fs, { prefix: 'plain' });
  await using target = await openUsers(env, '/db', 2);
  await target.db.ingest(files);
  expect([target.db.has('plain'), await target.find('2@x')]).toEqual([true, 'u2']);
});

it('ingests a definition with its marks, and removes the old copies of a killed ingest', async () => {
  const env = createDbEnv();
  const files = await exported(env.fs, {});
  await using target = await openUsers(env, '/db', 2);
  env.fs.open(`/db/staged-${'0'.repeat(16)}-1-1-0.sst`, 'create').close();
  // The mark that follows the ingest fails, as if the process had died before it.
  const queue = target.db.parts.writeQueueOrThrow('test');
  const jumpTo = queue.jumpTo.bind(queue);
  queue.jumpTo = (seq, ranges) => {
    jumpTo(seq, ranges);
    queue.fail(new Error('killed'));
  };
  await target.db.ingest(files).catch(() => undefined);
  expect([target.db.has('plain'), stagedIn(env.fs)]).toEqual([true, []]);
  await expect(target.find('2@x')).rejects.toMatchObject(UNHEALTHY);
  await target.db.close().catch(() => undefined);
});
