/**
 * The last part of the disk, which a database leaves free: to write what is in memory to tables, to be opened again, to delete and to
 * compact. Without it a database that has filled its own disk could never be made smaller. Whoever else fills the disk is not
 * held back: then writes fail as the system says.
 *
 * The system is asked now and then only: a write takes from what was found to be spare.
 */
import { hasCode, IoError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';
import type { Background } from '../background/background.js';
import type { Core } from '../core.js';
import { freeBytes } from './free-bytes.js';
import type { Version } from '../manifest/version.js';
import type { ReadState } from '../read/read-view.js';

/** Left free beside what is in memory: this share of what is stored, within these bounds. */
const RESERVE_SHARE = 1 / 8;
const RESERVE_MIN = 256 * KIB;
const RESERVE_MAX = 128 * MIB;
/** Left free by deletes: some blocks for the manifest, a log and a table of deletes. */
const RESERVE_OF_DELETES = 64 * KIB;
/** Written at most before the system is asked again. */
const AHEAD_MAX = 16 * MIB;

export class DiskRoom {
  readonly #core: Pick<Core, 'env' | 'workdir' | 'tree' | 'valueLog'>;
  readonly #background: Pick<Background, 'mustAwaitFlush'>;
  readonly #state: () => ReadState;
  readonly #beginFlush: () => boolean;
  /** May be written before the system is asked again. */
  #ahead: number;

  /** `beginFlush` seals the active memtable, so that it is flushed; false when that can not be now. */
  constructor(
    core: Pick<Core, 'env' | 'workdir' | 'tree' | 'valueLog'>,
    background: Pick<Background, 'mustAwaitFlush'>,
    state: () => ReadState,
    beginFlush: () => boolean,
  ) {
    this.#core = core;
    this.#background = background;
    this.#state = state;
    this.#beginFlush = beginFlush;
    this.#ahead = 0;
  }

  /**
   * May a write take so many bytes, those of its table included? False: it has to wait, for the flush of others.
   * @throws IoError ENOSPC, and what keeps memtables from being flushed
   */
  admits(bytes: number, isDelete: boolean): boolean {
    if (bytes <= this.#ahead) {
      this.#ahead -= bytes;
      return true;
    }
    const { workdir, env, valueLog } = this.#core;
    const memory = memoryBytes(this.#state());
    const free = freeBytes(env, workdir) - memory - bytes;
    const reserve = this.#reserve();
    valueLog.limitTo(Math.max(reserve, free - reserve));
    if (free >= (isDelete ? RESERVE_OF_DELETES : reserve)) {
      // Others write, too.
      this.#ahead = Math.max(0, Math.min(AHEAD_MAX, (free - reserve) / 4));
      return true;
    }
    this.#ahead = 0;
    if (this.#background.mustAwaitFlush()) return false;
    // What is in memory takes its place twice as long as it is in the log.
    const isWorthIt = memory >= reserve / 2;
    if (isWorthIt && this.#beginFlush() && this.#background.mustAwaitFlush()) return false;
    throw new IoError({ op: 'write', path: workdir, errno: 'ENOSPC' });
  }

  #reserve(): number {
    return reserveOf(this.#core);
  }
}

function reserveOf({ tree, valueLog }: Pick<Core, 'tree' | 'valueLog'>): number {
  return reserveFor(storedBytes(tree.current.version) + valueLog.openBytes);
}

/** Bytes of the disk that a database of `stored` bytes leaves free. */
export function reserveFor(stored: number): number {
  return Math.min(RESERVE_MAX, Math.max(RESERVE_MIN, stored * RESERVE_SHARE));
}

/** Of the disk of a database, bytes: what it has left, null where the system does not say, and what writes leave free. */
export function diskFigures(core: Pick<Core, 'env' | 'workdir' | 'tree' | 'valueLog'>): {
  readonly free_bytes: number | null;
  readonly reserve_bytes: number;
} {
  const free = freeBytes(core.env, core.workdir);
  return { free_bytes: free === Infinity ? null : free, reserve_bytes: reserveOf(core) };
}

/** May files be written that the database can do without? Well before its own writes are refused. */
export function hasRoomToSpare(core: Pick<Core, 'env' | 'workdir' | 'tree' | 'valueLog'>): boolean {
  return freeBytes(core.env, core.workdir) > 2 * reserveOf(core);
}

/** For a step that only saves work: what it would have written is safe in the logs. @throws any other error */
export function passFullDisk(error: unknown): void {
  if (!hasCode(error, 'NOKV_NO_SPACE')) throw error;
}

/** Of records that are still to be written to tables. */
function memoryBytes({ active, sealed }: ReadState): number {
  return sealed.reduce((sum, memtable) => sum + memtable.usedBytes, active.usedBytes);
}

/** Of tables and values. */
export function storedBytes({ levels, valueLog }: Version): number {
  let sum = 0;
  for (const tables of levels) for (const { bytes } of tables) sum += bytes;
  for (const { sealedBytes = 0 } of valueLog.values()) sum += sealedBytes;
  return sum;
}
