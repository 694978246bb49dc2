/** Tests how a leader rejects a configuration change that cannot succeed. */

import { describe, expect, it } from 'vitest';
import { peerChangeOf } from '../../../../src/cluster/raftstore/admin/conf-change.js';
import { NONE_REFUSED, type RegionMeta } from '../../../../src/cluster/raftstore/region/metadata.js';
import { ConfState } from '../../../../src/raft/core/index.js';

const rowOf = (stores: ReadonlyMap<number, number>): RegionMeta => ({
  regionId: 1,
  state: 'live',
  peerId: 101,
  start: undefined,
  end: undefined,
  epochVersion: 1,
  confVersion: 2,
  stores,
  addresses: new Map(),
  confState: new ConfState([...stores.keys()]),
  leaving: new Map(),
  applied: 1,
  appliedTerm: 1,
  origin: 1,
  maxVersion: 0,
  nowMs: 0,
  safePoint: 0,
  refused: NONE_REFUSED,
  parents: [],
  dependsOn: undefined,
  merged: [],
  keepsHistory: false,
  keepFrom: 0,
});
const knownAt = (...addresses: string[]) => ({
  addressOf: (storeId: number) => addresses[storeId - 1] ?? '',
});
const added = { kind: 'members', isAdded: true, storeId: 2, peerId: 202, address: '' } as const;
const removed = { kind: 'members', isAdded: false, storeId: 1, peerId: 0, address: '' } as const;

describe('a leader', () => {
  it('adds no replica if the address of either store is unreachable for the other', () => {
    const alone = rowOf(new Map([[101, 1]]));
    const refused = (...addresses: string[]) => peerChangeOf(alone, added, knownAt(...addresses));
    expect(refused('0.0.0.0:1', '10.0.0.2:1')).toMatch(/^other stores cannot connect to 0.0.0.0:1; .* store 1 /);
    expect(refused('10.0.0.1:1', '[::]:1')).toMatch(/^other stores cannot connect to \[::\]:1; .* store 2 /);
    expect(refused('10.0.0.1:1', '10.0.0.2:1')).toBeTypeOf('object');
  });

  it('names a store that could take over its leadership', () => {
    const both = rowOf(
      new Map([
        [101, 1],
        [202, 2],
      ]),
    );
    expect(peerChangeOf(both, removed, knownAt())).toContain('transfer-leader --region 1 --store 2');
    const alone = rowOf(new Map([[101, 1]]));
    expect(peerChangeOf(alone, removed, knownAt())).toBe('store 1 is the only member');
  });
});
