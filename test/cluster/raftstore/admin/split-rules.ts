/**
 * The rules that keep a region intact after a split, the removal of a replica, or a snapshot. They are tested like
 * those in merge-rules.ts. Breaking these rules has lost data in other systems: cockroach#2944, #7600, #16749,
 * tikv#866, #1262, #7475, #19870.
 */

import { Joiner } from '../../../../src/cluster/raftstore/lifecycle/join.js';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import { Regions } from '../../../../src/cluster/raftstore/regions.js';
import type { PeerMessage } from '../../../../src/cluster/rpc/messages/peer.js';
import { patch, type Undo, wrapMethod } from '../../../support/patch.js';
import { utf8 } from '../../../support/utf8.js';
import { IDS } from '../store-group.js';
import { type TwoRegions } from '../two-regions.js';
import type { Rule } from '../txn/transaction-rules.js';
import { ignoreOverlaps } from './merge-rules.js';

/** The id of a region that is split off. */
const UPPER = 9;

/** Makes a split create every replica that it names, even one that is no longer waiting. */
const createEverySplitReplica = (): Undo =>
  wrapMethod(Regions.prototype, 'waitingPeer', function (original, regionId) {
    return named.get(`${this.store.storeId} ${regionId}`) ?? original.call(this, regionId);
  });
/** The peer id that a split names for the store under test, by store and region. */
const named = new Map<string, number>();

/** Creates an uninitialized peer for any peer id that a message names. */
const createPeerForAnyMessage = (): Undo =>
  wrapMethod(Joiner.prototype, 'createUninitializedPeer', function (original, regionId) {
    const replica = this.waiting().find((one) => one.regionId === regionId);
    return original.call(this, regionId, replica?.peerId ?? 0);
  });

/** Keeps only the newest version of each row, regardless of the region's safe point. */
const keepNothing = (): Undo => patch(Regions.prototype, 'gcSafePointOf', () => () => Number.MAX_SAFE_INTEGER);

interface Late {
  readonly storeId: number;
  /** The peer id of the store's replica of the new region. */
  readonly peerId: number;
}

/**
 * Splits the first region at "d" while one store is cut off. `before` runs after the new peers exist and before the
 * split is proposed.
 */
async function splitWithout(
  two: TwoRegions,
  before: (late: Late) => Promise<void> = () => Promise.resolve(),
): Promise<Late> {
  const storeId = IDS.find((id) => id !== two.group.leader(1)?.store.options.storeId) ?? 1;
  const peers = [];
  for (const id of IDS) peers.push({ storeId: id, peerId: await two.join(id, UPPER) });
  const late = { storeId, peerId: peers.find((one) => one.storeId === storeId)?.peerId ?? 0 };
  await before(late);
  const own = two.peerOn(storeId, 1)?.region.peerId;
  two.group.isLost = (note) => note.kind === 'raft' && note.envelope.regionId === 1 && note.envelope.message.to === own;
  await two.group.do({ kind: 'split', key: utf8('d'), regionId: UPPER, peers }, undefined, 1);
  two.regionOf = (key) => (key < 'd' ? 1 : key < 'm' ? UPPER : 2);
  return late;
}

/** Overwrites rows until a lagging replica needs a snapshot. */
async function writeMuch(two: TwoRegions, key: string): Promise<void> {
  for (let i = 0; i < 30; i++) await two.write(`${key}${i}`, 'later'.padEnd(300, '.'));
}

export const SPLIT_RULES: readonly Rule[] = [
  {
    story: 'a split does not create a replica that its store has already destroyed',
    run: async (two) => {
      const { group } = two;
      await two.write('f', '1');
      const late = await splitWithout(two, async ({ storeId, peerId }) => {
        named.set(`${storeId} ${UPPER}`, peerId);
        const opened = group.stores.get(storeId) as OpenedStore;
        let isForgotten = false;
        // Forgetting the replica also discards any vote that it has cast.
        void group.ask(opened, { kind: 'forget', peerId }, undefined, 2000, 0, UPPER).then(() => (isForgotten = true));
        await group.until(() => isForgotten);
      });
      group.isLost = () => false;
      await group.until(() => two.peerOn(late.storeId, 1)?.region.epochVersion === 2);
      const hasIt = two.peerOn(late.storeId, UPPER) !== undefined;
      return [String(hasIt), await two.read('f')];
    },
    expected: ['false', '1'],
    switchOff: createEverySplitReplica,
  },
  {
    story: 'a snapshot of the new region waits until the parent replica has applied the split',
    run: async (two) => {
      const { group } = two;
      await two.write('f', '1');
      const { storeId } = await splitWithout(two);
      await writeMuch(two, 'e');
      let isDouble = false;
      for (let i = 0; i < 50; i++) {
        await group.pass(100);
        const isWhole = two.peerOn(storeId, 1)?.region.epochVersion === 1;
        isDouble ||= isWhole && two.peerOn(storeId, UPPER) !== undefined;
      }
      group.isLost = () => false;
      await group.until(() => two.peerOn(storeId, UPPER) !== undefined);
      return [String(isDouble), await two.read('f')];
    },
    expected: ['false', '1'],
    switchOff: ignoreOverlaps,
  },
  {
    story: 'a late message does not bring a removed replica back',
    run: async (two) => {
      const { group } = two;
      const leader = await two.leaderOf(1);
      const storeId = IDS.find((id) => id !== leader) ?? 1;
      const old = two.peerOn(storeId, 1)?.region.peerId;
      const notes: PeerMessage[] = [];
      group.isLost = (note) => {
        if (note.kind === 'raft' && note.envelope.message.to === old) notes.push(note);
        return false;
      };
      await two.write('a', '1');
      const change = { kind: 'members', isAdded: false, storeId, peerId: 0, address: '' } as const;
      await group.do(change, undefined, 1);
      await group.until(() => two.peerOn(storeId, 1) === undefined);
      await group.pass(1_000);
      group.stores.get(storeId)?.store.receive(leader, notes);
      const there = [...(group.stores.get(storeId)?.store.peers ?? [])];
      return [String(there.some(({ regionId }) => regionId === 1))];
    },
    expected: ['false'],
    switchOff: createPeerForAnyMessage,
  },
  {
    story: 'versions from a snapshot stay as long as a client may read them',
    run: async (two) => {
      const { group } = two;
      const leader = await two.leaderOf(1);
      const storeId = IDS.find((id) => id !== leader) ?? 1;
      group.cutOff.add(storeId);
      await two.write('a', '1');
      const readTs = await two.timestamp();
      await two.write('a', '2');
      await writeMuch(two, 'b');
      group.cutOff.clear();
      await group.until(() => (two.peerOn(storeId, 1)?.region.applied ?? 0) > 30);
      await two.lead(1, storeId);
      await two.compactAll();
      return [await two.read('a', readTs), await two.read('a')];
    },
    expected: ['1', '2'],
    switchOff: keepNothing,
  },
];
