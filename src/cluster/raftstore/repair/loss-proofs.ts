/**
 * The evidence that a store needs before it drops unreadable rows whose replacement it does not install in the same
 * step.
 *
 * The proof for a region is a Raft snapshot that has arrived whole and passed verification after the file was
 * quarantined. The leader has read every row of the region from its own files to write it. A proof holds only while
 * that leader is still in the same term, and reports a healthy replica. It also counts for the regions that were merged
 * into the snapshot's, which have no leader any more.
 *
 * Two replicas therefore cannot drop a range on each other's word. Only leaders give proofs, so the two proofs would be
 * of different terms, and the replica that leads the later term can no longer use the earlier proof. The replica that
 * gave the latest proof keeps its files.
 */

import type { EncodedRange } from '../../../base/key-range.js';
import { rangesMeet } from '../../../engine/encoded-ranges.js';
import { encodedRangeOf } from '../../../engine/region/lost-ranges.js';
import type { QuarantinedFile, Salvager } from '../../../engine/region/salvager.js';
import { BAD_REPLICA } from '../fitness/handicaps.js';
import type { Peer } from '../peer.js';
import type { RegionMeta } from '../region/metadata.js';
import type { Regions } from '../regions.js';
import type { SnapshotOrigin } from '../snapshot/install.js';

interface Proof extends SnapshotOrigin {
  /** The region of the snapshot. */
  readonly regionId: number;
  readonly epochVersion: number;
  /** The files that kept the snapshot from being installed. */
  readonly blockers: readonly QuarantinedFile[];
}

export class LossProofs {
  readonly #regions: Regions;
  readonly #salvager: Salvager;
  /** The proofs for each file, by region id. They end with the file's quarantine. */
  readonly #proofs = new WeakMap<QuarantinedFile, Map<number, Proof>>();

  constructor(regions: Regions, salvager: Salvager) {
    this.#regions = regions;
    this.#salvager = salvager;
  }

  /**
   * Records a verified snapshot from a leader. `blockers` are the files that have prevented its installation, if any.
   */
  add(
    { regionId, epochVersion, merged }: RegionMeta,
    { store, term }: SnapshotOrigin,
    blockers: readonly QuarantinedFile[],
  ): void {
    const proof = { regionId, store, term, epochVersion, blockers };
    for (const file of this.#salvager.files.values()) {
      const proofs = this.#proofs.get(file) ?? new Map<number, Proof>();
      for (const source of merged) proofs.set(source.regionId, proof);
      this.#proofs.set(file, proofs.set(regionId, proof));
    }
  }

  /**
   * True if every local replica with keys in `ranges` has a proof for this file. Keys that belong to no replica need
   * none.
   */
  cover(file: QuarantinedFile, ranges: readonly EncodedRange[]): boolean {
    for (const peer of this.#regions.peers.values()) {
      if (peer.region.state !== 'live' || this.#proofOf(file, peer) !== undefined) continue;
      const own = encodedRangeOf(peer.region);
      if (ranges.some((range) => rangesMeet(range, own))) return false;
    }
    return true;
  }

  /**
   * The ids of the regions that have their proof, and whose next snapshot would be deferred again because other regions
   * lack theirs.
   */
  waitingRegions(): ReadonlySet<number> {
    const waiting = new Set<number>();
    for (const file of this.#salvager.files.values()) {
      if (this.cover(file, file.unreadable)) continue;
      for (const peer of this.#regions.peers.values()) {
        if (this.#proofOf(file, peer)?.blockers.includes(file) === true) waiting.add(peer.regionId);
      }
    }
    return waiting;
  }

  #proofOf(file: QuarantinedFile, peer: Peer): Proof | undefined {
    const proof = this.#proofs.get(file)?.get(peer.regionId);
    if (proof === undefined) return undefined;
    const term = this.#regions.peers.get(proof.regionId)?.term;
    // A replica that has missed a split can only get a snapshot of a later epoch, whose installation gives up the other
    // keys anyway.
    if (proof.term !== term || proof.epochVersion < peer.region.epochVersion) return undefined;
    const handicap = this.#regions.fitness.handicapOf(proof.store, proof.regionId);
    return handicap !== undefined && (handicap & BAD_REPLICA) === 0 ? proof : undefined;
  }
}
