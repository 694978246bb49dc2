/** PD with more regions than one scheduling round or one turn of the event loop handles. */

import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { ClusterView } from '../../../src/cluster/pd/dashboard/view-types.js';
import { clusterView, clusterViewJson } from '../../../src/cluster/pd/dashboard/views.js';
import { OperatorController, type StoreCaller } from '../../../src/cluster/pd/operator-controller.js';
import type { PdRow } from '../../../src/cluster/pd/pd-rows.js';
import { Registry } from '../../../src/cluster/pd/registry.js';
import { Routes } from '../../../src/cluster/pd/routes.js';
import { DEFAULT_SCHEDULE } from '../../../src/cluster/pd/schedule/snapshot.js';
import type { RegionStatus } from '../../../src/cluster/rpc/messages/status.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { applyReport, regionOf, statusOf } from './reports.js';

const COUNT = 1_300;
const keyOf = (i: number): string => (i % COUNT === 0 ? '' : `k${10_000 + i}`);

/** A region that store 1 leads. */
function regionOn(i: number, storeIds: readonly number[]): RegionStatus {
  const members = storeIds.map((storeId) => ({ peerId: storeId, storeId, role: 'voter' as const }));
  const progress = storeIds.map((storeId) => ({ storeId, match: 0, isActive: storeId !== 9 }));
  return { ...regionOf(i + 1, keyOf(i), keyOf(i + 1)), peerId: 1, members, progress, bytes: 10 };
}

/** Store 9 is silent. It holds a replica of the last region only. */
function reportAll(registry: Registry, nowMs: number, stores: readonly number[]): void {
  const regions = Array.from({ length: COUNT }, (_, i) => regionOn(i, [1, 2, i === COUNT - 1 ? 9 : 3]));
  for (const id of stores) {
    const own = regions.map((one) => (id === 1 ? one : { ...one, peerId: id, role: 'follower' as const }));
    applyReport(registry, statusOf(id, id === 4 ? [] : own), nowMs);
  }
}

describe('the patrol of the schedulers', () => {
  function operatorsAfter(rounds: number, stores: readonly number[], drained: readonly number[] = []) {
    const registry = new Registry([], 0);
    applyReport(registry, statusOf(9, []), 0);
    reportAll(registry, 5_000, stores);
    const controller = new OperatorController({
      env: createSimEnv(1),
      clusterId: 'c-1',
      registry,
      drained: new Set(drained),
      options: { ...DEFAULT_SCHEDULE, deadMs: 1_000, isBalancing: false },
      caller: {} as StoreCaller,
      confirm: () => new Promise(() => undefined),
    });
    for (let i = 0; i < rounds; i++) controller.tick(5_000 + 100 * i);
    return controller.report(6_000);
  }

  it('sees one window per round, and reaches the last region', () => {
    expect(operatorsAfter(2, [1, 2, 3, 4])).toEqual([]);
    expect(operatorsAfter(3, [1, 2, 3, 4])).toMatchObject([
      { state: 'running', kind: 'move', regionId: COUNT, from: 9, to: 4 },
    ]);
  });

  it('counts the refusals of a whole pass', () => {
    const refusal = operatorsAfter(4, [1, 2, 3], [3]).find(({ from }) => from === 3);
    expect(refusal).toMatchObject({ state: 'refused', regions: COUNT - 1 });
  });
});

it('keeps the totals of the routing table exact through splits, merges and moves', () => {
  const random = new Prng(1);
  const routes = new Routes();
  const bound = (i: number): string => (i % 6 === 0 ? '' : `k${i}`);
  let completions = 0;
  for (let step = 1; step <= 1_000; step++) {
    const from = random.below(6);
    const to = from + 1 + random.below(6 - from);
    const range = regionOf(1 + random.below(8), bound(from), bound(to), step);
    const { members } = regionOn(0, [1, 2 + random.below(3)]);
    routes.applyReport({ ...range, members, leaderStore: 1, bytes: random.below(100) });
    routes.applyReport({ ...range, members, leaderStore: 1, bytes: random.below(100) });
    const bounds = routes.all.map(({ route }) => [route.start, route.end].map(String));
    const isComplete = bounds.every(([, end], i) => end === bounds[(i + 1) % bounds.length]?.[0]);
    expect(routes.isComplete).toBe(isComplete);
    completions += Number(isComplete);
    const onTwo = routes.all.filter(({ route }) => route.members[1]?.storeId === 2);
    const bytes = onTwo.reduce((sum, { status }) => sum + (status?.bytes ?? 0), 0);
    expect(routes.shares.of(2)).toMatchObject({ replicas: onTwo.length, bytes, scheduled: { leaders: 0 } });
    expect(routes.shares.of(1).scheduled.leaders).toBe(routes.all.length);
  }
  expect(completions).toBeGreaterThan(10);
});

it('persists the routes in small writes, repeats a failed one, and then writes only changes', async () => {
  const registry = new Registry([], 0);
  reportAll(registry, 0, [1, 2, 3]);
  await expect(registry.persistNext(() => Promise.reject(new Error('no quorum')))).rejects.toThrow();
  const stored = new Map<string, PdRow>();
  const write = (rows: readonly PdRow[]): Promise<void> => {
    expect(rows.length).toBeLessThan(200);
    for (const row of rows) stored.set(row.name, row);
    return Promise.resolve();
  };
  while (await registry.persistNext(write));
  const next = new Registry([...stored.values()], 0);
  expect(next.routes).toHaveLength(COUNT);
  reportAll(next, 0, [1, 2, 3]);
  expect(await next.persistNext(write)).toBe(false);
  applyReport(next, statusOf(1, [regionOf(1, '', keyOf(2), 2)]), 0);
  await next.persistNext(write);
  expect(stored.get('region/2')).toEqual({ name: 'region/2', value: undefined });
});

it('builds the cluster page in slices, and lists the regions with problems first', async () => {
  const registry = new Registry([], 0);
  reportAll(registry, 0, [1, 2, 3]);
  let turns = 0;
  const clock = {
    nextTurn: (): Promise<void> => {
      turns++;
      return Promise.resolve();
    },
  };
  const report = { stores: [], operators: [] };
  const head = clusterView('c-1', registry, report, 0, []);
  const viewOf = async (listedMax?: number): Promise<ClusterView> =>
    JSON.parse(await clusterViewJson(clock, head, registry.routes, 0, listedMax)) as ClusterView;
  expect(await viewOf()).toEqual(clusterView('c-1', registry, report, 0));
  expect(turns).toBeGreaterThan(2);
  const { regions, unlisted } = await viewOf(3);
  expect(regions.map(([id]) => id)).toEqual([1, 2, COUNT]);
  expect(unlisted).toMatchObject({ regions: COUNT - 3, bytes: 10 * (COUNT - 3), problems: 0 });
});
