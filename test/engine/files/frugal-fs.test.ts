import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { FrugalFs } from '../../../src/engine/files/frugal-fs.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createFile } from '../../support/files.js';
import { killAndReopen, openSim, type OpenedDb, reopen, rowsOf, text, TINY } from '../db-fixture.js';

const MANY = { ...TINY, autoCompaction: false, valueThreshold: 500 };

/** Creates value-log segments and 30 tables, each with its own rows and one key that all share. */
async function withManyTables(): Promise<OpenedDb> {
  const opened = await openSim(MANY);
  for (let i = 0; i < 30; i++) {
    await opened.db.put(`k${i}`, `v${i}`);
    await opened.db.put(`large${i}`, `${i % 10}`.repeat(600));
    await opened.db.put('same', `${i}`);
    await opened.db.flush();
  }
  return opened;
}

function expectRows({ db }: OpenedDb): void {
  for (let i = 0; i < 30; i++) {
    expect(text(db.get(`k${i}`))).toBe(`v${i}`);
    expect(text(db.get(`large${i}`))).toBe(`${i % 10}`.repeat(600));
  }
  expect(text(db.get('same'))).toBe('29');
  expect(rowsOf(db.scan({ prefix: 'k' }))).toHaveLength(30);
}

describe('a database with more tables than the process may open files', () => {
  it('reads, flushes and compacts when the limit is reached', async () => {
    const opened = await withManyTables();
    const { db, env } = opened;
    const scan = db.scan();
    const first = scan.take(5);
    // A compaction has as many inputs as there are tables.
    env.fs.setOpenFilesMax(env.fs.openFiles + 10);
    for (let i = 0; i < 5; i++) await db.put(`late${i}`, 'x'.repeat(1000));
    await db.flush();
    expectRows(opened);
    await db.compact();
    expect(db.stats().lsm.levels[0]?.tables).toBe(0);
    expectRows(opened);
    expect([...first, ...scan]).toHaveLength(61);
    await db.close();
    expect(env.fs.openFiles).toBe(0);
  });

  it.each([reopen, killAndReopen])('opens, and reduces its number of tables', async (openAgain) => {
    const opened = await withManyTables();
    await opened.db.put('late', '1');
    if (openAgain === reopen) await opened.db.close();
    const limit = openAgain === reopen ? 20 : 0;
    if (limit > 0) opened.env.fs.setOpenFilesMax(limit);
    const again = await openAgain(opened, MANY);
    again.env.fs.setOpenFilesMax(40);
    expectRows(again);
    expect(text(again.db.get('late'))).toBe('1');
    await again.db.compact();
    expectRows(again);
    await again.db.close();
    expect(again.env.fs.openFiles).toBe(0);
  });
});

describe('a compaction', () => {
  it('may have more inputs than there are descriptors', async () => {
    const opened = await withManyTables();
    const { db, env } = opened;
    env.fs.setOpenFilesMax(16);
    await db.compact();
    expect(db.stats().lsm.levels[0]?.tables).toBe(0);
    expectRows(opened);
    await db.close();
    expect(env.fs.openFiles).toBe(0);
  });
});

describe('FrugalFs', () => {
  it('leaves descriptors free for other code, which cannot reclaim any from it', () => {
    const { fs } = createSimEnv(1);
    const frugal = new FrugalFs(fs, { openFilesMax: 100 });
    const lent = Array.from({ length: 40 }, (_, i) => {
      createFile(fs, `/${i}`, Uint8Array.of(i));
      return frugal.lend(`/${i}`);
    });
    const target = new Uint8Array(1);
    for (let i = 0; i < 80; i++) {
      expect(lent[i % 40]?.read(target, 0, 1, 0)).toBe(1);
      expect(target[0]).toBe(i % 40);
      expect(fs.openFiles).toBeLessThan(36);
    }
    for (const file of lent) file.close();
    expect(fs.openFiles).toBe(0);
  });

  it('releases descriptors if a thread could not start for lack of them, and retries the job', async () => {
    const { fs } = createSimEnv(1);
    fs.open('/a', 'create').close();
    const frugal = new FrugalFs(fs);
    const lent = frugal.lend('/a');
    const stopped = new NokvError('NOKV_IO', 'stopped', { details: { op: 'job' } });
    let runs = 0;
    const run = (): Promise<number> => {
      runs++;
      return fs.openFiles > 0 ? Promise.reject(stopped) : Promise.resolve(runs);
    };
    expect(await frugal.runJob(run)).toBe(2);
    const other = fs.open('/a', 'read');
    await expect(frugal.runJob(run)).rejects.toBe(stopped);
    expect(runs).toBe(3);
    other.close();
    lent.close();
  });

  it('throws EMFILE if it has no descriptor to release, and refuses reads of a closed file', () => {
    const { fs } = createSimEnv(1);
    createFile(fs, '/a', Uint8Array.of(7));
    const frugal = new FrugalFs(fs);
    const lent = frugal.lend('/a');
    expect(lent.size()).toBe(1);
    fs.setOpenFilesMax(1);
    const other = frugal.open('/a', 'read');
    expect(() => lent.size()).toThrow('EMFILE');
    expect(() => frugal.open('/a', 'read')).toThrow('EMFILE');
    other.close();
    const target = new Uint8Array(1);
    expect(lent.read(target, 0, 1, 0)).toBe(1);
    expect(target[0]).toBe(7);
    lent.close();
    expect(() => lent.read(target, 0, 1, 0)).toThrow('EBADF');
    expect(() => lent.write(target, 0, 1, 0)).toThrow('EBADF');
    expect(fs.openFiles).toBe(0);
  });
});
