/** Tests PD's history of the stores' load, with a clock that the test moves. */

import { describe, expect, it } from 'vitest';
import { LoadHistory, STORES_MAX, TEXTS_MAX } from '../../../src/cluster/pd/dashboard/load-history.js';
import { SLOT_MS, SLOTS_MAX } from '../../../src/cluster/pd/dashboard/store-history.js';
import type { LoadView } from '../../../src/cluster/pd/dashboard/view-types.js';
import type { Member, NodeStatus } from '../../../src/cluster/rpc/messages/status.js';
import { SimulatedCluster } from '../../support/simulated-cluster.js';
import { regionOf, statusOf } from './reports.js';

/** The bucket from 1.024 to 2.048 ms. */
const BUCKET = 7;
const inBucket = (count: number, bucket = BUCKET): number[] => [...Array<number>(bucket).fill(0), count];

class Recorder {
  ms = 123_456;
  readonly known: Map<number, undefined>;
  readonly history: LoadHistory;

  constructor(storeIds = [1]) {
    this.known = new Map(storeIds.map((id) => [id, undefined]));
    const clock = { monotonicMs: () => this.ms, nextTurn: () => Promise.resolve() };
    this.history = new LoadHistory(clock, this.known);
  }

  report(more: Partial<NodeStatus> = {}, storeId = 1): void {
    this.history.recordReport({ ...statusOf(storeId, []), ...more });
  }

  /** Lets store 1 start, and then report `rate` reads in each of `seconds` seconds. */
  run(seconds: number, rate: number): void {
    for (let i = 0; i < seconds; i++, this.ms += 1000) {
      const reads = inBucket(i * rate);
      this.report({ load: { uptimeMs: 1000 * i, diskBytes: 5000, reads, writes: [] } });
    }
  }

  async view(): Promise<LoadView> {
    return JSON.parse(await this.history.json()) as LoadView;
  }
}

describe('the history of the load', () => {
  it('has a gap while a store is down, and no spike after its restart', async () => {
    const recorder = new Recorder();
    recorder.run(20, 100);
    recorder.ms += 2 * SLOT_MS;
    recorder.run(10, 30);
    const { stores, events } = await recorder.view();
    expect(stores[0]).toMatchObject({
      requests: [100, 100, null, null, 30],
      readMs: [2.038, 2.038, null, null, 2.038],
      writeMs: [null, null, null, null, null],
      diskBytes: [5000, 5000, null, null, 5000],
    });
    expect(events).toEqual([{ slot: 4, kind: 'alarm', count: 1, texts: ['store 1 has restarted'] }]);
  });

  it('does not take a delayed report for a restart', async () => {
    const recorder = new Recorder();
    for (const uptimeMs of [61_000, 60_000, 62_000]) {
      recorder.report({ load: { uptimeMs, diskBytes: 0, reads: [uptimeMs], writes: [] } });
    }
    recorder.ms += SLOT_MS;
    expect(await recorder.view()).toMatchObject({ events: [], stores: [{ requests: [1000] }] });
  });

  it('computes the latency of each slot from its own requests', async () => {
    const recorder = new Recorder();
    for (const reads of [[], inBucket(10, 17), [1e6, ...inBucket(10, 16)]]) {
      recorder.report({ load: { uptimeMs: recorder.ms, diskBytes: 0, reads, writes: [] } });
      recorder.ms += SLOT_MS;
    }
    expect((await recorder.view()).stores[0]?.readMs).toEqual([null, 2087, 0.016]);
  });

  it('expects reports only while a store belongs to the cluster', async () => {
    const recorder = new Recorder([1, 2]);
    recorder.report();
    recorder.known.delete(1);
    recorder.ms += 2 * SLOT_MS;
    recorder.known.set(3, undefined);
    recorder.report({}, 3);
    recorder.ms += SLOT_MS;
    const spans = async () => (await recorder.view()).stores.map(({ from, to }) => [from, to]);
    expect(await spans()).toEqual([
      [0, 1],
      [0, 3],
      [2, 3],
    ]);
    recorder.ms += SLOTS_MAX * SLOT_MS;
    expect(await spans()).toEqual([
      [0, SLOTS_MAX],
      [0, SLOTS_MAX],
    ]);
  });

  it('keeps one hour, and shows no old value after a long pause of PD', async () => {
    const recorder = new Recorder();
    recorder.run(3600, 1);
    expect(await recorder.view()).toMatchObject({ slots: SLOTS_MAX, beginsWithTerm: true });
    recorder.run(3603, 2);
    const view = await recorder.view();
    expect(view).toMatchObject({ slots: SLOTS_MAX, beginsWithTerm: false, ageMs: 3000 });
    expect(new Set(view.stores[0]?.requests)).toEqual(new Set([2]));
    recorder.ms += 1e12;
    const later = await recorder.view();
    expect([new Set(later.stores[0]?.requests), later.events]).toEqual([new Set([null]), []]);
  });

  it('has room for a limited number of stores, and counts the others', async () => {
    const ids = Array.from({ length: STORES_MAX + 40 }, (_, i) => i + 1);
    const recorder = new Recorder(ids);
    for (const id of ids) recorder.report({}, id);
    const { stores, omittedStores } = await recorder.view();
    expect([stores.length, omittedStores]).toEqual([STORES_MAX, 40]);
  });
});

