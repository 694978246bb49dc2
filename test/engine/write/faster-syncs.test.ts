/** A database extends its WAL ahead of frequent syncs, and syncs its value log beside the WAL. */

import { describe, expect, it } from 'vitest';
import { HEAD_NAME } from '../../../src/base/member-site.js';
import { FILLER } from '../../../src/base/record-log/lost-blocks.js';
import { openDb } from '../../../src/engine/db.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { readWalHeader } from '../../../src/engine/wal/reader.js';
import { WalWriter } from '../../../src/engine/wal/writer.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFile } from '../../../src/tools/sim/env/mem-file.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { keyIf } from '../../support/encryption.js';
import { replaceMethod, wrapMethod } from '../../support/patch.js';
import { createDbEnv, filesBelow, killAndReopen, type OpenedDb, openSim, text, WORKDIR } from '../db-fixture.js';

const logsOf = (fs: MemFs): string[] => filesBelow(fs, WORKDIR).filter((path) => path.endsWith('.wal'));
const sizeOf = (fs: MemFs): number => fs.stat(logsOf(fs).at(-1)!)!.bytes;
const formatsOf = (fs: MemFs): number[] =>
  logsOf(fs).map((path) => readWalHeader(fs, path, Number(/(\d+)\.wal$/.exec(path)![1])).formatVersion);
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function putMany({ db }: OpenedDb, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await db.put(`key ${i}`, `value ${i}\0`);
}

describe.each([false, true])('an extended WAL, encrypted: %s', (isEncrypted) => {
  const key = keyIf(isEncrypted);

  it('recovers from a kill without a torn tail or a copy of the filler', async () => {
    const opened = await openSim(key);
    await putMany(opened, 100);
    const size = sizeOf(opened.env.fs);
    await opened.db.put('last', 'write');
    expect(sizeOf(opened.env.fs)).toBe(size);

    await using next = await killAndReopen(opened, key);
    expect(next.db.recovery).toMatchObject({ walEntries: 101, walTornBytes: 0 });
    expect(filesBelow(next.env.fs, WORKDIR).filter((path) => path.endsWith('.set-aside'))).toEqual([]);
  });

  it('truncates the filler at a close', async () => {
    const opened = await openSim(key);
    await putMany(opened, 100);
    const size = sizeOf(opened.env.fs);
    await opened.db.close();
    expect(sizeOf(opened.env.fs)).toBeLessThan(size);
    await using db = await openDb(createDbEnv(2, opened.env.fs.crashClone(LOSE_UNSYNCED)), WORKDIR, key);
    expect(db.recovery).toMatchObject({ wasCleanClose: true, walEntries: 100 });
  });

  it('shows each write to the next refresh of a reader, across rotations', async () => {
    const options = { ...key, memtableBytes: 64 * 1024 };
    await using writer = await openSim(options);
    await using reader = await openDb(createDbEnv(2, writer.env.fs), WORKDIR, { ...options, readOnly: true });
    let overwrites = 0;
    for (let i = 0; i < 400; i++) {
      const [size, value] = [sizeOf(writer.env.fs), `${i}`.padEnd(300, String.fromCharCode(i % 2 === 0 ? FILLER : 0))];
      await writer.db.put('key', Buffer.from(value, 'latin1'));
      if (sizeOf(writer.env.fs) === size) overwrites++;
      if (i % 3 === 0) await turn();
      expect(reader.refresh()).toBe(true);
      expect(text(reader.get('key'))).toBe(value);
    }
    expect(overwrites).toBeGreaterThan(300);
    await turn();
    reader.refresh();
    expect(reader.refresh()).toBe(false);
  });
});

