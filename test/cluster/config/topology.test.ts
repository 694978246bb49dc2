import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { parseTopology } from '../../../src/cluster/config/topology-parse.js';
import { regionsOf, resolvePd, resolveStore, type Topology } from '../../../src/cluster/config/topology.js';

const FILE = 'raft_config.json';
const stores = [1, 2, 3].map((id) => ({ store_id: id, addr: `127.0.0.1:${20_170 + id}` }));
const peers = [{ store_id: 1 }];
const pd = { addr: '127.0.0.1:20270' };

const parse = (value: unknown): Topology => parseTopology(new TextEncoder().encode(JSON.stringify(value)), FILE);

/** Parses a valid topology in which `fields` override the defaults. */
const parseWith = (fields: object): Topology => parse({ cluster_id: 'c', stores, ...fields });

function refusalOf(fields: object): string {
  try {
    parseWith(fields);
  } catch (error) {
    if (error instanceof NokvError && error.code === 'NOKV_INVALID') {
      const { line, column } = error.details;
      const position = ` (line ${Number(line)}, column ${Number(column)})`;
      expect(error.message.slice(-position.length)).toBe(position);
      return error.message.slice(0, -position.length);
    }
    throw error;
  }
  return '';
}

/** Builds a region from [start, end, id?]. */
const region = ([start_key, end_key, id]: readonly [string, string, number?], i: number) => ({
  id: id ?? i + 1,
  start_key,
  end_key,
  peers,
});

const at = (place: string, reason: string): string => `Cannot use ${FILE}, ${place}: ${reason}`;

it('names the machine of a store, if the file does', () => {
  const [first = { store_id: 0, addr: '' }, ...others] = stores;
  const topology = parseWith({ stores: [{ ...first, host: 'rack-7' }, ...others] });
  const hosts = topology.stores.map((store) => resolveStore(topology, store, 'host').host);
  expect(hosts).toEqual(['rack-7', undefined, undefined]);
});

