/** Recovery from a lost majority, on simulated machines. The scenario `recover` adds random faults. */

import { expect, it } from 'vitest';
import type { Env } from '../../../../../src/base/env.js';
import type { RebuildStep } from '../../../../../src/cluster/rpc/messages/recover.js';
import { AdminSession } from '../../../../../src/library/client/admin/admin-session.js';
import { ClusterAdmin } from '../../../../../src/library/client/admin/cluster-admin.js';
import {
  type ApplyOptions,
  applyRecovery,
  type RecoveryReport,
} from '../../../../../src/library/client/admin/recover/apply.js';
import { planRecovery, type RecoveryPlan } from '../../../../../src/library/client/admin/recover/plan.js';
import type { ClusterFlags } from '../../../../../src/library/client/connect-to.js';
import { connectWithEnv } from '../../../../../src/library/client/index.js';
import { reachCluster } from '../../../../../src/library/client/reach-cluster.js';
import { ClusterBackend } from '../../../../../src/redis/backend/cluster/cluster-backend.js';
import { diagnoseCluster } from '../../../../../src/tools/diagnose/checks/cluster-checks.js';
import { ClusterSurveyor } from '../../../../../src/tools/diagnose/cluster-surveyor.js';
import { recoverAndMark } from '../../../../../src/tools/repair/mark-recovered.js';
import type { Store } from '../../../../../src/tools/sim/cluster.js';
import { drawPlan, type Plan } from '../../../../../src/tools/sim/plan.js';
import { runSeed, type SimRun } from '../../../../../src/tools/sim/run.js';
import { RECOVER } from '../../../../../src/tools/sim/scenarios/recover.js';
import type { Machine } from '../../../../../src/tools/sim/world/machine.js';
import { run as runRedis } from '../../../../redis/keyspace/keyspace-fixture.js';
import { seeds } from '../../../../support/depth.js';
import { defineUsers, EMAIL, putUsers } from '../../../indexes/fixture.js';

const OPERATOR = '10.0.4.1';
const OPTIONS = { faults: [], stormMs: 1000 };
const LINK = { delayUs: 100, jitterUs: 20, bytesPerUs: 1000, lossPerMille: 0 };

/** A running cluster with a spare store that is not started. */
class Stage {
  readonly run: SimRun;
  readonly #machine: Machine;

  constructor(run: SimRun) {
    this.run = run;
    this.#machine = run.newMachine('operator');
  }

  store = (id: number): Store => this.run.cluster.stores[id - 1] as Store;
  address = (id: number): string => this.run.cluster.addressOf(this.store(id));

  call<T>(work: (env: Env) => Promise<T>): Promise<T> {
    return this.run.call(this.#machine, 120_000, work);
  }

  admin<T>(work: (admin: ClusterAdmin) => Promise<T>): Promise<T> {
    return this.call((env) => work(new ClusterAdmin([this.address(1)], { env })));
  }

  /** Returns the message with which `work` fails. */
  refusal(work: (env: Env) => Promise<unknown>): Promise<string> {
    return this.call((env) =>
      work(env).then(
        () => 'no refusal',
        (error: unknown) => String(error),
      ),
    );
  }

  rows(keys: readonly string[], stores = [1]): Promise<(string | undefined)[]> {
    return this.call(async (env) => {
      const client = await connectWithEnv(env, stores.map(this.address));
      return (await client.getMany(keys)).map((value) => value && Buffer.from(value).toString());
    });
  }

  put(key: string, value: string): Promise<void> {
    return this.call(async (env) => (await connectWithEnv(env, this.address(1))).put(key, value));
  }

  /** Returns the ids of the doctor's errors and warnings. */
  problems(): Promise<string[]> {
    return this.call(async (env) => {
      const surveyor = new ClusterSurveyor({ cluster: this.address(1) } as ClusterFlags, env);
      const { findings } = diagnoseCluster(await surveyor.examine(), {});
      return findings.filter(({ severity }) => severity !== 'note').map(({ id }) => id);
    });
  }

  lose(...ids: number[]): void {
    for (const store of ids.map(this.store)) {
      store.isLost = true;
      store.machine.die({ kind: 'kill' });
    }
  }

  plan = (env: Env, lost: number[]): Promise<RecoveryPlan> => planRecovery(env, lost, { addresses: [this.address(1)] });

  apply = (env: Env, plan: RecoveryPlan, options: Partial<ApplyOptions> = {}): Promise<RecoveryReport> =>
    applyRecovery(env, plan, { addresses: [this.address(1)], ...options });
}

async function onStage(shape: Partial<Plan>, play: (stage: Stage) => Promise<void>): Promise<void> {
  const fixed = {
    stores: 3,
    hasOperator: true,
    link: LINK,
    syncUs: 50,
    wallOffsetMsMax: 0,
    driftPpmMax: 0,
  };
  const { violation } = await runSeed(
    {
      mustCount: [],
      drawPlan: (random) => ({ ...drawPlan(random, [], 1000), ...fixed, ...shape }),
      run: async (run) => {
        run.cluster.startAll();
        await run.pass(3000);
        run.cluster.endBootstrap();
        await play(new Stage(run));
      },
    },
    1,
    OPTIONS,
  );
  expect(violation?.message).toBeUndefined();
}

/** Commits a and z together. Store 1 gets the commit of z, but only the lock of the primary key a. */
async function loseCommitRecord(stage: Stage): Promise<void> {
  const { hooks, cluster } = stage.run;
  await stage.admin(async (admin) => [await admin.transferLeader(1, 2), await admin.transferLeader(2, 3)]);
  await stage.call(async (env) => {
    const client = await connectWithEnv(env, stage.address(1));
    await client.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'old' })));
    await env.clock.sleep(100);
    hooks.onCommit = () => cluster.net.link('10.0.0.2', '10.0.0.1').cut();
    await client.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'new' })));
    await env.clock.sleep(100);
    hooks.onCommit = undefined;
  });
  stage.lose(2, 3);
}

