/** The size of a range is known while its rows are in memtables, and hardly changes when they are flushed. */

import { expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { KIND_PUT } from '../../../src/engine/entry.js';
import { writeMode } from '../../../src/engine/files/mode-file.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { SAMPLE_ENTRIES } from '../../../src/engine/memtable/memtable.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { utf8 } from '../../support/utf8.js';
import { createDbEnv, WORKDIR } from '../db-fixture.js';

it.each(['art', 'skiplist'] as const)('sizes of ranges include a memtable, %s', async (memtable) => {
  const env = createDbEnv();
  env.fs.makeDirectory(WORKDIR);
  writeMode(env.fs, WORKDIR, { mode: 'cluster' });
  const db = await openClusterDb(env, WORKDIR, { memtable, memtableBytes: 16 * MIB });
  const value = new Uint8Array(1000);
  const count = 4000;
  for (let i = 0; i < count; i += 100) {
    const rows = Array.from({ length: 100 }, (_, j) => {
      const key = utf8(`${(i + j) % 4 === 0 ? 'a' : 'k'}${String(i + j).padStart(5, '0')}`);
      const row = { kind: KIND_PUT, family: FAMILY_DEFAULT, key, value, expiresAt: 0 } as const;
      return { ...row, version: i + j + 1 };
    });
    await db.db.commit(rows, 'os');
  }
  const sizes = (): readonly number[] => {
    const found = db.sizes();
    const cut = utf8('b');
    return [found.bytesIn(undefined, cut), found.bytesIn(cut, undefined)].map((bytes) => bytes / MIB);
  };
  const before = sizes();
  await db.db.flush();
  const after = sizes();
  for (const [low, high] of [before, after]) {
    expect(low).toBeGreaterThan(0.4);
    expect(low).toBeLessThan(1.6);
    expect(high).toBeGreaterThan(2);
    expect(high).toBeLessThan(4);
  }
  await db.db.close();
});

it('sizes of ranges include the separated values of a memtable', async () => {
  const env = createDbEnv();
  env.fs.makeDirectory(WORKDIR);
  writeMode(env.fs, WORKDIR, { mode: 'cluster' });
  const db = await openClusterDb(env, WORKDIR, { valueThreshold: 1024 });
  const value = new Uint8Array(16 * 1024);
  for (let i = 0; i < 640; i++) {
    const key = utf8(`k${String(i).padStart(3, '0')}`);
    const row = { kind: KIND_PUT, family: FAMILY_DEFAULT, key, value, expiresAt: 0 } as const;
    await db.db.commit([{ ...row, version: i + 1 }], 'os');
  }
  const sizes = db.sizes();
  const middle = utf8('k320');
  expect(sizes.bytesIn(undefined, undefined) / MIB).toBeCloseTo(10, 0);
  expect(sizes.bytesIn(undefined, middle) / MIB).toBeCloseTo(5, 0);
  await db.db.close();
});

it('one large value among small rows counts once, wherever it lies', async () => {
  for (const large of [SAMPLE_ENTRIES - 1, SAMPLE_ENTRIES]) {
    const env = createDbEnv();
    env.fs.makeDirectory(WORKDIR);
    writeMode(env.fs, WORKDIR, { mode: 'cluster' });
    const db = await openClusterDb(env, WORKDIR, {});
    for (let i = 0; i < 400; i++) {
      const row = { kind: KIND_PUT, family: FAMILY_DEFAULT, expiresAt: 0, version: i + 1 } as const;
      const value = new Uint8Array(i === large ? 3 * MIB : 10);
      await db.db.commit([{ ...row, key: utf8(`k${i}`), value }], 'os');
    }
    expect(db.sizes().bytesIn(undefined, undefined) / MIB).toBeCloseTo(3, 1);
    await db.db.close();
  }
});

it.each([1000, 2048])('%i separated values that alternate between two ranges count for both', async (count) => {
  const env = createDbEnv();
  env.fs.makeDirectory(WORKDIR);
  writeMode(env.fs, WORKDIR, { mode: 'cluster' });
  const db = await openClusterDb(env, WORKDIR, { valueThreshold: 1024 });
  const row = {
    kind: KIND_PUT,
    family: FAMILY_DEFAULT,
    value: new Uint8Array(4096),
    expiresAt: 0,
  } as const;
  for (let i = 0; i < count; i++) {
    await db.db.commit([{ ...row, key: utf8(`${'ak'[i % 2]}${i}`), version: i + 1 }], 'os');
  }
  const sizes = db.sizes();
  expect(sizes.bytesIn(undefined, utf8('b')) / sizes.bytesIn(undefined, undefined)).toBeCloseTo(0.5, 0.7);
  await db.db.close();
});

it.each([2, 40, 3000])('sizes of ranges include a memtable with only %i small rows', async (count) => {
  const env = createDbEnv();
  env.fs.makeDirectory(WORKDIR);
  writeMode(env.fs, WORKDIR, { mode: 'cluster' });
  const db = await openClusterDb(env, WORKDIR, { memtableBytes: 16 * MIB });
  const row = {
    kind: KIND_PUT,
    family: FAMILY_DEFAULT,
    value: new Uint8Array(40),
    expiresAt: 0,
  } as const;
  const rows = Array.from({ length: count }, (_, i) => ({
    ...row,
    key: utf8(`${i % 2 === 0 ? 'a' : 'k'}${10_000 + i}`),
    version: i + 1,
  }));
  await db.db.commit(rows, 'os');
  const sizes = db.sizes();
  const halfBytes = (count / 2) * (6 + 40);
  for (const bytes of [sizes.bytesIn(undefined, utf8('b')), sizes.bytesIn(utf8('b'), utf8('l'))]) {
    expect(bytes).toBeGreaterThanOrEqual(halfBytes);
    expect(bytes).toBeLessThan(2 * halfBytes);
  }
  expect(sizes.bytesIn(utf8('l'), undefined)).toBe(0);
  await db.db.close();
});

it('leaves out a table until it can be read', async () => {
  const disk = new MemFs();
  const env = createDbEnv(1, disk);
  disk.makeDirectory(WORKDIR);
  writeMode(disk, WORKDIR, { mode: 'cluster' });
  const db = await openClusterDb(env, WORKDIR, {});
  const row = { kind: KIND_PUT, family: FAMILY_DEFAULT, expiresAt: 0, version: 1 } as const;
  await db.db.commit([{ ...row, key: utf8('a'), value: new Uint8Array(100) }], 'os');
  await db.db.flush();
  for (const { reader } of db.reader.state.tree.tables()) reader.dropIndex();
  const fault = disk.injectFault({ op: 'read', path: '.sst', errno: 'EIO', times: Infinity });
  expect(db.sizes().bytesIn(undefined, undefined)).toBe(0);
  fault.cancel();
  expect(db.sizes().bytesIn(undefined, undefined)).toBeGreaterThan(0);
  await db.db.close();
});
