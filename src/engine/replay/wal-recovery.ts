/**
 * Replays the WAL segments of a version into sealed memtables. Each segment is read straight into an arena, so file
 * offsets are arena offsets and nothing is copied again.
 *
 * record-log-tail.ts has the rules for a single segment. This file adds three:
 *
 *   - A segment that the manifest names must exist.
 *   - If a segment lost unsynced records, all later segments are dropped, so that recovery yields a prefix of the
 *     writes.
 *   - If a value may have been lost, the record that points to it is recovered only if the value is readable.
 *
 * A replay gives the event loop a turn after every few milliseconds of work.
 */

import { viewOf } from '../../base/bytes/codec.js';
import type { Env } from '../../base/env.js';
import { CorruptionError } from '../../base/errors.js';
import { type Syncable, type SyncSteps, turnOf } from '../../base/files/sync-steps.js';
import { type Crash, crashOf, type LogEnd, syncedBehind } from '../../base/record-log/record-log-tail.js';
import { LOG_HEADER_BYTES, type LogHeader, scanRecords } from '../../base/record-log/record-log.js';
import { entryKind, entrySeq, entryValueStart, KIND_VALUE_POINTER } from '../entry.js';
import { walName } from '../files/file-names.js';
import type { AddWal } from '../manifest/version-edit.js';
import type { Version } from '../manifest/version.js';
import { type ArenaPool, INDEX_BYTES_MAX } from '../memtable/arena-pool.js';
import { indexBytesFor, Memtable } from '../memtable/memtable.js';
import type { MemtableKind } from '../options.js';
import { pointerFileNumber, pointerStart } from '../value-pointer.js';
import {
  lengthWithTrailer,
  type LoadedWal,
  loadWalSteps,
  replayWalSteps,
  type WalContext,
  type WalExtent,
  type WalVisitor,
} from '../wal/reader.js';
import { ValueProbe } from './value-probe.js';

const ENTRIES_PER_TURN = 4096;
/** A probe reads a value from the disk. */
const PROBES_PER_TURN = 32;

export interface ReplayedSegment {
  readonly fileNumber: number;
  readonly path: string;
  /** undefined when the segment holds no entry, unless `keepsEmpty` is set. */
  readonly memtable: Memtable | undefined;
  /** Undefined if the segment has no header or is lost. */
  readonly header: LogHeader | undefined;
  /** The length of the valid prefix of the segment. */
  readonly bytes: number;
  /** The value of the checksum chain at the end of that prefix. */
  readonly chain: number;
  /** The file offset at which that chain value is stored. */
  readonly chainAt: number;
  readonly records: number;
  readonly entries: number;
  readonly extent: WalExtent;
  /** The number of bytes after the valid prefix, not counting its sync trailer. */
  readonly tornBytes: number;
  readonly maxSeq: number;
  /** Lowest value-log file a pointer in it names; Infinity when none does. */
  readonly minValueLog: number;
  /**
   * The value-log files that the segment points into. Each maps to the offset of its first value that no record
   * declares durable, or to Infinity if all are durable.
   */
  readonly valueLogs: ReadonlyMap<number, number>;
  /** Dropped, because an earlier segment lost records. */
  readonly isLost: boolean;
  /** The kind of crash that may have happened since the segment was created. */
  readonly crash: Crash;
  /**
   * True if the bytes after the valid prefix are more than an incomplete record. They may then hold acknowledged
   * writes.
   */
  readonly isInDoubt: boolean;
}

export interface ReplayContext {
  readonly kind: MemtableKind;
  readonly pool: ArenaPool;
  /** Checks that the segment continues the manifest. @throws CorruptionError */
  readonly checkHeader: (header: LogHeader) => void;
  /** Set if the last segment may still grow. If it needs a larger arena than usual, it then gets 50% headroom. */
  readonly isGrowing?: boolean;
  /** If true, a segment that has a header but no entries gets a memtable too, so that only a flush removes it. */
  readonly keepsEmpty?: boolean;
  /** Read no more segments than this. Default: all. */
  readonly segmentsMax?: number;
  /**
   * Rereads the manifest. A live writer may have added value-log segments since the version was read, and their values
   * are not lost.
   */
  readonly latestVersion?: () => Version | undefined;
}

