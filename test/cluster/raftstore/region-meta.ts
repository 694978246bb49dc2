/** Region metadata for tests that need no running store. */

import { NONE_REFUSED, type RegionMeta } from '../../../src/cluster/raftstore/region/metadata.js';
import { ConfState } from '../../../src/raft/core/index.js';
import { utf8 } from '../../support/utf8.js';

/** Returns the metadata of a region on stores 1 to 3, with its own peer ids. */
export function metaOf(regionId: number, start: string, end: string, more: Partial<RegionMeta> = {}): RegionMeta {
  const ids = [1, 2, 3].map((store) => 10 * regionId + store);
  const row: RegionMeta = {
    regionId,
    state: 'live',
    peerId: ids[0] as number,
    start: start === '' ? undefined : utf8(start),
    end: end === '' ? undefined : utf8(end),
    epochVersion: 4,
    confVersion: 1,
    stores: new Map(ids.map((id, i) => [id, i + 1])),
    addresses: new Map(),
    confState: new ConfState(ids),
    leaving: new Map(),
    applied: 20,
    appliedTerm: 2,
    origin: 1,
    maxVersion: 100,
    nowMs: 1000,
    safePoint: 50,
    keepsHistory: false,
    keepFrom: 7,
    refused: NONE_REFUSED,
    parents: [],
    dependsOn: undefined,
    merged: [],
  };
  return { ...row, ...more };
}