describe('regions of a topology', () => {
  it('default to one region on all stores', () => {
    const whole = { regionId: 1, start: undefined, end: undefined, storeIds: [1, 2, 3] };
    expect(regionsOf(parseWith({}))).toEqual([whole]);
    expect(regionsOf(parseWith({ regions: [] }))).toEqual([whole]);
    expect(regionsOf(parseWith({ regions: [{ id: 1, peers }] }))).toEqual([{ ...whole, storeIds: [1] }]);
  });

  it('may be listed in any order, and have arbitrary bytes in their keys', () => {
    const regions = [
      { id: 7, start_key: 'grün\\\\', peers: [{ store_id: 3 }] },
      { id: 9, end_key: 'a\\xff\\0', peers },
      { id: 2, start_key: 'a\\xff\\0', end_key: 'grün\\\\', peers: [{ store_id: 2 }] },
    ];
    const [low, high] = [Uint8Array.of(0x61, 0xff, 0), new TextEncoder().encode('grün\\')];
    expect(regionsOf(parseWith({ pd, regions }))).toEqual([
      { regionId: 9, start: undefined, end: low, storeIds: [1] },
      { regionId: 2, start: low, end: high, storeIds: [2] },
      { regionId: 7, start: high, end: undefined, storeIds: [3] },
    ]);
  });

  it('may number ten thousand', () => {
    const keys = Array.from({ length: 10_001 }, (_, i) => String(i).padStart(5, '0'));
    keys[0] = keys[10_000] = '';
    const regions = keys.slice(1).map((end, i) => region([keys[i] as string, end], i));
    regions.reverse();
    expect(regionsOf(parseWith({ pd, regions }))).toHaveLength(10_000);
    const more = [...regions, region(['a', 'b'], 10_000)];
    expect(refusalOf({ pd, regions: more })).toBe(at('regions', 'it has more than 10000'));
  });

  it.each([
    [
      [
        ['', 'c'],
        ['d', ''],
      ],
      'regions[1].start_key',
      'no region covers the keys from "c" to before "d"',
    ],
    [
      [
        ['b', ''],
        ['a', 'b'],
      ],
      'regions[1].start_key',
      'no region covers the keys before "a"',
    ],
    [
      [
        ['k', 'x'],
        ['', 'k'],
      ],
      'regions[0].end_key',
      'no region covers the keys from "x" on',
    ],
    [
      [
        ['', 'c'],
        ['b', ''],
      ],
      'regions[1]',
      'it overlaps regions[0] in the keys from "b" on',
    ],
    [
      [
        ['', ''],
        ['b', 'c'],
      ],
      'regions[1]',
      'it overlaps regions[0] in the keys from "b" on',
    ],
    [
      [
        ['', 'c'],
        ['', 'd'],
      ],
      'regions[1]',
      'it overlaps regions[0] in the first keys',
    ],
    [
      [
        ['', 'c'],
        ['c', 'c'],
      ],
      'regions[1].end_key',
      'it must be greater than start_key',
    ],
    [
      [
        ['', 'c'],
        ['c', 'B'],
      ],
      'regions[1].end_key',
      'it must be greater than start_key',
    ],
    [
      [
        ['', 'c'],
        ['c', '', 1],
      ],
      'regions[1].id',
      '1 is used twice',
    ],
    [
      [
        ['', 'c'],
        ['c', '', 0],
      ],
      'regions[1].id',
      'it must be greater than 0',
    ],
    [[['', 'c\\d']], 'regions[0]', 'a single region must cover all keys: leave out start_key and end_key'],
    [
      [
        ['', 'c\\d'],
        ['c\\d', ''],
      ],
      'regions[0].end_key',
      'a backslash must begin one of \\n \\r \\t \\0 \\\\ \\xNN',
    ],
    [
      [
        ['', 'x'.repeat(65_536)],
        ['c', ''],
      ],
      'regions[0].end_key',
      'it has more than 65535 bytes',
    ],
    [[['', '', 2]], 'regions[0].id', 'a single region must have the id 1'],
  ] as [[string, string, number?][], string, string][])('%j is refused at %s: %s', (ranges, place, reason) => {
    expect(refusalOf({ pd, regions: ranges.map(region) })).toBe(at(place, reason));
  });

  it.each([
    [{ id: 2, start_key: 'c', peers: [] }, 'regions[1].peers', 'it is empty'],
    [{ id: 2, start_key: 'c' }, 'regions[1]', '"peers" is missing'],
    [{ id: 2, start_key: 'c', peers: [{ store_id: 4 }] }, 'regions[1].peers[0].store_id', 'there is no store 4'],
    [{ id: 2, start_key: 'c', peers: [...peers, ...peers] }, 'regions[1].peers[1].store_id', '1 is used twice'],
    [
      { id: 2, start_key: 'c', peers, leader_store_id: 2 },
      'regions[1].leader_store_id',
      'store 2 is not among the peers',
    ],
    [{ id: 2, startkey: 'c', peers }, 'regions[1].startkey', 'there is no such field; did you mean "start_key"'],
    [{ id: 2, start_key: 'c', peer: peers }, 'regions[1].peer', 'there is no such field; did you mean "peers"'],
    [{ id: 2, start_key: 'c', peers, constructor: 'x' }, 'regions[1].constructor', 'there is no such field'],
    [{ id: 2, start_key: 'c', peers, epoch: [] }, 'regions[1].epoch', 'it must be an object'],
  ])('%j is refused at %s: %s', (second, place, reason) => {
    const regions = [{ id: 1, end_key: 'c', peers }, second];
    expect(refusalOf({ pd, regions })).toBe(at(place, reason));
  });
});

