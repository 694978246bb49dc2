/** The batches that the applier writes for committed entries. */

import { describe, expect, it, vi } from 'vitest';
import { Applier, type ApplierHost } from '../../../src/cluster/raftstore/applier.js';
import { deletion } from '../../../src/cluster/raftstore/mvcc/write-evaluator.js';
import type { Peer } from '../../../src/cluster/raftstore/peer.js';
import { encodeRegionEntry, type RegionEntry } from '../../../src/cluster/raftstore/region/entry.js';
import type { RegionMeta } from '../../../src/cluster/raftstore/region/metadata.js';
import type { BatchOperation } from '../../../src/engine/batch.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { Entry, ENTRY_NORMAL, type Message } from '../../../src/raft/core/index.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { utf8 } from '../../support/utf8.js';
import { metaOf } from './region-meta.js';

const REGION = metaOf(1, '', 'm');
const SOURCE = metaOf(2, 'm', '', { dependsOn: { regionId: 1, version: 4, index: 21 } });
const SPLIT = {
  key: utf8('g'),
  regionId: 9,
  peers: new Map([1, 2, 3].map((storeId) => [storeId, 90 + storeId])),
};
const writeAt = (version: number) => ({
  version,
  operations: [deletion(FAMILY_DEFAULT, utf8('a'), version)],
});

/**
 * Applies entries of REGION in one batch, on a store that may also have the replica `source` and the uninitialized peer
 * `waitingPeer`.
 */
async function apply(
  changes: readonly Partial<RegionEntry>[],
  { source, waitingPeer = 91 }: { source?: RegionMeta; waitingPeer?: number } = {},
) {
  const { clock, log } = createSimEnv(1);
  const batch = {
    region: REGION,
    versions: [] as number[],
    durability: '',
    created: [] as RegionMeta[],
    merged: 0,
  };
  const commit = async (operations: readonly BatchOperation[], durability: string): Promise<void> => {
    await clock.nextTurn();
    // Nothing may become visible before the batch is written.
    expect([batch.region, batch.created, batch.merged]).toEqual([REGION, [], 0]);
    batch.versions = operations.filter(({ family }) => family === FAMILY_DEFAULT).map(({ version }) => version);
    batch.durability = durability;
  };
  const sourcePeer = source && { region: source };
  const host = {
    ...{ clock, log, db: { db: { commit } }, onApplied: vi.fn(), onFailure: vi.fn() },
    position: () => ({ fileNumber: 1, bytes: 0, chain: 0 }),
    waitingPeer: () => waitingPeer,
    peerOf: () => sourcePeer,
    onSplit: (region: RegionMeta) => batch.created.push(region),
    onMerged: () => batch.merged++,
  };
  const peer = {
    regionId: 1,
    region: REGION,
    onApplied: (_: unknown, region: RegionMeta) => (batch.region = region),
  };
  const head = {
    epochVersion: 4,
    version: 1,
    timeMs: 1,
    safePoint: 0,
    keepFrom: 0,
    commands: [],
    operations: [],
  };
  const entries = changes.map(
    (change, i) => new Entry(ENTRY_NORMAL, 2, REGION.applied + 1 + i, encodeRegionEntry({ ...head, ...change })),
  );
  const applier = new Applier(host as unknown as ApplierHost);
  applier.add(peer as unknown as Peer, { entries } as unknown as Message, false);
  applier.flush();
  while (!applier.isIdle) await clock.nextTurn();
  expect(host.onFailure.mock.calls).toEqual([]);
  return batch;
}

describe('the applier', () => {
  it('only ever raises the version, the time, the safe point and the first kept index', async () => {
    const raising = {
      ...writeAt(300),
      timeMs: 2000,
      safePoint: 60,
      keepFrom: 9,
      refused: { from: 70, to: 0 },
    };
    const { region, versions, durability } = await apply([raising, writeAt(200)]);
    expect(region).toMatchObject({
      applied: 22,
      maxVersion: 300,
      nowMs: 2000,
      safePoint: 60,
      keepFrom: 9,
      refused: raising.refused,
    });
    expect([versions, durability]).toEqual([[300, 200], 'os']);
  });

  it('syncs a split, gives the new region the writes before it, and skips the later entries of the old epoch', async () => {
    const { region, versions, durability, created } = await apply([
      { ...writeAt(300), safePoint: 60 },
      { split: SPLIT, closed: 301 },
      writeAt(400),
    ]);
    expect(region).toMatchObject({ applied: 23, epochVersion: 5, maxVersion: 301 });
    expect(created).toMatchObject([{ maxVersion: 300, safePoint: 60, parents: [{ regionId: 1, version: 300 }] }]);
    expect([versions, durability]).toEqual([[300], 'disk']);
  });

  it.each([0, 95])('does not start the new region of a split if the peer %i waits instead', async (waitingPeer) => {
    expect((await apply([{ split: SPLIT }], { waitingPeer })).created).toEqual([]);
  });

  const COMMIT = {
    merge: {
      kind: 'commit',
      confVersion: 1,
      source: { ...SOURCE, maxVersion: 300, safePoint: 60, nowMs: 2000 },
    },
  } as const;

  it("syncs a merge, and takes over the source's bounds", async () => {
    const { region, durability, merged } = await apply([COMMIT], { source: SOURCE });
    expect(region).toMatchObject({ end: undefined, maxVersion: 300, safePoint: 60, nowMs: 2000 });
    expect([durability, merged]).toEqual(['disk', 1]);
  });

  it.each([
    ['no source', {}],
    ['a source that is not prepared', { source: metaOf(2, 'm', '') }],
    ['a source from an earlier attempt', { source: { ...SOURCE, dependsOn: { regionId: 1, version: 3, index: 15 } } }],
  ])('gives up the target of a merge on a store that has %s', async (_, store) => {
    expect(await apply([COMMIT], store)).toMatchObject({ region: { state: 'gone' }, merged: 0 });
  });
});
