import { expect, it } from 'vitest';
import { storeCells } from '../../../src/cli/reports/store-report.js';
import { reportStores, snapshotOf } from '../../../src/cluster/pd/cluster-view.js';
import type { PdRow } from '../../../src/cluster/pd/pd-rows.js';
import { Registry } from '../../../src/cluster/pd/registry.js';
import type { ClusterSnapshot } from '../../../src/cluster/pd/schedule/snapshot.js';
import { StoreCommands } from '../../../src/cluster/pd/store-commands.js';
import { applyReport, regionOf, statusOf } from './reports.js';

it('mistakes neither a burst for sustained load, nor a new leader for an idle one', () => {
  const registry = new Registry([], 0);
  const loadAfter = (fromMs: number, ms: number, reads: number): number => {
    const traffic = { reads, writes: 0, readBytes: 0, writtenBytes: 0 };
    for (let nowMs = fromMs; nowMs <= fromMs + ms; nowMs += 1000) {
      applyReport(registry, statusOf(1, [{ ...regionOf(1, '', ''), traffic }]), nowMs);
    }
    return registry.routeOf(1)?.load ?? NaN;
  };
  expect(loadAfter(0, 2_000, 3_000)).toBeLessThan(300);
  expect(loadAfter(3_000, 120_000, 3_000)).toBeGreaterThan(2_800);
  expect(loadAfter(124_000, 3_000, 0)).toBeGreaterThan(2_500);
  expect(loadAfter(128_000, 200_000, 0)).toBeLessThan(10);
});

it('considers no replica lost until the leader of its region has reported again', () => {
  const registry = new Registry([], 0);
  const members = [
    { peerId: 11, storeId: 1, role: 'voter' },
    { peerId: 12, storeId: 2, role: 'voter' },
  ] as const;
  const region = { ...regionOf(1, '', ''), members };
  const lostAt = (nowMs: number): readonly number[] | undefined =>
    snapshotOf(registry, new Set(), nowMs).regions[0]?.lost;
  applyReport(registry, statusOf(1, [region]), 1000);
  // The replica was merged away, or the disk is empty. Only the leader knows which.
  applyReport(registry, statusOf(2, []), 1500);
  expect(lostAt(1600)).toEqual([]);
  applyReport(registry, statusOf(1, [region]), 2000);
  expect(lostAt(2100)).toEqual([2]);
});

const THREE = [1, 2, 3].map((storeId) => ({
  peerId: 10 + storeId,
  storeId,
  role: 'voter' as const,
}));
const viewAt = (registry: Registry, nowMs: number): ClusterSnapshot => snapshotOf(registry, new Set(), nowMs);

it('considers no replica lost because of an old report, even after its silence was reset', () => {
  const registry = new Registry([], 0);
  // Store 2 reports for the last time, and then a split creates the region.
  applyReport(registry, statusOf(2, []), 1_000);
  registry.resetSilence(29_000);
  applyReport(registry, statusOf(1, [{ ...regionOf(1, '', ''), members: THREE }]), 30_000);
  const { regions, stores } = viewAt(registry, 30_000);
  expect(regions[0]?.lost).toEqual([]);
  expect(stores.find(({ storeId }) => storeId === 2)?.isReporting).toBe(false);
});

it('does not count a reporting store as silent because its address is a wildcard', () => {
  const registry = new Registry([], 0);
  const stores = [{ storeId: 1, address: '0.0.0.0:20170' }];
  const report = { ...statusOf(1, [{ ...regionOf(1, '', ''), members: THREE }]), stores };
  for (const nowMs of [0, 60_000]) applyReport(registry, report, nowMs);
  expect(viewAt(registry, 60_000).stores.map(({ silentMs }) => silentMs)).toEqual([0, 60_000, 60_000]);
});

it('marks a region as stale when its leader is silent or has stopped reporting it', () => {
  const registry = new Registry([], 0);
  applyReport(registry, statusOf(1, [regionOf(1, '', '')]), 1_000);
  const isStaleAt = (nowMs: number): boolean | undefined => viewAt(registry, nowMs).regions[0]?.isStale;
  expect([isStaleAt(2_000), isStaleAt(12_000)]).toEqual([false, true]);
  applyReport(registry, statusOf(1, []), 2_000);
  expect(isStaleAt(2_000)).toBe(true);
});

it('forgets no store while regions that may be on it have not reported', async () => {
  const registry = new Registry([], 0);
  const orders = new StoreCommands(registry, [], 60_000, () => Promise.resolve());
  const removal = { kind: 'stores', step: 'remove', storeId: 2 } as const;
  applyReport(registry, statusOf(2, []), 0);
  applyReport(registry, statusOf(1, [regionOf(1, '', 'm')]), 20_000);
  await expect(orders.run(removal, 20_000)).rejects.toThrow('regions that have not reported');
  applyReport(registry, statusOf(1, [regionOf(1, '', 'm'), regionOf(2, 'm', '')]), 21_000);
  await orders.run(removal, 21_000);
  expect([...registry.known.keys()]).toEqual([1]);
});

it('lists a store as up and as a leader only after a report, also right after a restart of PD', async () => {
  const before = new Registry([], 0);
  applyReport(before, statusOf(1, [regionOf(1, '', '')]), 0);
  const rows: PdRow[] = [];
  await before.persistNext((written) => Promise.resolve(void rows.push(...written)));
  const registry = new Registry(rows, 5_000);
  const listAt = (nowMs: number) => reportStores(registry, new Set(), 60_000, nowMs);
  expect(listAt(6_000)).toMatchObject([{ state: 'silent', replicas: 1, leaders: 0 }]);
  applyReport(registry, statusOf(1, [regionOf(1, '', '')]), 7_000);
  expect(listAt(7_000)).toMatchObject([{ state: 'up', leaders: 1 }]);
  registry.resetSilence(100_000);
  expect(listAt(100_000)).toMatchObject([{ state: 'silent', leaders: 0, silentMs: 93_000 }]);
});

it('removes no store for a silence that a pause of PD explains', async () => {
  const registry = new Registry([], 0);
  const orders = new StoreCommands(registry, [], 60_000, () => Promise.resolve());
  applyReport(registry, statusOf(2, []), 0);
  applyReport(registry, statusOf(1, [regionOf(1, '', '')]), 20_000);
  registry.resetSilence(20_000);
  await expect(orders.run({ kind: 'stores', step: 'remove', storeId: 2 }, 20_000)).rejects.toThrow('its node runs');
});

it('tells a disk without free space from one whose free space is unknown', () => {
  const registry = new Registry([], 0);
  const load = { uptimeMs: 1, diskBytes: 500, reads: [], writes: [] };
  const alarms = [{ kind: 'disk-full', regionId: 0, detail: '', ageMs: 0 }];
  applyReport(registry, { ...statusOf(1, []), load, alarms }, 0);
  applyReport(registry, { ...statusOf(2, []), load }, 0);
  applyReport(registry, { ...statusOf(3, []), load, freeBytes: 1500 }, 0);
  applyReport(registry, { ...statusOf(4, []), freeBytes: 1500 }, 0);
  expect(viewAt(registry, 0).stores.map(({ disk }) => disk?.capacity)).toEqual([500, undefined, 2000, undefined]);
  expect(reportStores(registry, new Set(), 60_000, 0).map((store) => storeCells(store).slice(-3))).toEqual([
    ['500 B', '0 B', '100 %'],
    ['-', '-', '-'],
    ['500 B', '1.5 KiB', '25 %'],
    ['-', '1.5 KiB', '-'],
  ]);
});
