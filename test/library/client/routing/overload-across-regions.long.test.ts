/**
 * Overload of a store with a fixed capacity, when a region splits and when batches take turns. All times are simulated.
 */

import { expect, it, onTestFinished } from 'vitest';
import { KIB, MIB } from '../../../../src/base/limits.js';
import { GrantSlots } from '../../../../src/library/client/write/grant-slots.js';
import { wrapMethod } from '../../../support/patch.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept, limitRate, refusal } from '../support/intercept.js';
import { OpenLoop } from '../support/open-loop.js';

const TIMEOUT_MS = 4000;

it('serves a short overload in time although the region splits under its backlog', async () => {
  const world = await startCluster({ stores: [1] });
  // A client that connects before the region has started has no route to it.
  await world.settled((await world.connect()).put('ready', ''));
  const db = await world.connect({ timeoutMs: TIMEOUT_MS });
  let requests = 0;
  limitRate(
    world,
    10,
    (call) => call.kind === 'write' && text(call.operations[0]?.key)?.startsWith('k') === true && ++requests > 0,
  );
  const [load, value] = [new OpenLoop(world), new Uint8Array(32 * KIB)];
  const split = world.nap(1500).then(() => world.admin().split(Buffer.from('k3')));
  await load.offer((i) => db.put(`k${i % 50}`, value), 0.2, 2500);
  await world.settled(split);
  expect(load.endedAs('done').length).toBe(load.endings.length);
  // Only the requests that were in flight at the split are repeated.
  expect(requests).toBeLessThan(1.1 * load.endings.length);
});

it('refuses the excess of batches that wait for a grant slot, and no other write of their region', async () => {
  const world = await startCluster({ cuts: ['m'], stores: [1] });
  const db = await world.connect({ timeoutMs: TIMEOUT_MS });
  await world.settled(db.getMany(['a', 'z']));
  // Each batch counts as 1 MiB, so twelve of them take all slots.
  onTestFinished(
    wrapMethod(GrantSlots.prototype, 'take', function (original, regionId, _bytes, endMs) {
      return original.call(this, regionId, MIB, endMs);
    }),
  );
  const turnMs = 40;
  limitRate(
    world,
    turnMs,
    (call) => call.kind === 'prewrite' && call.holder !== undefined && call.operations[0]?.type === 'put',
  );
  // Each batch that begins with the key `a…` loses its first attempt.
  intercept((call, handle) => {
    if (call.kind !== 'prewrite' || call.holder !== undefined) return handle();
    const key = Buffer.from(call.operations[0]!.key);
    if (!key.toString().startsWith('a')) return handle();
    return refusal('NOKV_CONFLICT', { details: { reservedKey: key.toString('hex') } });
  });
  const batch = (key: string) =>
    db.batch([
      { type: 'put', key, value: '' },
      { type: 'del', key: `z${key}` },
    ]);
  const load = new OpenLoop(world);
  const others = world.nap(7000).then(() => Promise.all([db.put('b', ''), batch('c')]));
  const goodput = await load.offer((i) => batch(`a${i}`), 2 / turnMs, 10_000);
  expect(goodput * turnMs).toBeGreaterThanOrEqual(0.8);
  expect(load.medianRefusalMs).toBeLessThan(100);
  await world.settled(others);
});
