/** Tests the choice of the replica from which each key is recovered, and of the ids of the new regions. */

import { expect, it } from 'vitest';
import { Prng } from '../../../../../src/base/prng.js';
import type { ReplicaRange } from '../../../../../src/cluster/rpc/messages/recover.js';
import { assess, type Replica } from '../../../../../src/library/client/admin/recover/assessment.js';
import { shownSpan, spanText } from '../../../../../src/library/client/admin/recover/plan.js';
import { rebuildSteps } from '../../../../../src/library/client/admin/recover/rebuild-steps.js';

/**
 * `range` is such as "a-m", where a missing key is an open bound. The peer of region R on store S has the id 10 R + S.
 */
function replica(
  [storeId, regionId]: readonly [number, number],
  range: string,
  copy: Partial<ReplicaRange> = {},
  { stores = [storeId, 8, 9], ...rest }: Partial<Replica> & { readonly stores?: number[] } = {},
): Replica {
  const [start, end] = range.split('-').map((key) => (key === '' ? undefined : Buffer.from(key)));
  const position = { rangeVersion: 1, lastTerm: 1, lastIndex: 1, timeMs: 0 };
  const peers = stores.map((id) => ({ peerId: 10 * regionId + id, storeId: id }));
  return {
    ...{ storeId, regionId, peerId: 10 * regionId + storeId, state: 'running', term: 1, peers },
    ...{ voters: peers.map(({ peerId }) => peerId), outgoing: [], related: [], isCorrupt: false },
    copies: [{ regionId, start, end, ...position, ...copy }],
    ...rest,
  };
}

const choices = (...replicas: Replica[]): string[] =>
  assess(replicas).unserved.map((range) => `${spanText(shownSpan(range))} ${range.source?.replica.storeId ?? 'none'}`);

it('prefers the later term to the longer log, and a healthy replica to both', () => {
  const [long, late] = [replica([1, 1], '-', { lastIndex: 9 }), replica([2, 1], '-', { lastTerm: 2 })];
  expect(choices(long, late)).toEqual(['[(start), (end)) 2']);
  expect(choices(long, { ...late, isCorrupt: true })).toEqual(['[(start), (end)) 1']);
});

it('takes from a replica that missed splits only the keys that no newer one has, and finds the gaps', () => {
  const [stale, newer] = [replica([1, 1], '-x', { lastTerm: 9 }), replica([2, 2], 'f-m', { rangeVersion: 3 })];
  expect(choices(stale, newer)).toEqual(['[(start), f) 1', '[f, m) 2', '[m, x) 1', '[x, (end)) none']);
});

it('believes a leader only if most voters of both halves survive, and none is frozen or has a later term', () => {
  const stores = [1, 2, 9];
  const leader = replica([1, 1], '-', {}, { state: 'leading', stores });
  const follower = replica([2, 1], '-', {}, { stores });
  expect(choices(leader, follower)).toEqual([]);
  const mayReturn = (...replicas: Replica[]) => assess(replicas).unserved.map((range) => range.mayReturn);
  expect(mayReturn(leader)).toEqual([false]);
  expect(mayReturn({ ...leader, outgoing: [11, 18, 19] }, follower)).toEqual([false]);
  expect(mayReturn(leader, { ...follower, state: 'frozen' })).toEqual([false]);
  expect(mayReturn(leader, { ...follower, term: 2 })).toEqual([true]);
});

it('keeps a region id only for its newest replica, and never the id of a merge source of a running region', () => {
  const frozen = { state: 'frozen' } as const;
  const assessment = assess([
    replica([1, 1], '-m', {}, frozen),
    replica([2, 1], '-f', { rangeVersion: 2 }, frozen),
    replica([2, 3], 'm-t', {}, frozen),
    replica([1, 4], 't-', { rangeVersion: 5 }, { state: 'leading', stores: [1], related: [3] }),
  ]);
  const steps = rebuildSteps({
    survey: { ...assessment, connected: new Set<number>(), stuck: assessment.unserved },
    stores: [1, 2].map((storeId) => ({ storeId, address: `10.0.0.${storeId}:20170` })),
    clocks: [1_700_000_000_000, 1_900_000_000_000].map((wallMs) => ({
      wallMs,
      offsetMs: 0,
      timeMs: 0,
    })),
    decisions: [],
    random: new Prng(1),
  });
  const idsOn = (storeId: number) =>
    steps.get(storeId)?.regions.map(({ regionId }) => (regionId < 2 ** 39 ? regionId : 'new'));
  expect([idsOn(1), idsOn(2)]).toEqual([['new'], [1, 'new']]);
  expect(steps.get(1)).toMatchObject({ frozen: [11], epoch: 1_700_000_000 - 1_577_836_800 });
});
