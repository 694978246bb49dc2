/** What a recovery takes from the entries that a replica has not applied. */

import { expect, it } from 'vitest';
import { bootstrappedRegion } from '../../../../src/cluster/raftstore/cluster/initial-metadata.js';
import { LogTail } from '../../../../src/cluster/raftstore/recovery/log-tail.js';
import { encodeRegionEntry, type RegionEntry } from '../../../../src/cluster/raftstore/region/entry.js';
import type { RegionMeta } from '../../../../src/cluster/raftstore/region/metadata.js';
import { KIND_PUT } from '../../../../src/engine/entry.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { Entry, ENTRY_NORMAL } from '../../../../src/raft/core/index.js';

const key = (text: string): Uint8Array => Buffer.from(text);
const regionOf = (regionId: number, start: string, end: string): RegionMeta =>
  bootstrappedRegion(regionId, 1, new Map([[1, 1]]), {
    regionId,
    start: key(start),
    end: key(end),
    storeIds: [1],
  });

const SOURCE = {
  ...regionOf(2, 'm', 'z'),
  epochVersion: 2,
  dependsOn: { regionId: 1, version: 1, index: 7 },
};
const SPLIT = { split: { key: key('f'), regionId: 3, peers: new Map([[1, 2]]) } };
const MERGE = { merge: { kind: 'commit', confVersion: 1, source: SOURCE } } as const;

function put(epochVersion: number): Partial<RegionEntry> {
  const row = { family: FAMILY_DEFAULT, key: key('b'), value: key('1'), expiresAt: 0 };
  return { epochVersion, operations: [{ kind: KIND_PUT, ...row, version: 50 }] };
}

/** Describes the copies of region 1, which has the range [a, m) and these unapplied entries. */
function copiesAfter(changes: readonly Partial<RegionEntry>[], source?: RegionMeta): string[] {
  const empty = {
    epochVersion: 1,
    version: 50,
    timeMs: 0,
    safePoint: 0,
    keepFrom: 0,
    commands: [],
    operations: [],
  };
  const entries = changes.map(
    (change, i) => new Entry(ENTRY_NORMAL, 2, i + 2, encodeRegionEntry({ ...empty, ...change })),
  );
  const log = {
    entries: (lo: number, hi: number) => entries.slice(lo - 2, hi - 2),
    lastIndex: () => entries.length + 1,
  };
  const { copies } = new LogTail({
    region: regionOf(1, 'a', 'm'),
    log,
    regionOf: () => source,
  }).skipAll();
  return copies.map(({ regionId, start = key(''), end = key(''), rangeVersion, lastIndex }) => {
    return `${regionId}: ${String.fromCharCode(...start)}-${String.fromCharCode(...end)} v${rangeVersion} @${lastIndex}`;
  });
}

it('follows a split or merge that a later entry proves', () => {
  expect(copiesAfter([put(1), SPLIT, put(2)])).toEqual(['1: a-f v2 @4', '3: f-m v2 @0']);
  expect(copiesAfter([MERGE, put(3)], SOURCE)).toEqual(['1: a-z v3 @3']);
});

it('ignores one that may never have been committed, or that had no effect', () => {
  expect(copiesAfter([put(1), SPLIT])).toEqual(['1: a-m v1 @3']);
  expect(copiesAfter([MERGE], SOURCE)).toEqual(['1: a-m v1 @2']);
  expect(copiesAfter([SPLIT, { merge: { kind: 'rollback' } }, put(2)])).toEqual(['1: a-m v2 @4']);
  expect(copiesAfter([{ merge: { ...MERGE.merge, confVersion: 9 } }, put(2)], SOURCE)).toEqual(['1: a-m v2 @3']);
});

it('ends at a merge whose source the store has lost', () => {
  expect(copiesAfter([put(1), MERGE, put(3)])).toEqual(['1: a-m v1 @3']);
});
