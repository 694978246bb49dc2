/**
 * Pins the state of a running database for a backup, so that neither compaction nor value-log garbage collection
 * deletes its files. The memtables are pinned only until the backup has written them to tables.
 *
 * Writes are not blocked. A read-only database cannot stop the writing process from deleting files, but it holds them
 * open, so they stay readable.
 */

import type { FsFile } from '../../base/env.js';
import { ClosedError, CorruptionError, hasCode, NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { MergingCursor } from '../iterators/merging.js';
import type { ValueLogState } from '../manifest/version.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import type { DbParts } from '../parts.js';
import { Hold, ReadState } from '../read-state/read-view.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { OpenTable } from '../tree/tree-version.js';

/** An active value-log segment of at least this size is sealed first. Otherwise each backup would copy it again. */
const SEGMENT_WORTH_ENDING = 4 * MIB;

/** An empty cursor for a Hold, which reports when the hold is released. */
class ReleaseListener extends MergingCursor {
  readonly #onClose: () => void;

  constructor(onClose: () => void) {
    super([]);
    this.#onClose = onClose;
  }

  override close(): void {
    super.close();
    this.#onClose();
  }
}

/** The tables of a read state, without its memtables. */
class TablesOnly extends ReadState {
  override retain(): void {
    this.tree.retain();
  }

  override release(): void {
    this.tree.release();
  }
}

/** A value-log segment of the pinned state. */
export interface HeldSegment extends Pick<ValueLogState, 'bucket' | 'identity' | 'discardBytes' | 'discardCount'> {
  readonly fileNumber: number;
  /** A length that includes every value of the pinned state. */
  readonly bytes: number;
  /** True if nothing more is appended to the segment. */
  readonly isSealed: boolean;
}

export class PinnedState {
  readonly seq: number;
  readonly createdMs: number;
  /** The tables of each level, without those of a pending ingest. */
  readonly levels: readonly (readonly TableMeta[])[];
  readonly segments: ReadonlyMap<number, HeldSegment>;
  /** Every file of the pinned state has a lower number than this. */
  readonly nextFileNumber: number;
  readonly #parts: DbParts;
  #state: ReadState;
  readonly #onEnd: () => void;
  #hold: Hold;
  #isReleased = false;

  /** `onEnd` is called if the database closes while the state is pinned. */
  constructor(parts: DbParts, state: ReadState, onEnd: () => void) {
    // A write that waits for its sync has not been acknowledged, and the workdir may yet lose it.
    this.seq = parts.syncedSeq();
    this.createdMs = parts.env.clock.nowMs();
    // The tables of an ingest can be in the tree before they are visible, and in a member's tree even before they are
    // durable.
    this.levels = state.tree.version.levels.map((tables) =>
      tables.filter(({ seqBase, minSeq }) => seqBase === undefined || minSeq <= this.seq),
    );
    this.#parts = parts;
    this.#state = state;
    this.#onEnd = onEnd;
    this.#hold = this.#newHold(state);
    const { nextFileNumber } = parts.tree.manifest.version;
    this.segments = this.#segmentsOf(state);
    this.nextFileNumber = [...this.segments.keys()].reduce((next, n) => Math.max(next, n + 1), nextFileNumber);
  }

  /** The non-empty memtables. Valid until `releaseMemtables`. */
  get memtables(): readonly LoggedMemtable[] {
    return [this.#state.active, ...this.#state.sealed].filter(({ memtable }) => !memtable.isEmpty());
  }

  releaseMemtables(): void {
    const before = this.#hold;
    this.#state = new TablesOnly(this.#state.active, [], this.#state.tree);
    this.#hold = this.#newHold(this.#state);
    this.#isReleased = true;
    before.release();
    this.#isReleased = false;
  }

  get tables(): readonly OpenTable[] {
    return this.#state.tree.tables();
  }

  /** Returns the open file of a table or segment, which the database still owns. @throws CorruptionError, IoError */
  fileOf(fileNumber: number): FsFile {
    const table = this.#state.tree.tables().find(({ meta }) => meta.fileNumber === fileNumber);
    return table === undefined ? this.#parts.valueLog.fileOf(fileNumber) : table.reader.file;
  }

  /** @throws ClosedError when the database has been closed */
  mustBeHeld(): void {
    if (this.#hold.isReleased) throw new ClosedError('back up');
  }

  release(): void {
    this.#isReleased = true;
    this.#hold.release();
  }

  #newHold(state: ReadState): Hold {
    const listener = new ReleaseListener(() => {
      if (!this.#isReleased) this.#onEnd();
    });
    return new Hold(state, listener, this.#parts.holds);
  }

  #segmentsOf({ tree }: ReadState): Map<number, HeldSegment> {
    const { manifest } = this.#parts.tree;
    const segments = new Map<number, HeldSegment>();
    for (const [fileNumber, state] of tree.version.valueLog) {
      // The seal may be in the manifest but not yet in an installed version.
      const sealedBytes = state.sealedBytes ?? manifest.version.valueLog.get(fileNumber)?.sealedBytes;
      const { bucket, identity, discardBytes, discardCount } = state;
      const bytes = sealedBytes ?? this.#sizeOf(fileNumber);
      const isSealed = sealedBytes !== undefined;
      segments.set(fileNumber, {
        fileNumber,
        bucket,
        identity,
        discardBytes,
        discardCount,
        bytes,
        isSealed,
      });
    }
    return segments;
  }

  /** Returns the size of a segment, or 0 if a power loss dropped it while it was still empty. */
  #sizeOf(fileNumber: number): number {
    try {
      return this.#parts.valueLog.fileOf(fileNumber).size();
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      return 0;
    }
  }
}

/**
 * Flushes if possible, then pins the current state. A read-only database is brought up to date with `refresh` instead.
 */
export async function pinState(parts: DbParts, refresh: () => void, onEnd: () => void): Promise<PinnedState> {
  if (parts.core.options.readOnly) refresh();
  else await settleInTables(parts);
  const state = parts.state();
  if (state === undefined) throw new ClosedError('back up');
  return new PinnedState(parts, state, onEnd);
}

/** Tries to flush. If the disk is full or failing, the backup takes the data from the memtables instead. */
async function settleInTables(parts: DbParts): Promise<void> {
  const queue = parts.writeQueueOrThrow('back up');
  try {
    if (parts.core.valueLog.activeBytes >= SEGMENT_WORTH_ENDING) await queue.leaveValueLogSegment();
    await parts.flush();
  } catch (error) {
    if (!(error instanceof NokvError) || hasCode(error, 'NOKV_CLOSED')) throw error;
    parts.env.log.write('warn', 'flush before backup failed; backing up from memory', {
      message: error.message,
    });
  }
}
