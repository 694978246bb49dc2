import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { backupToStore } from '../../../src/backup/create-backup.js';
import type { ChangeBatch, LoggedTransaction } from '../../../src/backup/log/change-source.js';
import { DatabaseSource } from '../../../src/backup/log/database-source.js';
import { startFollower } from '../../../src/backup/log/follower.js';
import { pruneWith } from '../../../src/backup/prune-backups.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { verifyStore, type VerifyOptions, type VerifyReport, verifyWith } from '../../../src/backup/verify-backups.js';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { REDIS_EMPTY_KEY } from '../../../src/engine/read/empty-key.js';
import { openDb } from '../../../src/library/embedded/open.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv, TINY } from '../../engine/db-fixture.js';
import { createFile } from '../../support/files.js';
import { drive, pass } from '../log/log-fixture.js';

const TARGET = '/backups';
const TEMP = '/tmp';
const REPLAY = { replay: true, tempDirectory: TEMP } as const;
const YEAR_MS = 365 * 86_400_000;

type Fault = (transactions: readonly LoggedTransaction[]) => readonly LoggedTransaction[];

/** Returns a database with a first full backup. Its follower passes each batch through `log.fault`. */
async function followed() {
  const env = createDbEnv(1);
  env.fs.makeDirectory(TEMP);
  const db = await openDb(env, '/db', TINY);
  const store = await openTarget(env, TARGET);
  const log: { fault: Fault } = { fault: (transactions) => transactions };
  class FaultySource extends DatabaseSource {
    override async next(): Promise<ChangeBatch> {
      const batch = await super.next();
      return { ...batch, transactions: log.fault(batch.transactions) };
    }
  }
  const source = new FaultySource(db.parts, () => backupToStore(db.parts, () => undefined, store));
  const follower = await startFollower(env, store, source, {});
  const checkpoint = (): Promise<number> => drive(env.clock, follower.checkpoint());
  await checkpoint();
  const backUp = async (): Promise<void> => {
    await db.backup(TARGET);
    await checkpoint();
  };
  return { env, db, log, checkpoint, backUp };
}

/** Returns a disk whose target has the backups 1 to 4, and a write after each of them. */
async function fourBackups(): Promise<MemFs> {
  const { env, db, checkpoint, backUp } = await followed();
  for (const id of [2, 3, 4]) {
    await db.put(`before ${id}`, 'v');
    await backUp();
  }
  await db.put('after 4', 'v');
  await checkpoint();
  return env.fs.killClone();
}

let processes = 1;

/** Returns a new process that starts long after all rows with a TTL have expired. */
const envOn = (fs: MemFs): SimEnv =>
  createDbEnv(++processes, fs, { clock: new SimClock(new SimClock().nowMs() + YEAR_MS) });

const verify = (fs: MemFs, options: VerifyOptions = {}): Promise<VerifyReport> =>
  verifyWith(envOn(fs), TARGET, { ...REPLAY, maxLagMs: Infinity, ...options });

const summaryOf = ({ replay }: VerifyReport): string[] => [
  ...(replay?.stretches ?? []).map(
    ({ fromId, toId, isEqual }) => `${fromId}-${toId} ${isEqual ? 'equal' : 'different'}`,
  ),
  ...(replay?.unchecked ?? []).map(({ reason }) => reason),
];

const keysOf = ({ replay }: VerifyReport): string[] =>
  (replay?.stretches ?? [])
    .flatMap(({ difference }) => difference?.keys ?? [])
    .map(({ kind, columnFamily, key }) => `${kind} ${columnFamily} ${Buffer.from(key).toString()}`);

const dropAll: Fault = () => [];

