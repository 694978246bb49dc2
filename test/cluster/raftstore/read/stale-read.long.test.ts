/** Tests historical reads. */

import { describe, expect, it } from 'vitest';
import type { RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { startGroup, type StoreGroup } from '../store-group.js';
import { TwoRegions } from '../two-regions.js';

const family = FAMILY_DEFAULT;
const KEY = new TextEncoder().encode('k');

async function group(): Promise<StoreGroup> {
  const stores = await startGroup(5, { engine: { memtableBytes: 64 * 1024 } });
  return stores;
}

const readAt = (stores: StoreGroup, timeMs: number): Promise<RpcResponse> =>
  stores.do({
    kind: 'get',
    family,
    keys: [KEY],
    bytesMax: 1e6,
    at: { version: 0, timeMs, regionId: 0 },
  });

async function valueAt(stores: StoreGroup, timeMs: number): Promise<string | undefined> {
  const { result, failure } = await readAt(stores, timeMs);
  if (result?.kind !== 'get') return failure?.code;
  const value = result.values[0]?.value;
  return value === undefined ? undefined : new TextDecoder().decode(value);
}

describe('a read as of a time in the past', () => {
  it('returns the same old value every time, despite later writes', async () => {
    await using stores = await group();
    const times: number[] = [];
    for (let i = 0; i < 20; i++) {
      await stores.put('k', `v${i}`, i === 7 ? 300 : 0);
      times.push(stores.clock.nowMs());
      await stores.pass(1000);
      if (i % 5 === 0) await stores.leader()?.db.db.flush();
    }
    await stores.leader()?.db.db.compact();
    for (const [i, time] of times.entries()) expect(await valueAt(stores, time)).toBe(`v${i}`);
    expect(await valueAt(stores, (times[0] as number) - 10_000)).toBeUndefined();
    // The row existed earlier, but has expired by this time.
    expect(await valueAt(stores, (times[7] as number) + 400)).toBeUndefined();
  });

  it('waits until no write can commit at that time any more', async () => {
    await using stores = await group();
    await stores.put('k', 'first');
    const now = stores.clock.nowMs();
    const before = await valueAt(stores, now);
    await stores.put('k', 'second');
    expect(await valueAt(stores, now)).toBe(before);
    expect(before).toBe('first');
  });

  it('is refused for a future time, and for a time whose history was dropped', async () => {
    await using stores = await group();
    await stores.put('k', 'old');
    const old = stores.clock.nowMs();
    expect(await valueAt(stores, old + 60_000)).toBe('NOKV_INVALID');
    for (let i = 0; i < 16; i++) {
      await stores.put('k', `v${i}`);
      await stores.pass(60_000);
    }
    expect(await valueAt(stores, old)).toBe('NOKV_CHANGED');
    expect(await valueAt(stores, stores.clock.nowMs() - 240_000)).toMatch(/^v1[0-3]$/);
  });

  it('is refused across regions for a time at which they assigned their own timestamps', async () => {
    await using two = await new TwoRegions(6).start();
    await two.write('a', '1');
    two.pd.isAway = true;
    await two.group.pass(1000);
    await two.write('a', '2');
    await two.group.pass(1000);
    const timeMs = two.group.clock.nowMs();
    await two.group.pass(1000);
    await two.write('a', '3');
    const at = async (regionId: number): Promise<string | undefined> => {
      const moment = { version: 0, timeMs, regionId };
      const keys = [new TextEncoder().encode('a')];
      const { result, failure } = await two.ask('a', {
        ...{ kind: 'get', family, keys, bytesMax: 1e6, at: moment },
      });
      if (result?.kind !== 'get') return failure?.code;
      return new TextDecoder().decode(result.values[0]?.value);
    };
    expect([await at(0), await at(1)]).toEqual(['NOKV_CHANGED', '2']);
    two.pd.isAway = false;
    await two.group.pass(3000);
    expect([await at(0), await at(1)]).toEqual(['NOKV_CHANGED', '2']);
    // The read is still refused after the regions have merged.
    expect(await two.merge()).toBe('');
    await two.group.until(() => two.isOne);
    expect([await at(0), await at(1)]).toEqual(['NOKV_CHANGED', 'NOKV_CHANGED']);
  });
});
