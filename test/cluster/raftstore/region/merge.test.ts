import { describe, expect, it } from 'vitest';
import { decodeRegionEntry, encodeRegionEntry } from '../../../../src/cluster/raftstore/region/entry.js';
import {
  mergeOutcomeIn,
  MERGED_MAX,
  mergeRefusal,
  applyMergeStep,
  spannedSeveralRegions,
} from '../../../../src/cluster/raftstore/region/merge.js';
import {
  decodeRegionMeta,
  encodeRegionMeta,
  assignsOwnTimestamps,
  NONE_REFUSED,
  type RegionMeta,
} from '../../../../src/cluster/raftstore/region/metadata.js';
import { utf8 } from '../../../support/utf8.js';
import { metaOf } from '../region-meta.js';

const take = (target: RegionMeta, source: RegionMeta, confVersion = 1): RegionMeta =>
  applyMergeStep(target, { kind: 'commit', confVersion, source }, 30);

const prepared = (row: RegionMeta): RegionMeta =>
  applyMergeStep(row, { kind: 'prepare', regionId: 1, version: 4, confVersion: 1 }, 21);

describe('merging the metadata of two regions', () => {
  it('produces bounds that hold for both regions', () => {
    const source = prepared(
      metaOf(2, 'm', '', {
        maxVersion: 300,
        safePoint: 60,
        refused: { from: 250, to: 260 },
        parents: [{ regionId: 8, version: 9 }],
        merged: [{ regionId: 5, version: 3 }],
      }),
    );
    const one = take(metaOf(1, '', 'm', { nowMs: 2000, refused: { from: 70, to: 80 } }), source);
    expect([one.start, one.end, one.epochVersion]).toEqual([undefined, undefined, 6]);
    expect([one.maxVersion, one.nowMs, one.safePoint, one.keepFrom]).toEqual([300, 2000, 60, 7]);
    expect(one.refused).toEqual({ from: 70, to: 260 });
    expect(one.parents).toEqual([
      { regionId: 8, version: 9 },
      { regionId: 2, version: 300 },
    ]);
    expect(one.merged.map(({ regionId }) => regionId)).toEqual([5, 2]);
    // The merged region takes its timestamps from PD.
    expect(assignsOwnTimestamps(one)).toBe(false);
  });

  it('takes the higher version, time and safe point, whichever region has it', () => {
    const high = { epochVersion: 9, maxVersion: 300, nowMs: 2000, safePoint: 60 };
    for (const [target, source] of [
      [high, {}],
      [{}, high],
    ]) {
      const one = take(metaOf(1, '', 'm', target), metaOf(2, 'm', '', source));
      expect(one).toMatchObject({
        ...high,
        epochVersion: 10,
        parents: [{ regionId: 2, version: 300 }],
      });
      expect([300, 301].map((version) => spannedSeveralRegions(one, version))).toEqual([true, false]);
    }
  });

  it.each([
    [NONE_REFUSED, { from: 70, to: 80 }, { from: 70, to: 80 }],
    [NONE_REFUSED, { from: 70, to: 0 }, { from: 70, to: 0 }],
    [
      { from: 60, to: 90 },
      { from: 70, to: 80 },
      { from: 60, to: 90 },
    ],
    [
      { from: 60, to: 65 },
      { from: 70, to: 0 },
      { from: 60, to: 0 },
    ],
    [
      { from: 60, to: 0 },
      { from: 70, to: 80 },
      { from: 60, to: 0 },
    ],
  ])('refuses the timestamps of both %j and %j', (a, b, both) => {
    for (const [target, source] of [
      [a, b],
      [b, a],
    ] as const) {
      const one = take(metaOf(1, '', 'm', { refused: target }), metaOf(2, 'm', '', { refused: source }));
      expect(one.refused).toEqual(both);
    }
  });

  it('prepares only in the configuration that the leader has checked', () => {
    const source = metaOf(2, 'm', '', { confVersion: 2 });
    expect(prepared(source)).toBe(source);
    expect(prepared(metaOf(2, 'm', ''))).toMatchObject({
      epochVersion: 5,
      dependsOn: { regionId: 1, version: 4, index: 21 },
    });
  });

  it('proves no rollback if the source may have been cut off the list of merged regions', () => {
    const outcomeWith = (count: number, version: number) => {
      const merged = Array.from({ length: count }, (_, i) => ({ regionId: 100 + i, version }));
      return mergeOutcomeIn(metaOf(3, '', 'm', { epochVersion: 60, merged }), {
        regionId: 2,
        into: 3,
        version: 4,
      });
    };
    // The commit would have listed the source at version 5, together with the regions that the source had absorbed.
    expect([outcomeWith(MERGED_MAX - 1, 5), outcomeWith(MERGED_MAX, 4), outcomeWith(MERGED_MAX, 5)]).toEqual([
      'free',
      'free',
      undefined,
    ]);
  });

  it('also merges the lower region into the upper one', () => {
    const one = take(metaOf(2, 'm', 'x'), prepared(metaOf(3, 'c', 'm')));
    expect([one.start, one.end]).toEqual([utf8('c'), utf8('x')]);
  });

  it('is rejected if the target has changed, and can then never commit', () => {
    const [target, source] = [metaOf(1, '', 'm'), prepared(metaOf(2, 'm', ''))];
    const others = [
      take(target, source, 2),
      take(metaOf(1, '', 'c'), source),
      take({ ...target, keepsHistory: true }, source),
      take({ ...target, leaving: new Map([[11, 11]]) }, source),
    ];
    for (const row of others) expect([row.epochVersion, row.merged]).toEqual([5, []]);
    // A region that has itself prepared a merge is released only by the outcome of that merge.
    const both = prepared(target);
    expect(take(both, source)).toBe(both);
    expect(prepared(both)).toBe(both);
    expect(applyMergeStep(both, { kind: 'rollback' }, 9).dependsOn).toBeUndefined();
  });

  it('explains why two regions cannot merge', () => {
    const stores = new Map([
      [21, 1],
      [22, 2],
      [23, 4],
    ]);
    expect(mergeRefusal(metaOf(2, 'm', '', { stores }), metaOf(1, '', 'm'))).toBe(
      'region 2 is on stores 1, 2, 4, region 1 on 1, 2, 3',
    );
    expect(mergeRefusal(metaOf(3, 'n', ''), metaOf(1, '', 'm'))).toBe('region 1 is not adjacent to region 3');
    expect(mergeRefusal(metaOf(1, '', 'm'), metaOf(2, 'm', ''))).toBe(
      'region 1 cannot be merged away, because it is the default region of commands. Merge region 2 into it',
    );
  });

  it('reports the outcome of a merge for as long as the metadata records it', () => {
    const source = { regionId: 2, into: 3, version: 4 };
    const target = metaOf(3, '', 'm');
    expect(mergeOutcomeIn(target, source)).toBeUndefined();
    expect(mergeOutcomeIn(applyMergeStep(target, { kind: 'rollback' }, 9), source)).toBe('free');
    const one = take(target, prepared(metaOf(2, 'm', '')));
    expect(mergeOutcomeIn(one, source)).toBe('taken');
    // A region that has absorbed the target knows the outcome of both merges.
    const upper = take(metaOf(7, 'x', ''), prepared({ ...one, end: utf8('x') }));
    expect(mergeOutcomeIn(upper, source)).toBe('taken');
    expect(mergeOutcomeIn(upper, { regionId: 6, into: 3, version: 4 })).toBe('free');
    expect(mergeOutcomeIn(upper, { regionId: 6, into: 9, version: 4 })).toBeUndefined();
    const merged = Array.from({ length: MERGED_MAX }, (_, i) => ({
      regionId: 100 + i,
      version: 50,
    }));
    expect(mergeOutcomeIn({ ...target, epochVersion: 60, merged }, source)).toBeUndefined();
    expect(mergeOutcomeIn({ ...target, epochVersion: 60, merged }, { ...source, version: 50 })).toBe('free');
  });

  it('round-trips metadata and entries, and keeps the encoding of metadata without merges', () => {
    const source = prepared(metaOf(2, 'm', '', { merged: [{ regionId: 5, version: 3 }] }));
    expect(decodeRegionMeta(encodeRegionMeta(source), 'row')).toEqual(source);
    const plain = metaOf(1, '', 'm');
    expect(decodeRegionMeta(encodeRegionMeta(plain), 'row')).toEqual(plain);
    const head = { epochVersion: 4, version: 9, timeMs: 8, safePoint: 0, keepFrom: 0 };
    const steps = [
      { kind: 'prepare', regionId: 1, version: 4, confVersion: 1 },
      { kind: 'commit', confVersion: 3, source },
      { kind: 'rollback' },
    ] as const;
    for (const merge of steps) {
      const entry = { ...head, commands: [], operations: [], merge };
      expect(decodeRegionEntry(encodeRegionEntry(entry), 'entry')).toEqual(entry);
    }
  });
});
