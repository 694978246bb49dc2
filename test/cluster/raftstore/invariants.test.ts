/** The assertions of the raftstore fire when a planted bug breaks an invariant, and the store then stops. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { AssertionError } from '../../../src/base/assert.js';
import type { UserRange } from '../../../src/base/key-range.js';
import { bootstrappedRegion } from '../../../src/cluster/raftstore/cluster/initial-metadata.js';
import { Proposals } from '../../../src/cluster/raftstore/mvcc/proposals.js';
import { deletion } from '../../../src/cluster/raftstore/mvcc/write-evaluator.js';
import { Peer } from '../../../src/cluster/raftstore/peer.js';
import type { RegionEntry } from '../../../src/cluster/raftstore/region/entry.js';
import { assertAdvances, assertDisjoint, assertProposable } from '../../../src/cluster/raftstore/region/invariants.js';
import type { RegionMeta } from '../../../src/cluster/raftstore/region/metadata.js';
import { SnapshotInstaller } from '../../../src/cluster/raftstore/snapshot/install.js';
import { wrapMethod } from '../../support/patch.js';
import { utf8 } from '../../support/utf8.js';
import { IDS, putCall } from './store-group.js';
import { TwoRegions } from './two-regions.js';

const range = (start?: string, end?: string): UserRange => ({
  start: start === undefined ? undefined : utf8(start),
  end: end === undefined ? undefined : utf8(end),
});

describe('assertAdvances', () => {
  const previous: RegionMeta = {
    ...bootstrappedRegion(1, 11, new Map([[1, 11]]), undefined),
    ...range('b', 'm'),
    ...{ applied: 5, appliedTerm: 5, epochVersion: 5, confVersion: 5 },
    ...{ maxVersion: 5, safePoint: 5, nowMs: 5 },
  };

  it.each<[string, Partial<RegionMeta>]>([
    ['region id', { regionId: 2 }],
    ['peer id', { peerId: 12 }],
    ['applied index', { applied: 4 }],
    ['applied term', { appliedTerm: 4 }],
    ['epoch version only grows', { epochVersion: 4 }],
    ['conf version', { confVersion: 4 }],
    ['highest data version', { maxVersion: 4 }],
    ['safe point', { safePoint: 4 }],
    ['region time', { nowMs: 4 }],
    ['range changes only', range('b', 'k')],
    ['range changes only', range(undefined, 'm')],
  ])('fires on: %s', (message, change) => {
    const check = (): void => assertAdvances(previous, { ...previous, ...change });
    expect(check).toThrow(AssertionError);
    expect(check).toThrow(message);
  });

  it('accepts equal metadata, and a new range with a new epoch', () => {
    expect(() => assertAdvances(previous, { ...previous, ...range('b', 'm') })).not.toThrow();
    const split = { ...previous, ...range('b', 'k'), epochVersion: 6, applied: 6 };
    expect(() => assertAdvances(previous, split)).not.toThrow();
  });
});

describe('assertDisjoint', () => {
  it('accepts adjacent ranges and gaps, in any order', () => {
    const ranges = [range('x'), range(undefined, 'd'), range('d', 'm')];
    expect(() => assertDisjoint(ranges)).not.toThrow();
  });

  it.each([
    [range('m'), range(undefined, 'n')],
    [range('d', 'e'), range()],
    [range(undefined, 'a'), range(undefined, 'b')],
    [range('x'), range('y')],
  ])('fires on overlap %#', (...ranges) => {
    expect(() => assertDisjoint(ranges)).toThrow(AssertionError);
  });
});

describe('assertProposable', () => {
  const region = {
    ...bootstrappedRegion(1, 11, new Map([[1, 11]]), undefined),
    ...range('b', 'm'),
  };
  const { epochVersion } = region;
  const entryOf = (change: Partial<RegionEntry>): RegionEntry => ({
    ...{
      epochVersion,
      version: 9,
      timeMs: 1,
      safePoint: 0,
      keepFrom: 0,
      commands: [],
      operations: [],
    },
    ...change,
  });
  const write = (key: string, version = 9) => ({ operations: [deletion(0, utf8(key), version)] });
  const split = (key: string) => ({ split: { key: utf8(key), regionId: 2, peers: new Map() } });
  const ingest = (last: string) => ({
    ingest: { family: 0, first: utf8('b'), last: utf8(last), table: utf8(''), expiryShiftMs: 0 },
  });
  const merge = (version: number): Partial<RegionEntry> => {
    const source = { ...region, regionId: 2, dependsOn: { regionId: 1, version, index: 3 } };
    return { merge: { kind: 'commit', confVersion: 1, source } };
  };

  it.each<[string, Partial<RegionEntry>, Partial<RegionEntry>]>([
    ['its rows lie in the region', write('b'), write('m')],
    ['only a transaction', write('c'), write('c', 8)],
    ['its ingested rows', ingest('l'), ingest('m')],
    ['keys in both regions', split('c'), split('b')],
    ['a merge commits', merge(epochVersion), merge(epochVersion - 1)],
  ])('checks: %s', (message, right, wrong) => {
    expect(() => assertProposable(region, entryOf(right), false)).not.toThrow();
    expect(() => assertProposable(region, entryOf(wrong), false)).toThrow(message);
  });
});

describe('a running store', () => {
  async function started(): Promise<{ two: TwoRegions; failureOf: (id: number) => string }> {
    const two = await new TwoRegions(1, { limits: { keptBytes: 500, keptBytesMax: 2000 } }).start();
    onTestFinished(() => two.close());
    await two.write('a', '1');
    await two.write('z', '1');
    await two.group.pass(500);
    return { two, failureOf: (id) => two.group.stores.get(id)?.store.failure ?? '' };
  }

  it('stops when an applied batch lowers the epoch', async () => {
    const { two, failureOf } = await started();
    const leader = await two.leaderOf(1);
    const victim = IDS.find((id) => id !== leader) ?? 0;
    const target = two.peerOn(victim, 1);
    onTestFinished(
      wrapMethod(Peer.prototype, 'onApplied', function (original, entries, region, ...rest) {
        const next = this === target ? { ...region, epochVersion: 0 } : region;
        original.call(this, entries, next, ...rest);
      }),
    );
    await two.group.do(putCall('a', '2'), two.group.name());
    await two.group.until(() => failureOf(victim) !== '');
    expect(failureOf(victim)).toContain('the epoch version only grows');
    expect(failureOf(leader)).toBe('');
  });

  it('stops when an entry that it has answered is lost', async () => {
    const { two, failureOf } = await started();
    const leader = await two.leaderOf(1);
    onTestFinished(
      wrapMethod(Proposals.prototype, 'settle', function (original, ...args) {
        return original.apply(this, args).map(({ proposal }) => ({ proposal, isApplied: false }));
      }),
    );
    await two.group.do(putCall('a', '2'), two.group.name());
    await two.group.until(() => failureOf(leader) !== '');
    expect(failureOf(leader)).toContain('an entry that was answered takes effect');
  });

  it('stops when a prepared merge source applies a write', async () => {
    const { two, failureOf } = await started();
    const leader = await two.leaderOf(1);
    const victim = IDS.find((id) => id !== leader) ?? 0;
    const { region } = two.peerOn(victim, 1) as Peer;
    const dependsOn = { regionId: 2, version: 99, index: region.applied };
    two.group.stores.get(victim)?.regions.startPeer({ ...region, dependsOn });
    await two.group.do(putCall('a', '2'), two.group.name());
    await two.group.until(() => failureOf(victim) !== '');
    expect(failureOf(victim)).toContain('a prepared merge source takes no writes');
  });

  it('stops when two of its regions overlap', async () => {
    const { two, failureOf } = await started();
    const upper = two.peerOn(3, 2) as Peer;
    two.group.stores.get(3)?.regions.startPeer({ ...upper.region, start: utf8('k') });
    await two.group.pass(200);
    expect(IDS.map(failureOf)).toEqual(['', '', expect.stringContaining('do not overlap')]);
  });

  it('stops before it installs a snapshot with an older epoch', async () => {
    const { two, failureOf } = await started();
    const leader = await two.leaderOf(1);
    const victim = IDS.find((id) => id !== leader) ?? 0;
    onTestFinished(
      wrapMethod(SnapshotInstaller.prototype, 'install', function (original, peer, snapshot, paths, origin) {
        return original.call(this, peer, { ...snapshot, confVersion: 0 }, paths, origin);
      }),
    );
    two.group.cutOff.add(victim);
    for (let i = 0; i < 30; i++) await two.write(`b${i}`, 'later'.padEnd(300, '.'));
    two.group.cutOff.clear();
    await two.group.until(() => failureOf(victim) !== '');
    expect(failureOf(victim)).toContain('the conf version only grows');
  });
});
