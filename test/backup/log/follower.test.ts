import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { recordName } from '../../../src/backup/format.js';
import { readFullBackups } from '../../../src/backup/log/bases.js';
import { Chain, encodeChain, openChains } from '../../../src/backup/log/chain.js';
import { encodeChunk } from '../../../src/backup/log/chunk.js';
import { coveredWindows } from '../../../src/backup/log/coverage.js';
import { type FollowerOptions, startFollower } from '../../../src/backup/log/follower.js';
import { chainName, FOLDER_CHUNKS, headName, padded, unknownName } from '../../../src/backup/log/layout.js';
import { backupsNeededByLog, pruneLog } from '../../../src/backup/log/prune-log.js';
import { planRestoreAt } from '../../../src/backup/log/restore-plan.js';
import { findStretches } from '../../../src/backup/replay/stretches.js';
import { chooseSource } from '../../../src/backup/restore/restore-source.js';
import { backupIds } from '../../../src/backup/target/target.js';
import { verifyLog } from '../../../src/backup/verify-backups.js';
import { IoError } from '../../../src/base/errors.js';
import { MIB } from '../../../src/base/limits.js';
import type { StoredObject } from '../../../src/base/object-store.js';
import { Prng } from '../../../src/base/prng.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { clusterRecord, DOWN, drive, MemoryStore, ScriptedCluster } from './log-fixture.js';

const NOT_COVERED = { code: 'NOKV_NOT_FOUND' };
const CORRUPT = { code: 'NOKV_CORRUPTION' };

function world() {
  const env = createSimEnv(1);
  const { clock } = env;
  const store = new MemoryStore();
  const cluster = new ScriptedCluster(clock, store);
  const follow = async (options: FollowerOptions = {}) => {
    const follower = await startFollower(env, store, cluster.source(), {
      keepsAlive: false,
      ...options,
    });
    // This turn lets the first full backup begin at the present time.
    await clock.nextTurn();
    return follower;
  };
  const windows = async () => (await coveredWindows(env, store)).windows;
  return { env, clock, store, cluster, follow, windows };
}

/** Returns a stopped log with one write in each of `seconds` chunks. */
async function logged(seconds: number, options?: FollowerOptions) {
  const made = world();
  const follower = await made.follow(options);
  const times = await made.cluster.writeFor(seconds);
  await drive(made.clock, follower.stop());
  return { ...made, times: times as [number, number, number, number, number, number] };
}

/** Ends the chain with a gap, and adds a stopped one with two writes. */
async function logAfterGap({ clock, cluster, follow }: ReturnType<typeof world>): Promise<number[]> {
  cluster.write();
  cluster.goneSequence = cluster.history.length;
  const follower = await follow();
  const times = await cluster.writeFor(2);
  await drive(clock, follower.stop());
  return times;
}

/** Prunes as `nokv backup prune --keep` does. */
describe('a backup with a nonce', () => {
  const NONCE = '0123456789abcdef';

  /**
   * Adds backup 2 to a running log, whose source reports the nonce once if `isReported`. `onPut` sees the puts from
   * then on.
   */
  async function withBackup(reportsNonces: boolean, isReported: boolean, onPut?: MemoryStore['onPut']) {
    const { env, clock, store, cluster } = world();
    const source = cluster.source();
    const nonces: string[] = [];
    const next: typeof source.next = async (signal) => ({
      ...(await source.next(signal)),
      nonces: nonces.splice(0),
    });
    const follower = await startFollower(env, store, { ...source, reportsNonces, next }, { keepsAlive: false });
    await cluster.writeFor(2);
    await store.put(recordName(2), clusterRecord(2, clock.nowMs(), cluster.history.length, 7, NONCE));
    if (isReported) nonces.push(NONCE);
    if (onPut !== undefined) store.onPut = onPut;
    await cluster.writeFor(3);
    await drive(clock, follower.stop());
    return store;
  }

  it.each([
    [true, true, { backupId: 2, warning: undefined }],
    [true, false, { backupId: 1 }],
    [false, false, { backupId: 2, warning: expect.stringContaining('nothing proves') as unknown }],
  ])(
    'is a base unless a follower has missed it (reports nonces: %s, this one: %s)',
    async (reports, isReported, plan) => {
      expect(await planRestoreAt(await withBackup(reports, isReported), 'latest')).toMatchObject(plan);
    },
  );

  it.each([false, true])(
    'is no base if the log has gone on without the chunk of its mark (stored late: %s)',
    async (isLate) => {
      let storeLate: (() => void) | undefined;
      const store = await withBackup(true, true, (name, apply) => {
        if (storeLate !== undefined || !name.endsWith('.chunk')) return apply();
        storeLate = apply;
        throw DOWN;
      });
      if (isLate) storeLate?.();
      expect([...store.objects.keys()]).toContainEqual(expect.stringContaining(`nonce-${NONCE}`));
      expect(await planRestoreAt(store, 'latest')).toMatchObject({ backupId: 1 });
    },
  );
});

