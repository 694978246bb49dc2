/**
 * The two rules by which a single follower, the witness, confirms a leader in place of a ReadIndex request. The witness
 * reports its term after a caller has begun, and the leader is still in that term. If the two form a quorum, no later
 * leader had been elected when the caller began. This needs no clock.
 *
 * PD's timestamps (pd/link/witness.ts) and the reads of a store's gateway (read-queue.ts) are confirmed in this way.
 */

import { hasFeature } from '../../../base/features.js';
import type { Witness } from '../../rpc/messages/kv.js';
import type { Peer } from '../peer.js';
import type { Regions } from '../regions.js';

/** A leader and one witness are a majority of at most this many voters. */
export const WITNESSED_VOTERS_MAX = 3;

/**
 * Returns a peer's report, or undefined if the peer cannot be a witness. A peer adopts a new term before it sends any
 * vote in it, so the report proves that this peer has not helped to elect a later leader. A peer that has not heard
 * from a leader since its start reports nothing, because its disk may have been set back.
 */
export function witnessReportOf(peer: Peer | undefined): Witness | undefined {
  const isIntact = peer?.problem === '' && peer.corruption === '' && peer.region.state === 'live';
  if (!isIntact || peer.isLeader || peer.leader === 0) return undefined;
  const { confState, peerId } = peer.region;
  return confState.voters.includes(peerId) ? { term: peer.term, peerId } : undefined;
}

/**
 * True if a peer leads in the term of a witness, and forms a quorum with that witness. A joint configuration needs two
 * quorums, so it never qualifies.
 */
export function formsQuorum(leader: Pick<Peer, 'leadsWithWholeLog' | 'term' | 'region'>, witness: Witness): boolean {
  if (!leader.leadsWithWholeLog || leader.term !== witness.term) return false;
  const { confState, peerId } = leader.region;
  const { voters, votersOutgoing } = confState;
  if (votersOutgoing.length > 0 || voters.length > WITNESSED_VOTERS_MAX) return false;
  return witness.peerId !== peerId && voters.includes(peerId) && voters.includes(witness.peerId);
}

/** Returns the report with which a client in the process of a store accompanies its reads of a region. */
export function localWitnessOf(regions: Regions, regionId: number): Witness | undefined {
  if (!hasFeature('cluster', regions.cluster.record.version, 'readWitness')) return undefined;
  const peer = regions.peers.get(regionId);
  return peer === undefined || regions.isFrozen(peer) ? undefined : witnessReportOf(peer);
}