it('shows a reader a record that passed the end of the file during the previous refresh', async () => {
  await using writer = await openSim({ valueThreshold: 1 << 19 });
  const { fs } = writer.env;
  await putMany(writer, 20);
  await using reader = await openDb(createDbEnv(2, fs), WORKDIR, { readOnly: true });
  const size = sizeOf(fs);
  // A program that exits at once writes no trailer, which would change the last written byte.
  const restoreTrailers = replaceMethod(WalWriter.prototype, 'writeTrailer', () => undefined);
  try {
    await writer.db.put('padded', new Uint8Array(size).fill(FILLER).fill(1, 0, 10));
    const restoreSize = wrapMethod(MemFile.prototype, 'size', function (original) {
      return this.path.endsWith('.wal') ? size : original.call(this);
    });
    try {
      reader.refresh();
    } finally {
      restoreSize();
    }
    expect(reader.get('padded')).toBeUndefined();
    reader.refresh();
    expect(reader.get('padded')).toHaveLength(size);
  } finally {
    restoreTrailers();
  }
});

describe('the format of WAL segments', () => {
  it('is 6 in a database of one process', async () => {
    await using opened = await openSim();
    expect(formatsOf(opened.env.fs)).toEqual([6]);
  });

  it('stays 5 where members of 0.10.0 may join', async () => {
    const env = createDbEnv();
    await using db = await openDb(env, WORKDIR, { multiProcess: true });
    await db.put('key', 'value');
    expect(formatsOf(env.fs)).toEqual([5]);
  });

  it('stays 5 if a command opens alone a workdir that has had members', async () => {
    const env = createDbEnv();
    await (await openDb(env, WORKDIR, { multiProcess: true })).close();
    env.fs.open(`${WORKDIR}/${HEAD_NAME}`, 'create').close();
    await using _db = await openDb(createDbEnv(2, env.fs), WORKDIR, {});
    expect(new Set(formatsOf(env.fs))).toEqual(new Set([5]));
  });

  it('stays 5 in a store, which may be restarted with 0.10.0', async () => {
    const env = createDbEnv();
    await using _db = (await openClusterDb(env, WORKDIR, {}, ['standalone', 'cluster'])).db;
    expect(formatsOf(env.fs)).toEqual([5]);
  });
});

describe('a synced write of a large value', () => {
  const LARGE = 'x'.repeat(5000);

  async function startWrite() {
    const opened = await openSim();
    const { db, env } = opened;
    await db.put('first', LARGE);
    env.fs.syncMode = 'manual';
    const state = { isAcknowledged: false };
    const write = db.put('second', LARGE).then(() => (state.isAcknowledged = true));
    await turn();
    const pending = (ending: string) => env.fs.pendingSyncs.find(({ path }) => path.endsWith(ending))!;
    return { ...opened, state, write, pending };
  }

  it.each([
    ['.wal', '.vlog'],
    ['.vlog', '.wal'],
  ])('starts both syncs at once, and waits for both if that of %s ends first', async (first, second) => {
    const { db, env, state, write, pending } = await startWrite();
    expect(env.fs.pendingSyncs).toHaveLength(2);
    pending(first).complete();
    await turn();
    expect(state.isAcknowledged).toBe(false);
    pending(second).complete();
    await write;
    expect(env.fs.pendingSyncs).toEqual([]);
    env.fs.syncMode = 'microtask';
    await db.close();
  });

  it('is dropped as a torn tail if the power fails when only its record is durable', async () => {
    const { db, env, pending } = await startWrite();
    pending('.wal').complete();
    await turn();
    // This record must not declare its predecessor synced.
    void db.put('third', 'small');
    await turn();
    const disk = env.fs.crashClone({ choose: ({ path, count }) => (path.endsWith('.wal') ? count - 1 : 0) });
    disk.syncMode = 'microtask';
    await using next = await openDb(createDbEnv(2, disk), WORKDIR, {});
    expect(['first', 'second', 'third'].map((name) => text(next.get(name)))).toEqual([LARGE, undefined, undefined]);
  });

  it.each(['.wal', '.vlog'])('has the outcome unknown if the sync of %s fails', async (ending) => {
    const { env, write, pending } = await startWrite();
    pending(ending).fail('EIO');
    env.fs.completeSyncs();
    await expect(write).rejects.toMatchObject({ outcome: 'unknown' });
  });
});