async function prune(store: MemoryStore, keep: number): Promise<number[]> {
  const ids = await backupIds(store);
  const kept = new Set(ids.slice(-keep));
  for (const id of await backupsNeededByLog(store, kept)) kept.add(id);
  for (const id of ids) if (!kept.has(id)) await store.remove(recordName(id));
  await pruneLog(store, kept);
  return backupIds(store);
}

describe('the follower', () => {
  it('covers every time from its first full backup on, at most a second behind', async () => {
    const { clock, cluster, follow, windows } = world();
    const startMs = clock.nowMs();
    const follower = await follow();
    for (const time of await cluster.writeFor(4)) for (const at of [time - 1, time]) await cluster.checkRestore(at);
    expect(follower.stats()).toMatchObject({ fullBackups: 1, gaps: 0, errors: 0 });
    expect(follower.stats().lagMs).toBeLessThanOrEqual(1001);
    expect(await windows()).toMatchObject([{ fromMs: startMs, toMs: follower.stats().checkpointMs }]);
    for (const at of [startMs - 1, clock.nowMs() + 1]) {
      const refused = expect(cluster.checkRestore(at)).rejects;
      await refused.toMatchObject(NOT_COVERED);
      await refused.toThrow(`covers only ${new Date(startMs).toISOString()} to `);
    }
    const last = cluster.write();
    await drive(clock, follower.stop());
    await cluster.checkRestore(last);
    await expect(follower.checkpoint()).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
  });

  it('reports no checkpoint within a stretch of unknown time', async () => {
    const { env, clock, store, cluster, windows } = world();
    const source = cluster.source();
    const unknown = { afterMs: clock.nowMs() + 2000, beforeMs: clock.nowMs() + 6000 };
    const next: typeof source.next = async (signal) => {
      const batch = await source.next(signal);
      return batch.transactions.length > 0 ? { ...batch, unknown } : batch;
    };
    const follower = await startFollower(env, store, { ...source, next }, { keepsAlive: false });
    await clock.run(2500);
    await cluster.writeFor(1);
    expect(follower.stats().checkpointMs).toBe((await windows()).at(-1)?.toMs);
    await drive(clock, follower.stop());
    expect((await windows()).at(-1)?.fromMs).toBe(unknown.beforeMs);
  });

  it('advances while idle without adding objects, and resumes without a full backup', async () => {
    const { clock, store, cluster, follow, windows } = world();
    let follower = await follow();
    await cluster.writeFor(2);
    const objects = store.objects.size;
    await clock.run(100_000);
    expect(store.objects.size).toBe(objects);
    expect(follower.stats().lagMs).toBeLessThanOrEqual(3001);
    await drive(clock, follower.stop());
    const times = await cluster.writeFor(2);
    follower = await follow();
    await drive(clock, follower.checkpoint());
    expect(await cluster.checkRestore(times[0] as number)).toBe(1);
    expect([follower.stats().fullBackups, (await windows()).length]).toEqual([0, 1]);
  });

  it('survives failed puts, lost replies and puts that arrive late', async () => {
    const { env, clock, store, cluster, follow, windows } = world();
    const follower = await follow();
    await drive(clock, follower.checkpoint());
    const random = new Prng(5);
    const late: (() => void)[] = [];
    store.onPut = (_, apply) => {
      const fate = random.u32() % 6;
      if (fate === 0) late.push(apply);
      else if (fate !== 1) apply();
      if (random.u32() % 4 === 0) late.shift()?.();
      if (fate <= 2) throw DOWN;
    };
    const times = await cluster.writeFor(60);
    store.onPut = (_, apply) => apply();
    await drive(clock, follower.stop());
    for (const apply of late) apply();
    for (const time of times) await cluster.checkRestore(time);
    expect(follower.stats().errors).toBeGreaterThan(10);
    expect([(await windows()).length, (await verifyLog(env, store)).problems]).toEqual([1, []]);
  });

  it('warns and lags while the target is down, and says so if it is stopped then', async () => {
    const { env, clock, store, cluster, follow } = world();
    const follower = await follow();
    await drive(clock, follower.checkpoint());
    store.onPut = () => {
      throw DOWN;
    };
    await cluster.writeFor(20);
    expect(follower.stats().lagMs).toBeGreaterThanOrEqual(20_000);
    expect(env.log.of('change log not written; will retry')).toHaveLength(1);
    await expect(drive(clock, follower.stop())).rejects.toThrow(/Cannot complete .*ECONNRESET/);
    await expect(follow()).rejects.toBe(DOWN);
    const patient = await follow({ outlastsOutage: true });
    store.onPut = (_, apply) => apply();
    await drive(clock, patient.checkpoint());
    expect(await cluster.checkRestore('latest')).toBe(1);
    expect(patient.stats().lastError).toBeUndefined();
  });

  it('lets a server start while the lock of a dead follower has not expired', async () => {
    const { clock, store, cluster, follow } = world();
    const lock = store.lock.bind(store);
    store.lock = (folder) => clock.sleep(8000).then(() => lock(folder));
    const follower = await drive(clock, follow({ outlastsOutage: true }));
    expect(store.chunks()).toEqual([]);
    await drive(clock, follower.checkpoint());
    expect(await cluster.checkRestore('latest')).toBe(1);
  });

  it('admits one follower, and one that has lost its lock waits for it', async () => {
    const { env, clock, store, cluster, follow } = world();
    const first = await follow();
    await expect(follow()).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
    const times = await cluster.writeFor(2);
    store.expireLocks();
    const second = await follow();
    const { chunks } = first.stats();
    times.push(...(await cluster.writeFor(3)));
    expect(first.stats().chunks).toBe(chunks);
    await drive(clock, second.stop());
    times.push(...(await cluster.writeFor(6)));
    await drive(clock, first.stop());
    for (const time of times) expect(await cluster.checkRestore(time)).toBe(1);
    expect((await verifyLog(env, store)).problems).toEqual([]);
  });

  it('takes the lock again when the directory that it has locked was replaced', async () => {
    const { clock, store, cluster, follow } = world();
    const follower = await follow();
    await drive(clock, follower.checkpoint());
    const lock = store.lock.bind(store);
    store.onPut = (path) => {
      throw new IoError({ op: 'open', path, errno: 'ESTALE' });
    };
    store.lock = (folder) => ((store.onPut = (_, apply) => apply()), lock(folder));
    await cluster.writeFor(2);
    await drive(clock, follower.stop());
    await cluster.checkRestore('latest');
  });

  it('never restores a part of a transaction that spans chunks', async () => {
    const { clock, store, cluster, follow } = world();
    const kill = new AbortController();
    const follower = await follow({ signal: kill.signal });
    await drive(clock, follower.checkpoint());
    store.onPut = (_, apply) => (apply(), kill.abort(), (store.onPut = () => undefined));
    const time = cluster.write(5, new Uint8Array(2 * MIB));
    await drive(clock, follower.done);
    await expect(cluster.checkRestore(time)).rejects.toMatchObject(NOT_COVERED);
    store.onPut = (_, apply) => apply();
    await drive(clock, (await follow()).stop());
    for (const at of [time - 1, time]) await cluster.checkRestore(at);
  });

  it('reports a gap, and begins a new chain from a new full backup', async () => {
    const { env, clock, cluster, follow, windows, times } = await logged(2);
    const [lost] = await cluster.writeFor(1);
    cluster.goneSequence = cluster.history.length;
    const follower = await follow();
    const [later] = await cluster.writeFor(1);
    await drive(clock, follower.stop());
    expect(follower.stats()).toMatchObject({ gaps: 1, fullBackups: 1 });
    expect(env.log.of('change log has a gap; a new full backup follows')).toHaveLength(1);
    expect(await windows()).toHaveLength(2);
    expect([await cluster.checkRestore(times[1]), await cluster.checkRestore(later as number)]).toEqual([1, 2]);
    await expect(cluster.checkRestore(lost as number)).rejects.toMatchObject(NOT_COVERED);
  });
});

