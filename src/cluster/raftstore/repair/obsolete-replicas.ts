/**
 * Destroys a replica whose region no longer exists, when no store remembers the region. The metadata of a region names
 * only its last merge sources (MERGED_MAX), so the removal query of lifecycle/destroy.ts can stay unanswered for ever.
 * The replica would then hold back garbage collection, and block every snapshot that overlaps it.
 *
 * The proof needs no history. A split leaves the first key with the region, and a merge commits only when all replicas
 * of both regions are ready for it. So a replica that is still a peer always knows the first key of its region. If
 * another region has that key at a later epoch version, the replica no longer belongs to any region.
 */

import { containsKey, FIRST_KEY } from '../../../base/key-range.js';
import type { NodeStatus, RegionStatus } from '../../rpc/messages/status.js';
import type { Peer } from '../peer.js';
import type { RepairHost } from './repair-host.js';

/** The removal query is cheaper, so it gets this many election timeouts to settle the matter first. */
const SILENT_ELECTIONS = 6;

export class ObsoleteReplicas {
  readonly #host: RepairHost;
  #checks = 0;
  #isChecking = false;

  constructor(host: RepairHost) {
    this.#host = host;
  }

  /**
   * If a replica has had no leader for a long time, compares it with the regions of one other store. The stores take
   * turns.
   */
  round(): void {
    if (this.#isChecking || this.#leaderless().length === 0) return;
    this.#isChecking = true;
    void this.#nextStatus().then((status) => {
      this.#isChecking = false;
      for (const peer of this.#leaderless()) {
        const isProof = (other: RegionStatus): boolean => this.#supersedes(other, peer);
        if (status?.regions.some(isProof) === true) this.#host.destroyer.destroyMerged(peer, false);
      }
    });
  }

  #leaderless(): readonly Peer[] {
    const { regions, times } = this.#host;
    const ticks = SILENT_ELECTIONS * times.electionTicks;
    return [...regions.peers.values()].filter(
      (peer) => peer.region.state === 'live' && peer.ticksWithoutLeader > ticks,
    );
  }

  /** The keys may have moved to a store that only PD knows. */
  async #nextStatus(): Promise<NodeStatus | undefined> {
    const { regions, book, call } = this.#host;
    const asking = regions.timestamps?.stores({ kind: 'stores', step: 'look', storeId: 0 });
    const listed = (await asking?.catch(() => undefined))?.stores ?? [];
    const addresses = new Map(listed.map(({ storeId, address }) => [storeId, address]));
    for (const id of book.others) addresses.set(id, book.addressOf(id));
    addresses.delete(regions.store.storeId);
    const next = [...addresses][this.#checks++ % addresses.size];
    return next && call(next[0], { kind: 'status' }, 0, next[1]);
  }

  #supersedes(other: RegionStatus, { region }: Peer): boolean {
    if (other.regionId === region.regionId || other.rangeVersion <= region.epochVersion) return false;
    if (!containsKey(other, region.start ?? FIRST_KEY)) return false;
    const { peers } = this.#host.regions;
    // A prepared merge source must keep its data until the local target has applied the merge.
    if (peers.get(region.dependsOn?.regionId ?? 0)?.region.state === 'live') return false;
    // A target that has yet to apply a merge may have taken over the first key of its source.
    return [...peers.values()].every(
      ({ region: { dependsOn, start } }) =>
        dependsOn?.regionId !== region.regionId || containsKey(other, start ?? FIRST_KEY),
    );
  }
}
