/**
 * Detects a replica whose Raft log lacks entries that it has acknowledged, as after the restore of an older disk image.
 *
 * The commit index in a heartbeat is never higher than the last index that this follower has acknowledged to this
 * leader. A heartbeat is therefore a record of what the follower must have. If the follower does not have it, it may
 * have forgotten votes too, and must never act under its peer id again. The store then destroys the replica, and the
 * leader replaces it (lost-replicas.ts).
 */

import { type Message, MSG_APP, MSG_HEARTBEAT } from '../../../raft/core/index.js';
import type { Peer } from '../peer.js';

interface Acknowledged {
  readonly term: number;
  readonly index: number;
}

type Follower = Pick<Peer, 'term' | 'log'>;

export class LostLogDetector {
  /** What the heartbeats have claimed of the followers whose logs could not confirm it yet. */
  readonly #unconfirmed = new WeakMap<Follower, Acknowledged>();

  /**
   * Inspects a message before the Raft core gets it. Returns what the peer has lost, or '' if the message shows no
   * loss. Removes the commit index from a heartbeat if the entries up to that index might not be the leader's.
   */
  inspect(peer: Follower, message: Message): string {
    if (message.term < peer.term) return '';
    if (message.type === MSG_HEARTBEAT) return this.#inspectHeartbeat(peer, message);
    return message.type === MSG_APP ? this.#inspectAppend(peer, message) : '';
  }

  #inspectHeartbeat(peer: Follower, message: Message): string {
    const { term, commit } = message;
    if (commit === 0) return '';
    const { log } = peer;
    const last = log.lastIndex();
    if (commit > last) return `it has acknowledged entry ${commit}, but its log ends at ${last}`;
    if (term > peer.term) return `it has answered in term ${term}, but is in term ${peer.term}`;
    // A log that ends in the leader's term is a prefix of the leader's log. Any other log may end with entries that the
    // leader replaced after the image was taken, so only an append, which compares terms, may commit them.
    if (commit > log.hardState.commit && log.term(last) < term) {
      this.#unconfirmed.set(peer, { term, index: commit });
      message.commit = 0;
    }
    return '';
  }

  #inspectAppend(peer: Follower, { term, index, logTerm }: Message): string {
    const claimed = this.#unconfirmed.get(peer);
    if (claimed?.term !== term || index > claimed.index) return '';
    const isIntact = index < peer.log.offset || peer.log.matches(index, logTerm);
    return isIntact ? '' : `it has acknowledged entry ${index}, but has another entry there`;
  }
}