it('the replay check ends no stretch at a backup within an outage of PD', async () => {
  const { clock, store, cluster, follow } = world();
  const follower = await follow();
  const times = [];
  for (let i = 0; i < 2; i++) {
    times.push(...(await cluster.writeFor(2)));
    await cluster.backUp();
  }
  await cluster.writeFor(2);
  await drive(clock, follower.stop());
  const { chains } = await openChains(store);
  const [chain] = chains as [Chain];
  vi.spyOn(Chain.prototype, 'hasNonce').mockResolvedValue(true);
  onTestFinished(() => void vi.restoreAllMocks());
  for (const { id, createdMs, sequence } of (await readFullBackups(store)).backups) {
    await store.put(recordName(id), clusterRecord(id, createdMs, sequence, 7, 'a'.repeat(16)));
  }
  const pairs = async () =>
    (await findStretches(store, undefined)).pairs.map(({ from, to }) => `${from.id} to ${to.id}`);
  expect(await pairs()).toEqual(['1 to 2', '2 to 3']);
  await store.put(unknownName(chain.id, times[1]!, times[2]!), new Uint8Array(0));
  expect(await pairs()).toEqual(['1 to 3']);
});

describe('a restore', () => {
  it('starts from the newest full backup of the same source, even if the follower did not take it', async () => {
    const { clock, store, cluster, follow } = world();
    const follower = await follow({ fullBackupEveryMs: 5000 });
    const [first] = await cluster.writeFor(2);
    // These writes have the same time as the backup, and only one of them is in it.
    cluster.write();
    await cluster.backUp();
    const second = cluster.write();
    await new ScriptedCluster(clock, store, 8).backUp();
    const last = (await cluster.writeFor(7)).at(-1);
    await drive(clock, follower.stop());
    const bases = [first, second, last].map((time) => cluster.checkRestore(time as number));
    expect(await Promise.all(bases)).toEqual([1, 2, 4]);
    expect((await planRestoreAt(store, 'latest', { backupId: 1 })).backupId).toBe(1);
  });

  it('does not choose between two sources', async () => {
    const { env, clock, store } = await logged(1);
    const other = await startFollower(env, store, new ScriptedCluster(clock, store, 8).source());
    await drive(clock, other.stop());
    await expect(chooseSource(store, { at: 'latest' })).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    expect((await planRestoreAt(store, 'latest', { backupId: 2 })).source.id).toBe('8');
  });

  it('needs an id for a time where a clock that was set back makes two chains overlap', async () => {
    const made = await logged(20, { fullBackupEveryMs: 4000 });
    const { env, clock, store } = made;
    clock.jumpWall(-10_000);
    const times = await logAfterGap(made);
    const newest = (await backupIds(store)).at(-1);
    for (const time of times) {
      await expect(planRestoreAt(store, time)).rejects.toThrow(`--id ${newest} --at`);
      expect((await planRestoreAt(store, time, { backupId: newest })).timeMs).toBe(time);
    }
    expect((await chooseSource(store, { at: 'latest' })).backup.id).toBe(newest);
    expect((await planRestoreAt(store, 'latest')).timeMs).toBeLessThan(clock.nowMs());
    await clock.run(2000);
    expect((await coveredWindows(env, store)).lagMs).toBeGreaterThanOrEqual(2000);
  });

  it.each(['a chunk', 'the full backup'])(
    'does not take an older chain for the end of the log when %s of the newest is corrupt',
    async (what) => {
      const made = await logged(2);
      const { store } = made;
      await logAfterGap(made);
      const chunks = store.chunks().filter((name) => name.startsWith('log/000002'));
      if (what === 'a chunk') await store.remove(chunks[0] as string);
      else await store.put(recordName(2), new Uint8Array(1));
      await expect(planRestoreAt(store, 'latest')).rejects.toMatchObject(CORRUPT);
      expect((await planRestoreAt(store, 'latest', { backupId: 1 })).backupId).toBe(1);
    },
  );

  it('does not take the end of an abandoned log for the latest state', async () => {
    const { clock, store, cluster } = await logged(2);
    await cluster.backUp();
    expect(await cluster.checkRestore('latest')).toBe(1);
    clock.advance(86_400_000);
    await cluster.backUp();
    expect(await chooseSource(store, { at: 'latest' })).toMatchObject({ backup: { id: 3 }, log: undefined });
    expect((await planRestoreAt(store, 'latest', { backupId: 1 })).backupId).toBe(1);
  });

  it('is not prevented by a record on an unreadable sector', async () => {
    const { store, cluster, times } = await logged(6, { fullBackupEveryMs: 4000 });
    const get = store.get.bind(store);
    const error = new IoError({ op: 'read', path: recordName(1), errno: 'EIO' });
    store.get = (name) => (name === recordName(1) ? Promise.reject(error) : get(name));
    expect(await cluster.checkRestore(times[5])).toBe(2);
  });

  const DAMAGES: Record<string, (store: MemoryStore, name: string, next: string) => Promise<unknown>> = {
    missing: (store, name) => store.remove(name),
    corrupt: async (store, name) => store.put(name, ((await store.get(name)) as Uint8Array).slice(1)),
    reordered: async (store, name, next) => store.put(name, (await store.get(next)) as Uint8Array),
    foreign: (store, name) => {
      const header = {
        chain: '000001-0123456789abcdef',
        number: 4,
        previous: 0,
        run: '0',
        lastMs: 0,
      };
      return store.put(name, encodeChunk({ ...header, point: undefined, unknown: undefined }, new Uint8Array(0)).bytes);
    },
  };

  it.each(Object.keys(DAMAGES))('ends before a %s chunk', async (kind) => {
    const { env, store, cluster, times } = await logged(6);
    const [name, next] = store.chunks().slice(4) as [string, string];
    await DAMAGES[kind]?.(store, name, next);
    await cluster.checkRestore(times[2]);
    for (const time of [times[3], times[5], 'latest'] as const) {
      await expect(cluster.checkRestore(time)).rejects.toMatchObject(CORRUPT);
    }
    const { windows, problems } = await verifyLog(env, store);
    expect(problems).toMatchObject([CORRUPT]);
    expect(windows.map(({ toMs }) => toMs > times[2] && toMs < times[3])).toEqual([true]);
  });

  it.each(['chunk', 'chunk and the head'])(
    'is found incomplete if a killed follower has lost its last %s',
    async (what) => {
      const { env, clock, store, cluster, follow } = world();
      const kill = new AbortController();
      const follower = await follow({ signal: kill.signal });
      await cluster.writeFor(3);
      kill.abort();
      await drive(clock, follower.done);
      const head = [...store.objects.keys()].find((name) => name.endsWith('/head'));
      await store.remove(store.chunks().at(-1) as string);
      if (what !== 'chunk') await store.remove(head as string);
      else await expect(cluster.checkRestore('latest')).rejects.toMatchObject(CORRUPT);
      expect((await verifyLog(env, store)).problems).toMatchObject([CORRUPT]);
    },
  );

  it('reports that the base of the newest chain was deleted, as do a listing and a verification', async () => {
    const made = await logged(2);
    const { env, store, cluster } = made;
    const [time = 0] = await logAfterGap(made);
    await store.remove(recordName(2));
    const lost = { ...CORRUPT, message: expect.stringContaining(recordName(2)) as string };
    expect((await coveredWindows(env, store)).problems).toMatchObject([lost]);
    expect((await verifyLog(env, store)).problems).toMatchObject([lost]);
    for (const at of [time, 'latest'] as const) await expect(cluster.checkRestore(at)).rejects.toMatchObject(lost);
    expect((await planRestoreAt(store, 'latest', { backupId: 1 })).backupId).toBe(1);
  });

  it('is possible again seconds after the base of a running follower was deleted', async () => {
    const { env, clock, store, cluster, follow } = world();
    const follower = await follow();
    await cluster.writeFor(2);
    await new ScriptedCluster(clock, store, 8).backUp();
    await store.remove(recordName(1));
    await cluster.writeFor(12);
    expect(await cluster.checkRestore('latest')).toBe(3);
    expect(env.log.of('change log has lost its full backup; a new one follows')).toHaveLength(1);
    await drive(clock, follower.stop());
    expect((await verifyLog(env, store)).problems).toEqual([]);
  });

  it.each(['deleted', 'corrupt'])('is possible again once a running follower has found its chain %s', async (what) => {
    const { store, cluster, follow } = world();
    const follower = await follow({ fullBackupEveryMs: 3000 });
    await cluster.writeFor(1);
    const name = [...store.objects.keys()].find((one) => one.endsWith('.chain')) as string;
    await (what === 'deleted' ? store.remove(name) : store.put(name, new Uint8Array(1)));
    await cluster.writeFor(8);
    await cluster.checkRestore(follower.stats().checkpointMs as number);
    expect(follower.stats().lagMs).toBeLessThan(2000);
  });

  it('is possible again once a follower has found a missing chunk', async () => {
    const { clock, store, cluster, follow, windows } = await logged(4);
    await store.remove(store.chunks()[2] as string);
    await drive(clock, (await follow()).stop());
    expect([await cluster.checkRestore('latest'), (await windows()).length]).toEqual([2, 2]);
  });

  it('needs few requests after a month of chunks, as do listing and resuming', async () => {
    const { env, clock, store, cluster, follow, windows } = world();
    const [chain, count, startMs] = ['000001-0123456789abcdef', 30 * 86_400, clock.nowMs()];
    const hex = (number: number): string => Math.max(0, number).toString(16).padStart(8, '0');
    const listDirect = store.listDirect.bind(store);
    store.listDirect = async (folder): Promise<StoredObject[]> => {
      const first = FOLDER_CHUNKS * Number(/\/(\d{7})\/$/.exec(folder)?.[1] ?? count);
      const made = Array.from({ length: Math.max(0, Math.min(FOLDER_CHUNKS, count - first)) }, (_, i) => first + i);
      const names = made.map((n) => `${folder}${padded(n)}-${hex(n - 1)}-${hex(n)}-${startMs + 1000 * n}-0-0.chunk`);
      return [...names.map((name) => ({ name, bytes: 1 })), ...(await listDirect(folder))];
    };
    clock.advance(1000 * count + 1);
    const point = { checkpointMs: startMs + 1000 * count, sequence: 0, position: '' };
    const head = {
      chain,
      number: count,
      previous: count - 1,
      run: '0',
      point,
      lastMs: 0,
      unknown: undefined,
    };
    await store.put(headName(chain), encodeChunk(head, new Uint8Array(0)).bytes);
    await store.put(chainName(chain), encodeChain(cluster.source().identity));
    for (let day = 0; day < 30; day++) {
      await store.put(recordName(day + 1), clusterRecord(day + 1, startMs + day * 86_400_000, 0));
    }
    const requestsOf = async (work: () => Promise<unknown>): Promise<number> => {
      store.requests = 0;
      await work();
      return store.requests;
    };
    expect(await requestsOf(windows)).toBeLessThan(90);
    expect(await windows()).toMatchObject([{ fromMs: startMs, toMs: point.checkpointMs }]);
    expect(await requestsOf(() => planRestoreAt(store, startMs + 1e9))).toBeLessThan(90);
    expect(await requestsOf(async () => drive(clock, (await follow()).stop()))).toBeLessThan(200);
    expect(env.log.lines).toEqual([]);
  });
});

