/**
 * A WAL segment that a read-only database is tailing. Each refresh continues where the last one stopped and reads into
 * the same arena, so its cost depends on the new data and not on the size of the segment.
 *
 * New entries enter the memtable at once, but stay invisible until the tailer's sequence number advances. A refresh
 * that fails halfway therefore does not affect readers, and the next one continues after those entries.
 */

import { readU32 } from '../../base/bytes/codec.js';
import type { Fs, FsFile } from '../../base/env.js';
import { endsAt, firstReadEnd, mayBeExtended, readToEnd, writtenBytes } from '../../base/record-log/extension.js';
import { crashOf } from '../../base/record-log/record-log-tail.js';
import { type LogHeader, type RecordScanner, scanRecordsFrom } from '../../base/record-log/record-log.js';
import { hasSyncTrailer } from '../../base/record-log/sync-trailer.js';
import { entryKeyLength, entryKeyStart, entryKind, entrySeq, entryValueStart, KIND_VALUE_POINTER } from '../entry.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import { isReceiptKey } from '../receipt-keys.js';
import { BatchScanner, WAL_BATCH } from '../wal/format.js';
import type { WalExtent } from '../wal/reader.js';
import type { ReplayedSegment } from './wal-recovery.js';

const NOTHING = (): void => undefined;

export class TailedLog {
  /** undefined while the segment holds no entry. */
  readonly memtable: LoggedMemtable | undefined;
  maxSeq: number;
  /** Value-log files that its entries point to. */
  readonly valueLogs: Set<number>;
  /** Undefined if the segment has no header or is lost. */
  readonly #header: LogHeader | undefined;
  /** True if the segment is known to have been created since the machine has booted. */
  readonly isOfThisBoot: boolean;
  /**
   * False if a power loss has or may have ended the segment. Tailing would not notice the values that were lost with
   * it.
   */
  readonly #canTail: boolean;
  /** The file when it was last read, torn bytes included. */
  #extent: WalExtent;
  /** The offset after the last complete record. */
  #end: number;
  #chain: number;
  /** The file offset at which #chain is stored. Undefined if the file has no header yet. */
  #chainAt: number | undefined;

  /** `bootId` is the current boot id. */
  constructor(segment: ReplayedSegment, memtable: LoggedMemtable | undefined, bootId: string) {
    const { header } = segment;
    this.memtable = memtable;
    this.#extent = segment.extent;
    this.maxSeq = segment.maxSeq;
    this.valueLogs = new Set(segment.valueLogs.keys());
    const crash = header && crashOf(header.bootId, bootId);
    this.isOfThisBoot = crash === 'process';
    this.#canTail = crash !== 'power' && !segment.isInDoubt;
    this.#header = header;
    this.#end = segment.bytes;
    this.#chain = segment.chain;
    this.#chainAt = header === undefined ? undefined : segment.chainAt;
  }

  /** True if the writer may overwrite filler, so that the length of the file does not show new records. */
  get mayBeExtended(): boolean {
    return this.#header !== undefined && mayBeExtended(this.#header);
  }

  /** True if the file had this length when it was last read. */
  hasSize(size: number | undefined): boolean {
    return size === this.#extent.size;
  }

