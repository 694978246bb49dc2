/** How PD follows an operator that the stores do not complete at once. */

import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { OperatorController, type StoreCaller } from '../../../src/cluster/pd/operator-controller.js';
import { Registry } from '../../../src/cluster/pd/registry.js';
import { DEFAULT_SCHEDULE } from '../../../src/cluster/pd/schedule/snapshot.js';
import type { SnapshotStatus } from '../../../src/cluster/rpc/messages/status.js';
import { SimulatedWorld } from '../../support/simulated-world.js';
import { applyReport, regionOf, snapshotStatus, statusOf } from './reports.js';

describe('OperatorController', () => {
  it('sends a merge again after the stores have rolled it back, and not after they have committed it', async () => {
    const world = new SimulatedWorld(1);
    const env = world.clientEnv();
    const registry = new Registry([], 0);
    let merges = 0;
    const merge = (): Promise<void> => {
      const rollback = new NokvError('NOKV_BUSY', 'rolled back', { retryable: true });
      return ++merges === 1 ? Promise.reject(rollback) : Promise.resolve();
    };
    const controller = new OperatorController({
      ...{ env, registry, clusterId: 'c-1', drained: new Set<number>() },
      options: { ...DEFAULT_SCHEDULE, replicas: 1, mergeMs: 0, regionsMin: 0 },
      caller: { merge } as Partial<StoreCaller> as StoreCaller,
      confirm: () => Promise.resolve(),
    });
    const progress = [{ storeId: 1, match: 9, isActive: true }];
    const regions = [regionOf(1, '', 'm'), regionOf(2, 'm', '')].map((one) => ({
      ...one,
      progress,
    }));
    for (let nowMs = 1_000; nowMs <= 10_000; nowMs += 1_000) {
      applyReport(registry, statusOf(1, regions), nowMs);
      controller.tick(nowMs);
      await world.settled(env.clock.sleep(1_000));
    }
    expect(merges).toBe(2);
  });
});

describe('a learner whose snapshot is slow', () => {
  const HOUR_MS = 3_600_000;
  const STEP_MS = 5000;

  /**
   * Reports the learner for an hour. Returns the time at which PD orders its removal. With `isMoved`, PD's operator has
   * added it.
   */
  async function removalMs(
    isMoved: boolean,
    snapshotsAt: (nowMs: number) => SnapshotStatus[],
  ): Promise<number | undefined> {
    const registry = new Registry([], 0);
    let [isAdded, isRemoved] = [!isMoved, false];
    const ask: StoreCaller['send'] = (_, call) => {
      if (call.kind === 'members' && call.isAdded) isAdded = true;
      else isRemoved = true;
      return Promise.resolve(statusOf(1, []));
    };
    const controller = new OperatorController({
      ...{ env: new SimulatedWorld(1).clientEnv(), registry, clusterId: 'c-1' },
      drained: new Set(isMoved ? [1] : []),
      options: { ...DEFAULT_SCHEDULE, replicas: 1 },
      caller: { send: ask, createPeer: () => Promise.resolve(12), merge: () => Promise.resolve() },
      confirm: () => Promise.resolve(),
    });
    const region = { ...regionOf(1, '', ''), progress: [{ storeId: 1, match: 9, isActive: true }] };
    const members = [...region.members, { peerId: 12, storeId: 2, role: 'learner' } as const];
    for (let nowMs = STEP_MS; nowMs <= HOUR_MS; nowMs += STEP_MS) {
      applyReport(registry, statusOf(2, [{ ...region, peerId: 12, role: 'learner' }]), nowMs);
      const own = statusOf(1, [isAdded ? { ...region, members, memberVersion: 2 } : region]);
      applyReport(registry, { ...own, snapshots: snapshotsAt(nowMs) }, nowMs);
      controller.tick(nowMs);
      await new Promise(setImmediate);
      if (isRemoved) return nowMs;
    }
    return undefined;
  }

  it.each([true, false])('stays while the snapshot advances; moved by PD: %s', async (isMoved) => {
    expect(await removalMs(isMoved, (sentBytes) => [snapshotStatus({ sentBytes })])).toBeUndefined();
  });

  it('stays while the snapshot waits for another one that advances', async () => {
    const snapshotsAt = (sentBytes: number): SnapshotStatus[] => [
      snapshotStatus({ regionId: 2, toStore: 3, sentBytes }),
      snapshotStatus({ phase: 'queued', bytesPerSecond: 0 }),
    ];
    expect(await removalMs(true, snapshotsAt)).toBeUndefined();
  });

  it.each([
    [true, 300_000],
    [false, 1_800_000],
  ])('is removed once the snapshot has stalled; moved by PD: %s', async (isMoved, limitMs) => {
    const snapshotsAt = (nowMs: number) => [snapshotStatus({ sentBytes: Math.min(nowMs, 600_000) })];
    expect(await removalMs(isMoved, snapshotsAt)).toBe(600_000 + limitMs + STEP_MS);
  });

  it('is removed if the snapshot always starts over', async () => {
    const snapshotsAt = (nowMs: number) => [snapshotStatus({ sentBytes: nowMs % 60_000 })];
    expect(await removalMs(true, snapshotsAt)).toBeLessThan(600_000);
  });
});