describe('a correct log', () => {
  it('equals the next backup, whatever has expired, and whichever writes share its millisecond', async () => {
    const { env, db, checkpoint, backUp } = await followed();
    await db.batch(['a', 'b', 'c', 'd'].map((key) => ({ type: 'put', key, value: key })));
    await db.put('a', 'large'.repeat(1000), { columnFamily: 'lock' });
    await db.put(REDIS_EMPTY_KEY, 'empty', { columnFamily: SYSTEM_FAMILY });
    await db.put('not logged', 'v', { columnFamily: SYSTEM_FAMILY });
    await db.put('expires before', 'v', { ttlMs: 10 });
    await db.put('expires later', 'v', { ttlMs: 60_000 });
    await backUp();
    await db.compact();
    await db.clear({ gte: 'b', lt: 'd' });
    await db.del('a');
    await db.backup(TARGET);
    await db.put('in the same millisecond', 'v');
    await checkpoint();
    const report = await verify(env.fs.killClone());
    expect(summaryOf(report)).toEqual(['1-2 equal', '2-3 equal', 'no-later-backup']);
    expect([report.isSound, report.replay?.stretches.map(({ rows }) => rows)]).toEqual([true, [7, 4]]);
  });

  it('is checked without a change of the target, and leaves no temporary file', async () => {
    const fs = await fourBackups();
    const changed: string[] = [];
    fs.onOperation = ({ path }) => void changed.push(path);
    const progress: [number, number][] = [];
    const report = await verify(fs, { onProgress: (...pair) => void progress.push(pair) });
    expect(changed.filter((path) => !path.startsWith(`${TEMP}/nokv-replay-`))).toEqual([]);
    expect(fs.list(TEMP)).toEqual([]);
    const done = progress.map(([bytes]) => bytes);
    expect(done).toEqual(done.toSorted((a, b) => a - b));
    const replaying = progress.filter(([bytes]) => bytes > report.bytes + (report.log?.bytes ?? 0));
    expect(new Set(replaying.map(([, total]) => total))).toEqual(new Set([done.at(-1)]));
  });

  it.each<[VerifyOptions, string[]]>([
    [{ replay: 'newest' }, ['3-4 equal', 'not-selected', 'no-later-backup']],
    [{ id: 3 }, ['2-3 equal', 'not-selected', 'not-selected', 'no-later-backup']],
    [{ replay: false }, []],
  ])('is checked in part with %j', async (options, summary) => {
    expect(summaryOf(await verify(await fourBackups(), options))).toEqual(summary);
  });

  it.each([
    ['before its predecessor', 60_000, false],
    ['after its predecessor', 15_000, false],
    ['after a predecessor with the same writes', 15_000, true],
  ])('is not compared with a backup that a clock step dates %s', async (_, stepMs, isIdle) => {
    const { env, db, checkpoint, backUp } = await followed();
    await db.put('session', 'v', { ttlMs: 18_000 });
    if (isIdle) await backUp();
    await pass(env.clock, 20_000);
    await db.compact();
    await checkpoint();
    const nowMs = env.clock.nowMs.bind(env.clock);
    env.clock.nowMs = () => nowMs() - stepMs;
    await pass(env.clock, 3000);
    await backUp();
    await db.put('later', 'v');
    await backUp();
    const report = await verify(env.fs.killClone());
    expect([report.isSound, keysOf(report)]).toEqual([true, []]);
    expect(summaryOf(report)).toContain('backdated');
    const { stretches = [], unchecked = [] } = report.replay ?? {};
    expect(stretches.at(-1)?.rows).toBe(1);
    expect([...stretches, ...unchecked].filter(({ fromMs, toMs }) => toMs < fromMs)).toEqual([]);
  });

  it('is not compared with a backdated backup if the follower dies before it notices the step', async () => {
    const { env, db, checkpoint, backUp } = await followed();
    await db.put('session', 'v', { ttlMs: 18_000 });
    await pass(env.clock, 16_000);
    await backUp();
    await pass(env.clock, 4000);
    await db.compact();
    await checkpoint();
    env.clock.jumpWall(-15_000);
    await db.backup(TARGET);
    const report = await verify(env.fs.killClone());
    expect(summaryOf(report)).toEqual(['1-2 equal', 'backdated']);
  });

  it('is reported to end before the newest backups', async () => {
    const { env, db, backUp } = await followed();
    await db.put('logged', 'v');
    await backUp();
    const later = envOn(env.fs.killClone());
    await (await openDb(later, '/db', TINY)).backup(TARGET);
    const report = await verify(later.fs.killClone(), { replay: 'newest' });
    expect(summaryOf(report)).toEqual(['1-2 equal', 'no-log']);
  });

  it('is not compared with a backup of a state that the database has lost', async () => {
    const first = createDbEnv(1);
    first.fs.makeDirectory(TEMP);
    const db = await openDb(first, '/db', TINY);
    await drive(first.clock, (await db.followBackup(TARGET)).checkpoint());
    const disk = first.fs.killClone();
    await db.put('lost', 'v');
    await db.backup(TARGET);
    for (const path of first.fs.paths().filter((one) => /^\/backups\/(files\/|0+2\.)/.test(one))) {
      createFile(disk, path, first.fs.peek(path) as Uint8Array);
    }
    const env = createDbEnv(2, disk, { clock: new SimClock(first.clock.nowMs() + 1000) });
    const reopened = await openDb(env, '/db', TINY);
    const follower = await reopened.followBackup(TARGET);
    await reopened.put('kept', 'v');
    await drive(env.clock, follower.checkpoint());
    await reopened.backup(TARGET);
    await drive(env.clock, follower.checkpoint());
    expect(summaryOf(await verify(disk.killClone()))).toEqual(['1-3 equal']);
  });
});

