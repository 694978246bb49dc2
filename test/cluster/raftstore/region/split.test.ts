import { describe, expect, it } from 'vitest';
import { applySplit, PARENTS_MAX } from '../../../../src/cluster/raftstore/region/split.js';
import { ConfState } from '../../../../src/raft/core/index.js';
import { utf8 } from '../../../support/utf8.js';
import { metaOf } from '../region-meta.js';

const key = utf8('g');
const peers = new Map([1, 2, 3].map((storeId) => [storeId, 90 + storeId]));
const SPLIT = { key, regionId: 9, peers };

describe('splitting the metadata of a region', () => {
  it('gives the new region the bounds on versions and times, but neither the log positions nor the merge sources', () => {
    const bounds = {
      maxVersion: 300,
      nowMs: 2000,
      safePoint: 60,
      refused: { from: 70, to: 0 },
      keepsHistory: true,
    };
    const region = metaOf(1, 'c', 'm', {
      ...bounds,
      origin: 15,
      confState: new ConfState([11, 12], [13]),
      merged: [{ regionId: 5, version: 3 }],
    });
    expect(applySplit(region, SPLIT)).toEqual({
      parent: { ...region, end: key, epochVersion: 5 },
      created: metaOf(9, 'g', 'm', {
        ...bounds,
        epochVersion: 5,
        confVersion: 2,
        confState: new ConfState([91, 92], [93]),
        applied: 1,
        appliedTerm: 1,
        keepFrom: 0,
        parents: [{ regionId: 1, version: 300 }],
      }),
    });
  });

  it('remembers the newest parents', () => {
    const parents = Array.from({ length: PARENTS_MAX }, (_, i) => ({
      regionId: 100 + i,
      version: i,
    }));
    const { created } = applySplit(metaOf(1, '', 'm', { parents }), SPLIT) ?? {};
    expect(created?.parents).toEqual([...parents.slice(1), { regionId: 1, version: 100 }]);
  });

  it('has no effect without a peer for every store, or in a joint configuration', () => {
    expect(applySplit(metaOf(1, '', 'm'), { ...SPLIT, peers: new Map([...peers].slice(1)) })).toBeUndefined();
    expect(applySplit(metaOf(1, '', 'm', { confState: new ConfState([11, 12], [], [11, 13]) }), SPLIT)).toBeUndefined();
  });
});
