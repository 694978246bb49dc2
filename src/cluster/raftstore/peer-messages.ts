/**
 * Passes each message from another store to the component that handles it. A Raft message reaches its peer only if it
 * comes from a known replica of the region, and if the store can act on it now. Raft repeats the messages that are
 * dropped here.
 */

import { MSG_APP, MSG_HEARTBEAT, MSG_SNAP, MSG_TIMEOUT_NOW } from '../../raft/core/index.js';
import type { PeerMessage, RaftEnvelope } from '../rpc/messages/peer.js';
import type { StoreComponents } from './store-components.js';

/** Message types that only a leader sends, and only to peers that it counts as part of its group. */
const LEADER_MESSAGES: readonly number[] = [MSG_APP, MSG_HEARTBEAT, MSG_SNAP];

export function receivePeerMessage(store: StoreComponents, fromStore: number, message: PeerMessage): void {
  switch (message.kind) {
    case 'raft':
      step(store, fromStore, message.envelope);
      return;
    case 'first-start':
      store.bootstrap.receive(message.payload);
      return;
    case 'pull':
      store.sender.pull(fromStore, message.payload);
      return;
    case 'snapshot-chunk':
      store.receiver.receiveChunk(fromStore, message.payload);
      return;
    case 'removal':
      store.destroyer.receive(fromStore, message.payload);
      return;
    case 'repair':
      store.repair.receive(fromStore, message.payload);
      return;
    case 'hibernate':
      store.hibernation.receive(fromStore, message.payload, store.regions.peers.get(message.payload.regionId));
      return;
    case 'identity': // The node's IdentitySearch has handled it.
      return;
    case 'fitness':
      store.regions.fitness.receive(fromStore, message.payload);
      return;
    case 'clock':
      store.clocks.receive(fromStore, message.payload);
      return;
    case 'merge':
      store.merges.receive(fromStore, message.payload);
  }
}

function step(store: StoreComponents, fromStore: number, { regionId, confVersion, message }: RaftEnvelope): void {
  const peer = store.regions.peers.get(regionId) ?? store.joiner.createUninitializedPeer(regionId, message.to);
  // Drop messages to an earlier replica on this store. Messages from a removed peer fail the check of the sender below.
  if (peer?.region.peerId !== message.to) return;
  // The sender may have joined through a configuration change that this replica has not applied yet.
  if (confVersion > peer.region.confVersion) peer.rememberPeerStore(message.from, fromStore);
  if (peer.storeOf(message.from) !== fromStore) return;
  if (LEADER_MESSAGES.includes(message.type)) peer.recordLeaderContact();
  if (store.loop.isPaused(peer)) return;
  if (message.type === MSG_SNAP) {
    if (!peer.isLeader) store.receiver.receiveOffer(fromStore, peer, message);
    return;
  }
  const loss = store.lostLog.inspect(peer, message);
  if (loss !== '') {
    store.destroyer.destroyLost(peer, loss);
    return;
  }
  if (message.entries.length > 0 && (store.stall.isLogFailing || !store.regions.space.takesEntries(peer.region))) {
    return;
  }
  if (message.type === MSG_TIMEOUT_NOW && store.stall.preventsElections) return;
  store.loop.markDue(peer);
  store.activity.receive(peer, message);
  peer.step(message);
}