/** Replays the segments of the version, up to `segmentsMax`, oldest first. @throws CorruptionError */
export function* replaySegmentsSteps(
  env: Env,
  workdir: string,
  version: Version,
  context: ReplayContext,
): SyncSteps<ReplayedSegment[]> {
  const wals = [...version.wals.values()].sort((a, b) => a.fileNumber - b.fileNumber);
  const segments: ReplayedSegment[] = [];
  let hasLoss = false;
  const { segmentsMax = wals.length } = context;
  for (const [i, wal] of wals.slice(0, segmentsMax).entries()) {
    if (hasLoss) {
      segments.push(lostSegment(env, workdir, wal));
      continue;
    }
    const segment = yield* replayOneSteps(env, workdir, version, wal, wals[i + 1], context);
    segments.push(segment);
    const written = writtenEnd(wal, wals[i + 1]);
    hasLoss = written !== undefined && (segment.bytes !== written.bytes || segment.chain !== written.chain);
  }
  return segments;
}

/** A segment is needed until its memtable is flushed; one without entries has none. */
export function isKept({ isLost, memtable }: ReplayedSegment): boolean {
  return !isLost && memtable !== undefined;
}

/**
 * Returns where a segment ended, synced or not, when its successor was created. Bytes after that were never part of the
 * log.
 */
export function writtenEnd(wal: AddWal, successor: AddWal | undefined): LogEnd | undefined {
  if (successor?.previous !== wal.fileNumber) return undefined;
  return { bytes: successor.previousBytes, chain: successor.previousChain };
}

function lostSegment(env: Env, workdir: string, { fileNumber, bootId }: AddWal): ReplayedSegment {
  const path = env.fs.join(workdir, walName(fileNumber));
  const length = env.fs.stat(path)?.bytes ?? 0;
  return {
    fileNumber,
    path,
    memtable: undefined,
    header: undefined,
    bytes: 0,
    chain: 0,
    chainAt: 0,
    records: 0,
    entries: 0,
    extent: { size: length, written: length },
    tornBytes: length,
    maxSeq: 0,
    minValueLog: Number.POSITIVE_INFINITY,
    valueLogs: new Map(),
    isLost: true,
    crash: crashOf(bootId, env.host.bootId),
    isInDoubt: length > LOG_HEADER_BYTES,
  };
}

function* replayOneSteps(
  env: Env,
  workdir: string,
  version: Version,
  wal: AddWal,
  successor: AddWal | undefined,
  context: ReplayContext,
): SyncSteps<ReplayedSegment> {
  const turn = turnOf(env.clock);
  const path = env.fs.join(workdir, walName(wal.fileNumber));
  if (env.fs.stat(path) === undefined) return missingSegment(env, workdir, version, wal, path);
  const { pool } = context;
  const headroom = context.isGrowing === true && successor === undefined ? 1.5 : 1;
  let arena = pool.acquire(0, 0);
  try {
    const allocate = (bytes: number): Uint8Array => {
      if (bytes > arena.data.byteLength) {
        pool.release(arena);
        arena = pool.acquire(Math.ceil(bytes * headroom), 0);
      }
      return new Uint8Array(arena.data, 0, arena.data.byteLength);
    };
    const crash = crashOf(wal.bootId, env.host.bootId);
    const { fileNumber, isSynced } = wal;
    const mayTear = crash !== 'process';
    const loaded = yield* loadWalSteps(env.fs, path, fileNumber, isSynced, allocate, mayTear, turn);
    const found = yield* readEntriesSteps(env, workdir, version, wal, successor, loaded, context);
    const { length } = found.entries;
    const indexNeeded = indexBytesFor(context.kind, length);
    if (indexNeeded > arena.index.byteLength) {
      const indexWished = indexBytesFor(context.kind, Math.ceil(length * headroom));
      const indexBytes = Math.max(indexNeeded, Math.min(indexWished, INDEX_BYTES_MAX));
      const larger = pool.acquire(arena.data.byteLength, indexBytes);
      new Uint8Array(larger.data).set(new Uint8Array(arena.data, 0, loaded.length));
      pool.release(arena);
      arena = larger;
    }
    const memtable = Memtable.create(context.kind, arena, env.random);
    yield* forEachSteps(found.entries, turn, (at) => void memtable.insert(at));
    const isEmpty = length === 0 && (context.keepsEmpty !== true || loaded.header === undefined);
    if (isEmpty) pool.release(arena);
    return {
      fileNumber,
      path,
      memtable: isEmpty ? undefined : memtable,
      header: loaded.header,
      bytes: found.bytes,
      chain: found.chain,
      chainAt: found.chainAt,
      records: found.records,
      entries: found.entries.length,
      extent: loaded.extent,
      tornBytes: loaded.length - lengthWithTrailer(loaded, found.bytes),
      maxSeq: found.maxSeq,
      minValueLog: found.minValueLog,
      valueLogs: found.valueLogs,
      isLost: false,
      crash,
      isInDoubt: found.hasBadEnd,
    };
  } catch (error) {
    pool.release(arena);
    throw error;
  }
}

