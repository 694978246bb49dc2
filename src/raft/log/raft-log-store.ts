/**
 * The Raft log of a store: a segmented log that all its regions share, separate from the engine. Each turn of the
 * store's loop writes one record and syncs at most once. The format is in docs/internals/formats/raft-log.md. One
 * thread owns the log; only syncs and deletions run in the thread pool.
 *
 * During a rotation the log accepts parts as usual, but holds their record back until the new segment may be used.
 *
 * A record that fails for lack of space is kept, and the next write repeats it together with any parts added since.
 * After a failed sync the log accepts nothing more, because the contents of the disk are unknown. The store then stops,
 * and its next start replays what is there.
 *
 * Invariant: every entry in a RegionLog is either written or part of the record being built.
 */

import { assert } from '../../base/assert.js';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { detach } from '../../base/bytes/bytes.js';
import { checksum } from '../../base/bytes/checksum.js';
import { viewOf } from '../../base/bytes/codec.js';
import type { Env, FsFile } from '../../base/env.js';
import { CorruptionError, IoError, NokvError } from '../../base/errors.js';
import { directorySync } from '../../base/files/sync-steps.js';
import { writeAgain } from '../../base/files/write-whole.js';
import { MIB } from '../../base/limits.js';
import { RAFT_DIRECTORY, segmentName } from '../../base/record-log/raft-log-files.js';
import { crashOf } from '../../base/record-log/record-log-tail.js';
import { createLogFile, RecordLogWriter } from '../../base/record-log/record-log-writer.js';
import {
  LOG_HEADER_BYTES,
  type LogHeader,
  type LogPosition,
  MAGIC_RAFT,
  RECORD_HEADER_BYTES,
} from '../../base/record-log/record-log.js';
import { type Entries, HardState } from '../core/index.js';
import {
  PART_APPEND,
  PART_COPY,
  PART_GONE,
  PART_RESET,
  PART_STATE,
  PART_TRUNCATE,
  putEntries,
  putHardState,
  RECORD_STATES,
  RECORD_TURN,
} from './log-record.js';
import { type ReplayedSegment, replayRaftLog } from './log-replay.js';
import { type FoundSlot, type RecordPlace, RegionLog, type SegmentUse, type Slot, use } from './region-log.js';

export interface RaftLogOptions {
  /** A segment ends when it has this many bytes. */
  readonly segmentBytes: number;
  /** Data of entries kept in memory, for followers and for applying; all regions together. */
  readonly cacheBytes: number;
}

export const DEFAULT_RAFT_LOG_OPTIONS: RaftLogOptions = {
  segmentBytes: 64 * MIB,
  cacheBytes: 64 * MIB,
};

/** An old segment is freed by rewriting its live entries if they take at most this many bytes. */
const COPY_BYTES_MAX = MIB;
/**
 * The cache holds this many entries, and some more for each region. A cached entry takes about 500 bytes of heap beside
 * its data, and may keep a network buffer alive, so a limit on data alone would let small entries fill the memory.
 */
const CACHED_ENTRIES = 2048;
const CACHED_ENTRIES_PER_REGION = 4;
/** A region keeps its finished entries in memory while it takes at most this share of the cache. */
const FINISHED_SHARE = 1 / 256;
/** The lowest limit of `limitSegmentsTo`. The rewritten entries of one segment must not fill the next. */
const SEGMENT_BYTES_MIN = 2 * COPY_BYTES_MAX;
/** This many segments are tolerated without counting as waste. */
const SPARE_SEGMENTS = 8;

type LogEnv = Pick<Env, 'fs' | 'host' | 'random'>;

interface Segment extends SegmentUse {
  readonly path: string;
  readonly header: Pick<LogHeader, 'checksumType'>;
}

interface NewSegment {
  readonly segment: Segment;
  readonly writer: RecordLogWriter;
}