describe('the control plane of a topology', () => {
  const member = (id: number) => ({ id, addr: `127.0.0.1:${20_270 + id}` });

  it('is one process or three, each with its addresses and directories', () => {
    const docker = { docker_addr: 'pd:2379', docker_work_dir: '/pd', http_addr: '127.0.0.1:2380' };
    const one = parseWith({ pd: { ...pd, ...docker, work_dir: './pd' } });
    const [address, http] = [pd.addr, docker.http_addr];
    expect(resolvePd(one, 'host')).toEqual([{ id: 1, address, listen: address, workdir: './pd', http }]);
    expect(resolvePd(one, 'docker')).toEqual([{ id: 1, address: 'pd:2379', listen: 'pd:2379', workdir: '/pd', http }]);
    const three = parseWith({ pd: { members: [5, 1, 3].map(member) } });
    expect(resolvePd(three, 'host').map(({ id }) => id)).toEqual([5, 1, 3]);
    expect(resolvePd(parseWith({}), 'host')).toEqual([]);
  });

  it.each([
    [{}, 'pd', '"addr" is missing'],
    [{ members: [1, 2].map(member) }, 'pd.members', 'it has 2, not one or three'],
    [{ members: [] }, 'pd.members', 'it has 0, not one or three'],
    [{ members: [1, 1, 2].map(member) }, 'pd.members[1].id', '1 is used twice'],
    [{ members: [{ id: 1 }] }, 'pd.members[0]', '"addr" is missing'],
    [{ members: {} }, 'pd.members', 'it must be a list'],
    [{ ...pd, members: [member(1)] }, 'pd.addr', 'with "members", set it on each member'],
    [{ work_dir: 'x', members: [member(1)] }, 'pd.work_dir', 'with "members", set it on each member'],
    [
      { members: [member(1), { id: 2, addr: '127.0.0.1:20271' }, member(3)] },
      'pd.members[1].addr',
      '127.0.0.1:20271 is also used by pd.members[0].addr',
    ],
    [{ addr: '127.0.0.1:20171' }, 'pd.addr', '127.0.0.1:20171 is also used by stores[0].addr'],
    [{ addr: 'nowhere' }, 'pd.addr', '"nowhere" is not an address like 127.0.0.1:20170'],
  ])('%j is refused at %s: %s', (value, place, reason) => {
    expect(refusalOf({ pd: value })).toBe(at(place, reason));
  });
});

describe('stores of a topology', () => {
  it('have directories and addresses on the host and in containers', () => {
    const topology = parseWith({
      store_work_dir_template: './{id}',
      stores: [{ ...stores[0], docker_addr: 'one:1', metrics_addr: '127.0.0.1:9' }],
    });
    const [store] = topology.stores as [Topology['stores'][0]];
    const [address, metrics] = ['127.0.0.1:20171', '127.0.0.1:9'];
    const common = { storeId: 1, workdir: './1', metrics, redis: undefined };
    expect(resolveStore(topology, store, 'host')).toEqual({ ...common, address, listen: address });
    const docker = { ...common, address: 'one:1', listen: 'one:1' };
    expect(resolveStore(topology, store, 'docker')).toEqual(docker);
  });

  it.each([
    [{ stores: [] }, 'stores', 'it is empty'],
    [{ stores: [stores[0], stores[0]] }, 'stores[1].store_id', '1 is used twice'],
    [{ stores: [{ store_id: 2 ** 40, addr: 'a:1' }] }, 'stores[0].store_id', 'it is too large'],
    [{ stores: [{ store_id: 0, addr: 'a:1' }] }, 'stores[0].store_id', 'it must be greater than 0'],
    [
      { stores: [stores[0], { ...stores[0], store_id: 2 }] },
      'stores[1].addr',
      '127.0.0.1:20171 is also used by stores[0].addr',
    ],
    [{ cluster_id: 'a b' }, 'cluster_id', 'it must be 1 to 64 printable ASCII characters without spaces'],
    [{ regions: null }, 'regions', 'it must be a list'],
    [{ pd: [] }, 'pd', 'it must be an object'],
  ])('%j is refused at %s: %s', (fields, place, reason) => {
    expect(refusalOf(fields)).toBe(at(place, reason));
  });
});
