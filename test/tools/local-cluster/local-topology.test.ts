import { describe, expect, it } from 'vitest';
import { parseTopology } from '../../../src/cluster/config/topology-parse.js';
import { pdMembersOf, regionsOf, type Topology } from '../../../src/cluster/config/topology.js';
import { mustMatch, newLocalTopology, withOtherPorts } from '../../../src/tools/local-cluster/local-topology.js';

const key = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Returns all ports that another process might have taken. */
const portsOf = ({ stores, pd }: Topology): string[] => [
  ...stores.flatMap((store) => [store.addr, store.metrics_addr ?? '', store.redis_addr ?? '']),
  ...pdMembersOf(pd).flatMap((member) => [member.addr, member.http_addr ?? '']),
];

describe('the topology of a playground', () => {
  it.each([0, 1, 3])('moves to other ports, with %d PD members', async (pd) => {
    const topology = await newLocalTopology('/home', { nodes: 2, pd });
    const moved = await withOtherPorts(topology);
    expect(() => parseTopology(key(JSON.stringify(moved)), 'f')).not.toThrow();
    expect(new Set(portsOf(moved)).size).toBe(6 + 2 * pd);
    const unmoved = JSON.stringify(moved).replace(/127.0.0.1:\d+/g, '');
    expect(unmoved).toBe(JSON.stringify(topology).replace(/127.0.0.1:\d+/g, ''));
  });

  it('has one PD member and one region by default', async () => {
    const topology = await newLocalTopology('/home', {});
    expect(topology.stores).toHaveLength(3);
    expect(topology.pd).toMatchObject({ work_dir: '/home/pd/data' });
    expect(regionsOf(topology)).toHaveLength(1);
  });

  it('spreads three replicas of each region if PD manages them', async () => {
    const membersOf = async (pd: number): Promise<readonly (readonly number[])[]> =>
      regionsOf(await newLocalTopology('/home', { nodes: 5, regions: 5, pd })).map(({ storeIds }) => storeIds);
    const spread = await membersOf(1);
    expect(spread[0]).toEqual([1, 2, 3]);
    for (const store of [1, 2, 3, 4, 5]) {
      expect(spread.filter((members) => members.includes(store))).toHaveLength(3);
    }
    expect((await membersOf(0))[0]).toEqual([1, 2, 3, 4, 5]);
  });

  it('cannot be changed after its creation', async () => {
    const splitKeys = [key('b'), key('a')];
    const topology = await newLocalTopology('/home', { splitKeys });
    for (const same of [{}, { nodes: 3, pd: 1, regions: 3 }, { splitKeys }]) {
      expect(() => mustMatch('/home', topology, same)).not.toThrow();
    }
    for (const [other, found] of [
      [{ nodes: 2 }, '3 nodes'],
      [{ pd: 3 }, '1 process of the control plane'],
      [{ regions: 1 }, '3 regions'],
      [{ splitKeys: [key('a')] }, 'regions that begin at a b'],
    ] as const) {
      expect(() => mustMatch('/home', topology, other)).toThrow(`The cluster in /home has ${found}`);
    }
    const old = { ...topology, pd: undefined } as unknown as Topology;
    expect(() => mustMatch('/home', old, { pd: 1 })).toThrow('has no control plane');
  });
});
