/** A restore fills an empty cluster with exactly the rows of a backup, and no client sees a part of them. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { createBackup } from '../../../src/backup/create-backup.js';
import type { LoggedChange } from '../../../src/backup/log/change-source.js';
import { pruneStore, pruneWith } from '../../../src/backup/prune-backups.js';
import { LogOverlay } from '../../../src/backup/restore/log-overlay.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { REPLICATED_SYSTEM_FAMILY, SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import type { Env } from '../../../src/base/env.js';
import { MIB } from '../../../src/base/limits.js';
import type { ObjectStore } from '../../../src/base/object-store.js';
import { ClusterState } from '../../../src/cluster/raftstore/cluster/cluster-state.js';
import { familyNameOf } from '../../../src/cluster/raftstore/mvcc/region-reader.js';
import { StoreTimestamps } from '../../../src/cluster/raftstore/time/store-timestamps.js';
import { STEP_DONE, STEP_LOG } from '../../../src/cluster/rpc/messages/restore-state.js';
import { openDb } from '../../../src/engine/db.js';
import { FAMILY_DEFAULT, FAMILY_ELEMENTS, FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { openDb as openWithEnv } from '../../../src/library/embedded/open.js';
import { collectionPrefix } from '../../../src/library/encoding/collection-prefix.js';
import { recordKeyOf } from '../../../src/library/encoding/encoding-record.js';
import { backupCluster } from '../../../src/tools/cluster-backup/backup-cluster.js';
import { ClusterSink } from '../../../src/tools/cluster-backup/restore/cluster-sink.js';
import {
  abandonRestore,
  type ClusterRestoreOptions,
  restoreIntoCluster,
} from '../../../src/tools/cluster-backup/restore/restore-cluster.js';
import { RestoreSession } from '../../../src/tools/cluster-backup/restore/restore-session.js';
import { diagnoseCluster } from '../../../src/tools/diagnose/checks/cluster-checks.js';
import { ClusterSurveyor } from '../../../src/tools/diagnose/cluster-surveyor.js';
import { requestFor } from '../../cluster/rpc/request-for.js';
import { all, patch, wrapMethod } from '../../support/patch.js';
import { startCluster, timesOf } from '../../support/simulated-cluster.js';
import { ENGINE, regionsCutAt, type SimulatedWorld } from '../../support/simulated-world.js';
import { lineOf, linesOfCluster, linesOfDatabase, put, sampleRows, writeBackup, writeLog } from './restore-fixture.js';

const times = timesOf(100, 10);
const RESTORING = {
  code: 'NOKV_REFUSED',
  message: 'Cannot use the cluster: backup 1 is being restored',
};

/** The machine of the operator, whose process can be killed. */
class Operator {
  env: Env;
  readonly #world: SimulatedWorld;
  readonly #addresses: readonly string[];

  constructor(world: SimulatedWorld, addresses: readonly string[]) {
    this.#world = world;
    this.#addresses = addresses;
    this.env = world.machineAt('10.0.3.1').start().env;
  }

  store(): Promise<ObjectStore> {
    return openTarget(this.env, '/backups');
  }