it('keeps the elements of a large Redis collection', async () => {
  await onStage({ pdMembers: 1, cuts: ['m'] }, async (stage) => {
    const redis = (...words: string[]) =>
      stage.call(async (env) =>
        runRedis(new ClusterBackend(env, await reachCluster(env, [stage.address(1)])), 0, ...words),
      );
    await redis('HSET', 'a', 'field', 'v'.repeat(2000));
    await redis('RENAME', 'a', 'z');
    await stage.run.pass(1000);
    stage.lose(2, 3);
    await stage.run.pass(21_000);
    await stage.call(async (env) => stage.apply(env, await stage.plan(env, [2, 3])));
    expect(await redis('HSTRLEN', 'z', 'field')).toBe('2000');
  });
});

it('marks the indexes in the rebuilt ranges, also in an interrupted run and in the next one', async () => {
  await onStage({ pdMembers: 1, cuts: ['m'] }, async (stage) => {
    const addresses = [stage.address(1)];
    const usersOf = async (env: Env) => defineUsers(await connectWithEnv(env, addresses));
    await stage.call(async (env) => {
      const users = await usersOf(env);
      await users.index('email', EMAIL);
      await putUsers(users, 3);
    });
    await stage.run.pass(1000);
    stage.lose(2, 3);
    await stage.run.pass(21_000);
    const plan = await stage.call((env) => stage.plan(env, [2, 3]));
    for (let run = 0; run < 2; run++) {
      await stage.call(async (env) => {
        const reports: unknown[] = [];
        const note = (report: unknown): void => void reports.push(report);
        const stop = new AbortController();
        const onProgress = (text: string): void => {
          if (run === 0 && text.startsWith('rebuilding')) stop.abort(new Error('interrupted'));
        };
        const options = { onMarked: note, onUnmarked: note, onProgress, signal: stop.signal };
        const end = await recoverAndMark(env, plan, { addresses }, options).then(() => 'done', String);
        expect(end).toBe(run === 0 ? 'Error: interrupted' : 'done');
        expect(reports).toEqual([{ path: ['users'], indexes: ['email'] }]);
        const users = await usersOf(env);
        expect(await users.indexes()).toMatchObject([{ state: 'stale' }]);
        await users.rebuild();
      });
    }
  });
});