  /** True if the file may have other records than when it was last read. @throws IoError */
  hasChanged(file: FsFile): boolean {
    const size = file.size();
    if (!this.mayBeExtended) return !this.hasSize(size);
    if (size >= this.#end && endsAt(file, this.#end)) return false;
    // The bytes after the last record may be those of a torn write that has been seen before.
    return !this.hasSize(size) || writtenBytes(file, size) !== this.#extent.written;
  }

  /**
   * Returns true if the file still holds what was read. It does not if the workdir was recreated with the same file
   * names, or if a record was truncated and replaced by another of the same length. @throws IoError
   */
  isIn(file: FsFile): boolean {
    if (this.#chainAt === undefined) return true;
    const chain = new Uint8Array(4);
    return file.read(chain, 0, 4, this.#chainAt) === 4 && readU32(chain, 0) === this.#chain;
  }

  /**
   * Reads the appended records. `expected` is the end of the segment if it is sealed. Returns false, without applying
   * anything, if the segment must be reread in full because it was truncated, is corrupt or outgrew its arena.
   * @throws IoError, CorruptionError
   */
  readOn(fs: Fs, path: string, expected: { bytes: number; chain: number } | undefined): boolean {
    const { memtable } = this;
    if (memtable === undefined || !this.#canTail) return false;
    const read = this.#load(fs, path, memtable.data);
    if (read === undefined || !this.#index(memtable, path, read.length, expected, NOTHING)) return false;
    this.#extent = read.extent;
    return true;
  }

  /** Like `readOn`, up to an offset that a live writer has published as the end of a record. It takes one read. */
  readTo(file: FsFile, end: number, onKey: (hash: number) => void): boolean {
    const { memtable } = this;
    const start = this.#end;
    if (end <= start) return true;
    if (memtable === undefined || end > memtable.data.length) return false;
    if (file.read(memtable.data, start, end - start, start) < end - start) return false;
    if (!this.#index(memtable, file.path, end, undefined, onKey)) return false;
    this.#extent = { size: end, written: end };
    return this.#end === end;
  }

  /** Inserts the entries that lie in the arena between the last record and `length`. */
  #index(
    memtable: LoggedMemtable,
    path: string,
    length: number,
    expected: { bytes: number; chain: number } | undefined,
    onKey: (hash: number) => void,
  ): boolean {
    const header = this.#header;
    if (header === undefined) return false;
    const { data, view } = memtable;
    const scanner = scanRecordsFrom(data, this.#end, length, this.#chain, header, view);
    const found = entriesOf(scanner, path);
    if (found === undefined || !isEnd(scanner, expected)) return false;
    if (!memtable.memtable.hasRoomFor(found.length)) return false;
    for (const at of found) this.#insert(memtable, at, onKey);
    if (scanner.end > this.#end) this.#chainAt = scanner.recordStart;
    this.#end = scanner.end;
    this.#chain = scanner.chain;
    memtable.cursor = scanner.end;
    return true;
  }

  /**
   * Reads the bytes after the last record into the arena. Returns the length of the log without its extension, or
   * undefined if the file does not fit or was replaced.
   */
  #load(fs: Fs, path: string, bytes: Uint8Array): { length: number; extent: WalExtent } | undefined {
    const [header, start] = [this.#header, this.#end];
    const file = fs.open(path, 'read');
    try {
      const size = file.size();
      if (header === undefined || size < start || size > bytes.length || !this.isIn(file)) return undefined;
      const extent = { size, written: this.mayBeExtended ? writtenBytes(file, size) : size };
      const wanted = Math.max(0, firstReadEnd(extent) - start);
      const count = file.read(bytes, start, wanted, start);
      // The writer truncates the trailer and the filler of a finished segment.
      if (count < wanted) return { length: start + count, extent };
      return { length: readToEnd({ file, header, bytes, ...extent }, start, this.#chain), extent };
    } finally {
      file.close();
    }
  }

  #insert({ memtable, data, view }: LoggedMemtable, at: number, onKey: (hash: number) => void): void {
    // Only the owner reads receipts, and they can be half of all entries.
    if (!isReceiptKey(data, entryKeyStart(view, at), entryKeyLength(view, at))) onKey(memtable.insert(at));
    this.maxSeq = Math.max(this.maxSeq, entrySeq(view, at));
    if (entryKind(view, at) === KIND_VALUE_POINTER) {
      this.valueLogs.add(view.getUint32(entryValueStart(view, at), true));
    }
  }
}

/** Offsets of the entries that follow; undefined when there is a record of another kind. */
function entriesOf(scanner: RecordScanner, path: string): number[] | undefined {
  const found: number[] = [];
  const batch = new BatchScanner(path, scanner.view);
  while (scanner.next()) {
    if (scanner.type !== WAL_BATCH) return undefined;
    batch.reset(scanner.payloadStart, scanner.payloadLength);
    while (batch.next()) found.push(batch.at);
  }
  return found;
}

/**
 * A record may be half written, but not corrupt; and a finished segment ends where the manifest says. Its sync trailer
 * may still follow, because the writer removes that only with the next sync.
 */
function isEnd(scanner: RecordScanner, expected: { bytes: number; chain: number } | undefined): boolean {
  if (expected === undefined) return scanner.scanEnd !== 'bad';
  const { scanEnd, end, chain } = scanner;
  const isWhole = scanEnd === 'clean' || (scanEnd === 'incomplete' && hasSyncTrailer(scanner, end));
  return isWhole && end === expected.bytes && chain === expected.chain;
}