describe('a wrong log with correct checksums', () => {
  it('is reported with its stretch and the first keys of each kind', async () => {
    const { env, db, log, checkpoint, backUp } = await followed();
    for (const key of ['deleted', 'value', 'expiry', 'same']) await db.put(key, 'old');
    await backUp();
    log.fault = dropAll;
    await db.batch([1, 2, 3, 4].map((n) => ({ type: 'put', key: `new ${n}`, value: 'v' })));
    await db.del('deleted');
    await db.put('value', 'new');
    await db.put('expiry', 'old', { ttlMs: 60_000 });
    await checkpoint();
    await backUp();
    await db.put('a', 'v', { columnFamily: 'write' });
    await db.put(REDIS_EMPTY_KEY, 'v', { columnFamily: SYSTEM_FAMILY });
    await backUp();
    expect((await verify(env.fs.killClone(), { replay: false })).isSound).toBe(true);
    const report = await verify(env.fs.killClone());
    expect(report.isSound).toBe(false);
    expect(summaryOf(report)).toEqual(['1-2 equal', '2-3 different', '3-4 different']);
    expect(report.replay?.stretches[1]?.difference).toMatchObject({
      missing: 4,
      surplus: 1,
      changed: 2,
    });
    expect(keysOf(report)).toEqual([
      'surplus default deleted',
      'changed default expiry',
      ...[1, 2, 3].map((n) => `missing default new ${n}`),
      'changed default value',
      'missing write a',
      'missing default ',
    ]);
  });

  it.each<[string, Fault, string[]]>([
    ['swaps two writes', (all) => all.toReversed(), ['changed default k']],
    [
      'numbers writes as if the first backup had them',
      (all) => all.map((one) => ({ ...one, sequence: 0 })),
      ['missing default k'],
    ],
  ])('is found if it %s', async (_, fault, keys) => {
    const { env, db, log, checkpoint, backUp } = await followed();
    log.fault = fault;
    await db.put('k', 'first');
    await env.clock.run(1);
    await db.put('k', 'second');
    await checkpoint();
    await backUp();
    expect(keysOf(await verify(env.fs.killClone()))).toEqual(keys);
  });

  it('is found if it has a write that never happened, with a number above the second backup', async () => {
    const { env, db, log, checkpoint, backUp } = await followed();
    const changes = [
      {
        type: 'put',
        family: FAMILY_DEFAULT,
        key: Buffer.from('ghost'),
        value: Buffer.from('v'),
        expiresAt: 0,
      },
    ] as const;
    log.fault = (all) => all.flatMap((one) => [{ ...one, sequence: 1000, changes }, one]);
    await db.put('k', 'first');
    await checkpoint();
    log.fault = (all) => all;
    await db.put('k', 'second');
    await checkpoint();
    await backUp();
    expect(keysOf(await verify(env.fs.killClone()))).toEqual(['surplus default ghost']);
  });

  // That release logged one write and stopped its follower. It ingested five rows after changeHistoryMs, followed
  // again, and took a backup.
  it('is found if release 0.7.0 has missed an ingest', async () => {
    const { fs } = createDbEnv(1);
    const url = new URL('missed-ingest-of-0.7.0.json', import.meta.url);
    const files = JSON.parse(readFileSync(url, 'utf8')) as Record<string, string>;
    fs.makeDirectory(TEMP);
    for (const [file, content] of Object.entries(files)) {
      fs.makeDirectory(fs.join(TARGET, file, '..'));
      createFile(fs, `${TARGET}/${file}`, Buffer.from(content, 'base64'));
    }
    const report = await verify(fs);
    expect(summaryOf(report)).toEqual(['1-2 different']);
    expect(keysOf(report)).toEqual(['1', '2', '3\n\x1b[2J'].map((n) => `missing default item:${n}`));
  });

  it('is reported without keys if the second copy does not fit', async () => {
    const { env, db, log, backUp } = await followed();
    await db.put('logged', 'v');
    await backUp();
    log.fault = dropAll;
    await db.put('k', 'v');
    await backUp();
    const fs = env.fs.killClone();
    fs.freeBytes = (path) => (fs.paths().some((one) => one.startsWith(`${path}/2/`)) ? 0 : 2 ** 40);
    const { replay } = await verify(fs, { id: 3 });
    expect(replay?.stretches.map(({ isEqual, difference }) => [isEqual, difference])).toEqual([[false, undefined]]);
  });
});

