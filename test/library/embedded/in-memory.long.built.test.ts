/** `open(':memory:')`. Each test runs in an empty working directory, to see that nothing is left there. */

import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { beforeEach, expect, it, vi } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { MemoryFile } from '../../../src/env/memory/memory-file.js';
import { NodeClock } from '../../../src/env/node-clock.js';
import { open, verifyBackups } from '../../../src/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const TEXTS = { keyEncoding: 'utf8', valueEncoding: 'utf8' } as const;
const SMALL = {
  ...TEXTS,
  memtableBytes: 65_536,
  valueLogFileBytes: 65_536,
  compression: 'none',
} as const;

beforeEach(() => {
  const before = process.cwd();
  process.chdir(temporaryDirectory());
  return () => {
    process.chdir(before);
    vi.unstubAllGlobals();
  };
});

it('gives each call a new database, and writes nothing to the disk', async () => {
  const [first, second] = [await open(':memory:'), await open(':memory:')];
  await first.put('key', 'value', { durability: 'disk' });
  expect([first.has('key'), second.has('key'), first.workdir]).toEqual([true, false, ':memory:']);
  await Promise.all([first.close(), second.close()]);
  const third = await open(':memory:');
  expect(third.has('key')).toBe(false);
  await third.close();
  expect(readdirSync('.')).toEqual([]);
});

it('flushes, compacts, collects garbage and replays its history', async () => {
  const db = await open(':memory:', SMALL);
  const watch = db.watch();
  const [model, random] = [new Map<string, string>(), new Prng(1)];
  for (let i = 0; i < 300; i++) {
    const [key, value] = [`key${random.below(60)}`, `${i}`.padEnd(random.below(4000), '.')];
    model.set(key, value);
    await db.put(key, value);
  }
  await db.compact();
  await db.collectValueLog();
  expect(new Map([...db.scan()].map(({ key, value }) => [key, value]))).toEqual(model);
  expect(await db.getAsync('key7')).toBe(model.get('key7'));
  const { value: first } = await watch.next();
  await watch.return();
  const resumed = db.watch({ after: first!.token });
  expect((await resumed.next()).value).toMatchObject({ value: expect.stringMatching(/^1\.*$/) });
  await db.close();
  expect(readdirSync('.')).toEqual([]);
});

it('backs up to, exports to and ingests from the real disk', async () => {
  const [db, other] = [await open(':memory:', SMALL), await open(':memory:', SMALL)];
  await db.put('large', 'x'.repeat(100_000));
  await db.backup('backups');
  expect(await verifyBackups('backups')).toMatchObject({ damage: [] });
  const tables = await db.exportTables({}, 'tables');
  await other.ingest(
    tables.map(({ file }) => file),
    { move: true },
  );
  expect([other.get('large')?.length, readdirSync('tables')]).toEqual([100_000, []]);
  await Promise.all([db.close(), other.close()]);
});

it('flushes without the global structuredClone, which jsdom lacks', async () => {
  vi.stubGlobal('structuredClone', undefined);
  const db = await open(':memory:', TEXTS);
  await db.put('key', 'value');
  await db.flush();
  expect(db.get('key')).toBe('value');
  await db.close();
});

it('refuses what needs a database that outlives the call or its thread', async () => {
  await expect(open(':memory:', { readOnly: true })).rejects.toMatchObject({
    code: 'NOKV_NOT_FOUND',
  });
  await expect(open(':memory:', { createIfMissing: false })).rejects.toMatchObject({
    code: 'NOKV_NOT_FOUND',
  });
  const db = await open(':memory:');
  expect(() => db.handle).toThrow('Cannot share reads');
  await db.close();
});

it('is shared by the calls with the option shared, but not with a path of that name', async () => {
  const [a, b] = [await open(':memory:', { shared: true }), await open(':memory:', { shared: true })];
  const onDisk = await open('./:memory:', { shared: true });
  await a.put('key', 'value');
  expect([b.has('key'), onDisk.has('key')]).toEqual([true, false]);
  await Promise.all([a.close(), b.close(), onDisk.close()]);
});

it.each(['directory', 'link'])('opens an existing %s of that name as before', async (kind) => {
  mkdirSync(kind === 'link' ? 'elsewhere' : ':memory:');
  if (kind === 'link') symlinkSync('elsewhere', ':memory:');
  const first = await open(':memory:');
  await first.put('key', 'value');
  await first.close();
  const second = await open(':memory:');
  expect(second.has('key')).toBe(true);
  await second.close();
});

it('keeps a file like an array of bytes, through writes with gaps and truncations', () => {
  const file = new MemoryFile('file', { pages: [], size: 0, modifiedMs: 0 }, true, new NodeClock());
  const [model, random] = [new Uint8Array(200_000), new Prng(2)];
  for (let step = 1, size = 0; step < 200; step++) {
    const [position, length] = [random.below(8) * 16_384 + random.below(2), 1 + random.below(70_000)];
    if (random.chance(1, 3)) {
      file.truncate(position);
      model.fill(0, position);
      size = position;
    } else {
      file.write(new Uint8Array(length + 3).fill(step, 3), 3, length, position);
      model.fill(step, position, position + length);
      size = Math.max(size, position + length);
    }
    const read = new Uint8Array(model.length).fill(255);
    expect(file.read(read, 0, read.length, 0)).toBe(size);
    expect(read.subarray(0, size)).toEqual(model.subarray(0, size));
  }
});
