/**
 * Lets clients delete keys on a full disk, and reclaims their space. The engine keeps a reserve for deletes
 * (engine/write/disk-room.ts), but it judges a whole batch, and a batch of the gateway also has the key counts and the
 * writes of other clients. So:
 *
 * 1. A refused batch that only deletes is committed again, with permission to use the reserve.
 * 2. Once a batch has failed for lack of space, each command that stores data is checked before it joins a batch. It
 *    then fails alone, and the batches may use the reserve for their deletes.
 * 3. Deletes are followed by a compaction, because the engine's own triggers need more writes than a full disk takes.
 *
 * None of this runs until the engine has refused a write, and it ends when the disk has room to spare.
 */

import type { Env, Timer } from '../../../base/env.js';
import { hasCode, IoError, NokvError } from '../../../base/errors.js';
import { KIB } from '../../../base/limits.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { nothingWritten } from '../../../engine/core/nothing-written.js';
import type { Db } from '../../../engine/db.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { FAMILY_DEFAULT, FAMILY_ELEMENTS } from '../../../engine/key.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import { diskUse, hasRoomToSpare } from '../../../engine/write/disk-room.js';
import { isParentOrDueRow } from '../../keyspace/parent-rows.js';
import { EMPTY_KEY } from './layout.js';
import type { PendingWrites } from './pending.js';

/** The shortest wait before a compaction, so that one compaction serves a series of deletes. */
const RECLAIM_MS_MIN = 1000;
/** After a compaction, the next one waits this many times as long as it took. */
const PAUSE_FACTOR = 4;
/**
 * The share of garbage from which a value-log segment is collected. It is low, because any space is worth the copying.
 */
const GARBAGE_RATIO = 0.05;
/** Room for the key counts and the header of a batch. */
const BATCH_OVERHEAD_BYTES = KIB;

export class FullDisk {
  /** True while commands have to pass `admit`. Every batch that is pending meanwhile consists of admitted commands. */
  isChecking = false;
  readonly #env: Pick<Env, 'clock' | 'log'>;
  readonly #db: Db;
  readonly #reader: EntryReader;
  /** True from a refused write until the disk has room to spare. */
  #isFull = false;
  /** True if there may be garbage that no compaction of this class has seen. */
  #hasGarbage = false;
  #pauseMs = RECLAIM_MS_MIN;
  /** The timer of the next compaction. It stays set while that compaction runs. */
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(env: Pick<Env, 'clock' | 'log'>, db: Db, reader: EntryReader) {
    this.#env = env;
    this.#db = db;
    this.#reader = reader;
  }

  /**
   * Checks the changes of the current closure. @throws NokvError NOKV_NO_SPACE if it stores data for which the disk has
   * no room
   */
  admit(pending: PendingWrites): void {
    if (!pending.closureWrites.some(storesData)) return;
    const { core, workdir } = this.#db.parts;
    const { freeBytes, unflushedBytes, reserveBytes } = diskUse(core, this.#reader.state);
    // The engine flushes memtables of this size instead of refusing a write, and they then count no longer.
    const keptBytes = unflushedBytes >= reserveBytes / 2 ? 0 : unflushedBytes;
    // The engine assumes that escaping may double a key.
    const neededBytes = pending.batches.reduce((sum, { bytes }) => sum + 2 * bytes, BATCH_OVERHEAD_BYTES);
    if (freeBytes - keptBytes - neededBytes >= reserveBytes) return;
    throw nothingWritten(new IoError({ op: 'write', path: workdir, errno: 'ENOSPC' }));
  }

  /**
   * Handles a failed commit. Resolves if `commit` could store the batch in the reserve. @throws (rejects) `error`, or a
   * later one
   */
  async recover(error: unknown, operations: readonly BatchOperation[], commit: () => Promise<void>): Promise<void> {
    const isUndone = error instanceof NokvError && error.outcome !== 'unknown';
    if (!isUndone || !hasCode(error, 'NOKV_NO_SPACE')) throw error;
    if (!this.#isFull) this.#reclaimSoon();
    this.#isFull = true;
    if (!this.isChecking && operations.some(storesData)) throw error;
    await fromReserve(this.#db, commit);
  }

  /** Called when a failed batch has taken all pending batches with it. */
  onFailed(): void {
    this.isChecking = this.#isFull;
  }

  onCommitted(operations: readonly BatchOperation[]): void {
    if (!this.#isFull) return;
    if (hasRoomToSpare(this.#db.parts.core)) this.#isFull = this.isChecking = false;
    else if (operations.some(({ kind }) => kind !== KIND_PUT)) this.#reclaimSoon();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #reclaimSoon(): void {
    this.#hasGarbage = true;
    if (this.#isClosed || !this.#db.options.autoCompaction) return;
    this.#timer ??= this.#env.clock.setTimer(this.#pauseMs, () => void this.#reclaim());
  }

  /**
   * Never rejects. A compaction that lacks room for its output changes nothing, and may succeed after further deletes.
   */
  async #reclaim(): Promise<void> {
    const { clock, log } = this.#env;
    const db = this.#db;
    const startMs = clock.monotonicMs();
    this.#hasGarbage = false;
    try {
      if (!hasRoomToSpare(db.parts.core)) {
        await db.compact();
        if (db.options.valueLogGc) await db.collectValueLog({ ratio: GARBAGE_RATIO });
      }
    } catch (error) {
      if (!this.#isClosed) log.write('warn', 'redis_space_not_reclaimed', { message: String(error) });
    }
    this.#pauseMs = Math.max(RECLAIM_MS_MIN, PAUSE_FACTOR * (clock.monotonicMs() - startMs));
    this.#timer = undefined;
    if (this.#hasGarbage) this.#reclaimSoon();
  }
}

/**
 * Lets the writes of `work` use the reserve. The gateway is the only writer and commits one batch at a time, so no
 * other write can.
 */
export async function fromReserve<T>(db: Db, work: () => Promise<T>): Promise<T> {
  const { core } = db.parts;
  core.mayUseReserve = true;
  try {
    return await work();
  } finally {
    core.mayUseReserve = false;
  }
}

/** True for a put of a key or an element. The other puts are small records that accompany deletes too. */
function storesData({ kind, family, key }: BatchOperation): boolean {
  if (kind !== KIND_PUT) return false;
  if (family === FAMILY_ELEMENTS) return true;
  return family === FAMILY_DEFAULT ? !isParentOrDueRow(key as Uint8Array) : key === EMPTY_KEY;
}