describe('the check', () => {
  it('fails if it has nothing to compare', async () => {
    const { env } = await followed();
    await expect(verify(env.fs.killClone())).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    await expect(verify(await fourBackups(), { id: 1 })).rejects.toThrow('to backup 1');
  });

  it.each<[object, string]>([
    [{ replay: 'all' }, 'replay must be'],
    [{ replay: 'newest', id: 2 }, 'both the newest'],
    [{ tempDirectory: '' }, 'tempDirectory must be'],
    [{ tempDirectory: '/absent' }, 'not a directory'],
    [{ tempDirectory: TARGET }, 'in the target'],
    [{ tempDirectory: `${TARGET}/log` }, 'in the target'],
  ])('refuses %j', async (options, text) => {
    const { env } = await followed();
    await expect(verify(env.fs, options)).rejects.toThrow(text);
  });

  it('refuses to begin without room for a copy', async () => {
    const fs = await fourBackups();
    fs.setCapacity(fs.usedBytes + 100);
    const hint: unknown = expect.stringContaining('100 B are free');
    await expect(verify(fs)).rejects.toMatchObject({ code: 'NOKV_NO_SPACE', hint });
    expect(fs.list(TEMP)).toEqual([]);
  });

  it.each(['corrupt', 'missing'])('leaves out only the stretch of a %s chunk', async (how) => {
    const fs = await fourBackups();
    const path = fs
      .paths()
      .find((one) => one.endsWith('.chunk') && Buffer.from(fs.peek(one) ?? []).includes('before 3'));
    if (how === 'missing') fs.remove(path as string);
    else fs.rot(path as string, 10, 1);
    const report = await verify(fs);
    expect([report.isSound, summaryOf(report)]).toEqual([
      false,
      how === 'missing'
        ? ['1-2 equal', 'damaged', 'no-later-backup']
        : ['1-2 equal', '3-4 equal', 'damaged', 'no-later-backup'],
    ]);
  });

  it('removes the copy of a killed run, and not that of a running one', async () => {
    const fs = await fourBackups();
    let killed: MemFs | undefined;
    fs.onOperation = ({ path }) => {
      if (path.endsWith('/CURRENT')) killed ??= fs.killClone();
    };
    await verify(fs);
    const disk = killed as MemFs;
    const [left = ''] = disk.list(TEMP);
    const lock = disk.lockDirectory(`${TEMP}/${left}`);
    await verify(disk);
    expect(disk.list(`${TEMP}/${left}`)).toEqual(['2']);
    lock.release();
    const others = ['nokv-replay-mine', `nokv-replay-${envOn(disk).clock.nowMs()}-${'0'.repeat(16)}`];
    for (const name of others) disk.makeDirectory(`${TEMP}/${name}`);
    await verify(disk);
    expect(disk.list(TEMP)).toEqual(others.toSorted());
  });

  it('succeeds if another run removes its directory once the lock is free', async () => {
    const fs = await fourBackups();
    const removeDirectory = fs.removeDirectory.bind(fs);
    fs.removeDirectory = (path) => {
      if (fs.join(path, '..') === TEMP) removeDirectory(path);
      removeDirectory(path);
    };
    expect([(await verify(fs)).isSound, fs.list(TEMP)]).toEqual([true, []]);
  });

  it('cleans up after an abort', async () => {
    const fs = await fourBackups();
    const abort = new AbortController();
    fs.onOperation = ({ path }) => {
      if (path.endsWith('/CURRENT')) abort.abort(new Error('enough'));
    };
    await expect(verify(fs, { signal: abort.signal })).rejects.toThrow('enough');
    expect(fs.list(TEMP)).toEqual([]);
  });

  it('goes on with the remaining stretches after a prune at any point', async () => {
    const original = await fourBackups();
    const summaries = new Set<string>();
    for (let pruneAt = 1, reads = Infinity; pruneAt <= reads; pruneAt += 4) {
      const env = envOn(original.killClone());
      const store = await openTarget(env, TARGET);
      const get = store.get.bind(store);
      reads = 0;
      store.get = async (name, signal) => {
        const isReplaying = env.fs.list(TEMP).length > 0;
        if (isReplaying && ++reads === pruneAt) await pruneWith(env, TARGET, 2);
        return get(name, signal);
      };
      summaries.add(summaryOf(await verifyStore(env, store, REPLAY)).join(', '));
    }
    expect([...summaries]).toEqual([
      '3-4 equal, no-later-backup',
      '1-2 equal, 3-4 equal, no-later-backup',
      '1-2 equal, 2-3 equal, 3-4 equal, no-later-backup',
    ]);
  });
});
