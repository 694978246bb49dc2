/** The decisions of PoolBypass, with a simulated pool of four threads, simulated spare threads and fake timers. */

import { EventEmitter } from 'node:events';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { PoolBypass } from '../../src/env/pool-bypass.js';

const SYNC_MS = 50;
const START_MS = 30;

const world = vi.hoisted(() => ({
  /** The time at which each thread of the pool becomes free. */
  freeAtMs: [] as number[],
  synced: [] as number[],
  probes: 0,
  started: 0,
  living: 0,
}));

function inPool(ms: number, callback: (error: null) => void): void {
  const first = Math.min(...world.freeAtMs);
  const endMs = Math.max(first, Date.now()) + ms;
  world.freeAtMs[world.freeAtMs.indexOf(first)] = endMs;
  setTimeout(callback, endMs - Date.now(), null);
}

vi.mock('../../src/env/real-timers.js', () => ({
  setTimeout: (callback: () => void, ms: number) => setTimeout(callback, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
  setImmediate: (callback: () => void) => setTimeout(callback, 1),
}));
vi.mock('node:fs', async (original) => ({
  ...(await original<object>()),
  fstat(_: number, callback: () => void): void {
    world.probes++;
    inPool(0, callback);
  },
  fdatasync(descriptor: number, callback: () => void): void {
    world.synced.push(descriptor);
    inPool(SYNC_MS, callback);
  },
}));
vi.mock('../../src/env/workers/start-thread.js', () => ({
  startThread(): unknown {
    const worker = new EventEmitter();
    const replyAfter = (ms: number): unknown => setTimeout(() => worker.emit('message', {}), ms);
    world.started++;
    world.living++;
    replyAfter(START_MS);
    return Object.assign(worker, {
      ref: () => undefined,
      unref: () => undefined,
      terminate: () => world.living--,
      postMessage([, [descriptor]]: [string, [number]]): void {
        world.synced.push(descriptor);
        replyAfter(SYNC_MS);
      },
    });
  },
}));

let bypass: PoolBypass;

beforeEach(() => {
  vi.useFakeTimers({ now: 0 });
  vi.stubEnv('UV_THREADPOOL_SIZE', '4');
  Object.assign(world, { freeAtMs: [0, 0, 0, 0], synced: [], probes: 0, started: 0, living: 0 });
  bypass = new PoolBypass();
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

/** Runs chains of syncs side by side until no timer is left, and returns the time at which the last sync ended. */
async function run(chains: number, length: number, isRapid = false): Promise<number> {
  let [next, endMs] = [0, Infinity];
  const chain = async (): Promise<void> => {
    for (let i = 0; i < length; i++) {
      await new Promise((callback) => bypass.run({ name: 'fdatasync', args: [next++], callback }, isRapid));
    }
    endMs = Date.now();
  };
  await Promise.all([...Array.from({ length: chains }, chain), vi.runAllTimersAsync()]);
  expect(world.synced.toSorted((a, b) => a - b)).toEqual([...Array(chains * length).keys()]);
  return endMs;
}

it('starts no thread for a few overlapping syncs on a slow disk', async () => {
  await run(6, 10);
  expect(world.started).toBe(0);
});

it('sends rapid syncs to the pool without a probe', async () => {
  await run(1, 10, true);
  expect(world.probes).toBe(0);
});

it('serves sixty tenants no slower than the pool alone, and syncs nothing twice', async () => {
  expect(await run(60, 10)).toBeLessThanOrEqual((60 * 10 * SYNC_MS) / 4);
});

it('pays once for one thread while the pool is saturated, and ends the thread later', async () => {
  world.freeAtMs.fill(5000);
  expect(await run(1, 10)).toBeLessThan(11 * SYNC_MS);
  expect(world).toMatchObject({ started: 1, living: 0 });
});

it('takes no block of the event loop for saturation', async () => {
  // The result of the probe arrives just after its timer, as it does in the poll phase.
  world.freeAtMs.fill(15);
  await run(1, 1);
  expect(world.started).toBe(0);
});

it('pays for only one thread if a probe is merely late, however many calls wait', async () => {
  world.freeAtMs.fill(START_MS);
  await run(4, 5);
  expect(world).toMatchObject({ started: 1, living: 0 });
});
