/**
 * The snapshot of a large read on a cluster. It is the snapshot of the batch in which the command has run, so it has
 * the command's place among the others of its client. The stores keep old versions for the history window anyway, so
 * there is nothing to release.
 */

import { NokvError } from '../../../base/errors.js';
import type { ReadSnapshot } from '../../../cluster/rpc/messages/kv.js';
import type { Snapshot, View } from '../../backend.js';
import type { BatchHost } from './batch-host.js';
import { Changes } from './changes.js';
import { ClusterView } from './cluster-view.js';
import { needsNewSnapshot } from './shared-snapshots.js';
import { MISSING, SnapshotReads, Wants } from './snapshot-reads.js';

export class ClusterBackendSnapshot implements Snapshot {
  readonly #host: BatchHost;
  /** The rows of the current step. */
  readonly #reads: SnapshotReads;
  readonly #wants = new Wants();
  readonly #view: ClusterView;

  constructor(host: BatchHost, at: ReadSnapshot, nowMs: number) {
    const reads = new SnapshotReads(nowMs);
    reads.begin(at, nowMs);
    reads.hasAnswer = true;
    this.#host = host;
    this.#reads = reads;
    this.#view = new ClusterView({
      ...{ reads, wants: this.#wants, before: new Changes(), cursors: host.cursors },
      ...{ random: () => 0, guesses: 0 },
    });
  }

  open(): Promise<View> {
    return Promise.resolve(this.#view);
  }

  async fetchMissing(error: unknown): Promise<void> {
    if (error !== MISSING) throw error;
    const { reader, readLimits } = this.#host;
    if (this.#reads.bytes > readLimits.bytes) throw readLimits.error;
    try {
      await reader.fetch(this.#wants, this.#reads, 1);
    } catch (cause) {
      throw needsNewSnapshot(cause) ? snapshotLost(cause) : cause;
    }
    this.#wants.keys.clear();
  }

  endStep(): void {
    this.#reads.rows.clear();
    this.#reads.bytes = 0;
    this.#wants.keys.clear();
    this.#view.wanted.length = 0;
    this.#view.dependencies.rows.clear();
  }
}

/** The read cannot start again at a newer snapshot, because later commands of its client may have run. */
function snapshotLost(cause: unknown): NokvError {
  return new NokvError('NOKV_CONFLICT', 'Cannot read: a region no longer serves the snapshot', {
    retryable: true,
    hint: 'Try again',
    cause,
  });
}
