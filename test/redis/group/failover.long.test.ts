/** Sentinel, PING and WAIT on a simulated cluster whose gateways and stores die. */

import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { repetitions } from '../../support/depth.js';
import type { Peer } from '../push/peers.js';
import { gatewayHost, GroupWorld } from './group-world.js';

const WHO = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster';
const at = (n: number): string => `[${gatewayHost(n)} 6379]`;

/** Three gateways, of which the first is the primary and all know each other. */
async function threeGateways(seed = 1) {
  const world = new GroupWorld({ seed });
  const [a, b, c] = (await world.startAll(3)) as [Peer, Peer, Peer];
  for (const client of [a, b, c]) expect(await client.ask(WHO)).toBe(at(1));
  await world.pass(2500);
  return { world, a, b, c };
}

function placesIn(reply: string): string[] {
  return [...reply.matchAll(/ip \S+\.(\d+) port 6379 runid \w* flags (\S+)/g)].map(([, n, flags]) => `${n} ${flags}`);
}

describe('Sentinel on a cluster', () => {
  it('writes no rows before the first query, whose lists are already complete', async () => {
    const world = new GroupWorld();
    const [, b] = await world.startAll(3);
    await world.pass(2000);
    const rows = await world.settled(world.links.get(1)!.rows.list(''));
    expect(rows.map(({ name }) => name)).toEqual(['settings']);
    expect(placesIn(await b!.ask('SENTINEL SENTINELS mymaster'))).toEqual(['1 sentinel', '3 sentinel']);
    expect(placesIn(await b!.ask('SENTINEL REPLICAS mymaster'))).toEqual(['1 slave', '3 slave']);
    expect(placesIn(await b!.ask('SENTINEL MASTERS'))).toEqual(['2 master']);
  });

  it.each(Array.from({ length: repetitions(1, 2) }, (_, i) => i + 1))(
    'names one survivor when the primary dies with a leader (seed %i)',
    async (seed) => {
      const { world, b, c } = await threeGateways(seed);
      const listener = world.client(3);
      await listener.ask('SUBSCRIBE +switch-master');
      world.killGateway(1);
      world.kill(world.leader());
      const diedUs = world.world.nowUs;
      await world.pass(1400);
      const named = await b.ask(WHO);
      expect(world.world.nowUs - diedUs).toBeLessThan(4_000_000);
      expect([at(2), at(3)]).toContain(named);
      expect(await c.ask(WHO)).toBe(named);
      expect(await listener.read()).toBe(`[message +switch-master mymaster ${gatewayHost(1)} 6379 ${named.slice(1)}`);
      expect(placesIn(await c.ask('SENTINEL SLAVES mymaster'))[0]).toBe('1 s_down,slave,disconnected');
      expect(await (await world.startGateway(1)).ask(WHO)).toBe(named);
      await world.pass(3000);
      expect(placesIn(await c.ask('SENTINEL SLAVES mymaster'))[0]).toBe('1 slave');
      expect(listener.take()).toBeUndefined();
    },
  );

  it('keeps the primary when a leader and another gateway die, and reports that gateway', async () => {
    const { world, b } = await threeGateways();
    await b.ask('PSUBSCRIBE [-+]*');
    world.killGateway(3);
    world.kill(world.leader());
    await world.pass(8000);
    expect(await b.read(2)).toMatch(
      /^\[pmessage \S+ \+sdown sentinel .*\], \[pmessage \S+ \+sdown slave 10.0.3.3:6379 10.0.3.3 6379 @ mymaster 10.0.3.1 6379\]$/,
    );
    expect(b.take()).toBeUndefined();
    expect(await world.client(2).ask(WHO)).toBe(at(1));
  });

  it('hands over on FAILOVER, and at the next poll after a stop', async () => {
    const { world, a, b, c } = await threeGateways();
    expect(await c.ask('SENTINEL FAILOVER mymaster', WHO)).toBe(`OK, ${at(3)}`);
    await world.pass(3000);
    expect(await c.ask('SENTINEL FAILOVER mymaster', WHO)).toBe(`OK, ${at(1)}`);
    await world.pass(600);
    expect(await a.ask(WHO)).toBe(at(1));
    await world.settled(world.gateways.get(1)!.close(0));
    await world.pass(600);
    expect(world.gateways.get(2)!.group!.sentinel!.election.primary).not.toContain(gatewayHost(1));
    expect(await b.ask(WHO)).toBe(await c.ask(WHO));
  });

  it('names the queried gateway if the cluster refuses to record a new primary', async () => {
    const { world, b } = await threeGateways();
    for (const { urgentRows } of world.links.values()) {
      urgentRows.replace = () => Promise.reject(new NokvError('NOKV_NO_SPACE', 'Cannot write'));
    }
    world.killGateway(1);
    await world.pass(1000);
    expect(await b.ask(WHO)).toBe(at(2));
  });

  it('names only gateways that admit the same clients', async () => {
    const world = new GroupWorld();
    await world.start();
    const guarded = await world.startGateway(1, { isProtected: true });
    const other = await world.startGateway(2, { password: 'other' });
    const a = await world.startGateway(3, { password: 'secret' });
    const b = await world.startGateway(4, { password: 'secret' });
    const named = [];
    for (const client of [guarded, other, a, b]) named.push(await client.ask(WHO));
    expect(named).toEqual(['[127.0.0.1 6379]', at(2), at(3), at(3)]);
    expect(placesIn(await a.ask('SENTINEL SENTINELS mymaster'))).toEqual(['4 sentinel']);
    await a.ask('CONFIG SET requirepass other');
    await world.pass(3000);
    expect([await a.ask(WHO), await b.ask(WHO)]).toEqual([at(2), at(4)]);
  });

  it('has the other gateways report themselves as replicas, which still take writes', async () => {
    const { a, b } = await threeGateways();
    expect(await a.ask('ROLE', 'INFO replication')).toMatch(/^\[master .*role:master/s);
    expect(await b.ask('SET k v', 'ROLE', 'INFO replication')).toMatch(
      /^OK, \[slave 10.0.3.1 6379 connected 0\].*role:slave\s+master_host:10.0.3.1/s,
    );
  });

  it('accepts the handshake of StackExchange.Redis for a data connection or for a Sentinel connection', async () => {
    const world = new GroupWorld();
    await world.startAll(2);
    const shown = async (n: number, ...commands: string[]) => {
      const client = world.client(n);
      await client.ask(...commands);
      return (await client.ask('INFO server replication')).match(/(?<=^(redis_mode|role):)\w+/gm);
    };
    const probe = ['CLIENT SETNAME app', 'CONFIG GET databases', 'SENTINEL MASTERS'];
    for (const n of [1, 2]) expect(await shown(n, ...probe)).toEqual(['standalone', 'master']);
    expect(world.gateways.get(1)!.group!.sentinel!.isUsed).toBe(false);
    expect(await shown(1, 'HELLO 3 SETNAME app', 'SENTINEL MASTERS')).toEqual(['sentinel', 'master']);
    await world.pass(600);
    expect(await shown(2, 'PING')).toEqual(['standalone', 'slave']);
    expect(await shown(2, ...probe)).toEqual(['standalone', 'master']);
    expect(await shown(2, 'CLIENT SETNAME app', 'SENTINEL MASTERS')).toEqual(['standalone', 'master']);
  });

  it('shares the name, announces the given address, and keeps a gateway on loopback to itself', async () => {
    const world = new GroupWorld();
    await world.start();
    const hidden = await world.startGateway(1, {}, '127.0.0.1:6379');
    const mapped = await world.startGateway(2, { announcedAddress: '[fd00::2]:7000' });
    expect(await hidden.ask(WHO)).toBe('[127.0.0.1 6379]');
    await hidden.ask('CONFIG SET nokv-sentinel-name jobs');
    await world.pass(600);
    expect(await mapped.ask(WHO, WHO.replace('mymaster', 'jobs'), 'SENTINEL SENTINELS jobs')).toBe(
      'nil, [fd00::2 7000], []',
    );
  });
});

describe('a gateway without a majority', () => {
  it('fails PING and Sentinel queries, disconnects its clients, and recovers', async () => {
    const { world, a } = await threeGateways();
    world.kill(1);
    world.kill(2);
    expect(await a.read()).toBe('closed');
    const probe = world.client(1);
    expect(await probe.ask('PING', WHO)).toMatch(/^CLUSTERDOWN .*, CLUSTERDOWN /);
    await world.restart(1);
    await world.until(() => !world.gateways.get(1)!.group!.isDown, 10_000);
    expect(await probe.ask('PING', WHO)).toMatch(/^PONG, \[10/);
  });

  it('answers PING and names itself while any region serves', async () => {
    const cut = Buffer.from('m');
    const regions = [
      { regionId: 1, start: undefined, end: cut, storeIds: [1] },
      { regionId: 2, start: cut, end: undefined, storeIds: [2] },
    ];
    const world = new GroupWorld({ regions });
    const [a, b] = (await world.startAll(2)) as [Peer, Peer];
    await a.ask(WHO);
    expect(await b.ask('SET a 1', WHO)).toBe(`OK, ${at(1)}`);
    world.killGateway(1);
    world.kill(2);
    await world.pass(8000);
    expect(await b.ask('PING', 'GET a', WHO)).toBe(`PONG, 1, ${at(2)}`);
  });
});

describe('WAIT on a cluster', () => {
  it('counts the replicas that have the writes, and waits for more', async () => {
    const world = new GroupWorld();
    const [client] = (await world.startAll(1)) as [Peer];
    expect(await client.ask('SET k 1', 'WAIT 1 0', 'WAIT 2 0', 'WAIT 9 0')).toBe('OK, 1, 2, 2');
    const follower = (world.leader() % 3) + 1;
    world.kill(follower);
    expect(await client.ask('SET k 2', 'WAIT 2 300', 'WAIT 1 0')).toBe('OK, 1, 1');
    expect(await client.ask('MULTI', 'WAIT 2 0', 'EXEC')).toBe('OK, QUEUED, [1]');
    client.send('WAIT 2 0');
    await world.pass(2000);
    expect(client.take()).toBeUndefined();
    await world.restart(follower);
    expect(await client.read()).toBe('2');
  });

  it('ends when the client has closed its connection', async () => {
    const world = new GroupWorld();
    const [client] = (await world.startAll(1)) as [Peer];
    world.kill((world.leader() % 3) + 1);
    client.send('SET k 1', 'WAIT 2 0');
    expect(await client.read()).toBe('OK');
    // A real socket reports its end only while it is being read.
    expect(client.socket.isReading).toBe(true);
    client.socket.sendEnd();
    await world.pass(2000);
    expect(world.gateways.get(1)!.clients.size).toBe(0);
  });

  it('counts no replica of a region that has only a leader', async () => {
    const world = new GroupWorld({ stores: [1] });
    const [client] = (await world.startAll(1)) as [Peer];
    expect(await client.ask('SET k 1', 'WAIT 1 0')).toBe('OK, 0');
  });
});
