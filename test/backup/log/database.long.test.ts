import { describe, expect, it } from 'vitest';
import { coveredWindows } from '../../../src/backup/log/coverage.js';
import { WriteTimes } from '../../../src/backup/log/database-source.js';
import { planRestoreAt } from '../../../src/backup/log/restore-plan.js';
import { pruneWith } from '../../../src/backup/prune-backups.js';
import { pinnedIds, RestorePin } from '../../../src/backup/restore-pin.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { REDIS_EMPTY_KEY } from '../../../src/engine/read/empty-key.js';
import { prometheusText } from '../../../src/env/metrics/prometheus.js';
import { openDb } from '../../../src/library/embedded/open.js';
import type { Db } from '../../../src/library/types/embedded.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv, TINY } from '../../engine/db-fixture.js';
import { createFile } from '../../support/files.js';
import { drive } from './log-fixture.js';

const TARGET = '/backups';
const NOT_COVERED = { code: 'NOKV_NOT_FOUND' };
/** The tests compare and replay all stored keys, including those of collections. */
const STORED = { keyEncoding: 'stored' } as const;
const FAMILIES = ['default', 'lock', 'write'] as const;
const GAP = 'change log has a gap; a new full backup follows';

let processes = 0;

/** A new process. Its clock starts at `nowMs`, so the timers of a killed process never fire. */
function envOn(fs?: MemFs, nowMs?: number): SimEnv {
  return createDbEnv(++processes, fs, { clock: new SimClock(nowMs) });
}

async function following(env = envOn(), options: OpenOptions = {}, workdir = '/db') {
  const db = await openDb(env, workdir, { ...TINY, ...options, ...STORED });
  const follower = await db.followBackup(TARGET);
  const checkpoint = (): Promise<number> => drive(env.clock, follower.checkpoint());
  return { env, db, follower, checkpoint };
}

function copyFiles(fs: MemFs, from: string, to: string): void {
  for (const path of fs.paths().filter((one) => one.startsWith(`${from}/`))) {
    const [bytes, copy] = [fs.peek(path), to + path.slice(from.length)];
    if (bytes === undefined) continue;
    fs.makeDirectory(fs.join(copy, '..'));
    createFile(fs, copy, bytes);
  }
}

function stateOf(db: Db): string[] {
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
  const rows = FAMILIES.flatMap((columnFamily) =>
    Array.from(db.scan({ columnFamily }), ({ key, value }) =>
      [columnFamily, text(key), value.length, text(value.subarray(0, 8))].join(' '),
    ),
  );
  const empty = db.get(REDIS_EMPTY_KEY, { columnFamily: SYSTEM_FAMILY });
  return empty === undefined ? rows : [...rows, `empty ${text(empty)}`];
}

/** Restores a copy of the disk, and returns its rows as a reader sees them at `readMs`. */
async function restored({ fs }: SimEnv, time: number | 'latest', readMs?: number) {
  const env = envOn(fs.killClone(), readMs);
  const plan = await planRestoreAt(await openTarget(env, TARGET), time);
  await restoreWith(env, TARGET, '/restored', { id: plan.backupId });
  const db = await openDb(env, '/restored', { ...TINY, ...STORED });
  for await (const changes of plan.changes()) {
    for (const change of changes) {
      const name = change.family === FAMILY_DEFAULT ? 'default' : change.family === FAMILY_LOCK ? 'lock' : 'write';
      const columnFamily = change.family === FAMILY_REPLICATED_SYSTEM ? SYSTEM_FAMILY : name;
      if (change.type === 'del') {
        await db.del(change.key, { columnFamily });
      } else if (change.type === 'deleteRange') {
        await db.clear({ gte: change.start, ...(change.end && { lt: change.end }), columnFamily });
      } else {
        const expiry = change.expiresAt === 0 ? {} : { expiresAt: change.expiresAt };
        await db.put(change.key, change.value, { columnFamily, ...expiry });
      }
    }
  }
  const state = stateOf(db);
  await db.close();
  return { state, backupId: plan.backupId };
}

async function windowsIn(env: SimEnv) {
  return (await coveredWindows(env, await openTarget(env, TARGET))).windows;
}

