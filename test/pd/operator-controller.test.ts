/** How PD follows an operator that the stores do not complete at once. */
import { describe, expect, it } from 'vitest';
import { NokvError } from '../../src/base/errors.js';
import { OperatorController, type StoreCaller } from '../../src/pd/operator-controller.js';
import { Registry } from '../../src/pd/registry.js';
import { DEFAULT_SCHEDULE } from '../../src/pd/schedule/snapshot.js';
import { SimulatedWorld } from '../simulated-world.js';
import { regionOf, statusOf } from './reports.js';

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
      registry.applyReport(statusOf(1, regions), nowMs);
      controller.tick(nowMs);
      await world.settled(env.clock.sleep(1_000));
    }
    expect(merges).toBe(2);
  });
});
