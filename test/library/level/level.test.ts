/** Tests behaviour that programs written for classic-level rely on, beyond the suite of abstract-level. */

import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { Level } from '../../../src/library/level/index.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { markedHashes } from '../../support/marked-hashes.js';
import { disks, machine, MemberLevel, SimLevel } from './sim-level.js';

it.each([
  [{}, []],
  [{ lte: '' }, ['a', 'b']],
  [{ gte: '', lt: 'b' }, ['b']],
  [{ gt: '' }, ['']],
  [{ lt: '' }, ['', 'a', 'b']],
  [{ gt: 'b', lt: 'a' }, ['', 'a', 'b']],
  [{ limit: 1 }, ['a', 'b']],
])('clear(%j) leaves %j', async (range, left) => {
  const db = new SimLevel('/clear');
  for (const key of ['', 'a', 'b']) await db.put(key, 'x');
  await db.clear(range);
  const keys = await db.keys().all();
  await db.close();
  expect(keys).toEqual(left);
});

it.each<[string, (db: SimLevel, options: object) => Promise<void>]>([
  ['put', (db, options) => db.put('b', '', options)],
  ['del', (db, options) => db.del('b', options)],
  ['batch', (db, options) => db.batch([{ type: 'del', key: 'b' }], options)],
  ['chained batch', (db, options) => db.batch().del('b').write(options)],
])('a %s makes the writes survive a power loss, unless it or the database opts out', async (name, write) => {
  for (const [open, options, survives] of [
    [{}, {}, true],
    [{}, { sync: false }, false],
    [{ durability: 'os' }, {}, false],
    [{ durability: 'os' }, { sync: true }, true],
  ] as const) {
    const db = new SimLevel(`/${name} ${JSON.stringify([open, options])}`, open);
    await db.put('a', '1', { sync: false });
    await write(db, options);
    disks.set(db.location, disks.get(db.location)!.crashClone(LOSE_UNSYNCED));
    await db.close();
    await db.open();
    expect(await db.get('a')).toBe(survives ? '1' : undefined);
    await db.close();
  }
});

it('clears rows one by one with a single sync at the end', async () => {
  const db = new SimLevel('/limited clear');
  await db.batch(Array.from({ length: 25_000 }, (_, i) => ({ type: 'put', key: String(i), value: '' }) as const));
  const before = db.nokv.stats().write.sync_count;
  await db.clear({ limit: 24_999 });
  expect(db.nokv.stats().write.sync_count - before).toBe(1);
  disks.set(db.location, disks.get(db.location)!.crashClone(LOSE_UNSYNCED));
  await db.close();
  await db.open();
  expect(await db.keys().all()).toEqual(['9999']);
  await db.close();
});

it('shows a watch the deletes of such a clear only after their sync', async () => {
  const db = new SimLevel('/watched clear');
  await db.batch([{ type: 'put', key: 'a', value: '' }], { sync: true });
  await db.del('b', { sync: false });
  const { parts } = db.nokv;
  const before = parts.syncedSeq();
  const sync = vi.spyOn(parts.writeQueueOrThrow('sync'), 'sync');
  let seen: number[] = [];
  sync.mockImplementationOnce(() => {
    seen = [parts.visibleSeq(), parts.syncedSeq()];
    return parts.writeQueueOrThrow('sync').sync();
  });
  await db.clear({ limit: 1 });
  expect(seen).toEqual([before + 1, before]);
  expect(parts.syncedSeq()).toBe(before + 1);
  await db.close();
});

it('shares its location with another process', async () => {
  const db = new MemberLevel('/shared');
  await db.put('a', '1');
  const other = await machine.open({}, '/shared');
  await other.db.put('b', '2');
  expect(await db.getMany(['a', 'b'])).toEqual(['1', '2']);
  await db.batch().put('c', '3').write();
  await db.batch([{ type: 'put', key: 'd', value: '4' }]);
  await other.db.del('c');
  await db.clear({ limit: 1 });
  expect(await db.keys().all()).toEqual(['b', 'd']);
  expect(await other.db.count()).toBe(2);
  await other.db.close();
  await db.close();
});

it('a chained batch copies a buffer that the caller uses again', async () => {
  const db = new SimLevel<Buffer, Buffer>('/reuse', {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
  });
  await db.open();
  const [batch, buffer] = [db.batch(), Buffer.alloc(1)];
  for (const letter of 'ab') batch.put(buffer.fill(letter), buffer);
  await batch.write();
  expect((await db.iterator().all()).join(' ')).toBe('a,a b,b');
  await db.close();
});

it.each([true, false])('destroy removes the history of watchers; other file: %s', async (hasOther) => {
  const location = join(temporaryDirectory(), 'db');
  const db = new Level(location);
  await db.open();
  db.nokv.watch();
  await db.put('secret', 'x');
  await db.nokv.flush();
  await db.close();
  if (hasOther) writeFileSync(join(location, 'changes', 'notes.txt'), '');
  await Level.destroy(location);
  if (hasOther) expect(readdirSync(join(location, 'changes'))).toEqual(['notes.txt']);
  else expect(existsSync(location)).toBe(false);
});

it('destroy removes the files that an open has set aside', async () => {
  const location = join(temporaryDirectory(), 'db');
  const db = new Level(location);
  for (let i = 0; i < 2; i++) {
    await db.open();
    await db.close();
    // The usual name is taken, so the next open must choose a numbered one.
    for (const name of ['00900.sst', '00900.sst.set-aside']) writeFileSync(join(location, name), 'rows');
  }
  expect(readdirSync(location).filter((name) => name.endsWith('.set-aside'))).toHaveLength(2);
  for (const log of ['MANIFEST-000001', '00002.wal']) {
    writeFileSync(join(location, `${log}.128-0a1b2c3d.set-aside`), 'tail');
  }
  await Level.destroy(location);
  expect(existsSync(location)).toBe(false);
});

it('repair accepts a path that ends with a slash, and runs twice', async () => {
  const parent = temporaryDirectory();
  const db = new Level(`${parent}/db/`);
  await db.put('a', 'x');
  await db.close();
  await Level.repair(db.location);
  await Level.repair(db.location);
  await db.open();
  expect(await db.get('a')).toBe('x');
  await db.close();
  expect(readdirSync(parent).sort()).toEqual(['db', 'db.damaged', 'db.damaged-2']);
});

it('lists and clears its binary keys, but no collection of the same database', async () => {
  const db = new SimLevel<Buffer>('/collections', { keyEncoding: 'buffer' });
  await db.open();
  const users = db.nokv.collection('users');
  await users.put('ada', 'Ada');
  const hashes = markedHashes(2000);
  await db.batch(hashes.map((key) => ({ type: 'put', key, value: 'x' })));
  expect(await db.keys().all()).toEqual(hashes);
  await db.clear();
  expect([await db.keys().all(), await users.count()]).toEqual([[], 1]);
  await db.close();
});
