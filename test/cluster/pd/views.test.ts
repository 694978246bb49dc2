import { describe, expect, it } from 'vitest';
import { TrafficHistory } from '../../../src/cluster/pd/dashboard/traffic-history.js';
import type { ClusterView } from '../../../src/cluster/pd/dashboard/view-types.js';
import { clusterView, clusterViewJson, trafficView } from '../../../src/cluster/pd/dashboard/views.js';
import { Registry } from '../../../src/cluster/pd/registry.js';
import type { RegionStatus } from '../../../src/cluster/rpc/messages/status.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import { applyReport, regionOf, snapshotStatus, statusOf } from './reports.js';

const NOTHING = { stores: [], operators: [] };
const WALL_MS = 1_800_000_000_000;

/** Returns the view of a region `laterMs` after its leader on store 1 reported it. */
function viewOf(region: RegionStatus, laterMs = 0): readonly unknown[] {
  const registry = new Registry([], 0);
  applyReport(registry, statusOf(1, [region]), 0);
  return clusterView('c', registry, NOTHING, laterMs).regions[0] ?? [];
}

const member = (storeId: number, role: 'voter' | 'learner' = 'voter') => {
  return { peerId: 10 + storeId, storeId, role };
};

describe('the data of the PD web page', () => {
  it('lists each region as its leader reports it', () => {
    const traffic = { writes: 1, reads: 2, writtenBytes: 3, readBytes: 4 };
    const members = [member(3), member(1)];
    const region = { ...regionOf(7, '', 'm'), bytes: 99, traffic, members };
    expect(viewOf(region)).toEqual([7, '', 'm', 1, [1, 3], 99, 1, 2, 3, 4, '']);
    expect(viewOf(region, 60_000)).toEqual([7, '', 'm', 0, [1, 3], 99, 0, 0, 0, 0, 'no leader']);
  });

  it.each([
    ['', [regionOf(1, '', 'm'), regionOf(2, 'm', '')]],
    ['from the first key to the last key', []],
    ['from g to before m', [regionOf(1, '', 'g'), regionOf(2, 'm', '')]],
    ['from the first key to before g; from m to the last key', [regionOf(2, 'g', 'm')]],
  ])('has an alarm for the keys that no region covers: "%s"', async (gaps, regions) => {
    const registry = new Registry([], 0);
    applyReport(registry, statusOf(1, regions), 0);
    const head = clusterView('c', registry, NOTHING, 0, []);
    const json = await clusterViewJson(new SimClock(), head, registry.routes, 0);
    const { alarms } = JSON.parse(json) as ClusterView;
    expect(alarms.map(({ text }) => text)).toEqual(
      gaps === '' ? [] : [`no region leader has reported these keys: ${gaps}`],
    );
  });

  it('shows keys as text, and truncates long ones', () => {
    const region = regionOf(1, '<b>', '');
    expect(viewOf({ ...region, start: Uint8Array.of(0, 200) })[1]).toBe('\\0\\xc8');
    expect(viewOf(region)[1]).toBe('<b>');
    const long = new TextEncoder().encode('ü'.repeat(200));
    expect(viewOf({ ...region, start: long })[1]).toBe(`${'ü'.repeat(60)}...`);
    const odd = new TextEncoder().encode(`x${'ü'.repeat(200)}`);
    expect(viewOf({ ...region, start: odd })[1]).toBe(`x${'ü'.repeat(59)}...`);
  });

  it.each([
    ['store 3 away', [member(1), member(3)], [{ storeId: 3, match: 9, isActive: false }]],
    [
      'stores 3, 4 away',
      [member(1), member(4), member(3)],
      [4, 3].map((storeId) => ({ storeId, match: 9, isActive: false })),
    ],
    ['store 3 gets a copy', [member(1), member(3, 'learner')], []],
    ['store 3 behind', [member(1), member(3)], [{ storeId: 3, match: 9, isActive: true }]],
    ['', [member(1), member(3)], [{ storeId: 3, match: 990, isActive: true }]],
  ] as const)('names the problem: "%s"', (text, members, progress) => {
    const region = { ...regionOf(1, '', ''), members, progress, lastIndex: 999 };
    expect(viewOf(region).at(-1)).toBe(text);
  });

  it('describes each snapshot', () => {
    const report = { ...NOTHING, snapshots: [snapshotStatus({ sentBytes: 120 * 2 ** 20 })] };
    expect(clusterView('c', new Registry([], 0), report, 0).snapshotLines).toEqual([
      'region 1 from store 1 to store 2: 120 MiB of ~400 MiB, 10.0 MiB/s, 28 s left',
    ]);
  });

  it('classifies traffic into levels', async () => {
    const history = new TrafficHistory(new SimClock());
    const registry = new Registry([], 0);
    const traffic = { writes: 0, reads: 1, writtenBytes: 1023, readBytes: 0 };
    applyReport(registry, statusOf(1, [{ ...regionOf(1, '', ''), traffic }]), 0);
    await history.sample(registry.routes, 0, WALL_MS);
    const levelsOf = (name: string): readonly number[] => [...Buffer.from(trafficView(history, name).levels, 'base64')];
    expect(levelsOf('writtenBytes')).toEqual([60]);
    expect(levelsOf('reads')).toEqual([6]);
    expect(levelsOf('readBytes')).toEqual([0]);
    expect(trafficView(history, 'reads')).toMatchObject({ from: [WALL_MS], starts: [''] });
    expect(() => trafficView(history, 'nothing')).toThrow('There is no view "nothing"');
  });
});
