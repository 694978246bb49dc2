/**
 * A `getMany` and a large commit restart their timeout when they reach a further region, but not when they repeat one.
 */

import { expect, it, onTestFinished, vi } from 'vitest';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { ClusterCalls } from '../../../../src/library/client/cluster-calls.js';
import { Routes } from '../../../../src/library/client/routing/routes.js';
import { wrapMethod } from '../../../support/patch.js';
import { type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept, refusal } from '../support/intercept.js';

const TIMEOUT_MS = 1000;
const STEP_MS = 300;
/** Region `i + 1` holds `KEYS[i]`. */
const KEYS = ['k0', 'k1', 'k2', 'k3', 'k4', 'k5'];

async function start(strictTimeout = false) {
  const world = await startCluster({ stores: [1], cuts: KEYS.slice(1) });
  const db = await world.connect({ timeoutMs: TIMEOUT_MS, strictTimeout });
  await world.settled(db.batch(KEYS.map((key) => ({ type: 'put', key, value: key }))));
  await world.pass(100);
  return { world, db };
}

/**
 * The route of each key is missing for `delayMs` from its first lookup. The returned function makes all routes missing
 * again.
 */
function delayRoutes(world: SimulatedCluster, delayMs: number): () => void {
  const foundAtUs = new Map<string, number>();
  onTestFinished(
    wrapMethod(Routes.prototype, 'find', function (original, key) {
      const [name, { nowUs }] = [text(key) ?? '', world.world];
      if (KEYS.includes(name) && !foundAtUs.has(name)) foundAtUs.set(name, nowUs + delayMs * 1000);
      return nowUs < (foundAtUs.get(name) ?? 0) ? undefined : original.call(this, key);
    }),
  );
  return () => foundAtUs.clear();
}

it('lets a getMany look up routes for longer than its timeout', async () => {
  const { world, db } = await start();
  delayRoutes(world, STEP_MS);
  expect((await world.settled(db.getMany(KEYS))).map(text)).toEqual(KEYS);
});

it('keeps the deadline of a getMany with strictTimeout', async () => {
  const { world, db } = await start(true);
  delayRoutes(world, STEP_MS);
  await expect(world.settled(db.getMany(KEYS))).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
});

it('times out if a getMany looks up the same routes in every attempt', async () => {
  const { world, db } = await start();
  const forgetRoutes = delayRoutes(world, 20);
  intercept((call, handle, regionId) => {
    if (call.kind !== 'get' || regionId !== KEYS.length) return handle();
    forgetRoutes();
    return refusal('NOKV_EPOCH');
  });
  await expect(world.settled(db.getMany(KEYS), 3 * TIMEOUT_MS)).rejects.toMatchObject({
    code: 'NOKV_TIMEOUT',
  });
});

/**
 * Runs a large commit with a batch across all regions. Each prewrite is slow, and the last region refuses the first
 * `refusals`.
 */
async function commitLarge(refusals: number): Promise<(string | undefined)[]> {
  const { world, db } = await start();
  // Only the Redis gateway makes large commits, so the client has no method for them.
  const begin = vi.spyOn(ClusterCalls.prototype, 'begin');
  await world.settled(db.get('a'));
  const calls = begin.mock.contexts.at(-1) as ClusterCalls;
  begin.mockRestore();
  let refused = 0;
  intercept(async (call, handle, regionId) => {
    if (call.kind !== 'prewrite') return handle();
    await world.nap(STEP_MS);
    return regionId === KEYS.length && refused++ < refusals ? refusal('NOKV_EPOCH') : handle();
  });
  const value = Buffer.from('new');
  const put = { type: 'put', family: FAMILY_DEFAULT, value, ttlMs: 0, expiresAt: 0 } as const;
  const operations = KEYS.map((key) => ({ ...put, key: Buffer.from(key) }));
  expect(await world.settled(calls.writeLarge({ operations }), 20 * TIMEOUT_MS)).toBe(-1);
  expect(refused).toBe(refusals + 1);
  return (await world.settled(db.getMany(KEYS))).map(text);
}

it('lets a large commit follow a new epoch after its batch has outlasted the timeout', async () => {
  expect(await commitLarge(1)).toEqual(KEYS.map(() => 'new'));
});

it('times out if a large commit sends the same parts in every attempt', async () => {
  await expect(commitLarge(Infinity)).rejects.toMatchObject({
    code: 'NOKV_TIMEOUT',
    outcome: 'none',
  });
});
