import { describe, expect, it, vi } from 'vitest';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import { Registry } from '../../../src/cluster/pd/registry.js';
import type { Call, RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import type { NodeStatus } from '../../../src/cluster/rpc/messages/status.js';
import { PD_REGION, pdStoreId } from '../../../src/cluster/rpc/pd-region.js';
import { requestFor } from '../rpc/request-for.js';
import { PdWorld } from './pd-world.js';
import { applyReport, regionOf, statusOf } from './reports.js';

const LEFT = regionOf(1, '', 'm');
const RIGHT = regionOf(2, 'm', '');

function ask(pd: PdWorld, member: number, call: Call, regionId = 0, term = 0): Promise<RpcResponse> {
  const request = requestFor(call, { regionId, term });
  const service = pd.members.get(member)?.service;
  if (service === undefined) throw new Error(`member ${member} does not run`);
  return pd.settled(service.handle(request, () => false));
}

async function statusAt(pd: PdWorld, member: number, regionId = 0): Promise<NodeStatus> {
  const { result } = await ask(pd, member, { kind: 'status' }, regionId);
  if (result?.kind !== 'status') throw new Error('no status');
  return result.status;
}

async function started(seed: number, size = 3): Promise<PdWorld> {
  const pd = new PdWorld(seed, size);
  await pd.start();
  await pd.until(() => pd.pdLeader() !== undefined);
  return pd;
}

const leaderOf = (pd: PdWorld): number => pd.pdLeader() ?? 0;

describe('PdService', () => {
  it('keeps a summary of the report of each store', () => {
    const registry = new Registry([], 0);
    const status = { ...statusOf(2, [LEFT]), freeBytes: 5 };
    const other = { ...RIGHT, peerId: 12, role: 'follower' } as const;
    applyReport(registry, { ...status, regions: [...status.regions, other] }, 7);
    const facts = { host: 'host-2', freeBytes: 5, peerIds: new Set([11, 12]) };
    const known = { address: '10.0.0.2:20170', heardMs: 7, facts };
    expect(registry.known.get(2)).toMatchObject(known);
  });

  it('serves timestamps while it applies a large report, and skips a report that a newer one has replaced', async () => {
    const pd = await started(1, 1);
    await pd.settled(pd.client().timestamps(1, 0));
    const key = (i: number): string => (i % 5_000 === 0 ? '' : `k${10_000 + i}`);
    const large = statusOf(
      1,
      Array.from({ length: 5_000 }, (_, i) => regionOf(i + 1, key(i), key(i + 1))),
    );
    const { service } = pd.members.get(1)!;
    const handle = (call: Call): Promise<RpcResponse> => service.handle(requestFor(call, { regionId: 0 }), () => false);
    const replaced = { ...statusOf(2, []), regions: { length: 1, slice: vi.fn(() => []) } };
    const statuses = [large, replaced, { ...statusOf(2, []), freeBytes: 7 }];
    const reports = Promise.all(statuses.map((status) => handle({ kind: 'report', status, oldest: 0 })));
    const { registry } = service.leadership!;
    const routesAtTimestamp = handle({ kind: 'timestamp', count: 1, above: 0, oldest: 0 }).then(
      () => registry.routes.length,
    );
    expect(await pd.settled(routesAtTimestamp)).toBeLessThan(5_000);
    expect(await pd.settled(reports)).toMatchObject(statuses.map(() => ({ outcome: 'done' })));
    expect(registry.isComplete).toBe(true);
    expect(replaced.regions.slice).not.toHaveBeenCalled();
    expect(registry.known.get(2)?.facts?.freeBytes).toBe(7);
  });

  it('serves store addresses and routes from every member, also after a failover', async () => {
    const pd = await started(1);
    const link = pd.client();
    await pd.settled(link.report(statusOf(1, [LEFT]), 0));
    await pd.settled(link.report(statusOf(2, [RIGHT]), 0));
    await pd.pass(1000);
    await pd.settled(link.report(statusOf(2, [RIGHT]), 0));
    await pd.pass(1000);
    const known = {
      clusterId: 'c-1',
      stores: [
        { storeId: 1, address: '10.0.0.1:20170' },
        { storeId: 2, address: '10.0.0.2:20170' },
      ],
      regions: [
        { regionId: 1, leaderStore: 1, role: 'leader' },
        { regionId: 2, leaderStore: 2, role: 'leader', members: RIGHT.members },
      ],
    };
    for (const member of [1, 2, 3]) {
      expect(await statusAt(pd, member)).toMatchObject({ ...known, storeId: pdStoreId(member) });
    }
    pd.crash(leaderOf(pd), 60_000);
    await pd.until(() => pd.pdLeader() !== undefined);
    expect(await statusAt(pd, leaderOf(pd))).toMatchObject(known);
  });

  it('allocates unused ids, also after a failover', async () => {
    const pd = await started(2);
    const link = pd.client();
    const first = await pd.settled(link.ids(10));
    const second = await pd.settled(link.ids(1));
    expect(second).toBe(first + 10);
    await pd.settled(link.report(statusOf(second + 500, []), 0));
    pd.crash(leaderOf(pd), 60_000);
    await pd.until(() => pd.pdLeader() !== undefined);
    expect(await pd.settled(link.ids(1))).toBeGreaterThan(second + 500);
  });

  it('redirects data requests and lookups of a region leader', async () => {
    const pd = await started(3, 1);
    const get = { kind: 'get', family: 16, keys: [], bytesMax: 1, at: undefined } as const;
    for (const answer of [await ask(pd, 1, get, 1), await ask(pd, 1, { kind: 'status' }, 1, 7)]) {
      expect(answer).toMatchObject({ outcome: 'none', leaderStore: 0, term: 0 });
      expect(answer.failure).toMatchObject({ code: 'NOKV_NOT_LEADER', isRetryable: true });
    }
    const own = await statusAt(pd, 1, PD_REGION);
    expect(own.regions).toMatchObject([{ regionId: PD_REGION, leaderStore: pdStoreId(1) }]);
  });

  it('names the leader when a follower receives a request', async () => {
    const pd = await started(4);
    const leader = leaderOf(pd);
    const call = { kind: 'ids', count: 1 } as const;
    const { failure } = await ask(pd, (leader % 3) + 1, call);
    expect(failure).toMatchObject({
      code: 'NOKV_NOT_LEADER',
      details: { leaderStore: pdStoreId(leader) },
    });
  });

  it('serves nothing for a term that has ended, even if the same member leads again', async () => {
    const pd = await started(6);
    const first = leaderOf(pd);
    const client = pd.client(undefined, 3000);
    await pd.settled(pd.ask(client));
    const old = pd.members.get(first)?.service.leadership;
    for (const next of [(first % 3) + 1, first]) {
      const call = { kind: 'lead', storeId: pdStoreId(next) } as const;
      await ask(pd, leaderOf(pd), call, PD_REGION);
      await pd.until(() => pd.pdLeader() === next);
      await pd.settled(pd.ask(client));
    }
    const call = { kind: 'timestamp', count: 1, above: 0, oldest: 0 } as const;
    await expect(pd.settled(old?.timestamps(call, 'leader') ?? Promise.resolve(0))).rejects.toMatchObject({
      code: 'NOKV_NOT_LEADER',
    });
    expect(pd.judge).toMatchObject({ count: 3, problem: '' });
  });

  it('releases history after ten minutes, once every region has applied the safe point', async () => {
    const pd = await started(5, 1);
    const link = pd.client();
    const report = async (safePoint: number, oldestLock: number) => {
      const region = { ...regionOf(1, '', ''), safePoint, oldestLock };
      await pd.pass(1000);
      await pd.settled(link.report(statusOf(1, [region]), 0));
      await pd.pass(1000);
      return pd.settled(link.report(statusOf(1, [region]), 0));
    };
    expect(await report(0, 0)).toMatchObject({ safePoint: 0, released: 0 });
    await pd.pass(62_000);
    const { safePoint, released } = await report(0, 0);
    const old = timestampOf(pd.nowMs - 600_000);
    expect(Math.abs(safePoint - old)).toBeLessThan(4096 * 3000);
    expect(released).toBe(0);
    expect(await report(safePoint, safePoint)).toMatchObject({
      safePoint,
      released: safePoint - 1,
    });
    expect(await report(safePoint, 0)).toMatchObject({ safePoint, released: safePoint });
    pd.crash(1, 100);
    await pd.until(() => pd.pdLeader() !== undefined);
    expect(await report(0, 0)).toMatchObject({ safePoint, released: safePoint });
  });
});
