/**
 * One moment of a database that goes on: what it consisted of, held so that neither compaction nor value-log collection takes
 * a file away. Memtables are held only until they are written to tables; what is in tables already costs a backup nothing.
 *
 * Writers are not stopped. Of a database that is open read-only, beside the process that writes, the files are open: they can
 * be read when their names are gone.
 */
import type { FsFile } from '../../base/env.js';
import { ClosedError, CorruptionError, hasCode, NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { MergingCursor } from '../iterators/merging.js';
import type { LoggedMemtable } from '../write/logged-memtable.js';
import type { ValueLogState } from '../manifest/version.js';
import type { DbParts } from '../parts.js';
import { Hold, ReadState } from '../read/read-view.js';
import type { TableMeta } from '../table-meta.js';
import type { OpenTable } from '../tree-version.js';

/** An active value-log segment of this size is ended: else each backup would copy it again. */
const SEGMENT_WORTH_ENDING = 4 * MIB;

/** What a hold needs of a cursor, and word of its end. */
class Watch extends MergingCursor {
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

/** A value-log segment as of the moment. */
export interface HeldSegment extends Pick<
  ValueLogState,
  'bucket' | 'identity' | 'discardBytes' | 'discardCount'
> {
  readonly fileNumber: number;
  /** Behind every value that belongs to the moment. */
  readonly bytes: number;
  /** Nothing is written to it any more. */
  readonly isSealed: boolean;
}

export class Moment {
  readonly seq: number;
  readonly createdMs: number;
  /** By level. */
  readonly levels: readonly (readonly TableMeta[])[];
  readonly segments: ReadonlyMap<number, HeldSegment>;
  /** No file that belongs to the moment has this number, or one above. */
  readonly nextFileNumber: number;
  readonly #parts: DbParts;
  #state: ReadState;
  readonly #onEnd: () => void;
  #hold: Hold;
  #isReleased: boolean;

  /** `onEnd`: the database closes. */
  constructor(parts: DbParts, state: ReadState, onEnd: () => void) {
    this.seq = parts.visibleSeq();
    this.createdMs = parts.env.clock.nowMs();
    this.levels = state.tree.version.levels;
    this.#parts = parts;
    this.#state = state;
    this.#onEnd = onEnd;
    this.#isReleased = false;
    this.#hold = this.#newHold(state);
    const { nextFileNumber } = parts.tree.manifest.version;
    this.segments = this.#segmentsOf(state);
    this.nextFileNumber = [...this.segments.keys()].reduce(
      (next, n) => Math.max(next, n + 1),
      nextFileNumber,
    );
  }

  /** Those with entries, until `releaseMemtables`. */
  get memtables(): readonly LoggedMemtable[] {
    return [this.#state.active, ...this.#state.sealed].filter(
      ({ memtable }) => !memtable.isEmpty(),
    );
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

  /** The open file of a table or segment; it stays the database's. @throws CorruptionError, IoError */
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
    const watch = new Watch(() => {
      if (!this.#isReleased) this.#onEnd();
    });
    return new Hold(state, watch, this.#parts.holds);
  }

  #segmentsOf({ tree }: ReadState): Map<number, HeldSegment> {
    const { manifest } = this.#parts.tree;
    const segments = new Map<number, HeldSegment>();
    for (const [fileNumber, state] of tree.version.valueLog) {
      // That it is sealed may be written down, and not be part of a version yet.
      const sealedBytes =
        state.sealedBytes ?? manifest.version.valueLog.get(fileNumber)?.sealedBytes;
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

  /** 0 for one that a power loss took before anything was in it. */
  #sizeOf(fileNumber: number): number {
    try {
      return this.#parts.valueLog.fileOf(fileNumber).size();
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      return 0;
    }
  }
}

/** The present, with as much of it in tables as can be. `refresh`: of a database that is open read-only. */
export async function takeMoment(
  parts: DbParts,
  refresh: () => void,
  onEnd: () => void,
): Promise<Moment> {
  if (parts.options.readOnly) refresh();
  else await settleInTables(parts);
  const state = parts.state();
  if (state === undefined) throw new ClosedError('back up');
  return new Moment(parts, state, onEnd);
}

/** What a full or a failing disk keeps in memory is backed up from there. */
async function settleInTables(parts: DbParts): Promise<void> {
  const queue = parts.mustWrite('back up');
  try {
    if (parts.core.valueLog.activeBytes >= SEGMENT_WORTH_ENDING) await queue.leaveValueLogSegment();
    await parts.flush();
  } catch (error) {
    if (!(error instanceof NokvError) || hasCode(error, 'NOKV_CLOSED')) throw error;
    parts.env.log.write('warn', 'backup without a flush', {
      message: error.message,
    });
  }
}