it('commits a transaction whose record was lost, and makes PD forget the lost stores', async () => {
  await onStage({ pdMembers: 1, cuts: ['m'] }, async (stage) => {
    await loseCommitRecord(stage);
    // The locks expire, and the janitor has its turn.
    await stage.run.pass(21_000);
    const plan = await stage.call((env) => stage.plan(env, [2, 3]));
    expect(plan.ranges.map(({ start, end, source }) => [start, end, source?.storeId])).toEqual([
      [null, 'm', 1],
      ['m', null, 1],
    ]);
    const { transactions } = await stage.call((env) => stage.apply(env, plan));
    expect(transactions.map(({ primaryKey, commitTs }) => [primaryKey, commitTs > 0])).toEqual([['a', true]]);
    expect(await stage.rows(['a', 'z'])).toEqual(['new', 'new']);
    expect(await stage.call((env) => stage.apply(env, plan))).toMatchObject({ regions: [] });
    expect(await stage.problems()).toContain('not-redundant');

    stage.run.cluster.startToJoin(stage.store(4));
    await stage.run.pass(2000);
    const { stores } = await stage.admin((admin) => admin.stores());
    expect(stores.map(({ storeId }) => storeId)).toEqual([1, 4]);
    await stage.admin((admin) => admin.addPeer({ region: 1, store: 4, wait: 10_000 }));
    await stage.admin((admin) => admin.split(Buffer.from('t')));
  });
});

it('refuses wrong lists of stores and a stale plan, and keeps banned stores out', async () => {
  await onStage({}, async (stage) => {
    const { cluster } = stage.run;
    await stage.put('a', 'old');
    expect(await stage.problems()).toEqual([]);
    stage.lose(2);
    expect(await stage.refusal((env) => stage.plan(env, [2, 3]))).toContain('store 3 answers at 10.0.0.3');
    stage.lose(3);
    expect(await stage.refusal((env) => stage.plan(env, [2]))).toContain('no answer from store 3');
    expect(await stage.refusal((env) => stage.plan(env, [2, 3, 33]))).toContain('no node knows of store 33');
    const options = { addresses: [stage.address(1)], allowUnknownStores: true };
    expect(await stage.refusal((env) => planRecovery(env, [2, 3, 33], options))).toBe('no refusal');
    const plan = await stage.call((env) => stage.plan(env, [2, 3]));
    expect(await stage.refusal((env) => stage.apply(env, { ...plan, identity: '1' }))).toContain('another cluster');
    expect(await stage.refusal((env) => stage.apply(env, { ...plan, ranges: [] }))).toContain('out of date');
    await stage.call((env) => stage.apply(env, plan));
    await stage.put('a', 'new');
    expect(await stage.problems()).toEqual(['not-redundant']);

    // The banned stores cannot reach store 1, so they elect a leader of their own.
    for (const other of ['10.0.0.2', '10.0.0.3']) cluster.net.link(other, '10.0.0.1').cut();
    for (const id of [2, 3]) cluster.start(stage.store(id));
    await stage.run.pass(3000);
    expect(await stage.rows(['a'], [2])).toEqual(['old']);
    expect(await stage.rows(['a'], [2, 3, 1])).toEqual(['new']);
    cluster.net.healAll();
    await stage.run.until('a banned store runs', 20_000, () =>
      [2, 3].every((id) => !stage.store(id).machine.isRunning),
    );

    cluster.startToJoin(stage.store(4));
    const addition = { region: 1, store: 4, addr: stage.address(4), wait: 10_000 };
    await stage.run.pass(500);
    expect(await stage.admin((admin) => admin.addPeer(addition))).toMatchObject({ voters: [1, 4] });
  });
});

it('ends the watches that may have seen lost writes, and refuses invalid steps', async () => {
  await onStage({}, async (stage) => {
    const position = await stage.call(async (env) => {
      const client = await connectWithEnv(env, stage.address(1));
      const watch = client.watch();
      const next = watch.next();
      await client.put('a', '1');
      return (await next).value?.token;
    });
    stage.lose(2, 3);
    await stage.call(async (env) => stage.apply(env, await stage.plan(env, [2, 3])));
    const resume = async (env: Env) => (await connectWithEnv(env, stage.address(1))).watch({ after: position }).next();
    expect(await stage.refusal(resume)).toContain('no longer kept');

    const region = { regionId: 7, start: undefined, end: undefined, source: 0, learners: [] };
    const step: RebuildStep = {
      step: 'rebuild',
      frozen: [],
      abandoned: [],
      regions: [region],
      decisions: [],
      epoch: 2,
      timestamp: 1,
    };
    const send = (change: Partial<RebuildStep>) =>
      stage.refusal((env) =>
        new AdminSession(env, [], {}).call('recover', stage.address(1), {
          kind: 'recover',
          ...step,
          ...change,
        }),
      );
    expect(await send({})).toContain('another replica is in the way');
    expect(await send({ frozen: [5] })).toContain('other replicas are frozen');
    expect(await send({ regions: [region, { ...region, regionId: 8 }] })).toContain('the ranges overlap');
    expect(await send({ epoch: 2 ** 52 })).toContain('out of range');
    expect(await stage.rows(['a'])).toEqual(['1']);
  });
});

