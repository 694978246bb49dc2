/** The tables of earlier releases get their size samples in the background. */

import { expect, it, vi } from 'vitest';
import { KIB } from '../../../src/base/limits.js';
import { KIND_PUT } from '../../../src/engine/entry.js';
import { writeMode } from '../../../src/engine/files/mode-file.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { BACKFILL_BYTES_PER_SECOND } from '../../../src/engine/region/sample-backfill.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { utf8 } from '../../support/utf8.js';
import { createDbEnv, WORKDIR } from '../db-fixture.js';
import { withUnsampledTables } from '../unsampled-tables.js';

const FILE_BYTES = 20 * 64 * KIB;

async function start() {
  const disk = new MemFs();
  const env = createDbEnv(1, disk);
  disk.makeDirectory(WORKDIR);
  writeMode(disk, WORKDIR, { mode: 'cluster' });
  const db = await openClusterDb(env, WORKDIR, { autoCompaction: false });
  const run = vi.spyOn(env.executor, 'run');
  let version = 0;
  const rowsOf = (prefix: string, count: number, bytes: number) =>
    Array.from({ length: count }, (_, i) => {
      const row = { kind: KIND_PUT, family: FAMILY_DEFAULT, expiresAt: 0 } as const;
      return {
        ...row,
        key: utf8(`${prefix}${i}`),
        value: new Uint8Array(bytes),
        version: ++version,
      };
    });
  const addTable = async (): Promise<void> => {
    await db.db.commit([...rowsOf('file/', 20, 64 * KIB), ...rowsOf('user/', 2000, 40)], 'os');
    await db.db.flush();
  };
  const jobs = () => run.mock.results.filter((_, i) => run.mock.calls[i]?.[0] === 'scrub');
  /**
   * Requests the sizes, waits for the job that this starts, and returns the located bytes of the files in tables'
   * worth.
   */
  const located = async (): Promise<number> => {
    db.sizes();
    await Promise.allSettled(jobs().map(({ value }) => value as unknown));
    await env.clock.nextTurn();
    return Math.round(db.sizes().locatedBytesIn(undefined, utf8('g')) / FILE_BYTES);
  };
  return { db, env, disk, addTable, jobs, located, [Symbol.asyncDispose]: () => db.db.close() };
}

it('reads no table that has samples', async () => {
  await using store = await start();
  await store.addTable();
  expect(await store.located()).toBe(1);
  expect(store.jobs()).toHaveLength(0);
});

it('reports a guess, and then reads each table once and at a limited rate', async () => {
  await using store = await start();
  const { db, env, addTable, located } = store;
  await withUnsampledTables(addTable);
  const [first] = db.reader.state.tree.tables();
  const pauseMs = (1000 * first!.meta.bytes) / BACKFILL_BYTES_PER_SECOND;
  const sizes = db.sizes();
  expect(sizes.bytesIn(undefined, undefined)).toBeGreaterThan(FILE_BYTES);
  expect(sizes.locatedBytesIn(undefined, undefined)).toBeLessThan(FILE_BYTES / 8);
  expect(await located()).toBe(1);
  expect(db.sizes().bytesIn(utf8('g'), undefined) / (2000 * 50)).toBeCloseTo(1, 1);

  await withUnsampledTables(addTable);
  env.clock.advance(0.9 * pauseMs);
  expect(await located()).toBe(1);
  env.clock.advance(0.2 * pauseMs);
  expect(await located()).toBe(2);
  env.clock.advance(3_600_000);
  await located();
  expect(store.jobs()).toHaveLength(2);
});

it('goes on beside a table that cannot be read, and tries that one again later', async () => {
  await using store = await start();
  const { db, env, disk, addTable, located } = store;
  await withUnsampledTables(addTable);
  await withUnsampledTables(addTable);
  const [first] = db.reader.state.tree.tables();
  const fault = disk.injectFault({ op: 'open', path: first!.reader.path, errno: 'EIO' });
  expect(await located()).toBe(1);
  fault.cancel();
  env.clock.advance(1000);
  expect(await located()).toBe(1);
  env.clock.advance(60_000);
  expect(await located()).toBe(2);
});

it('ends its job when it is cancelled', async () => {
  await using store = await start();
  await withUnsampledTables(store.addTable);
  store.db.sizes();
  store.db.endSampling();
  expect(await store.located()).toBe(0);
});