/**
 * Handles a missing segment. That is corruption, unless a power loss dropped the file before anything in it was
 * durable.
 */
function missingSegment(env: Env, workdir: string, version: Version, wal: AddWal, path: string): ReplayedSegment {
  const isSealed = version.sealedWals.has(wal.fileNumber);
  if (wal.isSynced || isSealed || crashOf(wal.bootId, env.host.bootId) === 'process') {
    throw new CorruptionError('file is missing', { file: path, offset: 0 });
  }
  return lostSegment(env, workdir, wal);
}

interface FoundEntries {
  readonly entries: number[];
  /** The entries that point into the value log. */
  readonly pointers: number[];
  /** True if the entries end before a bad record, or before one whose value was lost. */
  readonly hasBadEnd: boolean;
  readonly bytes: number;
  readonly chain: number;
  readonly chainAt: number;
  readonly records: number;
  readonly maxSeq: number;
  /** The highest offset that any record declares durable. */
  readonly syncedThrough: number;
}

interface FoundSegment extends FoundEntries {
  readonly minValueLog: number;
  readonly valueLogs: ReadonlyMap<number, number>;
}

/** Returns the offsets of all valid entries. A torn tail is left out, and corruption throws. */
function* readEntriesSteps(
  env: Env,
  workdir: string,
  version: Version,
  wal: AddWal,
  successor: AddWal | undefined,
  whole: LoadedWal,
  context: ReplayContext,
): SyncSteps<FoundSegment> {
  const turn = turnOf(env.clock);
  const { header } = whole;
  const { bootId } = env.host;
  if (header !== undefined) context.checkHeader(header);
  const sealed = version.sealedWals.get(wal.fileNumber);
  const written = sealed === undefined ? writtenEnd(wal, successor) : undefined;
  const loaded = { ...whole, length: lengthWithTrailer(whole, written?.bytes ?? whole.length) };
  const found = yield* collectEntriesSteps(loaded, { bootId, sealed }, turn);
  const durable = sealed === undefined ? found.syncedThrough : found.bytes;
  if (sealed !== undefined || header === undefined) return yield* withValueLogsSteps(found, loaded, durable, turn);
  const crash = crashOf(header.bootId, bootId);
  const latest = crash === 'unknown' ? context.latestVersion?.() : undefined;
  const valueLog = latest === undefined ? version.valueLog : new Map([...latest.valueLog, ...version.valueLog]);
  const probe = new ValueProbe(env.fs, workdir, { valueLog });
  try {
    const facts = { ...found, bytes: loaded.bytes, view: viewOf(loaded.bytes) };
    let lost: number | undefined;
    for (let first = 0; first < found.pointers.length && lost === undefined; first += PROBES_PER_TURN) {
      if (first > 0) yield turn;
      const entries = found.pointers.slice(first, first + PROBES_PER_TURN);
      lost = firstLostValue({ ...facts, entries }, crash, probe);
    }
    if (lost === undefined) return yield* withValueLogsSteps(found, loaded, durable, turn);
    const cut = { ...loaded, length: recordToCut(loaded, header, lost) };
    const kept = yield* collectEntriesSteps(cut, { bootId }, turn);
    return yield* withValueLogsSteps({ ...kept, hasBadEnd: true }, cut, durable, turn);
  } finally {
    probe.close();
  }
}

