/** The schedulers, on a model of disks that are unequal, shared, used by other programs, and slow to free space. */

import { describe, expect, it } from 'vitest';
import { GIB, MIB } from '../../../../src/base/limits.js';
import { Prng } from '../../../../src/base/prng.js';
import { CAPACITY_WINDOW_MS, DiskHistory, RECLAIM_MS } from '../../../../src/cluster/pd/disk-history.js';
import type { Operator, Refusal } from '../../../../src/cluster/pd/schedule/operator.js';
import { schedule } from '../../../../src/cluster/pd/schedule/schedule.js';
import { DEFAULT_SCHEDULE, type RegionInfo, weightOf } from '../../../../src/cluster/pd/schedule/snapshot.js';
import { repetitions } from '../../../support/depth.js';

const ROUND_MS = 30_000;
/** After this time, PD has forgotten all earlier capacities. */
const MEMORY_MS = 2 * CAPACITY_WINDOW_MS;

interface FileSystem {
  readonly bytes: number;
  /** What other programs have written. */
  foreignBytes: number;
}

interface Store {
  readonly storeId: number;
  readonly host: string;
  readonly fs: FileSystem;
  readonly history: DiskHistory;
  /** False for a store that reports only its free space. */
  reportsSize: boolean;
  garbage: { readonly bytes: number; readonly freedMs: number }[];
}

class Model {
  readonly stores: Store[];
  regions: RegionInfo[] = [];
  refused: readonly Refusal[] = [];
  nowMs = 0;
  options = DEFAULT_SCHEDULE;
  /** The bytes on disk for each byte of a region, and the time that a removed replica stays there. */
  compression = 1;
  reclaimMs = RECLAIM_MS / 2;

  /** A disk is its size in GiB, or the id of an earlier store whose host and file system it shares. */
  constructor(disks: readonly (number | { readonly of: number })[]) {
    this.stores = [];
    for (const disk of disks) {
      const storeId = this.stores.length + 1;
      const { host, fs } =
        typeof disk === 'number'
          ? { host: `host-${storeId}`, fs: { bytes: disk * GIB, foreignBytes: 0 } }
          : this.store(disk.of);
      this.stores.push({ storeId, host, fs, history: new DiskHistory(), reportsSize: true, garbage: [] });
    }
  }

  store(storeId: number): Store {
    return this.stores[storeId - 1]!;
  }

  add(bytes: number, voters: readonly number[]): void {
    const place = { leader: voters[0]!, voters, ready: voters, lost: [], learners: [] };
    const rest = { isStale: false, load: 0, settledMs: 3_600_000, unsplitMs: 0 };
    this.regions.push({ regionId: this.regions.length + 1, bytes, ...place, ...rest });
  }

  /** Adds regions of 64 MiB, and gives all stores equally many. */
  spread(regions: number): this {
    for (let i = 0; i < regions; i++) {
      const voters = [0, 1, 2].map((k) => ((i + k) % this.stores.length) + 1);
      this.add(64 * MIB, voters);
    }
    return this;
  }

  held(storeId: number): RegionInfo[] {
    return this.regions.filter(({ voters }) => voters.includes(storeId));
  }

  get counts(): number[] {
    return this.stores.map(({ storeId }) => this.held(storeId).length);
  }

