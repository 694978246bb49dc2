/**
 * Decides from the reports of stores whether a Raft snapshot advances. PD's operators and the commands that wait for a
 * new replica count their time limits from its last advance, so that a healthy copy may take any time.
 */

import { MIB } from '../../base/limits.js';
import type { SnapshotStatus } from './messages/status.js';

/**
 * A snapshot may start over this often, for example after an election. From then on it must get further than before.
 */
const RESTARTS_MAX = 3;

/**
 * The time that a region gets for work without a byte count, such as its installation. It is that of the lowest
 * `--snapshot-rate`.
 */
export const allowanceMsOf = (bytes: number): number => (bytes / MIB) * 1000;

/** Orders snapshots by how far they have come. A failed one is last. */
export const byProgress = (a: SnapshotStatus, b: SnapshotStatus): number =>
  Number(a.phase === 'failed') - Number(b.phase === 'failed') || b.sentBytes - a.sentBytes;

/** Finds the snapshot of a region for a store. After an election, the former and the new leader may both report one. */
export function findSnapshot(
  all: readonly SnapshotStatus[],
  regionId: number,
  toStore: number,
): SnapshotStatus | undefined {
  return all.filter((one) => one.regionId === regionId && one.toStore === toStore).sort(byProgress)[0];
}

/** Follows the snapshots of one region for one store. */
export class SnapshotWatch {
  #restarts = 0;
  #lastBytes = 0;
  /** The snapshot advances when it has sent more than this. */
  #markBytes = 0;

  /** True if the snapshot has started over so often that it will probably never complete. */
  get isLooping(): boolean {
    return this.#restarts > RESTARTS_MAX;
  }

  /**
   * True if `own` has advanced since the last call, or waits for a snapshot that does. `all` are the snapshots of the
   * cluster.
   */
  advances(own: SnapshotStatus, all: readonly SnapshotStatus[]): boolean {
    const { phase, sentBytes, problem } = own;
    if (sentBytes < this.#lastBytes && ++this.#restarts <= RESTARTS_MAX) this.#markBytes = 0;
    this.#lastBytes = sentBytes;
    if (phase === 'queued') return problem === '' && !this.isLooping && queueMoves(own, all);
    if (sentBytes <= this.#markBytes) return false;
    this.#markBytes = sentBytes;
    return true;
  }
}

/** True if the sender is at work on another snapshot, or a receiver that it waits for is. */
function queueMoves({ fromStore, toStore }: SnapshotStatus, all: readonly SnapshotStatus[]): boolean {
  const receivers = new Set([toStore]);
  for (const one of all) if (one.fromStore === fromStore) receivers.add(one.toStore);
  return all.some((one) => receivers.has(one.toStore) && (one.bytesPerSecond > 0 || one.phase === 'installing'));
}
