/** The decisions of one store about a split or a merge, for each state in which its replicas can be. */

import { describe, expect, it, vi } from 'vitest';
import { Merges, type MergesHost } from '../../../../src/cluster/raftstore/admin/merge.js';
import { parentOfJoin, proposeSplit } from '../../../../src/cluster/raftstore/admin/split.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import type { RegionEntry } from '../../../../src/cluster/raftstore/region/entry.js';
import type { RegionMeta } from '../../../../src/cluster/raftstore/region/metadata.js';
import type { MergeMessage } from '../../../../src/cluster/rpc/messages/peer.js';
import { SimClock } from '../../../../src/tools/sim/env/sim-clock.js';
import { utf8 } from '../../../support/utf8.js';
import { metaOf } from '../region-meta.js';

const LAST_VERSION = 120;

/** Store 1, which leads all these regions. It records what they propose, and applies nothing. */
function storeWith(replicas: readonly RegionMeta[], waiting: readonly RegionMeta[] = []) {
  const entries: Partial<RegionEntry>[] = [];
  const proposed: string[] = [];
  const sent: string[] = [];
  const peerOf = (region: RegionMeta) => {
    const proposeRangeChange = (entry: Partial<RegionEntry>): void => {
      entries.push(entry);
      proposed.push(`${entry.merge?.kind ?? 'split'} in ${region.regionId}`);
    };
    const adminProposer = { isBlocked: false, lastVersion: LAST_VERSION, proposeRangeChange };
    const node = { status: () => ({ leadTransferee: 0 }) };
    return {
      region,
      regionId: region.regionId,
      isLeader: true,
      node,
      requests: { adminProposer },
      setMergeStalled: vi.fn(),
    };
  };
  const peers = new Map(replicas.map((region) => [region.regionId, peerOf(region) as unknown as Peer]));
  const [clock, destroyMerged, forget] = [new SimClock(), vi.fn(), vi.fn(() => Promise.resolve())];
  const send = (to: number, { payload }: { payload: MergeMessage }): void => {
    if (to === 2) sent.push(payload.state);
  };
  const host = {
    clock,
    regions: {
      peers,
      store: { storeId: 1 },
      timestamps: {},
      isFrozen: () => false,
      waitingPeer: () => 91,
    },
    joiner: { waiting: () => waiting, forget },
    destroyer: { destroyMerged },
    book: { others: [2, 3], isConnected: () => true },
    transport: { send },
  } as unknown as MergesHost;
  return {
    merges: new Merges(host),
    regions: host.regions,
    clock,
    entries,
    proposed,
    sent,
    destroyMerged,
    forget,
  };
}

describe('a split', () => {
  function split(key: string, fields: Partial<RegionMeta> = {}, peerIds = [91, 92, 93]) {
    const { regions, entries } = storeWith([metaOf(1, 'c', 'm', fields)]);
    const peers = peerIds.map((peerId, i) => ({ storeId: i + 1, peerId }));
    const refusal = proposeSplit(regions, regions.peers.get(1)!, {
      kind: 'split',
      key: utf8(key),
      regionId: 9,
      peers,
    });
    return refusal?.failure?.code ?? entries[0]?.closed;
  }

  it('closes a version above every snapshot of the parent, and leaves keys in both regions', () => {
    const closed = LAST_VERSION + 1;
    expect(['c', 'c\0', 'l', 'm'].map((key) => split(key))).toEqual(['NOKV_EPOCH', closed, closed, 'NOKV_EPOCH']);
  });

  it('needs a distinct uninitialized replica on every store, and no other change in progress', () => {
    for (const peerIds of [
      [91, 92],
      [90, 92, 93],
      [91, 92, 92],
      [91, 92, 0],
    ]) {
      expect(split('g', {}, peerIds)).toBe('NOKV_INVALID');
    }
    expect(split('g', { dependsOn: { regionId: 2, version: 4, index: 21 } })).toBe('NOKV_BUSY');
    expect(split('g', { leaving: new Map([[13, 13]]) })).toBe('NOKV_BUSY');
  });

  it('gets no new replica once the parent has passed its epoch version', () => {
    const { regions } = storeWith([metaOf(1, '', 'm', { origin: 15 })]);
    const join = (rangeVersion: number) =>
      parentOfJoin(regions, { kind: 'join', clusterId: '', from: { regionId: 1, rangeVersion } });
    expect(join(4)).toEqual({ regionId: 1, version: 4, index: 15 });
    expect(() => join(3)).toThrow('has changed');
  });

  it.each([
    ['has the same epoch version', { epochVersion: 4 }, 0],
    ['has a later epoch version', { epochVersion: 5 }, 1],
    ['has come from a snapshot since', { epochVersion: 5, origin: 30 }, 0],
  ])('loses its uninitialized replica only on proof: the parent %s', (_, fields, count) => {
    const pending = metaOf(9, '', '', {
      state: 'waiting',
      dependsOn: { regionId: 1, version: 4, index: 1 },
    });
    const { merges, clock, forget } = storeWith([metaOf(1, '', 'm', fields)], [pending]);
    merges.tick();
    expect(forget).toHaveBeenCalledTimes(count);
    forget.mockClear();
    clock.advance(3_600_000);
    merges.tick();
    expect(forget).toHaveBeenCalledTimes(count);
  });
});