  diskBytes({ storeId, garbage }: Store): number {
    const kept = garbage.filter(({ freedMs }) => freedMs > this.nowMs);
    return this.compression * [...this.held(storeId), ...kept].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  freeBytes(fs: FileSystem): number {
    const stores = this.stores.filter((store) => store.fs === fs);
    return stores.reduce((free, store) => free - this.diskBytes(store), fs.bytes - fs.foreignBytes);
  }

  /** Lets other programs take all but this much of a store's file system. */
  leaveFree(storeId: number, bytes: number): void {
    const { fs } = this.store(storeId);
    fs.foreignBytes += this.freeBytes(fs) - bytes;
  }

  /** Schedules for this long, and returns the moves. Each operator is done before the next round. */
  run(ms: number, beforeRound?: () => void): Operator[] {
    const moves: Operator[] = [];
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += ROUND_MS) {
      beforeRound?.();
      const stores = this.stores.map((store) => {
        const { storeId, host, fs, history } = store;
        const freeBytes = Math.max(0, this.freeBytes(fs));
        const weight = this.held(storeId).reduce((sum, region) => sum + weightOf(region), 0);
        const disk = store.reportsSize
          ? history.record(this.diskBytes(store), freeBytes, weight, this.nowMs)
          : undefined;
        return { storeId, host, freeBytes, disk, silentMs: 0, isReporting: true, isDrained: false };
      });
      const plan = schedule({ stores, regions: this.regions }, this.options);
      this.refused = plan.refused;
      for (const operator of plan.operators) this.#apply(operator);
      moves.push(...plan.operators.filter(({ kind }) => kind === 'move'));
    }
    return moves;
  }

  #apply({ kind, regionId, from, to }: Operator): void {
    const region = this.regions[regionId - 1]!;
    const voters = kind === 'lead' ? region.voters : [...region.voters.filter((id) => id !== from), to];
    const leader = region.leader === from ? to : region.leader;
    this.regions[regionId - 1] = { ...region, voters, ready: voters, leader };
    if (kind === 'move') this.store(from).garbage.push({ bytes: region.bytes, freedMs: this.nowMs + this.reclaimMs });
    if (kind !== 'lead') expect(this.freeBytes(this.store(to).fs)).toBeGreaterThan(0);
  }
}

