import { expect, it } from 'vitest';
import { TrafficMeter } from '../../../../src/cluster/raftstore/status/traffic-meter.js';
import type { NodeStatus } from '../../../../src/cluster/rpc/messages/status.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { startGroup } from '../store-group.js';

const SECONDS = 1000;

it('a store says how large its regions are, and what is read and written there', async () => {
  await using group = await startGroup(1);
  const value = 'v'.repeat(1000);
  for (let i = 0; i < 20; i++) await group.put(`k${i}`, value);
  for (let i = 0; i < 20; i++) await group.get(`k${i}`);
  const leader = group.leader();
  const status = async (): Promise<NodeStatus> => {
    const { result } = await group.do({ kind: 'status' });
    if (result?.kind !== 'status') throw new Error('no status');
    return result.status;
  };
  const before = await status();
  expect(before.host).toBe(`store-${before.storeId}`);
  const { reads, writes, readBytes, writtenBytes } = before.regions[0]?.traffic ?? {};
  expect(reads).toBeGreaterThan(0);
  expect(writes).toBeGreaterThan(0);
  expect(readBytes).toBeGreaterThan(1000);
  expect(writtenBytes).toBeGreaterThan(1000);

  await leader?.db.db.flush();
  await group.pass(11 * SECONDS);
  const [region] = (await status()).regions;
  expect(region?.traffic).toEqual({ reads: 0, writes: 0, readBytes: 0, writtenBytes: 0 });
  expect(region?.bytes).toBeGreaterThan(0);

  // A scan counts its rows.
  const range = { family: FAMILY_DEFAULT, start: undefined, end: undefined, isReverse: false };
  const limits = { rowsMax: 1000, bytesMax: 1e9, isKeysOnly: false, at: undefined };
  await group.do({ kind: 'scan', ...range, ...limits });
  expect((await status()).regions[0]?.traffic.reads).toBeGreaterThan(1);
});

it('traffic is that of the last seconds', () => {
  const meter = new TrafficMeter(0);
  const rates = (ms: number): readonly number[] => {
    const { reads, writes, readBytes, writtenBytes } = meter.rates(ms);
    return [reads, writes, readBytes, writtenBytes];
  };
  meter.addReads(10, 1000);
  expect(rates(100)).toEqual([10, 0, 1000, 0]);
  expect(rates(2 * SECONDS)).toEqual([5, 0, 500, 0]);
  meter.tick(4 * SECONDS);
  meter.tick(5 * SECONDS);
  meter.addWrites(20, 200);
  expect(rates(10 * SECONDS)).toEqual([1, 2, 100, 20]);
  meter.tick(10 * SECONDS);
  expect(rates(10 * SECONDS)).toEqual([0, 4, 0, 40]);
  meter.tick(15 * SECONDS);
  expect(rates(15 * SECONDS)).toEqual([0, 0, 0, 0]);
});
