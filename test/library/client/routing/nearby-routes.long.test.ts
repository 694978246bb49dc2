/** A client fetches only the routes that it needs. */

import { expect, it } from 'vitest';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept } from '../support/intercept.js';

const CUTS = Array.from({ length: 59 }, (_, i) => `k${110 + i}`);

it('fetches the regions near its keys, at the start, after a miss and after a split', async () => {
  const world = await startCluster({ cuts: CUTS });
  await world.pass(1_000);
  let sizes: number[] = [];
  intercept(async (call, handle) => {
    const response = await handle();
    const { result } = response;
    if (call.kind === 'status' && result?.kind === 'status') sizes.push(result.status.regions.length);
    return response;
  });
  const db = await world.connect();
  await world.settled(db.put('k140z', 'middle'));
  expect(Math.max(...sizes)).toBe(16);

  const admin = world.admin();
  await world.settled(admin.split(Buffer.from('k140m')));
  sizes = [];
  expect(text(await world.settled(db.get('k140z')))).toBe('middle');
  expect(sizes.length).toBeGreaterThan(0);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(16);

  const keys = ['a', 'k125', 'k155', 'z'];
  await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value: key }))));
  for (const reverse of [false, true]) {
    const fresh = await (reverse ? world.connect({}, [world.address('pd')]) : world.connect());
    const found: (string | undefined)[] = [];
    const scan = async (): Promise<void> => {
      for await (const { key } of fresh.scan({ reverse })) found.push(text(key));
    };
    await world.settled(scan());
    expect(reverse ? found.reverse() : found).toEqual(['a', 'k125', 'k140z', 'k155', 'z']);
  }
});
