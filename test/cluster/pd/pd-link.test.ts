import { beforeEach, describe, expect, it } from 'vitest';
import type { Clock } from '../../../src/base/env.js';
import { PdLink } from '../../../src/cluster/pd/link/pd-link.js';
import type { Request, RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import { FakeService, PORT, RpcWorld } from '../rpc/rpc-world.js';
import { statusOf } from './reports.js';

const HOSTS = ['10.0.1.1', '10.0.1.2'] as const;

function answerOf(given: Pick<RpcResponse, 'result'> | Pick<RpcResponse, 'failure'>): RpcResponse {
  const outcome = 'result' in given ? 'done' : 'none';
  const rest = { clockMs: 0, leaderStore: 0, term: 0, result: undefined, failure: undefined };
  return { outcome, ...rest, ...given };
}

const numbers = (first: number): RpcResponse => answerOf({ result: { kind: 'numbers', first } });

function notLeader(leaderStore: number): RpcResponse {
  const details = { leaderStore };
  const text = { message: 'another one leads', hint: '' };
  return answerOf({ failure: { code: 'NOKV_NOT_LEADER', ...text, isRetryable: true, details } });
}

describe('PdLink', () => {
  let world: RpcWorld;
  let services: [FakeService, FakeService];
  let link: PdLink;

  beforeEach(async () => {
    world = new RpcWorld(1);
    services = [new FakeService(), new FakeService()];
    for (const [i, host] of HOSTS.entries()) {
      const service = services[i] as FakeService;
      await world.serve(world.env(host), host, service, { storeId: i + 1 });
    }
    const addresses = HOSTS.map((host) => `${host}:${PORT}`);
    const identity = () => ({ clusterId: 'c-1', storeId: 9, tls: undefined, secret: undefined });
    link = new PdLink(world.env('10.0.2.1'), { addresses, identity });
    await world.pass(100);
  });

  const callsTo = (service: FakeService): Request['call'][] => service.requests.map(({ request }) => request.call);

  it('batches the callers of one event loop turn into one request, and sends another for later callers', async () => {
    const given = [link.timestamps(2, 0), link.timestamps(3, 70), link.timestamps(1, 50)];
    const [service] = services;
    await world.world.run(100, () => service.requests.length > 0);
    const late = link.timestamps(1, 0);
    await world.pass(10);
    expect(callsTo(service)).toMatchObject([
      { kind: 'timestamp', count: 6, above: 70 },
      { kind: 'timestamp', count: 1, above: 0 },
    ]);
    service.requests[1]?.answer(numbers(500));
    service.requests[0]?.answer(numbers(100));
    expect(await world.settled(Promise.all([...given, late]))).toEqual([100, 102, 105, 500]);
  });

  it('follows a redirect to the leader, and keeps using that member', async () => {
    services[0].reply = () => notLeader(2);
    services[1].reply = () => numbers(7);
    expect(await world.settled(link.timestamps(1, 0))).toBe(7);
    services[0].reply = undefined;
    expect(await world.settled(link.timestamps(1, 0))).toBe(7);
    expect(services[0].requests).toHaveLength(0);
  });

  it('sends a current clock reading with a report that waited for an election', async () => {
    for (const service of services) service.reply = () => notLeader(0);
    const clock = { wallMs: 50_000, offsetMs: 0, timeMs: 0 };
    const reported = link.report({ ...statusOf(9, []), clock }, 0);
    await world.pass(700);
    const safePoints = { safePoint: 0, released: 0 };
    let wallMs = 0;
    for (const service of services) {
      service.reply = ({ call }) => {
        if (call.kind === 'report') wallMs = call.status.clock?.wallMs ?? 0;
        return answerOf({ result: { kind: 'report', ...safePoints } });
      };
    }
    await world.settled(reported);
    expect(wallMs).toBeGreaterThanOrEqual(50_680);
    expect(wallMs).toBeLessThan(50_750);
  });

  it('accepts a response that arrived while the process was stalled', async () => {
    const env = world.env('10.0.2.2');
    const timestampMs = 77;
    const due: (() => void)[] = [];
    const clock: Clock = {
      nowMs: () => env.clock.nowMs(),
      monotonicMs: () => env.clock.monotonicMs(),
      sleep: (ms) => env.clock.sleep(ms),
      setTimer: (ms, callback) => {
        if (ms === timestampMs) due.push(callback);
        return env.clock.setTimer(ms === timestampMs ? 10_000 : ms, callback);
      },
      // The turn lasts long enough for the client to read what has arrived.
      nextTurn: () => env.clock.sleep(2),
    };
    const addresses = [`${HOSTS[0]}:${PORT}`];
    const identity = () => ({ clusterId: 'c-1', storeId: 8, tls: undefined, secret: undefined });
    const late = new PdLink({ ...env, clock }, { addresses, identity, timestampMs });
    await world.pass(100);
    const given = late.timestamps(1, 0);
    const [service] = services;
    await world.world.run(100, () => service.requests.length > 0);
    service.requests[0]?.answer(numbers(7));
    for (const callback of due.splice(0)) callback();
    expect(await world.settled(given)).toBe(7);
  });

  it('times out quickly if no member responds', async () => {
    const startUs = world.world.nowUs;
    await expect(world.settled(link.timestamps(1, 0))).rejects.toMatchObject({
      code: 'NOKV_TIMEOUT',
      retryable: true,
    });
    expect((world.world.nowUs - startUs) / 1000).toBeLessThan(510);
  });

  it('waits for a busy member', async () => {
    const given = link.timestamps(1, 0);
    const [service] = services;
    await world.world.run(100, () => service.requests.length > 0);
    await world.pass(300);
    for (const { requests } of services) for (const request of requests) request.answer(numbers(7));
    expect(await world.settled(given)).toBe(7);
  });

  it('switches to another member if the first does not respond, and keeps using it', async () => {
    services[1].reply = () => numbers(7);
    const startUs = world.world.nowUs;
    expect(await world.settled(link.timestamps(1, 0))).toBe(7);
    expect((world.world.nowUs - startUs) / 1000).toBeLessThan(110);
    expect(await world.settled(link.timestamps(1, 0))).toBe(7);
    expect((world.world.nowUs - startUs) / 1000).toBeLessThan(120);
    const report = world.settled(link.report(statusOf(1, []), 0));
    services[1].reply = () => answerOf({ result: { kind: 'report', safePoint: 4, released: 3 } });
    expect(await report).toMatchObject({ safePoint: 4, released: 3 });
  });

  it('rejects an invalid request without failing the others in its batch', async () => {
    const text = { message: 'too late', hint: '' };
    services[0].reply = ({ call }) =>
      call.kind === 'timestamp' && call.above > 100
        ? answerOf({ failure: { code: 'NOKV_INVALID', ...text, isRetryable: false, details: {} } })
        : numbers(7);
    const [good, bad] = [link.timestamps(1, 0), link.timestamps(1, 1000)];
    await expect(world.settled(bad)).rejects.toThrow('too late');
    expect(await world.settled(good)).toBe(7);
  });

  it('rejects pending requests when it is closed', async () => {
    const waiting = link.timestamps(1, 0);
    await world.pass(10);
    link.close();
    await expect(world.settled(waiting)).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
    await expect(link.timestamps(1, 0)).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
  });
});