  async start(options: ClusterRestoreOptions = {}, store?: ObjectStore) {
    const cluster = { addresses: this.#addresses };
    const all = { stagingDirectory: '/staging', ...options };
    return restoreIntoCluster(this.env, cluster, store ?? (await this.store()), all);
  }

  restore(options?: ClusterRestoreOptions, store?: ObjectStore) {
    return this.#world.settled(this.start(options, store));
  }

  /** Starts a slow restore, and kills it when it has done this share of its work. */
  async killAt(share: number, options: ClusterRestoreOptions = {}): Promise<void> {
    let isThere = false;
    const onProgress = (done: number, total: number): void => void (isThere ||= done >= share * total);
    let failure: unknown;
    this.start({ bytesPerSecond: 20_000, onProgress, ...options }).catch((error: unknown) => (failure = error));
    await this.#world.until(() => isThere || failure !== undefined);
    expect(failure).toBeUndefined();
    this.kill();
  }

  kill(): void {
    const machine = this.#world.machineAt('10.0.3.1');
    machine.die({ kind: 'kill' });
    this.env = machine.start().env;
  }

  abandon(): Promise<boolean> {
    return this.#world.settled(abandonRestore(this.env, { addresses: this.#addresses }));
  }

  async lines(): Promise<string[]> {
    const { calls, nodes } = await this.#world.settled(reachCluster(this.env, this.#addresses));
    return this.#world.settled(linesOfCluster(calls)).finally(() => nodes.close());
  }
}

async function setUp(cuts: readonly string[] = [], seed = 1) {
  const world = await startCluster({ seed, cuts, times });
  const operator = new Operator(world, world.addresses);
  return { world, operator, store: await operator.store(), db: await world.connect() };
}

describe('a restore into a cluster', () => {
  it('keeps all clients out until a second run has finished it, and then shows no earlier state', async () => {
    const { world, operator, store, db } = await setUp();
    const rows = sampleRows(200, operator.env.clock.nowMs() + 3_600_000);
    await world.settled(writeBackup(operator.env, store, rows));
    await world.settled(db.put('census/1', 'a note of a gateway', { columnFamily: REPLICATED_SYSTEM_FAMILY }));
    const watch = db.watch();
    const watching = watch.next().catch((error: unknown) => error);
    await world.pass(500);
    const token = watch.token ?? '';

    await operator.killAt(0.5, { regionBytes: 10_000 });
    const halfwayMs = operator.env.clock.nowMs();
    expect(world.regions()).toBeGreaterThan(2);
    const calls = [() => db.get('k0001'), () => db.put('x', '1'), () => db.count(), () => db.watch().next()];
    for (const call of calls) {
      await expect(world.settled<unknown>(call())).rejects.toMatchObject(RESTORING);
    }
    const place = { cluster: world.addresses.join(), secret: undefined };
    const files = {
      'secret-file': undefined,
      'tls-ca': undefined,
      'tls-cert': undefined,
      'tls-key': undefined,
    };
    const survey = await world.settled(new ClusterSurveyor({ ...place, ...files }, world.clientEnv()).examine());
    const errors = diagnoseCluster(survey, {}).findings.filter(({ severity }) => severity === 'error');
    expect(errors).toMatchObject([{ id: 'restore-unfinished', evidence: ['backup 1 is being restored'] }]);

    // A newer backup does not change what the same command continues, and cannot be restored meanwhile.
    await world.settled(writeBackup(operator.env, await operator.store(), [put('other', 'backup')]));
    await expect(operator.restore({ id: 2 })).rejects.toThrow('another one has not finished');
    const counted = await operator.store();
    const read: string[] = [];
    patch(counted, 'get', (get) => (name, signal) => (read.push(name), get.call(counted, name, signal)));
    expect(await operator.restore({}, counted)).toMatchObject({
      id: 1,
      compared: { rows: rows.length },
    });
    expect(read.filter((name) => name.endsWith('.sst')).length).toBeLessThan(9);

    expect(await operator.lines()).toEqual(rows.map(lineOf));
    expect(await world.settled(watching)).toBeInstanceOf(Error);
    await expect(world.settled(db.watch({ after: token }).next())).rejects.toMatchObject({
      code: 'NOKV_HISTORY_GONE',
    });
    await expect(world.settled(db.count({ asOf: halfwayMs }))).rejects.toMatchObject({
      code: 'NOKV_CHANGED',
    });
    const later = db.watch().next();
    await world.settled(
      db.batch([
        { type: 'put', key: 'a', value: '1' },
        { type: 'del', key: 'k0199' },
      ]),
    );
    expect((await world.settled(later)).value).toMatchObject({ type: 'put' });
    expect(await operator.restore({ id: 1 })).toMatchObject({ wasRestored: true });
    await expect(operator.restore({ id: 2 })).rejects.toThrow('it is not empty');
  });

  it('replaces the recorded encodings of deleted rows, but no other row of their column family', async () => {
    const { world, operator, store, db } = await setUp(['g']);
    const rows = sampleRows(5, 0);
    await world.settled(writeBackup(operator.env, store, rows));
    const [last, inLock] = [Uint8Array.of(0xff, 0xff, 0xff), { keyEncoding: 'stored', columnFamily: 'lock' } as const];
    const records = Array.from({ length: 1001 }, (_, i) => recordKeyOf(collectionPrefix(new Uint8Array(0), `c${i}`)));
    const keys = [...records, last];
    await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value: '{}', ...inLock }))));
    await expect(operator.restore({ choose: 1 })).rejects.toThrow('it is not empty');
    expect(await operator.lines()).toHaveLength(keys.length);
    expect(await world.settled(store.get('choice'))).toBeUndefined();
    await world.settled(db.del(last, inLock));
    await operator.restore({ choose: 1 });
    expect(await world.settled(store.get('choice'))).toBeDefined();
    expect(await operator.lines()).toEqual(rows.map(lineOf));
  });

  it('shows no part of the rows on a store that missed the beginning or the end', async () => {
    const { world, operator, store } = await setUp();
    const rows = sampleRows(100, 0);
    await world.settled(writeBackup(operator.env, store, rows));
    const askStore3 = async (timeMs: number) => {
      const at = { version: 0, timeMs, regionId: 0 };
      const call = {
        kind: 'get',
        family: FAMILY_DEFAULT,
        keys: [Buffer.from('k0000')],
        bytesMax: 100,
        at,
      } as const;
      const request = requestFor(call);
      const { result } = await world.settled(
        world.nodes.get(3)?.store.handle(request, () => false) ?? Promise.reject(new Error()),
      );
      return result?.kind === 'get' ? result.values[0] : undefined;
    };
    expect(await operator.lines()).toEqual([]);
    world.kill(3, 1);
    await operator.killAt(0.3);
    const earlyMs = operator.env.clock.nowMs();
    await world.pass(100);
    await operator.killAt(0.8);
    // The leader may take some seconds to connect again to a store that was down for long.
    const startAndProbe = async (): Promise<void> => {
      await world.restart(3);
      for (let step = 0; step < 1200; step++, await world.pass(5)) expect(await askStore3(earlyMs)).toBeUndefined();
    };
    await startAndProbe();
    const [caughtUp] = world.nodes.get(3)?.store.peers ?? [];
    expect(caughtUp?.region.nowMs).toBeGreaterThan(earlyMs);
    world.kill(3, 2);
    await operator.restore();
    await startAndProbe();
    expect(await operator.lines()).toEqual(rows.map(lineOf));
  });

  it('finds a write that a leader has accepted just before the gate closed, and opens the gate again', async () => {
    const { world, operator, store, db } = await setUp(['g']);
    await world.settled(writeBackup(operator.env, store, sampleRows(5, 0)));
    await world.settled(db.count());
    // The leader takes the write while the claim is being stored, and then waits long for its timestamp.
    let writing: Promise<unknown> | undefined;
    const undo = wrapMethod(ClusterState.prototype, 'merge', function (merge, other) {
      if (writing === undefined && other.restore.value !== 0) {
        const call = {
          kind: 'write',
          conditions: [],
          operations: [{ ...put('z', '1'), ttlMs: 0 }],
        } as const;
        const request = requestFor(call, { leftMs: 5000, regionId: 2 });
        writing = Promise.all([...world.nodes.values()].map(({ store }) => store.handle(request, () => false)));
      }
      return merge.call(this, other);
    });
    let isDelayed = false;
    const undoDelay = wrapMethod(StoreTimestamps.prototype, 'next', async function (next, count, above) {
      if (writing !== undefined && !isDelayed) {
        isDelayed = true;
        await world.nap(300);
      }
      return next.call(this, count, above);
    });
    await expect(operator.restore().finally(all(undo, undoDelay))).rejects.toThrow('it is not empty');
    expect(await operator.lines()).toEqual([lineOf(put('z', '1'))]);
  });

  it('stays closed on a corrupt backup until the restore is abandoned, and serves only the last run', async () => {
    const { world, operator, store, db } = await setUp(['k0050']);
    const tables = await world.settled(writeBackup(operator.env, store, sampleRows(100, 0)));
    await world.settled(store.put(tables[5]?.name ?? '', Buffer.from('garbage')));
    const rows = sampleRows(150, 0).slice(40);
    await world.settled(writeBackup(operator.env, store, rows, { leadMs: 8000 }));
    const aheadMs = operator.env.clock.nowMs() + 8000;
    const failure = await operator.restore({ id: 1 }).catch((error: unknown) => error);
    expect(failure).toMatchObject({
      code: 'NOKV_CORRUPTION',
      hint: expect.stringContaining('--abandon') as string,
    });
    await expect(world.settled(db.get('k0001'))).rejects.toMatchObject(RESTORING);
    expect(await operator.abandon()).toBe(true);
    expect(await operator.lines()).toEqual([]);

    let isRunning = false;
    const slow = operator
      .start({ bytesPerSecond: 5000, onProgress: () => (isRunning = true) })
      .catch((error: unknown) => error);
    await world.until(() => isRunning);
    expect(operator.env.clock.nowMs()).toBeGreaterThan(aheadMs - 1000);
    await operator.restore();
    expect(await world.settled(slow)).toMatchObject({ code: 'NOKV_REFUSED' });
    expect(await operator.abandon()).toBe(false);
    expect(await operator.lines()).toEqual(rows.map(lineOf));
  });

  it('waits for a region that still refuses timestamps after an outage of PD', async () => {
    const { world, operator, store } = await setUp(['m']);
    const rows = sampleRows(10, 0);
    await world.settled(writeBackup(operator.env, store, rows));
    // From the first table on, PD answers the operator, but the leaders count it as unreachable.
    const { clock } = operator.env;
    let endMs = 0;
    const undo = wrapMethod(StoreTimestamps.prototype, 'next', async function (original, count, above) {
      return clock.monotonicMs() < endMs ? 0 : original.call(this, count, above);
    });
    const get = store.get.bind(store);
    store.get = (name, ...rest) => {
      if (name.endsWith('.sst')) endMs ||= clock.monotonicMs() + 2000;
      return get(name, ...rest);
    };
    await operator.restore({}, store).finally(undo);
    expect(endMs).toBeGreaterThan(0);
    expect(await operator.lines()).toEqual(rows.map(lineOf));
  });

  it("continues after a kill and a prune, although the operator's clock is an hour behind", async () => {
    const { world, operator, store } = await setUp();
    const rows = sampleRows(60, 0);
    await world.settled(writeBackup(operator.env, store, rows));
    await operator.killAt(0.3);
    // The end of the abandoned restore becomes the safe point.
    await operator.abandon();
    await operator.killAt(0.3);
    await world.settled(writeBackup(operator.env, await operator.store(), rows.slice(1)));
    const prune = () => world.settled(pruneWith(operator.env, '/backups', 1));
    expect(await prune()).toMatchObject({ keptForRestore: [1] });
    patch(operator.env.clock, 'nowMs', (nowMs) => () => nowMs.call(operator.env.clock) - 3_600_000);
    expect(await operator.restore()).toMatchObject({ compared: { rows: rows.length } });
    expect(await prune()).toMatchObject({ removed: [1] });
  });

  it('stays closed when a prune has removed its backup after the pin expired, until it is abandoned', async () => {
    const { world, operator, store } = await setUp();
    const rows = sampleRows(60, 0);
    await world.settled(writeBackup(operator.env, store, rows));
    await operator.killAt(0.3);
    await world.settled(writeBackup(operator.env, await operator.store(), rows.slice(1)));
    const clock = Object.create(operator.env.clock) as typeof operator.env.clock;
    clock.nowMs = () => operator.env.clock.nowMs() + 4 * 86_400_000;
    const pruning = pruneStore({ clock }, await operator.store(), 1);
    expect(await world.settled(pruning)).toMatchObject({ removed: [1] });
    await expect(operator.restore()).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    await expect(operator.restore({ id: 2 })).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
    await operator.abandon();
    expect(await operator.restore()).toMatchObject({ compared: { rows: rows.length - 1 } });
  });

  it('continues in the log after a kill, with range deletes and a value above the limit of a write', async () => {
    const { world, operator, store } = await setUp(['k0002']);
    const rows = sampleRows(4, 0);
    const [start, end] = [Buffer.from('k0001'), Buffer.from('k0003')];
    const counters = Array.from({ length: 12 }, (_, i) => [
      put('a', 'x'.repeat(3000)),
      put('a', String(i)),
      put('z', String(i)),
    ]);
    const large = put('zz', 'y'.repeat(17 * MIB));
    const [, ...times] = await world.settled(
      writeLog(operator.env, store, rows, [
        [
          put('k0001', 'deleted next'),
          { type: 'deleteRange', family: FAMILY_DEFAULT, start, end },
          put('k0002', 'again'),
        ],
        ...counters,
        [{ type: 'del', family: FAMILY_REPLICATED_SYSTEM, key: Buffer.from('redis/empty') }, large],
        [put('a', 'too late')],
      ]),
    );
    const at = times.at(-2) ?? 0;
    const admin = world.admin();
    void operator.start({ at, bytesPerSecond: 2500 }).catch(() => undefined);
    while ((await world.settled(admin.settings())).record.restore.step <= 2) await world.pass(1000);
    operator.kill();
    expect(await operator.restore({ at })).toMatchObject({ atMs: at });
    const [empty, k0, , , k3, other] = rows;
    const wanted = [empty, put('a', '11'), k0, put('k0002', 'again'), k3, put('z', '11'), large, other];
    expect(await operator.lines()).toEqual(wanted.map((row) => row && lineOf(row)));
  });

  it('applies each change once if every run ends right after it has recorded a step', async () => {
    const world = await startCluster({ stores: [1], pdSize: 0, clusterId: 'c', times });
    const operator = new Operator(world, world.addresses);
    const rows = Array.from('abcdefghijklmnop', (key) => put(key, key.repeat(3000)));
    // The pages of the log grow, so that each has more changes than all earlier ones together.
    const transactions = [1, 2, 4, 8].map((count) => rows.slice(count, 2 * count));
    await world.settled(writeLog(operator.env, await operator.store(), rows.slice(0, 1), transactions));
    const steps: number[] = [];
    const interruption = new Error('the process has ended');
    onTestFinished(
      wrapMethod(RestoreSession.prototype, 'advance', async function (advance, step) {
        await advance.call(this, step);
        if (steps.includes(step)) return;
        steps.push(step);
        throw interruption;
      }),
    );
    const pages: (readonly LoggedChange[])[] = [];
    onTestFinished(
      wrapMethod(ClusterSink.prototype, 'apply', function (apply, changes) {
        if (changes.length > 0) pages.push(changes);
        return apply.call(this, changes);
      }),
    );
    const restore = () => operator.restore({ at: 'latest', bytesPerSecond: 1000 });
    while (!steps.includes(STEP_DONE)) await expect(restore()).rejects.toBe(interruption);
    await restore();
    expect(steps.filter((step) => step > STEP_LOG && step < STEP_DONE)).not.toEqual([]);
    expect(await operator.lines()).toEqual(rows.map(lineOf));
    expect(pages.map(({ length }) => length)).toEqual([1, 2, 4, 8]);
  });

  it("takes a workdir's backup into a cluster without PD, and removes the staged files of a killed run", async () => {
    const world = await startCluster({ stores: [1], pdSize: 0, clusterId: 'c', times });
    const operator = new Operator(world, world.addresses);
    const fill = async (): Promise<string[]> => {
      const db = await openDb(operator.env, '/db', ENGINE);
      for (const { key, value } of sampleRows(50, 0).slice(0, -2)) await db.put(key, value);
      await db.put('in the value log', 'v'.repeat(5000), { ttlMs: 3_600_000 });
      await db.put('versioned', 'new', { version: 2 ** 52 });
      await db.put('versioned', 'old', { version: 5000 });
      await db.put('redis/empty', 'the empty Redis key', { columnFamily: SYSTEM_FAMILY });
      await db.put('redis/count', 'not a row', { columnFamily: SYSTEM_FAMILY });
      await db.flush();
      await db.deleteRange('k0010', 'k0020');
      await createBackup(db.parts, () => false, '/backups', {});
      return linesOfDatabase(db);
    };
    const lines = await world.settled(fill());
    await operator.killAt(0.5, { bytesPerSecond: 2000 });
    expect(operator.env.fs.list('/staging')).toHaveLength(1);
    expect(await operator.restore({ regionBytes: 1 })).toMatchObject({
      workdir: '/db',
      compared: { rows: lines.length },
    });
    expect(operator.env.fs.list('/staging')).toEqual([]);
    expect(await operator.lines()).toEqual(lines);
  });

  it('scatters the new regions over all stores, and yields a cluster whose own backup has the same digest', async () => {
    const regions = regionsCutAt([], [1, 2, 3]);
    const world = await startCluster({ stores: [1, 2, 3, 4, 5], times, regions });
    const operator = new Operator(world, world.addresses);
    const rows = sampleRows(100, 0);
    await world.settled(writeBackup(operator.env, await operator.store(), rows));
    await world.pass(2000);
    const { compared } = await operator.restore({ regionBytes: 4000 });
    const replicas = [...world.nodes.values()].map(({ store }) => [...store.peers].length);
    expect(Math.min(...replicas)).toBeGreaterThanOrEqual(2);
    expect(await operator.lines()).toEqual(rows.map(lineOf));
    const cluster = await world.settled(reachCluster(operator.env, world.addresses));
    const { id } = await world.settled(backupCluster(operator.env, cluster, await operator.store()));
    const copy = await world.settled(restoreWith(operator.env, '/backups', '/copy', { id }, ENGINE));
    expect(copy.compared).toEqual(compared);
  });
});