describe('a prepared merge', () => {
  const SOURCE = metaOf(2, 'm', '', {
    epochVersion: 5,
    dependsOn: { regionId: 1, version: 4, index: 21 },
  });
  const targetWith = (fields: Partial<RegionMeta> = {}): RegionMeta => metaOf(1, '', 'm', fields);
  const message = (state: MergeMessage['state'], fields: Partial<MergeMessage> = {}): MergeMessage => ({
    regionId: 2,
    into: 1,
    version: 4,
    index: 21,
    state,
    ...fields,
  });

  it.each([
    ['is missing', [], ['waiting'], []],
    ['lags', [targetWith({ epochVersion: 3 })], ['waiting'], []],
    ['has the recorded epoch version', [targetWith()], ['ready'], []],
    ['has passed that version', [targetWith({ epochVersion: 5 })], [], ['rollback in 2']],
  ])('is reported or rolled back by a store whose target %s', (_, targets, states, steps) => {
    const { merges, sent, proposed } = storeWith([SOURCE, ...targets]);
    merges.tick();
    expect([sent, proposed]).toEqual([states, steps]);
  });

  it('is rolled back in the target, not in the source, when it takes too long', () => {
    const { merges, clock, sent, proposed } = storeWith([SOURCE, targetWith()]);
    for (const ms of [0, 3000, 1]) {
      clock.advance(ms);
      merges.tick();
    }
    expect([sent, proposed]).toEqual([['ready', 'ready', 'over'], ['rollback in 1']]);
  });

  it('commits only when every store is ready for this attempt', () => {
    const { merges, proposed } = storeWith([SOURCE, targetWith()]);
    for (const storeId of [1, 2, 2]) merges.receive(storeId, message('ready'));
    for (const other of [
      message('waiting'),
      message('ready', { index: 15 }),
      message('ready', { version: 3 }),
      message('over', { version: 5 }),
    ]) {
      merges.receive(3, other);
    }
    expect(proposed).toEqual([]);
    merges.receive(3, message('ready'));
    expect(proposed).toEqual(['commit in 1']);
  });

  it('is not decided by a target that is itself a merge source', () => {
    const { merges, proposed } = storeWith([SOURCE, targetWith({ dependsOn: { regionId: 7, version: 4, index: 21 } })]);
    for (const storeId of [1, 2, 3]) merges.receive(storeId, message('ready'));
    merges.receive(2, message('over'));
    expect(proposed).toEqual([]);
  });

  it('ignores the rollback of another attempt', () => {
    const { merges, proposed } = storeWith([SOURCE]);
    for (const fields of [{ into: 7 }, { version: 3 }, { index: 15 }]) merges.receive(2, message('free', fields));
    expect(proposed).toEqual([]);
    merges.receive(2, message('free'));
    expect(proposed).toEqual(['rollback in 2']);
  });

  it('keeps its source after the commit for as long as the local target needs the rows', () => {
    const destroyed = [[targetWith()], []].map((targets) => {
      const { merges, destroyMerged } = storeWith([SOURCE, ...targets]);
      merges.receive(2, message('taken'));
      return destroyMerged.mock.calls.length;
    });
    expect(destroyed).toEqual([0, 1]);
  });
});