/** An entry of a record that is not written yet, with the offset of its data in that record. */
interface PlacedSlot {
  readonly slot: Slot;
  readonly dataStart: number;
}

export class RaftLogStore {
  readonly #env: LogEnv;
  readonly #directory: string;
  readonly #options: RaftLogOptions;
  /** The size at which a segment ends now. */
  #segmentBytes: number;
  /** The path of a segment that has left the log, until its removal is durable. */
  #unremoved: string | undefined = undefined;
  /**
   * Set while that segment belongs to a failed rotation. It names the present end of the active segment, which must not
   * move.
   */
  #writeError: Error | undefined = undefined;
  #isRotating = false;
  readonly #regions = new Map<number, RegionLog>();
  /** Ascending; the last one is written to. */
  readonly #segments: Segment[];
  #active: RecordLogWriter;
  /** The record being built, after the space reserved for its header. */
  readonly #record = new ByteWriter(64 * 1024);
  #recordView: DataView;
  /** The location of the record being built. It is filled in when the record is written. */
  #place: RecordPlace;
  readonly #slots: PlacedSlot[] = [];
  /**
   * A record that an encrypted segment has refused, with its header. It is repeated unchanged, and later parts form
   * another record.
   */
  #refused: { readonly bytes: Uint8Array; readonly slots: readonly PlacedSlot[] } | undefined;
  /** Records written, and those of them that are synced. */
  written = 0;
  synced = 0;
  /**
   * Opened in advance to read old entries back. A read that failed for lack of a file descriptor would stop its Raft
   * peer.
   */
  readonly #readers = new Map<number, FsFile>();
  #lastRead: { readonly place: RecordPlace; readonly bytes: Uint8Array } | undefined = undefined;

  /** The end of the previous segment, from a rotation until the engine has recorded the new one. */
  #rotatedFrom: LogPosition | undefined;
  #previousEnd: LogPosition | undefined;
  #openId = '';