describe('the events in the history', () => {
  const route = regionOf(7, 'a', 'b');

  it('counts a storm of elections, and keeps the events before it', async () => {
    const recorder = new Recorder();
    const elect = () => recorder.history.recordRoute(route, { ...route, term: 6, leaderStore: 2 });
    elect();
    recorder.ms += SLOT_MS;
    for (let i = 0; i < 100_000; i++) elect();
    recorder.ms += SLOT_MS;
    const text = 'region 7: store 2 takes over from store 1';
    expect((await recorder.view()).events).toEqual([
      { slot: 0, kind: 'election', count: 1, texts: [text] },
      { slot: 1, kind: 'election', count: 100_000, texts: Array<string>(TEXTS_MAX).fill(text) },
    ]);
  });

  it('marks the steps of a move', async () => {
    const recorder = new Recorder();
    const added = (role: Member['role']): Member => ({ peerId: 44, storeId: 4, role });
    const copying = { ...route, members: [...route.members, added('learner')] };
    recorder.history.recordRoute(route, copying);
    recorder.history.recordRoute(copying, { ...route, members: [added('voter')] });
    recorder.ms += SLOT_MS;
    expect((await recorder.view()).events.flatMap(({ texts }) => texts)).toEqual([
      'region 7: a copy to store 4 begins',
      'region 7: store 4 has a new replica',
      'region 7: the replica on store 1 is removed',
    ]);
  });

  it('marks an alarm once, at the time when it was raised, and without its detail', async () => {
    const recorder = new Recorder();
    const alarm = { kind: 'replica-mismatch', regionId: 7, detail: 'at key secret', ageMs: 15_000 };
    const old = { kind: 'disk-full', regionId: 0, detail: '', ageMs: 1e9 };
    recorder.ms += 3 * SLOT_MS;
    recorder.report({ alarms: [alarm, old] });
    recorder.report({ alarms: [alarm, old] });
    expect((await recorder.view()).events.map(({ slot, texts }) => [slot, ...texts])).toEqual([
      [0, 'store 1 has a full disk, since before the history'],
      [1, 'store 1 has found replicas with different rows (region 7)'],
    ]);
  });
});

describe('the history of a simulated cluster', () => {
  it('ignores leaping clocks, shows a killed leader, and begins again with a new PD leader', async () => {
    const world = await new SimulatedCluster({ cuts: ['n'] }).start();
    const db = await world.connect({}, world.addresses);
    const view = async (): Promise<LoadView> => {
      const json = await world.settled(world.pd!.service.leadership!.view('load'));
      return JSON.parse(json) as LoadView;
    };
    await world.pass(SLOT_MS);
    await world.settled(db.put('a', 'b'));
    const leader = world.leader();
    const { slots } = await view();
    world.machine('pd').jumpClock(-86_400_000);
    world.machine(leader).jumpClock(-3_600_000);
    await world.pass(SLOT_MS);
    world.kill(leader);
    await world.pass(3 * SLOT_MS);
    const after = await view();
    const killed = after.stores.find(({ storeId }) => storeId === leader);
    expect(after.slots).toBe(slots + 4);
    expect(killed?.writeMs.some((ms) => ms !== null)).toBe(true);
    expect(after.stores.filter(({ diskBytes }) => diskBytes.at(-1) === null)).toEqual([killed]);
    expect(after.events.flatMap(({ texts }) => texts).join()).toContain(`from store ${leader}`);
    world.kill('pd');
    await world.settled(world.restart('pd'));
    await world.until(() => world.pd?.service.leadership !== undefined);
    await world.pass(SLOT_MS);
    const next = await view();
    expect(next).toMatchObject({ slots: 1, beginsWithTerm: true });
    expect(next.stores[leader - 1]).toMatchObject({ from: 0, to: 1, diskBytes: [null] });
  });
});
