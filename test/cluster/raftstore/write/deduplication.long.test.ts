import { describe, expect, it } from 'vitest';
import { MIB } from '../../../../src/base/limits.js';
import { RequestIds } from '../../../../src/cluster/raftstore/write/request-ids.js';
import type { RequestId, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { IDS } from '../store-group.js';
import { put, TwoRegions } from '../two-regions.js';

const LIFETIME_MS = 300_000;

function idsOf(totalBytes: number): RequestIds {
  const memory = { heapBytes: totalBytes, totalBytes };
  return new RequestIds({ host: { bootId: '', pid: 1, name: 'test', memory } });
}

describe('the request ids of a store', () => {
  const clientOf = (i: number): number => 2 ** 52 + (i % 7) * 2 ** 32;
  const recordOf = (i: number) => ({
    client: clientOf(i),
    number: Math.floor(i / 7),
    unmet: (i % 3) - 1,
  });

  it('stay within a share of the memory, and the newest ones are all found', () => {
    const ids = idsOf(8 * MIB);
    for (let i = 0; i < 20_000; i++) ids.add(recordOf(i), i);
    expect(ids.bytes).toBeLessThanOrEqual((8 * MIB) / 32);
    expect([ids.count, ids.evictedMs]).toEqual([4096, 20_000 - 4096 - 1]);
    const all = Array.from({ length: 20_001 }, (_, i) => recordOf(i));
    expect(all.map(({ client, number }) => ids.find(client, number))).toEqual(
      all.map(({ unmet }, i) => (i > ids.evictedMs && i < 20_000 ? unmet : undefined)),
    );
  });

  it('expire by time, and give their memory back', () => {
    const ids = idsOf(1024 * MIB);
    for (let i = 0; i < 5000; i++) ids.add(recordOf(i), i);
    const fullBytes = ids.bytes;
    for (let tick = 0; tick < 10; tick++) ids.expire(LIFETIME_MS + 4997);
    expect([ids.count, ids.evictedMs]).toEqual([2, 4997]);
    expect(ids.bytes).toBeLessThan(fullBytes / 100);
    expect(ids.find(clientOf(4999), recordOf(4999).number)).toBe(recordOf(4999).unmet);
  });
});

describe('a write that is sent again', () => {
  const send = (two: TwoRegions, id: RequestId, regionId: number): Promise<RpcResponse> =>
    two.group.do({ kind: 'write', conditions: [], operations: [put('x', 'first')] }, id, regionId);

  /** Writes a row of region 2 and overwrites it. Returns the id with which the client would resend the first write. */
  async function writeAndOverwrite(two: TwoRegions): Promise<RequestId> {
    await two.group.pass(1000);
    const id = two.group.name(two.group.clock.monotonicMs());
    expect((await send(two, id, 2)).outcome).toBe('done');
    await two.write('x', 'second');
    return { ...id, isRepeated: true };
  }

  async function restartAll({ group }: TwoRegions): Promise<void> {
    await group.pass(1000);
    for (const storeId of IDS) group.kill(storeId);
    await group.startAll(false);
  }

  it('is refused without doubt if it is a first attempt that only looks old', async () => {
    await using two = await new TwoRegions(1).start();
    const id = await writeAndOverwrite(two);
    for (const { regions } of two.group.stores.values()) regions.requestIds.expire(Infinity);
    const { outcome, failure } = await send(two, { ...id, isRepeated: false }, 2);
    expect([outcome, failure?.isRetryable]).toEqual(['none', true]);
    expect(await two.read('x')).toBe('second');
  });

  it('gets its first result from the next leader, and the outcome unknown once its id has expired', async () => {
    await using two = await new TwoRegions(1).start();
    const id = await writeAndOverwrite(two);
    await two.lead(2, ((await two.leaderOf(2)) % 3) + 1);
    expect((await send(two, id, 2)).outcome).toBe('done');
    for (const { regions } of two.group.stores.values()) {
      expect(regions.requestIds.count).toBe(2);
      regions.requestIds.expire(two.group.clock.monotonicMs() + LIFETIME_MS);
    }
    expect(await send(two, id, 2)).toMatchObject({
      outcome: 'unknown',
      failure: { isRetryable: false },
    });
    expect(await two.read('x')).toBe('second');
  });

  it('gets its first result after a restart with a complete log, or is executed if its first attempt never arrived', async () => {
    await using two = await new TwoRegions(1).start();
    const applied = await writeAndOverwrite(two);
    const lost = { ...two.group.name(two.group.clock.monotonicMs()), isRepeated: true };
    await restartAll(two);
    expect((await send(two, applied, 2)).outcome).toBe('done');
    expect(await two.read('x')).toBe('second');
    expect((await send(two, lost, 2)).outcome).toBe('done');
    expect(await two.read('x')).toBe('first');
  });

  it.each(['a restart with a truncated log', 'a Raft snapshot'])(
    'has an unknown outcome, and is not applied again, after %s',
    async (cause) => {
      const limits = { keptBytes: 2000, keptBytesMax: 4000 };
      await using two = await new TwoRegions(1, { limits }).start();
      await two.lead(2, 1);
      await two.write('y', 'before');
      if (cause === 'a Raft snapshot') two.group.kill(3);
      const id = await writeAndOverwrite(two);
      for (let i = 0; i < 40; i++) await two.write('y', 'v'.repeat(500));
      await two.group.pass(5000);
      if (cause === 'a Raft snapshot') {
        await two.group.start(3);
        await two.group.until(() => (two.peerOn(3, 2)?.region.origin ?? 0) > 1);
        await two.lead(2, 3);
      } else {
        await restartAll(two);
      }
      expect((await send(two, id, 2)).outcome).toBe('unknown');
      expect(await two.read('x')).toBe('second');
    },
  );

  it('is not applied again after a merge, nor after a restart that loses the log of the merged region', async () => {
    await using two = await new TwoRegions(2).start();
    const id = await writeAndOverwrite(two);
    await two.lead(2, await two.leaderOf(1));
    expect(await two.merge()).toBe('');
    await two.group.until(() => two.isOne);
    two.regionOf = () => 1;
    expect((await send(two, id, 1)).outcome).toBe('done');
    await restartAll(two);
    expect((await send(two, id, 1)).outcome).toBe('unknown');
    expect(await two.read('x')).toBe('second');
  });
});