describe('balancing by space', () => {
  it('gives each store data in proportion to its capacity', () => {
    const model = new Model([10, 40, 40, 40, 40]).spread(100);
    model.run(MEMORY_MS);
    const [small = 0, ...large] = model.counts;
    for (const count of large) expect(count / small).toSatisfy((ratio: number) => ratio > 3.2 && ratio < 4.2);
  });

  it('treats nearly equal disks as equal, and a disk of unknown size as the median', () => {
    const model = new Model([100, 96, 104, 108, 20]).spread(100);
    model.store(5).reportsSize = false;
    expect(model.run(MEMORY_MS)).toEqual([]);
  });

  it('relieves a filled disk at once, and takes no more replicas while their space is being freed', () => {
    const model = new Model([20, 20, 20, 20]).spread(80);
    model.run(ROUND_MS);
    model.leaveFree(1, 100 * MIB);
    const moves = model.run(model.reclaimMs);
    expect(new Set(moves.map(({ reason }) => reason))).toEqual(new Set(['store 1 is running out of disk space']));
    expect(model.counts[0]).toBe(46);
    // The balancer takes over once the smaller capacity has lasted.
    model.run(2 * MEMORY_MS);
    expect(model.counts[0]).toBeLessThan(20);
  });

  it('relieves a filled disk during a pause, and moves nothing else', () => {
    const model = new Model([20, 20, 20, 20, 80]).spread(80);
    model.options = { ...DEFAULT_SCHEDULE, isPaused: true };
    expect(model.run(MEMORY_MS)).toEqual([]);
    model.leaveFree(1, 100 * MIB);
    const reasons = model.run(2 * MEMORY_MS).map(({ reason }) => reason);
    expect(new Set(reasons)).toEqual(new Set(['store 1 is running out of disk space']));
  });

  it('moves a replica that has fallen behind on the full disk, but not while another one is missing', () => {
    const model = new Model([20, 20, 20, 20]);
    for (const ready of [[2, 3], [2]]) {
      model.add(64 * MIB, [2, 1, 3]);
      model.regions.push({ ...model.regions.pop()!, ready });
    }
    model.leaveFree(1, 0);
    model.store(1).fs.foreignBytes += GIB;
    expect(model.run(ROUND_MS)).toMatchObject([{ regionId: 1, from: 1, to: 4 }]);
  });

  it('moves nothing if all disks are full, and says so', () => {
    const model = new Model([20, 20, 20, 20]).spread(80);
    for (const id of [1, 2, 3, 4]) model.leaveFree(id, id * 150 * MIB);
    expect(model.run(2 * MEMORY_MS)).toEqual([]);
    expect(model.refused.map(({ reason }) => reason)).toContain(
      'store 1 is running out of disk space, and no other store can take its replicas',
    );
  });

  it('moves nothing between the stores of one full file system', () => {
    const model = new Model([20, { of: 1 }, { of: 1 }, { of: 1 }]).spread(80);
    model.leaveFree(1, 500 * MIB);
    expect(model.run(2 * MEMORY_MS)).toEqual([]);
  });

  it('gives up no host for space', () => {
    const model = new Model([20, 20, 20, { of: 3 }]);
    for (let i = 0; i < 40; i++) model.add(64 * MIB, [1, 2, 3 + (i % 2)]);
    model.leaveFree(1, 100 * MIB);
    expect(model.run(2 * MEMORY_MS)).toEqual([]);
  });

  it('adds a missing replica to a store with room, before one with less data', () => {
    const model = new Model([20, 20, 20, 20]).spread(8);
    model.add(64 * MIB, [1, 2]);
    model.leaveFree(3, 280 * MIB);
    model.run(ROUND_MS);
    expect(model.regions.at(-1)?.voters).toEqual([1, 2, 4]);
  });

  it.each(Array.from({ length: repetitions(12, 60) }, (_, i) => i + 1))(
    'converges without oscillation: seed %i',
    (seed) => {
      const random = new Prng(seed);
      const own = Array.from({ length: 4 + random.below(3) }, () => [2, 3, 5, 8, 8, 30][random.below(6)]!);
      const shared = Array.from({ length: random.below(4) }, () => ({ of: 1 + random.below(2) }));
      const model = new Model([...own, ...shared]);
      model.compression = [0.3, 1, 1.3][random.below(3)]!;
      model.reclaimMs = random.below(RECLAIM_MS);
      for (let tries = 20 + random.below(100); tries > 0; tries--) {
        const voters = [...new Set([0, 1, 2].map(() => 1 + random.below(own.length)))];
        const fits = voters.every((id) => model.freeBytes(model.store(id).fs) > 400 * MIB);
        if (voters.length === 3 && fits) model.add((1 + random.below(96)) * MIB, voters);
      }
      // Another program keeps filling and freeing one disk.
      const { fs } = model.store(1 + random.below(own.length));
      const foreignBytes = (model.freeBytes(fs) * random.below(100)) / 100;
      const periodMs = ROUND_MS * (1 + random.below(9));
      const disturb = (): void => {
        const wanted = Math.floor(model.nowMs / periodMs) % 2 === 0 ? foreignBytes : 0;
        fs.foreignBytes = Math.min(wanted, fs.foreignBytes + model.freeBytes(fs));
      };
      // On a shared file system, each move changes the capacity of the other stores, so balancing takes several steps.
      const moves: Operator[] = [];
      for (let steps = 0, before = -1; moves.length > before; steps++) {
        expect(steps).toBeLessThan(6);
        before = moves.length;
        moves.push(...model.run(2 * MEMORY_MS, disturb));
      }
      expect(model.run(MEMORY_MS, disturb)).toEqual([]);
      // Few replicas return to a store that they have left.
      const returns = moves.filter(({ regionId, to }, i) =>
        moves.slice(0, i).some((earlier) => earlier.regionId === regionId && earlier.from === to),
      );
      expect(returns.length).toBeLessThanOrEqual(2 + moves.length / 10);
      const isStuck = (storeId: number): boolean => model.refused.some(({ from }) => from === storeId);
      for (const store of model.stores.filter(({ storeId }) => !isStuck(storeId))) {
        const bytes = model.diskBytes(store);
        expect(bytes / (bytes + model.freeBytes(store.fs))).toBeLessThan(0.85);
      }
    },
  );
});
