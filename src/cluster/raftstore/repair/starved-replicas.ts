/**
 * Brings back the replicas that have fallen behind for lack of disk space (fitness/disk-space.ts). Such a replica does
 * not see deletes, because they follow puts for which it has no room, and its leader sends it no Raft snapshot that
 * could fill the disk.
 *
 * The store therefore reads the sizes of the regions at their leaders. It asks for a snapshot if the snapshot fits on
 * the disk, and either frees space or is all that the replica needs to catch up.
 */

import type { RegionStatus } from '../../rpc/messages/status.js';
import type { Peer } from '../peer.js';
import type { RepairHost } from './repair-host.js';

/** A status lists all regions of a store, so it is read only once in this many rounds. */
const CHECK_ROUNDS = 3;
/** The sizes are estimates, and a transfer may fail, so a replica waits this many rounds before it asks again. */
const PAUSE_ROUNDS = 30;
/** A snapshot frees space if the region at the leader is down to this share of the local replica. */
const SHRUNK_SHARE = 7 / 8;

export class StarvedReplicas {
  readonly #host: RepairHost;
  /** The round of each replica's last request. */
  readonly #requestedIn = new WeakMap<Peer, number>();
  #round = 0;
  #checks = 0;
  #isChecking = false;

  constructor(host: RepairHost) {
    this.#host = host;
  }

  /** If disk space is scarce, compares the replicas with their leaders on one other store. The stores take turns. */
  round(): void {
    const { regions, call } = this.#host;
    if (++this.#round % CHECK_ROUNDS !== 0 || this.#isChecking) return;
    if (regions.space.spareBytes === Infinity) return;
    const followers = [...regions.peers.values()].filter((peer) => !peer.isLeader);
    const stores = new Set(followers.map((peer) => peer.storeOf(peer.leader)));
    stores.delete(0);
    const storeId = [...stores][this.#checks++ % stores.size];
    if (storeId === undefined) return;
    this.#isChecking = true;
    void call(storeId, { kind: 'status' }, 0).then((status) => {
      this.#isChecking = false;
      for (const region of status?.regions ?? []) if (region.role === 'leader') this.#check(region);
    });
  }

  #check(leader: RegionStatus): void {
    const { regions, requestSnapshot } = this.#host;
    const { space } = regions;
    const peer = regions.peers.get(leader.regionId);
    if (peer === undefined || peer.log.lastIndex() >= leader.committed) return;
    if (this.#round - (this.#requestedIn.get(peer) ?? -Infinity) < PAUSE_ROUNDS) return;
    const isUseful = space.isFull
      ? leader.bytes < SHRUNK_SHARE * space.bytesOf(peer.region)
      : peer.log.lastIndex() + 1 < leader.firstIndex;
    if (!isUseful || !space.takesSnapshot(peer.region, 0, leader.bytes)) return;
    this.#requestedIn.set(peer, this.#round);
    requestSnapshot(peer);
  }
}
