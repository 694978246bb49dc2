import { describe, expect, it } from 'vitest';
import { readTopology, resolveTopology, validateTopology } from '../../../src/cluster/config/index.js';

describe('nokv/config', () => {
  it.each(['raft_config.example.json', 'compose/raft_config.json', 'kubernetes/raft_config.json'])(
    'reads deploy/%s',
    (file) => expect(readTopology(`deploy/${file}`).stores).toHaveLength(3),
  );

  it('applies the scope and the templates', () => {
    const topology = readTopology('deploy/compose/raft_config.json');
    expect(resolveTopology(topology).stores[1]?.address).toBe('127.0.0.1:20171');
    expect(resolveTopology(topology, 'docker')).toMatchObject({
      stores: [{ address: 'nokv-node1:20160', workdir: '/var/lib/nokv/store-1' }, {}, {}],
      pd: [{ id: 1, listen: '0.0.0.0:20160' }],
    });
    expect(() => resolveTopology(topology, 'pod' as 'host')).toThrow('scope must be');
  });

  it('validates an object like a file', () => {
    const stores = [{ store_id: 1, addr: 'a:1', host: undefined }];
    expect(validateTopology({ cluster_id: 'c', stores }).stores).toEqual(stores);
    expect(() => validateTopology({ cluster_id: 'c', stores: [{ store_id: 1, addr: 'a' }] })).toThrow(
      'Cannot use the topology, stores[0].addr',
    );
    for (const value of [undefined, null, '{}', []]) {
      expect(() => validateTopology(value)).toThrow('it must be an object');
    }
  });
});

describe('a listen address that two nodes have', () => {
  const validate = (first: string, second: string, listen: string) => () =>
    validateTopology({
      cluster_id: 'c',
      stores: [{ store_id: 1, addr: `${first}:1`, metrics_addr: listen }],
      pd: { addr: `${second}:2`, http_addr: listen },
    });

  it.each(['0.0.0.0:9', '[::]:9', '127.0.0.1:9'])('%s is valid only on different machines', (at) => {
    expect(validate('a', 'b', at)).not.toThrow();
    expect(validate('a', 'A', at)).toThrow('is also used by stores[0].metrics_addr');
    expect(validate('localhost', '127.0.0.1', at)).toThrow('is also used by');
  });

  it('is invalid if it names one machine, or if a node advertises it', () => {
    expect(validate('a', 'b', 'a:9')).toThrow('is also used by');
    expect(validate('127.0.0.1', 'b', '127.0.0.1:1')).toThrow('is also used by stores[0].addr');
  });
});