  private constructor(env: LogEnv, directory: string, options: RaftLogOptions, segments: readonly ReplayedSegment[]) {
    this.#env = env;
    this.#directory = directory;
    this.#options = options;
    this.#segmentBytes = options.segmentBytes;
    this.#segments = [...segments];
    this.#record.reset(RECORD_HEADER_BYTES);
    this.#recordView = viewOf(this.#record.bytes);
    const last = segments.at(-1);
    const { segment, writer } = this.#createSegment(
      (last?.fileNumber ?? 0) + 1,
      last === undefined ? undefined : { fileNumber: last.fileNumber, ...last.tail },
    );
    this.#segments.push(segment);
    this.#active = writer;
    this.#place = this.#newPlace();
  }

  /**
   * Reads what is there and begins a new segment; before it is used, `position` must be made durable in the engine.
   * `synced`: what the engine knows. @throws CorruptionError when something that was synced is missing, FormatError,
   * IoError
   */
  static async open(
    env: LogEnv,
    workdir: string,
    synced: LogPosition | undefined,
    options: RaftLogOptions = DEFAULT_RAFT_LOG_OPTIONS,
  ): Promise<RaftLogStore> {
    const { fs, host } = env;
    const directory = fs.join(workdir, RAFT_DIRECTORY);
    if (fs.stat(directory) === undefined) {
      fs.makeDirectory(directory);
      await directorySync(fs, workdir).sync();
    }
    const replayed = replayRaftLog(fs, directory, { bootId: host.bootId, synced });
    for (const path of replayed.torn) fs.remove(path);
    const last = replayed.segments.at(-1);
    if (last !== undefined) await finishSegment(env, last);
    const log = new RaftLogStore(env, directory, options, replayed.segments);
    // A segment that the engine has not recorded was never used. An interrupted open or rotation leaves such a segment
    // behind. If the recorded segment is gone, the log has freed it after a failed rotation, and has gone on in the
    // next one.
    const used = synced && replayed.segments.find(({ fileNumber }) => fileNumber >= synced.fileNumber);
    log.#previousEnd = used === undefined ? synced : { fileNumber: used.fileNumber, ...used.tail };
    for (const { regionId, hardState, offset, offsetTerm, slots, missing } of replayed.regions) {
      if (missing > 0) {
        throw new CorruptionError(`raft log lacks entry ${missing} of region ${regionId}`, {
          file: directory,
          offset: 0,
        });
      }
      log.region(regionId).restore(offset, offsetTerm, hardState, slots);
    }
    try {
      await log.#begin(log.#active, log.#encodeStates());
      for (const segment of log.#segments) if (segment.entries > 0) log.#readerOf(segment);
      log.#readerOf(log.#segments.at(-1) as Segment);
    } catch (error) {
      log.close();
      throw error;
    }
    return log;
  }

  /** The view of a region, empty when nothing is known of it. */
  region(regionId: number): RegionLog {
    let region = this.#regions.get(regionId);
    if (region === undefined) {
      region = new RegionLog(regionId, (slot) => this.#readData(slot));
      this.#regions.set(regionId, region);
    }
    return region;
  }

  /** True if the log has any state for the region. */
  knows(regionId: number): boolean {
    return this.#regions.has(regionId);
  }

  /** Entries and hard state of a region, into the record of this turn. */
  append(regionId: number, entries: Entries, hardState: HardState | undefined): void {
    const region = this.region(regionId);
    if (hardState !== undefined) region.hardState = hardState;
    const record = this.#beginPart(PART_APPEND, regionId);
    putHardState(record, region.hardState);
    const slots = region.append(entries, this.#place);
    const skipped = entries.length - slots.length;
    let i = 0;
    putEntries(record, entries, (_entry, dataStart) => {
      const slot = slots[i++ - skipped];
      if (slot !== undefined) this.#slots.push({ slot, dataStart });
    });
  }

  /** Entries up to `index` are not needed any more. */
  truncate(regionId: number, index: number): void {
    const region = this.region(regionId);
    if (index <= region.offset) return;
    const term = region.term(index);
    region.truncate(index, term);
    const record = this.#beginPart(PART_TRUNCATE, regionId);
    record.varint(index);
    record.varint(term);
  }

  /**
   * Evicts the entries that a region has finished with, unless it caches little. An entry keeps the buffer of its frame
   * alive, and only a buffer that dies young is freed without a full garbage collection. `finishedThrough` returns the
   * index of the last such entry.
   */
  evictFinished(region: RegionLog, finishedThrough: () => number): void {
    if (this.hasRecord || region.cachedBytes <= FINISHED_SHARE * this.#options.cacheBytes) return;
    region.evictThrough(finishedThrough());
  }

  /** Restarts the log of a region after (index, term). */
  reset(regionId: number, index: number, term: number, hardState: HardState): void {
    const region = this.region(regionId);
    region.hardState = hardState;
    region.reset(index, term);
    const record = this.#beginPart(PART_RESET, regionId);
    record.varint(index);
    record.varint(term);
    putHardState(record, hardState);
  }

  /**
   * Drops the entries of a region that no longer needs them, provided that it gets no new ones. Its term and vote
   * remain.
   */
  dropEntries(regionId: number): void {
    const region = this.#regions.get(regionId);
    if (region === undefined || region.lastIndex() === 0) return;
    const { term, vote } = region.hardState;
    this.reset(regionId, 0, 0, new HardState(term, vote, 0));
  }

  /** Forgets a region that has left this store, including its vote. */
  forget(regionId: number): void {
    this.region(regionId).reset(0, 0);
    this.#regions.delete(regionId);
    this.#beginPart(PART_GONE, regionId);
  }

  /** True if a record is waiting to be written. */
  get hasRecord(): boolean {
    return this.#record.length > RECORD_HEADER_BYTES || this.#refused !== undefined;
  }

  /**
   * Writes the record of this turn, unless a rotation holds it back.
   * @throws IoError: the record is kept, and the next call writes it; ReadOnlyError after a failed sync
   */
  write(): void {
    if (!this.hasRecord || this.#isRotating) return;
    if (this.#writeError !== undefined) throw this.#writeError;
    if (this.#refused !== undefined) {
      const start = this.#active.bytes;
      this.#active.repeat(this.#refused.bytes);
      for (const { slot, dataStart } of this.#refused.slots) slot.dataStart = start + dataStart;
      this.#refused = undefined;
    }
    if (this.hasRecord) this.#writeRecord();
    // Both records count as one, because the responses to all their parts wait for number `written + 1`.
    this.written++;
    this.#evict();
  }

  #writeRecord(): void {
    const record = this.#record;
    if (this.#recordView.buffer !== record.bytes.buffer) this.#recordView = viewOf(record.bytes);
    const place = this.#place;
    [place.start, place.chain] = [this.#active.bytes, this.#active.chain];
    place.payloadLength = record.length - RECORD_HEADER_BYTES;
    try {
      this.#active.append(record.bytes, this.#recordView, 0, place.payloadLength, RECORD_TURN);
    } catch (error) {
      if (this.#active.isSpent) {
        this.#refused = { bytes: detach(record.bytes, 0, record.length), slots: [...this.#slots] };
        this.#beginRecord();
      }
      throw error;
    }
    for (const { slot, dataStart } of this.#slots) slot.dataStart = place.start + dataStart;
    this.#beginRecord();
  }

  #beginRecord(): void {
    this.#slots.length = 0;
    this.#record.reset(RECORD_HEADER_BYTES);
    this.#place = this.#newPlace();
  }

  /** Makes every record written before the call durable. @throws IoError: nothing more is accepted then */
  async sync(): Promise<void> {
    const written = this.written;
    await this.#active.sync();
    this.synced = Math.max(this.synced, written);
  }

  /** How far the log is durable: for the engine's store row. */
  get position(): LogPosition {
    return this.#active.syncedPosition();
  }

  /** The random identity of the segment that this open has begun, as 16 hexadecimal digits. */
  get openId(): string {
    return this.#openId;
  }

  /** Where the log ended before it was opened. Undefined for a new log. */
  get previousEnd(): LogPosition | undefined {
    return this.#previousEnd;
  }

  /** A position that covers all synced records, and that `previousEnd` reaches after any crash. */
  get lastingPosition(): LogPosition {
    return this.#rotatedFrom ?? this.position;
  }

  /** True if the active segment should be rotated. */
  get isSegmentFull(): boolean {
    return this.#active.bytes >= this.#segmentBytes;
  }

  /** The configured size of a segment. */
  get segmentBytes(): number {
    return this.#options.segmentBytes;
  }

  /**
   * Ends segments earlier, until the next call. Only whole segments can be freed, so a disk with little space needs
   * small ones.
   */
  limitSegmentsTo(bytes: number): void {
    this.#segmentBytes = Math.min(this.#options.segmentBytes, Math.max(SEGMENT_BYTES_MIN, bytes));
  }

  /** True if `free` can remove the oldest segment cheaply, and the disk needs its space. */
  get shouldFree(): boolean {
    return this.#segmentBytes < this.#options.segmentBytes && this.canFree(COPY_BYTES_MAX);
  }

  /** True if the oldest segment is not the active one, and its live entries take at most `liveBytesMax`. */
  canFree(liveBytesMax: number): boolean {
    const [oldest, next] = this.#segments as [Segment, Segment?];
    return next !== undefined && oldest.entryBytes <= liveBytesMax;
  }

  /** True while `write` holds the record back. */
  get isRotating(): boolean {
    return this.#isRotating;
  }

  /**
   * Ends the segment and begins another. `keepPosition` makes the new position durable in the engine before the new
   * segment is used. Neither `free` nor `finishRemoval` may run meanwhile. @throws IoError
   */
  async rotate(keepPosition: (position: LogPosition) => Promise<void>): Promise<void> {
    assert(!this.#isRotating, 'raft log: one rotation runs at a time');
    assert(!this.hasRecord, 'raft log: the record is written before the segment ends');
    // The states are taken now, because later ones would include the changes of the held record.
    const states = this.#encodeStates();
    // The outcome decides which segment gets the held record, so its entries are counted apart until then.
    const held: SegmentUse = { fileNumber: 0, entries: 0, entryBytes: 0 };
    this.#place.segment = held;
    this.#isRotating = true;
    try {
      await this.sync();
      await this.finishRemoval();
      await this.#switchSegment(states);
      await this.recordSegment(keepPosition);
    } finally {
      const segment = this.#segments.at(-1) as Segment;
      segment.entries += held.entries;
      segment.entryBytes += held.entryBytes;
      this.#place.segment = segment;
      this.#isRotating = false;
    }
  }

  /**
   * Makes a new segment durable, and then the active one. After a failure, the old segment stays active. @throws
   * IoError
   */
  async #switchSegment(states: ByteWriter): Promise<void> {
    const old = this.#active;
    const { fileNumber, bytes, chain } = old;
    let next: NewSegment | undefined;
    try {
      next = this.#createSegment(fileNumber + 1, { fileNumber, bytes, chain });
      this.#readerOf(next.segment);
      await this.#begin(next.writer, states);
    } catch (error) {
      const isUncreated = next === undefined && error instanceof IoError && error.op === 'open';
      if (isUncreated) throw error;
      this.#closeReader(fileNumber + 1);
      next?.writer.close();
      this.#unremoved = this.#pathOf(fileNumber + 1);
      this.#writeError = error as Error;
      await this.finishRemoval();
      throw error;
    }
    this.#segments.push(next.segment);
    this.#active = next.writer;
    old.close();
    this.#rotatedFrom ??= { fileNumber, bytes, chain };
  }

  /**
   * True if the last step of a rotation is running or has failed. `lastingPosition` stands still until `recordSegment`
   * succeeds.
   */
  get isSegmentUnrecorded(): boolean {
    return this.#rotatedFrom !== undefined;
  }

  /** The last step of a rotation. No other rotation may start until it settles. @throws IoError */
  async recordSegment(keepPosition: (position: LogPosition) => Promise<void>): Promise<void> {
    await keepPosition(this.position);
    this.#rotatedFrom = undefined;
  }

  /** Bytes of all segments. */
  get bytes(): number {
    return this.#segments.reduce((sum, { path }) => sum + (this.#env.fs.stat(path)?.bytes ?? 0), 0);
  }

  /** The live segments, oldest first. */
  get segmentFiles(): readonly { readonly fileNumber: number; readonly path: string }[] {
    return this.#segments;
  }

  /**
   * Returns an error if the open segment is no longer in the workdir. A failed lookup proves nothing, so it returns
   * none.
   */
  checkPlace(): NokvError | undefined {
    const { path } = this.#segments.at(-1) as Segment;
    try {
      if (this.#env.fs.stat(path) !== undefined) return undefined;
    } catch (error) {
      if (error instanceof NokvError) return undefined;
      throw error;
    }
    return new NokvError('NOKV_IO', `Cannot write ${path}: the file was moved or deleted`, {
      hint: 'Put the file back, or treat the disk as lost; see docs/operations/self-healing.md',
    });
  }

  get segmentCount(): number {
    return this.#segments.length;
  }

  /** True if most of the log is garbage that cannot be freed because the oldest segment still has live entries. */
  get isWasteful(): boolean {
    const needed = this.#segments.reduce((sum, { entryBytes }) => sum + entryBytes, 0);
    return (this.#segments.length - SPARE_SEGMENTS) * this.#options.segmentBytes > 2 * needed;
  }

  /**
   * Removes old segments. If the oldest has up to `liveBytesMax` of live entries, or the log is wasteful, they are
   * rewritten first, about COPY_BYTES_MAX in each call. Rewrites and truncations are synced before a file is
   * removed. @throws IoError
   */
  async free(liveBytesMax = COPY_BYTES_MAX): Promise<void> {
    for (;;) {
      if (this.hasUnfinishedRemoval) await this.finishRemoval();
      const oldest = this.#segments[0];
      if (oldest === undefined || this.#segments.length < 2) return;
      const isLittle = oldest.entryBytes <= liveBytesMax;
      if (this.hasRecord || (!isLittle && !this.isWasteful)) return;
      if (oldest.entries > 0) this.#copyFrom(oldest);
      this.write();
      await this.sync();
      if (oldest.entries > 0) return;
      this.#segments.shift();
      this.#closeReader(oldest.fileNumber);
      if (this.#lastRead?.place.segment === oldest) this.#lastRead = undefined;
      this.#unremoved = oldest.path;
    }
  }

  /**
   * True if the removal of a segment is running or has failed. After a failure, the owner must call `finishRemoval`.
   */
  get hasUnfinishedRemoval(): boolean {
    return this.#unremoved !== undefined;
  }

  /**
   * Removes the segment that has left the log, durably. A power loss could otherwise bring back an old segment without
   * the newer ones, or the segment of a failed rotation, which names an earlier end of the active one. @throws IoError
   */
  async finishRemoval(): Promise<void> {
    const { fs } = this.#env;
    if (this.#unremoved === undefined) return;
    if (fs.stat(this.#unremoved) !== undefined) await fs.removeLater(this.#unremoved);
    await directorySync(fs, this.#directory).sync();
    this.#unremoved = this.#writeError = undefined;
  }

  /** Does not sync. Idempotent. */
  close(): void {
    this.#active.close();
    for (const reader of this.#readers.values()) reader.close();
    this.#readers.clear();
  }

  /** Rewrites about COPY_BYTES_MAX of a segment's live entries. */
  #copyFrom(segment: Segment): void {
    const least = segment.entryBytes - COPY_BYTES_MAX;
    for (const [regionId, region] of this.#regions) {
      if (least > 0 && segment.entryBytes <= least) return;
      const found = region.slotsIn(segment, segment.entryBytes - least);
      // A part must hold consecutive entries, so split the list at each gap.
      for (let [from, to] = [0, 1]; from < found.length; from = to++) {
        while (isNext(found[to - 1], found[to])) to++;
        this.#copy(regionId, found.slice(from, to));
      }
    }
  }

  #copy(regionId: number, found: readonly FoundSlot[]): void {
    const record = this.#beginPart(PART_COPY, regionId);
    let i = 0;
    const entries = found.map(({ entry }) => entry);
    putEntries(record, entries, (_entry, dataStart) => {
      const { slot } = found[i++] as FoundSlot;
      use(slot, -1);
      slot.place = this.#place;
      use(slot, 1);
      this.#slots.push({ slot, dataStart });
    });
  }

  #beginPart(kind: number, regionId: number): ByteWriter {
    this.#record.u8(kind);
    this.#record.varint(regionId);
    return this.#record;
  }

  #newPlace(): RecordPlace {
    const segment = this.#segments.at(-1) as Segment;
    return { segment, start: 0, payloadLength: 0, chain: 0 };
  }

  #pathOf(fileNumber: number): string {
    return this.#env.fs.join(this.#directory, segmentName(fileNumber));
  }

  #createSegment(fileNumber: number, continues: LogPosition | undefined): NewSegment {
    const { fs, host, random } = this.#env;
    const path = this.#pathOf(fileNumber);
    const identity = [random.u32(), random.u32()].map((word) => word.toString(16).padStart(8, '0')).join('');
    this.#openId ||= identity;
    const init = { fileNumber, identity, bootId: host.bootId, continues };
    const file = createLogFile(fs, path, MAGIC_RAFT, init);
    const header = { checksumType: file.checksumType };
    const segment = { fileNumber, path, header, entries: 0, entryBytes: 0 };
    return { segment, writer: new RecordLogWriter(file) };
  }

  /** Returns the first record of a segment, which has the state of every region. */
  #encodeStates(): ByteWriter {
    const record = new ByteWriter(1024);
    record.reset(RECORD_HEADER_BYTES);
    for (const [regionId, region] of this.#regions) {
      record.u8(PART_STATE);
      record.varint(regionId);
      record.varint(region.offset);
      record.varint(region.offsetTerm);
      putHardState(record, region.hardState);
    }
    return record;
  }

  /** Writes the first record of a segment, which must be durable before anything follows. */
  async #begin(writer: RecordLogWriter, states: ByteWriter): Promise<void> {
    const length = states.length - RECORD_HEADER_BYTES;
    writer.append(states.bytes, viewOf(states.bytes), 0, length, RECORD_STATES);
    await writer.sync();
    await directorySync(this.#env.fs, this.#directory).sync();
  }

  #evict(): void {
    let bytes = 0;
    let entries = 0;
    for (const region of this.#regions.values()) {
      bytes += region.cachedBytes;
      entries += region.cachedEntries;
    }
    const entriesMax = CACHED_ENTRIES + CACHED_ENTRIES_PER_REGION * this.#regions.size;
    if (bytes <= this.#options.cacheBytes && entries <= entriesMax) return;
    for (const region of this.#regions.values()) region.evictHalf();
  }

  /** The data of an entry that is on disk only. @throws CorruptionError, IoError */
  #readData({ place, dataStart, dataLength }: Slot): Uint8Array {
    if (this.#lastRead?.place !== place) {
      this.#lastRead = { place, bytes: this.#readRecord(place) };
    }
    const start = dataStart - place.start;
    return this.#lastRead.bytes.slice(start, start + dataLength);
  }

  /** @throws IoError */
  #readerOf({ fileNumber, path }: Segment): FsFile {
    const file = this.#readers.get(fileNumber) ?? this.#env.fs.open(path, 'read');
    this.#readers.set(fileNumber, file);
    return file;
  }

  #closeReader(fileNumber: number): void {
    this.#readers.get(fileNumber)?.close();
    this.#readers.delete(fileNumber);
  }

  /** A whole record, its header included, checked as at a replay. */
  #readRecord({ segment, start, payloadLength, chain }: RecordPlace): Uint8Array {
    const { path, header } = segment as Segment;
    const file = this.#readerOf(segment as Segment);
    const bytes = new Uint8Array(RECORD_HEADER_BYTES + payloadLength);
    const count = file.read(bytes, 0, bytes.length, start);
    const sum = checksum(header.checksumType, bytes, RECORD_HEADER_BYTES, payloadLength, chain);
    if (count < bytes.length || viewOf(bytes).getUint32(16, true) !== sum) {
      throw new CorruptionError('record checksum mismatch', { file: path, offset: start });
    }
    return bytes;
  }
}

const isNext = (one: FoundSlot | undefined, other: FoundSlot | undefined): boolean =>
  other?.entry.index === (one?.entry.index ?? 0) + 1;

/**
 * Truncates a torn tail and makes the rest of the segment durable. After a kill the segment may hold unsynced data. If
 * its sync had failed, only writing that data again gets it to the disk.
 */
async function finishSegment({ fs, host }: LogEnv, { path, tail, header }: ReplayedSegment): Promise<void> {
  const file = fs.open(path, 'update');
  try {
    if (tail.tornBytes > 0) file.truncate(Math.max(tail.bytes, LOG_HEADER_BYTES));
    if (crashOf(header.bootId, host.bootId) !== 'power') writeAgain(file, 0);
    await file.sync();
  } finally {
    file.close();
  }
}
