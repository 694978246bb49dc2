/**
 * Puts a whole copy of a region in the place of what its replica has here, which then begins anew. Replicas of regions that the copy has
 * taken in go with it, at the same moment: until then their rows are theirs, and behind it they are the copy's.
 */
import { ClosedError } from '../../base/errors.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type { RegionRow } from '../region/metadata.js';
import { rowPut } from '../lifecycle/first-rows.js';
import type { Peer } from '../peer.js';
import type { Regions } from '../regions.js';

export interface CopyInstallerHost {
  readonly db: ClusterDb;
  readonly regions: Regions;
  /** Does the store still write? */
  isRunning(): boolean;
  /** Resolves when nothing of it is on its way into the engine any more. */
  settled(peer: Peer): Promise<void>;
  /** Replicas have begun anew. */
  onEnd(): void;
}

export class CopyInstaller {
  readonly #host: CopyInstallerHost;
  /** Their rows are being replaced: they hear and say nothing. */
  readonly #replaced: Set<Peer>;

  constructor(host: CopyInstallerHost) {
    this.#host = host;
    this.#replaced = new Set();
  }

  replaces(peer: Peer): boolean {
    return this.#replaced.has(peer);
  }

  get isBusy(): boolean {
    return this.#replaced.size > 0;
  }

  /** False: it is not needed any more. @throws (rejects) as ClusterDb.installRows; then everything is as it was, and has missed answers */
  async install(peer: Peer, copied: RegionRow, paths: readonly string[]): Promise<boolean> {
    const { db, regions, isRunning, settled, onEnd } = this.#host;
    // It was removed meanwhile. Or entries have come: they were acknowledged, and must stay.
    if (regions.peers.get(peer.regionId) !== peer || peer.has(copied)) return false;
    regions.mustBeFree(copied);
    const row = { ...copied, peerId: peer.row.peerId, origin: copied.applied };
    this.#hold(peer);
    let taken: readonly Peer[] = [];
    let isInstalled = false;
    try {
      await settled(peer);
      // What was on its way may have taken in some of them.
      taken = regions.takenBy(copied);
      for (const one of taken) this.#hold(one);
      for (const one of taken) await settled(one);
      if (!isRunning()) throw new ClosedError('install a copy');
      const gone = taken.map((one) => rowPut({ ...one.row, state: 'gone', tie: tieTo(row, one) }));
      await db.installRows(row.start, row.end, paths, [rowPut(row), ...gone]);
      isInstalled = true;
      return true;
    } finally {
      this.#replaced.clear();
      if (isRunning()) {
        regions.restart(isInstalled ? row : peer.row);
        for (const one of taken) {
          if (isInstalled) regions.dissolve(one, true);
          else regions.restart(one.row);
        }
        onEnd();
      }
    }
  }

  #hold(peer: Peer): void {
    this.#replaced.add(peer);
    peer.isReplaced = true;
  }
}

/** Also of one that has not heard that it was to be taken in: so it is known for what it is. */
const tieTo = ({ regionId, rangeVersion }: RegionRow, { row }: Peer): RegionRow['tie'] =>
  row.tie ?? { regionId, version: rangeVersion, index: 0 };