function* collectEntriesSteps(loaded: LoadedWal, walContext: WalContext, turn: Syncable): SyncSteps<FoundEntries> {
  const entries: number[] = [];
  const pointers: number[] = [];
  let maxSeq = 0;
  const visitor: WalVisitor = {
    entry(view, at) {
      entries.push(at);
      if (entryKind(view, at) === KIND_VALUE_POINTER) pointers.push(at);
      maxSeq = Math.max(maxSeq, entrySeq(view, at));
    },
    other(type, start) {
      throw new CorruptionError('raft record in a standalone log', {
        file: loaded.path,
        offset: start,
        actual: type,
      });
    },
  };
  const replay = yield* replayWalSteps(loaded, walContext, visitor, turn);
  const records = replay.counts.records.reduce((sum, count) => sum + count, 0);
  const { chainAt, syncedThrough, hasBadEnd } = replay;
  const { bytes, chain } = replay.tail;
  return { entries, pointers, hasBadEnd, bytes, chain, chainAt, records, maxSeq, syncedThrough };
}

/** The facts about a WAL segment that are needed to find its lost values. */
interface LoggedEntries {
  /** `entries` are offsets in here. */
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly entries: readonly number[];
  /** The highest offset that any record declares durable. */
  readonly syncedThrough: number;
}

/**
 * Returns the first entry whose value was lost, or undefined. If the machine has not rebooted, a value counts as lost
 * only if no later record declares it durable and the value log shows signs of the loss. Any other bad value is left
 * for reads to report.
 */
export function firstLostValue(
  { bytes, view, entries, syncedThrough }: LoggedEntries,
  crash: Crash,
  probe: ValueProbe,
): number | undefined {
  return entries.find((at) => {
    if (entryKind(view, at) !== KIND_VALUE_POINTER) return false;
    if (crash !== 'process') return probe.judge(bytes, view, at) !== 'there';
    return at >= syncedThrough && probe.judge(bytes, view, at) === 'lost';
  });
}

/**
 * Adds the value-log segments that the entries point into. The values of entries before offset `durable` are known to
 * be durable.
 */
function* withValueLogsSteps(
  found: FoundEntries,
  { bytes }: LoadedWal,
  durable: number,
  turn: Syncable,
): SyncSteps<FoundSegment> {
  const view = viewOf(bytes);
  const valueLogs = new Map<number, number>();
  let minValueLog = Number.POSITIVE_INFINITY;
  yield* forEachSteps(found.pointers, turn, (at) => {
    const pointerAt = entryValueStart(view, at);
    const fileNumber = pointerFileNumber(bytes, pointerAt);
    const first = valueLogs.get(fileNumber);
    const start = at < durable ? Number.POSITIVE_INFINITY : pointerStart(bytes, pointerAt);
    if (first === undefined || start < first) valueLogs.set(fileNumber, start);
    minValueLog = Math.min(minValueLog, fileNumber);
  });
  return { ...found, minValueLog, valueLogs };
}

function* forEachSteps(entries: readonly number[], turn: Syncable, visit: (at: number) => void): SyncSteps {
  for (let first = 0; first < entries.length; first += ENTRIES_PER_TURN) {
    if (first > 0) yield turn;
    for (const at of entries.slice(first, first + ENTRIES_PER_TURN)) visit(at);
  }
}

/**
 * Returns the start of the record whose value was lost in a power loss. The log must be truncated there.
 * @throws CorruptionError if a later record or the trailer declares that this record was synced
 */
export function recordToCut(loaded: Omit<LoadedWal, 'fs' | 'extent'>, header: LogHeader, entryAt: number): number {
  const scanner = scanRecords(loaded.bytes, loaded.length, header);
  let cut = 0;
  let syncedThrough = 0;
  while (scanner.next()) {
    if (scanner.recordStart <= entryAt) cut = scanner.recordStart;
    else syncedThrough = Math.max(syncedThrough, scanner.syncedThrough);
  }
  if (Math.max(syncedThrough, syncedBehind(scanner)) > cut) {
    throw new CorruptionError('value of a synced record is lost', {
      file: loaded.path,
      offset: cut,
    });
  }
  return cut;
}

/** Returns the end of a segment as the manifest records it, or undefined if the segment is still open. */
export function expectedEnd(version: Version, wal: AddWal, successor: AddWal | undefined): LogEnd | undefined {
  return version.sealedWals.get(wal.fileNumber) ?? writtenEnd(wal, successor);
}