describe('a repeated restore', () => {
  const keysOf = (prefix: string, count = 10): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`);
  const gone = (rows: number, missing: number) => ({
    code: 'NOKV_DIFFERENT',
    details: { rows, missing },
  });

  it('reports what differs, fails once most unexpired rows are gone, and never writes', async () => {
    const { world, operator, store, db } = await setUp(['k5']);
    const expiresAt = operator.env.clock.nowMs() + 3000;
    const rows = [
      ...keysOf('k').map((key) => put(key, 'saved')),
      ...keysOf('session', 30)
        .sort()
        .map((key) => put(key, 'saved', expiresAt)),
    ];
    await world.settled(writeBackup(operator.env, store, rows, { rowsPerTable: 4 }));
    await operator.restore();
    expect(await operator.restore()).not.toHaveProperty('warning');
    await world.pass(3500);
    expect(await operator.restore()).not.toHaveProperty('warning');

    const keys = [...keysOf('k'), ...keysOf('k0/', 50)];
    await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value: 'later' }))));
    await world.settled(db.clear({ gte: 'k5' }));
    expect((await operator.restore()).warning).toContain('5 of 10 unexpired rows missing, 5 changed, 50 added');
    await world.settled(db.del('k4'));
    await expect(operator.restore()).rejects.toMatchObject(gone(10, 6));

    await world.settled(writeBackup(operator.env, store, rows));
    await expect(operator.restore()).rejects.toHaveProperty('hint', expect.stringContaining('give --id 1'));
    await world.settled(db.clear({ prefix: 'k' }));
    await expect(operator.restore({ id: 1 })).rejects.toMatchObject(gone(10, 10));
    expect(await operator.lines()).toEqual([]);
  });

  it.each([undefined, 500])('expects the state after the log, with a memory limit of %s', async (bytesMax) => {
    const { world, operator, store, db } = await setUp();
    const [family, start, end] = [FAMILY_DEFAULT, Buffer.from('k0005'), Buffer.from('l')];
    const changes = [
      [put('k0050', 'deleted'), ...[...keysOf('z'), ...keysOf('a')].map((key) => put(key, 'logged'))],
      [{ type: 'deleteRange', family, start, end }, put('k0060', 'again'), put('k0000', 'new')],
      [
        { type: 'del', family, key: Buffer.from('k0001') },
        { type: 'deleteRange', family, start: Buffer.from('z8'), end: undefined },
      ],
    ] as const;
    await world.settled(writeLog(operator.env, store, sampleRows(100, 0), changes));
    await operator.restore({ at: 'latest' });
    const repeat = () => {
      const undo = patch(LogOverlay, 'read', (read) => (pages, from) => read(pages, from, bytesMax));
      return operator.restore({ at: 'latest' }).finally(undo);
    };
    expect(await repeat()).toMatchObject({
      wasRestored: true,
      warning: expect.not.stringContaining('differs') as unknown,
    });
    const { length } = await operator.lines();
    for (const prefix of ['a', 'z']) await world.settled(db.clear({ prefix }));
    await expect(repeat()).rejects.toMatchObject(gone(length, 18));
  });

  it('keeps its state if the target has gained a later one since "latest" was interrupted', async () => {
    const { world, operator, store } = await setUp();
    await world.settled(writeLog(operator.env, store, sampleRows(100, 0), [[put('a', '1')]]));
    await operator.killAt(0.5, { at: 'latest' });
    await world.settled(writeBackup(operator.env, await operator.store(), [], { leadMs: 3_600_000 }));
    expect(await operator.restore()).toMatchObject({ id: 1, atMs: expect.any(Number) as number });
  });

  it('does not fail for the elements of a Redis collection that a gateway has swept', async () => {
    const { world, operator, store, db } = await setUp();
    const elements = keysOf('e').map((key) => put(key, '1', 0, FAMILY_ELEMENTS));
    await world.settled(writeBackup(operator.env, store, [put('a', '1'), ...elements]));
    await operator.restore();
    await world.settled(db.clear({ prefix: 'e', columnFamily: familyNameOf(FAMILY_ELEMENTS) }));
    expect((await operator.restore()).warning).toContain('10 internal rows missing');
  });

  it('judges a defined collection by its rows, through updates of indexed fields and an adoption', async () => {
    const { world, operator, db } = await setUp();
    const encodings = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
    const source = await world.settled(openWithEnv(operator.env, '/db', ENGINE));
    const saved = await world.settled(source.define('users', encodings));
    for (const name of ['a', 'b']) await world.settled(saved.index(name, { fields: [name] }));
    for (const key of keysOf('k')) await world.settled(saved.put(key, { a: 1, b: 1 }));
    for (const key of keysOf('k', 20)) await world.settled(source.collection('orders', encodings).put(key, {}));
    await world.settled(source.backup('/backups'));
    await operator.restore();
    const users = await world.settled(db.define('users', encodings));
    for (const key of keysOf('k')) await world.settled(users.put(key, { a: 2, b: 2 }));
    const orders = await world.settled(db.define('orders', { ...encodings, adopt: true }));
    expect((await operator.restore()).warning).toContain('0 of 30 unexpired rows missing, 10 changed');
    await world.settled(orders.clear());
    await expect(operator.restore()).rejects.toMatchObject(gone(30, 20));
  });

  it("checks a workdir's backup in several scripts at once, and removes the files of a killed check", async () => {
    const { world, operator, db } = await setUp();
    const source = await world.settled(openDb(operator.env, '/db', ENGINE));
    await world.settled(source.batch(keysOf('k').map((key) => ({ type: 'put', key, value: key }))));
    await world.settled(createBackup(source.parts, () => undefined, '/backups', {}));
    await operator.restore();
    await world.settled(db.del('k1'));
    await operator.killAt(0.1, { bytesPerSecond: 100 });
    expect(operator.env.fs.list('/staging')).toHaveLength(1);
    await world.pass(60_000);
    const results = await world.settled(Promise.all([operator.start(), operator.start()]));
    for (const { warning } of results) expect(warning).toContain('1 of 10 unexpired rows missing');
    expect(operator.env.fs.list('/staging')).toEqual([]);
  });
});