async function writeSomething(db: Db, env: SimEnv, random: Prng, step: number): Promise<void> {
  const key = (): string => `k${random.u32() % 20}`;
  const columnFamily = FAMILIES[step % 3] as (typeof FAMILIES)[number];
  const system = { columnFamily: SYSTEM_FAMILY } as const;
  const table = async (): Promise<void> => {
    const writer = new TableWriter(env, `/in${step}`, {});
    writer.put('k1', `in${step}`, { columnFamily });
    writer.put('k5', `in${step}`, { columnFamily });
    await db.ingest((await writer.finish()).map(({ file }) => file));
  };
  const big = Array.from({ length: 700 }, (_, i) => `big${i}`);
  const writes = [
    () => db.put(key(), `v${step}`, { columnFamily }),
    () => db.put(key(), Buffer.alloc(40_000, `${step} `), { columnFamily }),
    () => db.put(REDIS_EMPTY_KEY, `e${step}`, system),
    () =>
      db.batch([
        { type: 'del', key: key() },
        { type: 'put', key: key(), value: `b${step}` },
      ]),
    table,
    () => db.deleteRange('k1', 'k3', { columnFamily }),
    () => db.collection('c').put(key(), `c${step}`),
    () => (step > 15 ? db.clear({ gte: 'k4', columnFamily }) : db.flush()),
    () => db.put('redis/count', 'not logged', system),
    () => (step > 15 ? db.deleteRange('redis/', 'redis0', system) : db.del(REDIS_EMPTY_KEY, system)),
    () => db.batch(big.map((name) => ({ type: 'put', key: name, value: Buffer.alloc(400, `${step} `) }))),
  ];
  await writes[step % writes.length]?.();
}

