/** Eviction at the gateways of a simulated cluster. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { InternalRows } from '../../../src/redis/backend/relay/gateway-link.js';
import { existing, keys, setAll } from '../cache/cache-fixture.js';
import { gatewayHost, GroupWorld } from './group-world.js';

const FLAGS = { cache: { bytesMax: 10_000, policy: 'allkeys-lru' } } as const;

describe('eviction on a cluster', () => {
  it('does not follow the flags of a gateway that has not read the shared settings', async () => {
    const world = new GroupWorld();
    await world.start();
    const first = await world.startGateway(1, FLAGS);
    expect(await first.ask('CONFIG SET maxmemory 1mb')).toBe('OK');
    await setAll(first, keys('k', 30));
    const get = vi.spyOn(InternalRows.prototype, 'get').mockRejectedValue(new NokvError('NOKV_TIMEOUT', 'Cannot read'));
    onTestFinished(() => get.mockRestore());
    const late = await world.startGateway(2, FLAGS);
    expect(await late.ask('SET a 1')).toBe('OK');
    await world.pass(400);
    get.mockRestore();
    await world.pass(1000);
    expect(await existing(late, keys('k', 30))).toBe(30);
    expect(await late.ask('CONFIG SET maxmemory 10000')).toBe('OK');
    await world.pass(1000);
    expect(await existing(late, keys('k', 30))).toBeLessThanOrEqual(10);
  });

  it('keeps a raised limit when a gateway restarts while the other one is silent', async () => {
    const world = new GroupWorld();
    await world.start();
    const first = await world.startGateway(1, FLAGS);
    await world.startGateway(2, FLAGS);
    await first.ask('CONFIG SET maxmemory 1mb');
    await setAll(first, keys('k', 30));
    await world.stopGateway(2);
    world.machineAt(gatewayHost(1)).process!.stall(5_000_000);
    const restarted = await world.startGateway(2, FLAGS);
    await restarted.ask('CONFIG GET maxmemory', 'SET a 1');
    await world.pass(1000);
    expect(await existing(restarted, keys('k', 30))).toBe(30);
  });

  it('does not apply an old limit to the writes that a raised limit has allowed', async () => {
    const world = new GroupWorld();
    await world.start();
    const [first, second] = [await world.startGateway(1, FLAGS), await world.startGateway(2, FLAGS)];
    await second.ask('SET a 1');
    const { state } = world.gateways.get(2)!.group!;
    const { reads } = state;
    await world.until(() => state.reads > reads, 1000);
    await first.ask('CONFIG SET maxmemory 1mb');
    await setAll(first, keys('k', 30));
    await world.pass(1000);
    expect(await existing(first, keys('k', 30))).toBe(30);
  });

  it('resumes for a waiting writer after a long CLIENT PAUSE', async () => {
    const world = new GroupWorld();
    const [unlimited] = await world.startAll(1);
    const writer = await world.startGateway(2, FLAGS);
    await world.pass(500);
    await setAll(unlimited!, keys('k', 30));
    await world.pass(500);
    writer.send('SET a 1');
    expect(await world.client(2).ask('CLIENT PAUSE 6000 WRITE')).toBe('OK');
    await world.pass(7000);
    expect(writer.take()).toBe('OK');
  });
});