describe('a prune', () => {
  it('removes the log before the kept backups, beside a follower and when interrupted', async () => {
    const { env, clock, store, cluster, follow, windows } = world();
    const follower = await follow({ fullBackupEveryMs: 4000 });
    const times = await cluster.writeFor(13);
    const chunks = store.chunks().length;
    let removals = 0;
    store.onRemove = () => {
      if (++removals % 4 === 0) throw DOWN;
    };
    while (
      await prune(store, 2).then(
        () => false,
        () => true,
      )
    ) {
      expect((await verifyLog(env, store)).problems).toEqual([]);
    }
    expect(await backupIds(store)).toEqual([3, 4]);
    expect(store.chunks().length).toBeLessThanOrEqual(chunks - 7);
    times.push(...(await cluster.writeFor(2)));
    await drive(clock, follower.stop());
    for (const time of times.slice(8)) await cluster.checkRestore(time);
    await expect(cluster.checkRestore(times[7] as number)).rejects.toMatchObject(NOT_COVERED);
    expect(await windows()).toHaveLength(1);
  });

  it('keeps a backup usable that was taken while the source was idle', async () => {
    const { clock, store, cluster, follow } = world();
    const follower = await follow();
    await cluster.writeFor(2);
    await cluster.backUp();
    await clock.run(4000);
    expect(await prune(store, 1)).toEqual([2]);
    await cluster.writeFor(1);
    await drive(clock, follower.stop());
    expect(await cluster.checkRestore('latest')).toBe(2);
  });

  it('keeps the base of the log while a newer backup is not covered yet', async () => {
    const { clock, store, cluster, times } = await logged(2);
    await clock.run(1000);
    await cluster.backUp();
    expect(await prune(store, 1)).toEqual([1, 2]);
    await cluster.checkRestore(times[1]);
  });

  it('keeps the base of an ended chain while the next chain has none', async () => {
    const { clock, store, cluster, follow, times } = await logged(2);
    await cluster.writeFor(1);
    await store.put(recordName(2), clusterRecord(2, clock.nowMs(), 3, 7, '0123456789abcdef'));
    await cluster.writeFor(1);
    cluster.goneSequence = cluster.history.length;
    cluster.beforeBackup = () => new Promise(() => undefined);
    await follow();
    expect(await prune(store, 1)).toEqual([1, 2]);
    await cluster.checkRestore(times[1]);
  });

  it('spares a chain whose first full backup is unfinished, and removes an ended one', async () => {
    const { clock, store, cluster, follow } = await logged(2);
    await cluster.writeFor(1);
    cluster.goneSequence = cluster.history.length;
    let finish = (): void => undefined;
    cluster.beforeBackup = () => new Promise((resolve) => (finish = resolve));
    const follower = await follow();
    const times = await cluster.writeFor(3);
    const chunks = store.chunks();
    expect([await prune(store, 1), store.chunks()]).toEqual([[1], chunks]);
    finish();
    await drive(clock, follower.stop());
    expect(await prune(store, 1)).toEqual([2]);
    expect([...store.objects.keys()].filter((name) => name.startsWith('log/000001'))).toEqual([]);
    for (const time of times) await cluster.checkRestore(time);
  });
});