describe('db.followBackup', () => {
  it('restores the state of each millisecond, with every kind of write', async () => {
    const { env, db, checkpoint } = await following();
    await checkpoint();
    const random = new Prng(3);
    const states: [number, string[]][] = [];
    for (let step = 0; step < 22; step++) {
      await env.clock.run(step % 7 === 6 ? 1000 : 1);
      await writeSomething(db, env, random, step);
      states.push([env.clock.nowMs(), stateOf(db)]);
      if (step === 11) await db.backup(TARGET);
    }
    await drive(env.clock, db.close());
    for (const [step, [time, state]] of states.entries()) {
      expect(await restored(env, time)).toEqual({ state, backupId: step < 11 ? 1 : 2 });
    }
  });

  it('keeps expiry times, works with encodings, and is flushed by an immediate close', async () => {
    const env = envOn();
    const db = await openDb(env, '/db', { ...TINY, keyEncoding: 'utf8', valueEncoding: 'json' });
    await db.put('old', 1);
    await db.followBackup(TARGET);
    await env.clock.run(1);
    const expiresAt = env.clock.nowMs() + 60_000;
    void db.put('short', 2, { expiresAt });
    await drive(env.clock, db.close());
    const { state: before } = await restored(env, 'latest', expiresAt - 1);
    const { state: after } = await restored(env, 'latest', expiresAt);
    expect(after).toContain('default old 1 1');
    expect(before.filter((row) => !after.includes(row))).toEqual([expect.stringContaining('default short')]);
  });

  it('keeps up with a writer that rarely yields to the event loop', async () => {
    const { env, db, follower, checkpoint } = await following(envOn(), { memtableBytes: 4 * MIB });
    await checkpoint();
    const rows = Array.from(
      { length: 8 },
      (_, i) => ({ type: 'put', key: `k${i}`, value: Buffer.alloc(64 * KIB) }) as const,
    );
    for (let turn = 0; turn < 20; turn++) await Promise.all([db.batch(rows), db.batch(rows), env.clock.run(500)]);
    expect(follower.stats().bytes).toBeGreaterThan(10 * MIB);
    await drive(env.clock, db.close());
  });

  it('resumes after a restart, and leaves out only the writes of unknown time', async () => {
    const first = await following();
    await first.db.put('a', '1');
    await first.checkpoint();
    await first.db.flush();
    // The segment with the last write gets older than the history that an open keeps.
    first.env.clock.jumpWall(2 * 3_600_000);
    await drive(first.env.clock, first.db.close());
    const second = await following(envOn(first.env.fs, first.env.clock.nowMs() + 5000));
    const knownMs = await second.checkpoint();
    expect(await windowsIn(second.env)).toHaveLength(1);
    await second.db.put('b', 'not logged before the kill');
    const restartMs = knownMs + 5000;
    const third = await following(envOn(second.env.fs.killClone(), restartMs));
    await third.checkpoint();
    expect(third.follower.stats()).toMatchObject({ gaps: 0, fullBackups: 0 });
    expect(await windowsIn(third.env)).toMatchObject([{ toMs: knownMs }, { fromMs: restartMs }]);
    expect((await restored(third.env, knownMs)).state).toHaveLength(1);
    await expect(restored(third.env, restartMs - 1)).rejects.toMatchObject(NOT_COVERED);
    expect((await restored(third.env, restartMs)).state).toEqual(stateOf(third.db));
  });

  it('begins a new chain when a power loss has taken back logged writes', async () => {
    const first = await following();
    await first.checkpoint();
    await first.db.put('lost', '1');
    const loggedMs = await first.checkpoint();
    const env = envOn(first.env.fs.crashClone({ seed: 1, keepPercent: 0 }), loggedMs + 1000);
    const db = await openDb(env, '/db', TINY);
    await db.put('same', '2');
    const follower = await db.followBackup(TARGET);
    await drive(env.clock, db.close());
    expect(follower.stats()).toMatchObject({ gaps: 1, fullBackups: 1 });
    expect((await restored(env, loggedMs)).state).toEqual(['default lost 1 1']);
    expect((await restored(env, 'latest')).state).toEqual(['default same 1 2']);
  });

  it('uses the backup of a reader, but neither the backup nor the changes of a restored copy', async () => {
    const { env, db, checkpoint } = await following();
    await checkpoint();
    await db.put('a', '1');
    const reader = await openDb(envOn(env.fs, env.clock.nowMs()), '/db', { readOnly: true });
    await reader.backup(TARGET);
    await restoreWith(env, TARGET, '/copy', { id: 2 });
    await db.put('b', 'original');
    await checkpoint();
    const copy = await openDb(envOn(env.fs, env.clock.nowMs()), '/copy', TINY);
    await copy.put('b', 'copy');
    await copy.backup(TARGET);
    await copy.close();
    const state = stateOf(db);
    await drive(env.clock, db.close());
    expect(await restored(env, 'latest')).toEqual({ state, backupId: 2 });
    await restoreWith(env, TARGET, '/chosen', { choose: 3 });
    const replaced = await following(envOn(env.fs, env.clock.nowMs()), {}, '/copy');
    await replaced.checkpoint();
    expect(replaced.follower.stats().gaps).toBe(1);
    expect(await restored(env, 'latest')).toEqual({ state: stateOf(replaced.db), backupId: 4 });
  });

  it.each([false, true])(
    'starts again in an older copy that has made as many writes since (flushed: %s)',
    async (isFlushed) => {
      const { env, db, checkpoint } = await following();
      await checkpoint();
      await drive(env.clock, db.close());
      copyFiles(env.fs, '/db', '/copy');
      const write = async (db: Db, key: string): Promise<void> => {
        await db.put(key, '1');
        if (isFlushed) await db.flush();
      };
      const lost = await following(envOn(env.fs, env.clock.nowMs() + 1000));
      await write(lost.db, 'a');
      await lost.checkpoint();
      await drive(lost.env.clock, lost.db.close());
      const later = envOn(env.fs, lost.env.clock.nowMs() + 1000);
      const copy = await openDb(later, '/copy', { ...TINY, changeHistoryMs: 60_000 });
      await write(copy, 'b');
      await drive(later.clock, (await copy.followBackup(TARGET)).checkpoint());
      expect((await restored(later, 'latest')).state).toEqual(['default b 1 1']);
    },
  );

  it('starts again when an outage outlasts the history, or the clock is set back', async () => {
    const { env, db, follower, checkpoint } = await following(envOn(), {
      changeHistoryBytes: 1000,
    });
    await checkpoint();
    env.fs.rename(TARGET, '/away');
    env.fs.open(TARGET, 'create').close();
    for (const key of ['a', 'b']) {
      await db.put(key, Buffer.alloc(2000));
      await db.flush();
    }
    await env.clock.run(5000);
    const metrics = prometheusText(db.stats());
    expect(Number(/^nokv_backup_log_lag_seconds (.+)$/m.exec(metrics)?.[1])).toBeGreaterThanOrEqual(5);
    env.fs.remove(TARGET);
    env.fs.rename('/away', TARGET);
    await checkpoint();
    expect((await restored(env, 'latest')).state).toEqual(stateOf(db));
    env.clock.jumpWall(-3_600_000);
    await db.put('c', '3');
    await env.clock.run(1000);
    await expect(restored(env, await checkpoint())).rejects.toThrow('several change logs');
    expect((await restored(env, 'latest')).state).toEqual(stateOf(db));
    expect(follower.stats().gaps).toBe(2);
    expect(env.log.of(GAP).map(({ fields }) => fields['message'])).toEqual([
      expect.stringContaining('changeHistoryBytes'),
      expect.stringContaining('the clock was set back'),
    ]);
  });

  it.each([3000, 3_600_000])('loses no write when the clock is %i ms ahead between two rounds', async (stepMs) => {
    const { env, db, checkpoint } = await following();
    await checkpoint();
    env.clock.jumpWall(stepMs);
    await db.put('a', '1');
    env.clock.jumpWall(-stepMs);
    await db.put('b', '2');
    expect((await restored(env, await checkpoint())).state).toEqual(stateOf(db));
  });

  it('keeps an intact base through a prune when a newer base lacks a file', async () => {
    const { env, db, follower, checkpoint } = await following();
    await checkpoint();
    await db.put('a', '1');
    await db.backup(TARGET);
    await drive(env.clock, follower.stop());
    for (const name of env.fs.list(`${TARGET}/files`)) env.fs.remove(`${TARGET}/files/${name}`);
    await db.put('a', '2');
    await db.compact();
    await env.clock.run(1000);
    await db.backup(TARGET);
    expect(await pruneWith(env, TARGET, 1)).toMatchObject({ kept: [1, 3], keptForLog: [1] });
    expect(await restoreWith(envOn(env.fs.killClone()), TARGET, '/latest')).toMatchObject({ id: 3 });
    const endMs = (await windowsIn(env)).at(-1)?.toMs ?? 0;
    expect((await restored(env, endMs)).state).toEqual(['default a 1 1']);
  });

  it('keeps the backup and the log of a restore through a prune, until it ends or has long been dead', async () => {
    const { env, db, follower, checkpoint } = await following();
    await db.put('a', Buffer.alloc(5000));
    await checkpoint();
    await db.put('b', '1');
    const at = await checkpoint();
    await db.compact();
    await env.clock.run(1000);
    await db.backup(TARGET);
    await drive(env.clock, follower.stop());
    const restoring = restoreWith(env, TARGET, '/new', { at, bytesPerSecond: 100 }, TINY);
    for (let turn = 0; turn < 100; turn++) await env.clock.run(1);
    const killed = envOn(env.fs.killClone(), env.clock.nowMs());
    for (const one of [env, killed]) {
      expect(await pruneWith(one, TARGET, 1)).toMatchObject({ removed: [], keptForRestore: [1] });
    }
    await drive(env.clock, restoring);
    expect(stateOf(await openDb(env, '/new', TINY))).toEqual(stateOf(db));
    killed.clock.jumpWall(4 * 86_400_000);
    for (const one of [env, killed]) {
      expect(await pruneWith(one, TARGET, 1)).toMatchObject({ removed: [1] });
      expect(one.fs.list(TARGET).filter((name) => name.endsWith('.pin'))).toEqual([]);
    }
  });

  it('renews the pin of a restore that runs for days', async () => {
    const env = envOn();
    env.fs.makeDirectory(TARGET);
    const store = await openTarget(env, TARGET);
    const pin = new RestorePin(env, store, 'destination', undefined);
    const pinned = async () => [...(await pinnedIds(store, env.clock.nowMs(), undefined))];
    const passDays = async (): Promise<void> => {
      for (let hour = 0; hour < 4 * 24; hour++) await env.clock.run(3_600_000);
    };
    await pin.holdDuring(1, async () => {
      await passDays();
      expect(await pinned()).toEqual([1]);
    });
    await passDays();
    expect(await pinned()).toEqual([]);
  });

  it.each(['backup', 'log'])(
    'fails a restore whose pin expires while it reads the %s, and keeps the newest state',
    async (part) => {
      const { env, db, follower, checkpoint } = await following();
      const random = new Prng(1);
      const write = async (key: string): Promise<number> => {
        await db.put(key, Buffer.from(Array.from({ length: 5000 }, () => random.below(256))));
        return checkpoint();
      };
      await write('a');
      await db.backup(TARGET);
      let at = 0;
      for (let i = 0; i < 40; i++) at = await write('b');
      await write('a');
      await db.compact();
      await env.clock.run(1000);
      await db.backup(TARGET);
      await drive(env.clock, follower.stop());
      const restoring = restoreWith(env, TARGET, '/new', { at, bytesPerSecond: 1000 }, TINY);
      restoring.catch(() => undefined);
      for (let turn = 0; turn < 100; turn++) await env.clock.run(part === 'log' ? 100 : 1);
      const later = envOn(env.fs, env.clock.nowMs() + 4 * 86_400_000);
      expect(await pruneWith(later, TARGET, 1)).toMatchObject({ kept: [3] });
      await expect(drive(env.clock, restoring)).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
      expect(env.fs.stat('/new/CURRENT')).toBeUndefined();
      expect((await restored(env, 'latest')).state).toEqual(stateOf(db));
    },
  );

  it('ends the log before a custom version, and refuses to log beside a high one', async () => {
    const { env, db, follower, checkpoint } = await following();
    await checkpoint();
    await db.put('a', '1');
    await env.clock.run(1);
    await db.put('a', '2', { version: 1e12 });
    await expect(drive(env.clock, follower.stop())).rejects.toThrow('custom versions');
    expect((await restored(env, 'latest')).state).toEqual(['default a 1 1']);
    await expect(db.followBackup(TARGET)).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    await db.close();
  });

  it('refuses bad arguments, a second follower and a read-only database', async () => {
    const { env, db, follower } = await following();
    const invalid = { code: 'NOKV_INVALID' };
    await expect(db.followBackup('/other')).rejects.toMatchObject(invalid);
    const other = await openDb(envOn(env.fs), '/other-db', TINY);
    await expect(other.followBackup(TARGET)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
    await drive(env.clock, follower.stop());
    expect(db.stats()).not.toHaveProperty('backup_log');
    await expect(db.followBackup('/db/inside')).rejects.toMatchObject(invalid);
    await expect(db.followBackup(TARGET, { fullBackupEveryMs: 0 })).rejects.toMatchObject(invalid);
    const reader = await openDb(envOn(env.fs), '/db', { readOnly: true });
    await expect(reader.followBackup(TARGET)).rejects.toMatchObject({ code: 'NOKV_READ_ONLY' });
  });
});

describe('the times of writes', () => {
  it('become an unknown stretch when there are too many, and when they were dropped', () => {
    const place = (bytes: number) => ({ log: 1, bytes, chain: 0, skip: 0 });
    const times = new WriteTimes(place(0), 100, 3);
    for (const at of [1, 2, 3, 4]) times.note(place(at), 100 + 10 * at);
    expect(times.after(place(0))).toMatchObject({ timeMs: 110, unknownAfterMs: undefined });
    expect(times.after(place(1))).toMatchObject({ timeMs: 140, unknownAfterMs: 119 });
    times.forget(place(1));
    expect(times.after(place(0))).toMatchObject({ timeMs: 110, unknownAfterMs: 0 });
    expect(times.after(place(4))).toBeUndefined();
  });
});
