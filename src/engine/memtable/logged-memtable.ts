/**
 * A memtable together with the WAL segment that makes it durable. It lives from its first entry until the table that it
 * is flushed to is installed. The write queue writes to the active memtable; a sealed one is read-only.
 *
 * The memtable is reference-counted. Its arena returns to the pool once it is flushed and the last cursor over it is
 * closed.
 */

import { assert } from '../../base/assert.js';
import { detach } from '../../base/bytes/bytes.js';
import { LOG_HEADER_BYTES } from '../../base/record-log/record-log.js';
import { entryKeyLength, entryKeyStart, entrySeq, entryValueLength, entryValueStart, entryVersion } from '../entry.js';
import { RangeTombstones } from '../range-tombstones.js';
import type { WalWriter } from '../wal/writer.js';
import type { ArenaPool } from './arena-pool.js';
import type { Memtable } from './memtable.js';

/** Arena offset of the first record, as in the file; 0 stands for "no entry". */
export const FIRST_RECORD_AT = LOG_HEADER_BYTES;

/** Fewer range tombstones than this are cheap to flush, however they overlap. */
const TOMBSTONES_FEW = 256;
/**
 * The limit on the work that overlapping range tombstones may cause a flush (RangeTombstones.listed). With managed
 * versions or open snapshots, a flush visits every tombstone of every piece. It keeps only one tombstone per piece,
 * plus those that are still needed.
 */
const LISTED_MAX = 256 * 1024;

export class LoggedMemtable {
  readonly memtable: Memtable;
  readonly logNumber: number;
  /** Undefined for a recovered memtable, whose segment takes no more records. */
  readonly wal: WalWriter | undefined;
  readonly data: Uint8Array;
  readonly view: DataView;
  /** Arena offset of the next free byte. */
  cursor: number = FIRST_RECORD_AT;
  /**
   * Bytes of value-log records that the entries point to. They count towards the memtable's size limit, because no
   * value written since its first record can be garbage-collected until the memtable is flushed.
   */
  separatedBytes = 0;
  /**
   * The visible entries that wait for a sync. The flush waits for them, so no table has an entry above the queue's
   * `syncedSeq`, and the watch hub still finds them in the arena.
   */
  unsyncedEntries = 0;
  /** The value of `separatedBytes` when the scheduler last looked for garbage among the values. */
  examinedBytes = 0;
  isSealed = false;
  isFlushed = false;
  /** Lowest value-log file that a pointer in here may name. */
  readonly minValueLog: number;
  /** Called once when the sealed memtable has no unsynced entries. */
  onQuiet: () => void = () => undefined;
  readonly #pool: Pick<ArenaPool, 'release'>;
  /** The limit on `separatedBytes`. Setting it to 0 makes the memtable full. */
  #separatedBytesMax: number;
  #references = 1;
  readonly #tombstones = new RangeTombstones();
  /** How many of the memtable's range tombstones have been added to #tombstones. */
  #tombstoneCount = 0;

  constructor(
    memtable: Memtable,
    logNumber: number,
    wal: WalWriter | undefined,
    pool: Pick<ArenaPool, 'release'>,
    minValueLog: number,
    separatedBytesMax: number,
  ) {
    this.memtable = memtable;
    this.logNumber = logNumber;
    this.wal = wal;
    this.data = memtable.data;
    this.view = memtable.view;
    this.minValueLog = minValueLog;
    this.#pool = pool;
    this.#separatedBytesMax = separatedBytesMax;
  }

  /** Bytes of records in here. */
  get usedBytes(): number {
    return this.cursor - FIRST_RECORD_AT;
  }

  /** The bytes of its arena that this memtable has written. */
  get touchedBytes(): number {
    return this.cursor + this.memtable.indexBytesUsed();
  }

  isEmpty(): boolean {
    return this.cursor === FIRST_RECORD_AT;
  }

  /** True if a quarter of the memtable is used, which is the time to prepare the WAL segment of its successor. */
  get isFillingUp(): boolean {
    return 4 * this.cursor >= this.data.length || 4 * this.separatedBytes >= this.#separatedBytesMax;
  }

  /** True if a record of `bytes` with `entries` entries fits. */
  hasRoomFor(bytes: number, entries: number): boolean {
    return (
      this.cursor + bytes <= this.data.length &&
      this.separatedBytes < this.#separatedBytesMax &&
      this.memtable.hasRoomFor(entries)
    );
  }

  /** Called when the entries of a write group have been inserted into the index and are visible to readers. */
  markVisible(): void {
    if (this.memtable.rangeTombstones.length >= TOMBSTONES_FEW) this.#weighTombstones();
  }

  /** Called when the entries of a write group are as durable as they have asked to be. */
  markSynced(entries: number): void {
    this.unsyncedEntries -= entries;
    if (this.isSealed && this.unsyncedEntries === 0) this.onQuiet();
  }

  /** Makes the next write rotate the memtable, even if it is empty. */
  markFull(): void {
    this.#separatedBytesMax = 0;
  }

  /** Marks the memtable as full if its range tombstones would make the flush slow. */
  #weighTombstones(): void {
    if (this.rangeTombstones().listed > LISTED_MAX) this.markFull();
  }

  /**
   * Returns the index of this memtable's range tombstones. It is always the same object, brought up to date by each
   * call.
   */
  rangeTombstones(): RangeTombstones {
    const offsets = this.memtable.rangeTombstones;
    const { data, view } = this;
    for (; this.#tombstoneCount < offsets.length; this.#tombstoneCount++) {
      const at = offsets[this.#tombstoneCount] as number;
      this.#tombstones.add(
        detach(data, entryKeyStart(view, at), entryKeyLength(view, at)),
        detach(data, entryValueStart(view, at), entryValueLength(view, at)),
        entryVersion(view, at),
        entrySeq(view, at),
      );
    }
    return this.#tombstones;
  }

  retain(): void {
    assert(this.#references > 0, 'memtable: retained after its release');
    this.#references++;
  }

  release(): void {
    this.#references--;
    assert(this.#references >= 0, 'memtable: released twice');
    if (this.#references === 0) this.#pool.release(this.memtable.arena, this.touchedBytes);
  }
}
