import { describe, expect, it } from 'vitest';
import type { NokvError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import type { ClusterClient } from '../../../src/library/client/index.js';
import { connect } from '../../../src/library/client/index.js';
import { repetitions } from '../../support/depth.js';
import { CLIENT_HOST, draw, type Fate, FakeCluster, HOSTS } from './support/fake-cluster.js';

/** The outcome of a write, as its caller saw it. */
interface Written {
  readonly token: string;
  readonly end: 'done' | 'none' | 'unknown';
}

/** Writes distinct rows concurrently, and records the outcome of each write. */
async function writeAll(client: ClusterClient, name: string, count: number): Promise<Written[]> {
  const written: Written[] = [];
  const writeSome = async (first: number): Promise<void> => {
    for (let i = first; i < count; i += 8) {
      const token = `${name}${i}`;
      const end = await client.put(token, 'v').then(
        () => 'done' as const,
        (error: unknown) => (error as NokvError).outcome,
      );
      written.push({ token, end });
    }
  };
  await Promise.all(Array.from({ length: 8 }, (_, i) => writeSome(i)));
  return written;
}

const FATES: readonly (readonly [number, Fate])[] = [
  [55, 'answer'],
  [5, 'moved'],
  [10, 'late'],
  [5, 'unknown'],
  [5, 'unknown-late'],
  [10, 'busy'],
  [10, 'no-leader'],
];

describe('a client under faults', () => {
  it('applies each write at most once, and never reports a wrong outcome', async () => {
    const ends = { done: 0, none: 0, unknown: 0 };
    const runs = repetitions(5, 25);
    for (let seed = 1; seed <= runs; seed++) {
      const cluster = await new FakeCluster(seed).start();
      const random = new Prng(seed);
      let isLeaderless = false;
      cluster.fateOf = () => (isLeaderless ? 'no-leader' : draw(random, FATES));
      const clients = [await cluster.connect(), await cluster.connect({ timeoutMs: 1_500 })];
      const { rpc } = cluster;
      let isOver = false;
      const writing = Promise.all(clients.map((client, i) => writeAll(client, `${i}-`, 80))).finally(
        () => (isOver = true),
      );
      while (!isOver) {
        await rpc.world.run(random.below(2_000), () => isOver);
        isLeaderless = random.chance(1, 6);
        const host = HOSTS[random.below(3)] as string;
        const links = [rpc.net.link(CLIENT_HOST, host), rpc.net.link(host, CLIENT_HOST)];
        switch (random.below(5)) {
          case 0:
            cluster.elect(1 + random.below(3));
            break;
          case 1:
            rpc.net.breakConnections(() => random.chance(1, 2));
            break;
          case 2:
            links[random.below(2)]?.cut();
            break;
          default:
            rpc.net.healAll();
        }
      }
      rpc.net.healAll();
      const written = (await writing).flat();
      // Let the requests that are still in flight arrive.
      await rpc.world.run(60_000);
      cluster.fateOf = () => 'answer';
      for (const { token, end } of written) {
        const found = await rpc.settled(clients[0]!.get(token));
        const isThere = found !== undefined;
        if (end !== 'unknown') expect(isThere, `seed ${seed}, ${token}`).toBe(end === 'done');
        ends[end]++;
      }
      expect(new Set(cluster.applied).size, `seed ${seed}`).toBe(cluster.applied.length);
      expect(cluster.mistakes, `seed ${seed}`).toEqual([]);
      await rpc.settled(Promise.all(clients.map((client) => client.close())));
    }
    // Every outcome has occurred, and most writes have succeeded.
    expect(ends.done).toBeGreaterThan(80 * runs);
    expect(ends.none).toBeGreaterThan(0);
    expect(ends.unknown).toBeGreaterThan(0.4 * runs);
  });

  it('finds the leader from any node, and a new one soon', async () => {
    const cluster = await new FakeCluster(1).start();
    cluster.elect(3);
    const client = await cluster.connect({}, [HOSTS[0]]);
    await cluster.rpc.settled(client.put('a', '1'));
    for (let round = 1; round <= 30; round++) {
      const before = cluster.requests;
      cluster.elect(1 + (round % 3));
      const startUs = cluster.rpc.world.nowUs;
      await cluster.rpc.settled(client.put('a', `${round}`));
      expect(cluster.rpc.world.nowUs - startUs).toBeLessThan(100_000);
      expect(cluster.requests - before).toBeLessThan(6);
    }
    // The leader is killed, and another node takes over.
    cluster.elect(2);
    await cluster.rpc.settled(client.put('a', 'x'));
    cluster.rpc.machines.get(HOSTS[1])?.die({ kind: 'kill' });
    cluster.elect(1);
    const startUs = cluster.rpc.world.nowUs;
    await cluster.rpc.settled(client.put('a', 'y'));
    expect(cluster.rpc.world.nowUs - startUs).toBeLessThan(500_000);
  });

  it('does not wait for a leader that is frozen while another one leads', async () => {
    const cluster = await new FakeCluster(8).start();
    const client = await cluster.connect();
    const { rpc } = cluster;
    await rpc.settled(client.put('a', '1'));
    for (let round = 1; round <= 6; round++) {
      const host = HOSTS[cluster.leader - 1] as string;
      rpc.net.link(host, CLIENT_HOST).cut();
      const startUs = rpc.world.nowUs;
      const puts = ['a', 'b', 'c'].map((key) => client.put(key, `${round}`));
      await rpc.world.run(700);
      cluster.elect((cluster.leader % 3) + 1);
      await rpc.settled(Promise.all(puts));
      expect(rpc.world.nowUs - startUs).toBeLessThan(2_000_000);
      rpc.net.healAll();
      await rpc.world.run(5_000);
    }
    expect(cluster.applied.length).toBe(19);
    expect(cluster.mistakes).toEqual([]);
  });

  it('times out promptly if no node responds, and reports the outcome of a write', async () => {
    const cluster = await new FakeCluster(2).start();
    const client = await cluster.connect({ timeoutMs: 2_000 });
    await cluster.rpc.settled(client.put('a', '1'));
    cluster.fateOf = () => 'no-leader';
    const none = { name: 'TimeoutError', code: 'NOKV_TIMEOUT', outcome: 'none' };
    await expect(cluster.rpc.settled(client.put('a', '2'))).rejects.toMatchObject(none);
    await expect(cluster.rpc.settled(client.get('a'))).rejects.toMatchObject(none);
    cluster.fateOf = () => 'answer';
    // This read lets the client find the leader again.
    await cluster.rpc.settled(client.get('a'));
    for (const host of HOSTS) cluster.rpc.net.link(host, CLIENT_HOST).cut();
    const startUs = cluster.rpc.world.nowUs;
    const lost = cluster.rpc.settled(client.put('a', '3'));
    await expect(lost).rejects.toMatchObject({ ...none, outcome: 'unknown' });
    expect(cluster.rpc.world.nowUs - startUs).toBeLessThan(2_100_000);
    const connecting = cluster.connect({ timeoutMs: 1_000 });
    await expect(connecting).rejects.toMatchObject({
      ...none,
      message: expect.stringContaining('connect within 1000 ms') as string,
    });
    cluster.rpc.net.healAll();
    await cluster.rpc.world.run(10_000);
    expect(Buffer.from((await cluster.rpc.settled(client.get('a')))!).toString()).toBe('3');
  });

  it('does not send a call over and over to nodes that are silent', async () => {
    const cluster = await new FakeCluster(8).start();
    const client = await cluster.connect({ timeoutMs: 2_500 });
    cluster.fateOf = () => 'no-leader';
    await cluster.rpc.settled(client.put('a', '1').catch(() => undefined));
    for (const host of HOSTS) cluster.rpc.net.link(host, CLIENT_HOST).cut();
    const before = cluster.requests;
    await cluster.rpc.settled(client.put('a', '2').catch(() => undefined));
    expect(cluster.requests - before).toBeLessThan(10);
  });

  it('names the row that is too large', async () => {
    const cluster = await new FakeCluster(7).start();
    const client = await cluster.connect();
    const large = { type: 'put', key: 'photo', value: new Uint8Array(17 << 20) } as const;
    const written = client.batch([{ ...large, key: 'small', value: '' }, large]);
    await expect(written).rejects.toThrow('Cannot write: photo: 17825802 bytes exceed');
  });

  it('refuses calls beyond its limits, and keeps working', async () => {
    const cluster = await new FakeCluster(4).start();
    const client = await cluster.connect({ timeoutMs: 60_000 });
    const value = Buffer.alloc(8 << 20);
    const puts = Array.from({ length: 40 }, (_, i) => client.put(`${i}`, value));
    const ends = await cluster.rpc.settled(Promise.allSettled(puts), 600_000);
    const refused = ends.filter(({ status }) => status === 'rejected');
    expect(refused).toHaveLength(9);
    expect(refused[0]).toMatchObject({ reason: { code: 'NOKV_BUSY', outcome: 'none' } });
    await expect(client.put('a', Buffer.alloc((16 << 20) + 1))).rejects.toMatchObject({
      code: 'NOKV_INVALID',
    });
    await cluster.rpc.settled(client.put('a', '1'));
    const closing = client.close();
    await expect(client.get('a')).rejects.toMatchObject({ name: 'ClosedError' });
    await cluster.rpc.settled(closing);
  });

  it('reads a large range and many keys from one snapshot', async () => {
    const cluster = await new FakeCluster(5).start();
    const client = await cluster.connect();
    const { rpc } = cluster;
    const keys = Array.from({ length: 2_500 }, (_, i) => `k${i + 10_000}`);
    const put = (value: string): Promise<void> =>
      rpc.settled(client.batch(keys.map((key) => ({ type: 'put', key, value }))));
    const old = 'old'.repeat(1_000);
    await put(old);
    for (const reverse of [false, true]) {
      const scan = client.scan({ prefix: 'k', reverse });
      expect(await rpc.settled(scan.take(10))).toHaveLength(10);
      await put('new');
      const rest = await rpc.settled(scan.take(Infinity));
      expect(rest).toHaveLength(2_490);
      const order = reverse ? [...keys].reverse() : keys;
      expect(rest.map(({ key }) => Buffer.from(key).toString())).toEqual(order.slice(10));
      expect(rest.every(({ value }) => value.length === old.length)).toBe(true);
      await put(old);
    }
    const values = rpc.settled(client.getMany([...keys, 'none']));
    expect((await values).map((value) => value?.length)).toEqual([...keys.map(() => old.length), undefined]);
  });

  it('says why it cannot connect', async () => {
    const cluster = await new FakeCluster(6).start();
    await expect(cluster.connect({}, ['10.0.0.7'])).rejects.toMatchObject({ errno: 'ENOTFOUND' });
    await expect(cluster.connect({ clusterId: 'other' })).rejects.toMatchObject({
      code: 'NOKV_REFUSED',
    });
    await expect(cluster.connect({ secret: 'x' })).rejects.toThrow(/asks for no secret/);
    await expect(cluster.connect({ timeout: 5 } as never)).rejects.toThrow(/timeoutMs/);
    await expect(cluster.connect({}, [])).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    await expect(connect(5 as never)).rejects.toThrow('addresses must be');
    await expect(cluster.connect({ secret: '' })).rejects.toThrow('it is empty');
    await expect(cluster.connect({ secret: 5 as never })).rejects.toThrow(TypeError);
  });
});
