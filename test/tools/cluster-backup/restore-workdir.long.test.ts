/** The backup of a cluster, and a point in time, become an ordinary workdir. */

import { describe, expect, it } from 'vitest';
import { openBorrowing } from '../../../src/backup/restore/database-sink.js';
import { restoreWith, type RestoreOptions } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import { openEmbeddedBackend } from '../../../src/redis/backend/embedded/embedded-backend.js';
import { totalKeysOf } from '../../../src/redis/keyspace/key-counts.js';
import { createFile } from '../../support/files.js';
import { ENGINE, SimulatedWorld } from '../../support/simulated-world.js';
import { lineOf, linesOfDatabase, put, sampleRows, writeBackup, writeLog } from './restore-fixture.js';

async function setUp(seed = 1) {
  const world = new SimulatedWorld(seed);
  const machine = world.machineAt('10.0.3.1');
  const it = {
    world,
    machine,
    env: machine.start().env,
    store: () => openTarget(it.env, '/backups'),
    start: (to: string, options: RestoreOptions = {}) => restoreWith(it.env, '/backups', to, options, ENGINE),
    restore: (to: string, options?: RestoreOptions) => world.settled(it.start(to, options)),
    lines: async (workdir: string): Promise<string[]> => {
      const db = await world.settled(openBorrowing(it.env, workdir, { ...ENGINE, createIfMissing: false }));
      const lines = linesOfDatabase(db);
      await world.settled(db.close());
      return lines;
    },
  };
  return { it, world, store: await it.store(), nowMs: it.env.clock.nowMs() };
}

describe('a restore into a workdir', () => {
  it("turns a cluster's backup into a database that a Redis gateway counts, and recognizes it until it is written", async () => {
    const { it, world, store, nowMs } = await setUp();
    const rows = sampleRows(100, nowMs + 3_600_000);
    await world.settled(writeBackup(it.env, store, rows));
    const restored = await it.restore('/new');
    expect(restored).toMatchObject({ id: 1, cluster: { id: 'old' }, compared: { rows: 103 } });
    expect(await it.restore('/new')).toMatchObject({ wasRestored: true });
    expect((await world.settled(checkWorkdir(it.env, '/new'))).findings).toEqual([]);
    expect(await it.lines('/new')).toEqual(rows.map(lineOf));

    const db = await world.settled(openBorrowing(it.env, '/new', ENGINE));
    const backend = await world.settled(openEmbeddedBackend(it.env, db));
    expect(await world.settled(totalKeysOf(backend))).toBe(101);
    await world.settled(backend.close().then(() => db.close()));
    await expect(it.restore('/new')).rejects.toThrow('it is not empty');
  });

  it('does not take a corrupt database for a finished restore', async () => {
    const { it, world, store } = await setUp();
    await world.settled(writeBackup(it.env, store, sampleRows(100, 0)));
    await it.restore('/new');
    const { fs } = it.env;
    const path = `/new/${
      fs
        .list('/new')
        .sort()
        .find((name) => name.endsWith('.sst')) ?? ''
    }`;
    const bytes = fs.readFile(path).slice().fill(0xff, 10, 20);
    fs.remove(path);
    createFile(fs, path, bytes);
    await expect(it.restore('/new')).rejects.toMatchObject({ code: 'NOKV_DIFFERENT' });
  });

  it('compares the rows that are still live when some expire meanwhile', async () => {
    const { it, world, store, nowMs } = await setUp();
    const rows = sampleRows(100, nowMs + 1500);
    await world.settled(writeBackup(it.env, store, rows));
    const { compared } = await it.restore('/new', { bytesPerSecond: 4000 });
    const lasting = rows.filter(({ expiresAt }) => expiresAt === 0);
    expect(compared?.rows).toBeGreaterThan(lasting.length);
    expect(compared?.rows).toBeLessThan(rows.length);
    expect(await it.lines('/new')).toEqual(lasting.map(lineOf));
  });

  it('leaves nothing behind if a digest differs or a table is missing', async () => {
    const { it, world, store } = await setUp();
    const describe = <T extends { name: string }>(table: T): T =>
      table.name.endsWith('3.sst') ? { ...table, digest: '0'.repeat(16) } : table;
    const tables = await world.settled(writeBackup(it.env, store, sampleRows(100, 0), { describe }));
    await expect(it.restore('/new')).rejects.toMatchObject({ code: 'NOKV_DIFFERENT' });
    await world.settled(store.remove(tables[0]?.name ?? ''));
    await expect(it.restore('/new')).rejects.toThrow('table of the backup is missing');
    expect(it.env.fs.list('/new').filter((name) => !name.startsWith('LOCK'))).toEqual([]);
  });

  it('applies the log up to a time, and refuses a time outside it', async () => {
    const { it, world, store, nowMs } = await setUp();
    const rows = sampleRows(3, 0);
    const start = Buffer.from('k0001');
    const [first = 0] = await world.settled(
      writeLog(it.env, store, rows, [
        [put('k0000', 'changed'), put('redis/empty', 'changed too', 0, FAMILY_REPLICATED_SYSTEM)],
        [{ type: 'deleteRange', family: FAMILY_DEFAULT, start, end: undefined }, put('z', 'new')],
      ]),
    );
    const changed = [...rows];
    changed.splice(1, 1, put('k0000', 'changed'));
    changed.splice(-1, 1, put('redis/empty', 'changed too', 0, FAMILY_REPLICATED_SYSTEM));
    expect(await it.restore('/first', { at: first })).toMatchObject({ atMs: first });
    expect(await it.lines('/first')).toEqual(changed.map(lineOf));
    await it.restore('/last', { at: 'latest' });
    changed.splice(2, 2, put('z', 'new'));
    expect(await it.lines('/last')).toEqual(changed.map(lineOf));
    await expect(it.restore('/early', { at: nowMs - 1 })).rejects.toThrow('covers only');
    await expect(it.restore('/first', { at: 'latest' })).rejects.toThrow('it is not empty');
  });

  it('opens as the whole database or not at all after a power loss at any change of a directory', async () => {
    const rows = sampleRows(30, 0);
    for (let cut = 1, isCut = true; isCut; cut++) {
      const { it, world, store } = await setUp(cut);
      await world.settled(writeBackup(it.env, store, rows));
      let changes = 0;
      isCut = false;
      const { fs } = it.env;
      const dying = Object.fromEntries(
        (['rename', 'syncDirectory', 'removeDirectory'] as const).map((name) => [
          name,
          (from: string, to: string): void => {
            if (++changes === cut) {
              isCut = true;
              it.machine.die(cut % 2 ? { kind: 'kill' } : { kind: 'power', policy: { seed: cut } });
            }
            fs[name](from, to);
          },
        ]),
      );
      const get = (_: object, name: string): unknown =>
        dying[name] ?? (Reflect.get(fs, name) as ((...all: unknown[]) => unknown) | undefined)?.bind(fs);
      const env = { ...it.env, fs: new Proxy<typeof fs>(fs, { get }) };
      let isOver = false;
      const end = (): void => void (isOver = true);
      restoreWith(env, '/backups', '/new', {}, ENGINE).then(end, end);
      await world.until(() => isCut || isOver);
      if (isCut) it.env = it.machine.start().env;
      const found = await it.lines('/new').catch(() => undefined);
      if (found !== undefined) expect(found).toEqual(rows.map(lineOf));
      await it.restore('/new');
      expect(await it.lines('/new')).toEqual(rows.map(lineOf));
    }
  });
});