it('gives up a range without a survivor only if asked, and lets PD refill all regions', async () => {
  // The regions are on the stores 1-3, 2-4, 3-5 and 4, 5, 1.
  await onStage({ stores: 5, pdMembers: 1, isSpread: true, cuts: ['f', 'm', 't'] }, async (stage) => {
    for (const key of ['a', 'g', 'n', 'u']) await stage.put(key, '1');
    stage.lose(2, 3, 4);
    const plan = await stage.call((env) => stage.plan(env, [2, 3, 4]));
    expect(await stage.refusal((env) => stage.apply(env, plan))).toContain('no surviving store has the keys in [f, m)');
    await stage.call((env) => stage.apply(env, plan, { allowEmptyRanges: true }));
    expect(await stage.rows(['a', 'g', 'n', 'u'])).toEqual(['1', undefined, '1', '1']);
    await stage.run.pass(30_000);
    const { stores } = await stage.admin((admin) => admin.stores());
    // PD also merges the small regions.
    const regions = (await stage.admin((admin) => admin.statuses())).get(stage.address(1))?.regions ?? [];
    const live = regions.filter(({ rangeVersion }) => rangeVersion > 0).length;
    expect(stores.map(({ storeId, replicas }) => [storeId, replicas])).toEqual([
      [1, live],
      [5, live],
    ]);
  });
});

it('refuses to ban stores that only the operator cannot reach', async () => {
  await onStage({}, async (stage) => {
    await stage.put('a', '1');
    for (const host of ['10.0.0.2', '10.0.0.3']) stage.run.cluster.net.link(OPERATOR, host).cut();
    expect(await stage.refusal((env) => stage.plan(env, [2, 3]))).toContain('connected to stores 2, 3');
  });
});

it('includes a store that joins meanwhile, and does not apply the same plan to a later loss', async () => {
  await onStage({}, async (stage) => {
    const { run } = stage;
    await stage.put('a', '1');
    stage.lose(2, 3);
    const plan = await stage.call((env) => stage.plan(env, [2, 3]));
    const machine = run.newMachine('slow operator');
    const link = run.cluster.net.link(machine.address, '10.0.0.1');
    let isCut = false;
    const onProgress = (text: string): void => {
      if (isCut || !text.startsWith('rebuilding')) return;
      isCut = true;
      link.cut();
    };
    const task = run.start(machine, (env) => stage.apply(env, plan, { onProgress }));
    await run.until('the region is not rebuilt', 10_000, () => isCut);
    run.cluster.startToJoin(stage.store(4));
    await run.pass(500);
    await stage.admin((admin) => admin.addPeer({ region: 1, store: 4, addr: stage.address(4), wait: 10_000 }));
    run.cluster.net.healAll();
    await run.until('the recovery does not end', 60_000, () => task.isDone);
    expect(task.result?.regions).toHaveLength(1);

    // Store 4 comes back with an empty disk.
    stage.store(4).machine.die({ kind: 'kill' });
    stage.store(4).machine.replaceDisk();
    run.cluster.startToJoin(stage.store(4));
    await run.pass(2000);
    expect(await stage.refusal((env) => stage.apply(env, plan))).toContain('out of date');
  });
});

it('does not overlook a silent survivor that no other store mentions', async () => {
  await onStage({ stores: 5, pdMembers: 0, cuts: ['m'], isSpread: true }, async (stage) => {
    // Store 5 has no replica. The two regions are on stores 1 to 3 and 2 to 4.
    const addresses = [1, 5].map(stage.address);
    stage.lose(2, 3, 4);
    const plan = await stage.call((env) => planRecovery(env, [2, 3, 4], { addresses }));
    const unknown = { storeId: 6, address: stage.address(6) };
    const options = { addresses, allowEmptyRanges: true };
    const larger = { ...plan, survivors: [...plan.survivors, unknown] };
    expect(await stage.refusal((env) => applyRecovery(env, larger, options))).toContain('no answer from store 6');
    const all = { addresses: [...addresses, unknown.address] };
    expect(await stage.refusal((env) => planRecovery(env, [2, 3, 4], all))).toContain(
      `no answer from ${unknown.address}`,
    );
  });
});

it.each(seeds(1, 2))('passes seed %i of the scenario', async (seed) => {
  expect((await runSeed(RECOVER, seed, OPTIONS)).violation?.message).toBeUndefined();
});
