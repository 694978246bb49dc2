/**
 * Snapshots: a sequence number (and a time, for expiry) that reads can be pinned to. As long as one is
 * open, flush and compaction keep every version it sees.
 */

import { ClosedError, rangeError, typeError } from '../../base/errors.js';
import type { ReadState } from './read-view.js';

/**
 * A consistent view of the database at one point in time. Close it, because an open snapshot keeps old versions on
 * disk.
 */
export interface Snapshot {
  /** The snapshot sees the writes up to this sequence number. */
  readonly seq: number;
  /** The wall-clock time, in milliseconds, at which reads with this snapshot evaluate expiry. */
  readonly createdMs: number;
  /** True until the snapshot or its database is closed. */
  readonly isOpen: boolean;
  /**
   * In a read-only database, the memtables and tables at the time of the snapshot. The writing process does not keep
   * old versions for this snapshot, so the snapshot pins the files itself. Undefined in a writable database, where
   * reads use the current state. @internal
   */
  readonly state: ReadState | undefined;
  /** Releases the versions that only this snapshot sees. It may be called repeatedly. */
  close(): void;
  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void;
}

class OpenSnapshot implements Snapshot {
  readonly seq: number;
  readonly createdMs: number;
  readonly state: ReadState | undefined;
  #registry: SnapshotRegistry | undefined;

  /** Made by `Db.snapshot()`. Retains `state`. */
  constructor(seq: number, createdMs: number, registry: SnapshotRegistry, state: ReadState | undefined) {
    this.seq = seq;
    this.createdMs = createdMs;
    this.state = state;
    this.#registry = registry;
    state?.retain();
  }

  get isOpen(): boolean {
    return this.#registry !== undefined;
  }

  /**
   * Checks that the snapshot is open and belongs to `registry`. Its sequence number is meaningless in another database.
   * @throws ClosedError; RangeError if it belongs to another database
   */
  mustBeOpenOf(registry: SnapshotRegistry): void {
    if (this.#registry === registry) return;
    if (this.#registry === undefined) throw new ClosedError('read from this snapshot', 'snapshot');
    throw rangeError('Cannot read from this snapshot: it belongs to another database');
  }

  close(): void {
    const registry = this.#registry;
    if (registry === undefined) return;
    this.#registry = undefined;
    registry.remove(this);
    this.state?.release();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/**
 * The MVCC safe point of a cluster store. Reads at this version or later, and at this time or later, must stay
 * possible.
 */
export interface History {
  readonly version: number;
  /** Rows that had expired by this wall-clock time, in milliseconds, may be dropped. */
  readonly wallMs: number;
}

/** The open snapshots of a database. */
export class SnapshotRegistry {
  readonly #open = new Set<Snapshot>();
  #history: History | undefined = undefined;
  /** Called when the safe point changes. */
  onHistory: () => void = () => undefined;
  /** Returns the snapshots that readers in other threads hold. */
  pinnedElsewhere: (() => readonly Pick<Snapshot, 'seq' | 'createdMs'>[]) | undefined = undefined;

  /** The safe point. If it is undefined, managed versions are kept forever, and expiry follows the local clock. */
  get history(): History | undefined {
    return this.#history;
  }

  set history(history: History | undefined) {
    const isNew = history?.version !== this.#history?.version;
    this.#history = history;
    if (isNew) this.onHistory();
  }

  create(seq: number, nowMs: number, state?: ReadState): Snapshot {
    const snapshot = new OpenSnapshot(seq, nowMs, this, state);
    this.#open.add(snapshot);
    return snapshot;
  }

  remove(snapshot: Snapshot): void {
    this.#open.delete(snapshot);
  }

  /**
   * Validates the snapshot of a read, if there is one. @throws TypeError, ClosedError; RangeError if it belongs to
   * another database
   */
  check(snapshot: Snapshot | undefined): void {
    if (snapshot === undefined) return;
    if (!(snapshot instanceof OpenSnapshot)) {
      throw typeError('Cannot read from this snapshot: the value is not a snapshot');
    }
    snapshot.mustBeOpenOf(this);
  }

  get count(): number {
    return this.#all().length;
  }

  /** Pinned sequence numbers, ascending, each once. */
  pinned(): number[] {
    const seqs = [...new Set(this.#all().map(({ seq }) => seq))];
    return seqs.sort((a, b) => a - b);
  }

  /** Creation time of the oldest open snapshot, or undefined. */
  oldestMs(): number | undefined {
    let oldest: number | undefined;
    for (const { createdMs } of this.#all()) {
      if (oldest === undefined || createdMs < oldest) oldest = createdMs;
    }
    return oldest;
  }

  #all(): Pick<Snapshot, 'seq' | 'createdMs'>[] {
    return [...this.#open, ...(this.pinnedElsewhere?.() ?? [])];
  }

  closeAll(): void {
    for (const snapshot of [...this.#open]) snapshot.close();
  }
}
