/**
 * Replays the log segments of a version into sealed memtables. A segment is read straight into an
 * arena: file offsets are arena offsets, and nothing is copied again.
 *
 * Rules beyond those of one segment (record-log-tail.ts): a segment that the manifest names must be
 * there; one that lost unsynced records takes all later ones with it, so that what is recovered is a
 * prefix of what was written; a value that a record points to must be readable where it may have been lost.
 */
import { viewOf } from '../../base/codec.js';
import type { Env } from '../../base/env.js';
import { CorruptionError } from '../../base/errors.js';
import { entryKind, entrySeq, entryValueStart, KIND_VALUE_POINTER } from '../entry.js';
import { walName } from '../files/file-names.js';
import type { AddWal } from '../manifest/version-edit.js';
import type { Version } from '../manifest/version.js';
import type { ArenaPool } from '../memtable/arena-pool.js';
import { INDEX_BYTES_MAX, indexBytesFor, Memtable } from '../memtable/memtable.js';
import type { MemtableKind } from '../options.js';
import { type Crash, crashOf, type LogEnd, searchBehind } from '../../log/record-log-tail.js';
import { type LogHeader, scanRecords } from '../../log/record-log.js';
import { ValueProbe } from './value-probe.js';
import { pointerFileNumber, pointerStart } from '../vlog/value-pointer.js';
import { type LoadedWal, loadWal, replayWal, type WalContext } from '../wal/reader.js';

export interface ReplayedSegment {
  readonly fileNumber: number;
  readonly path: string;
  /** undefined when the segment holds no entry. */
  readonly memtable: Memtable | undefined;
  /** undefined when the segment has none, or is lost. */
  readonly header: LogHeader | undefined;
  /** Valid bytes. */
  readonly bytes: number;
  /** Chain value behind them. */
  readonly chain: number;
  /** Where the file holds that. */
  readonly chainAt: number;
  readonly records: number;
  readonly entries: number;
  readonly tornBytes: number;
  readonly maxSeq: number;
  /** Lowest value-log file a pointer in it names; Infinity when none does. */
  readonly minValueLog: number;
  /**
   * Value-log files that pointers in it name: where the first value lies in each that no record calls durable; Infinity
   * when there is none.
   */
  readonly valueLogs: ReadonlyMap<number, number>;
  /** Dropped, because an earlier segment lost records. */
  readonly isLost: boolean;
}

export interface ReplayContext {
  readonly kind: MemtableKind;
  readonly pool: ArenaPool;
  /** Checks that the segment continues the manifest. @throws CorruptionError */
  readonly checkHeader: (header: LogHeader) => void;
  /** The last segment may still grow: one that needs a larger arena than usual gets half as much again. */
  readonly isGrowing?: boolean;
  /** Read no more segments than this. Default: all. */
  readonly segmentsMax?: number;
}

/** All segments of the version, or the first ones, oldest first. @throws CorruptionError */
export function replaySegments(
  env: Env,
  workdir: string,
  version: Version,
  context: ReplayContext,
): ReplayedSegment[] {
  const wals = [...version.wals.values()].sort((a, b) => a.fileNumber - b.fileNumber);
  const segments: ReplayedSegment[] = [];
  let hasLoss = false;
  const { segmentsMax = wals.length } = context;
  wals.slice(0, segmentsMax).forEach((wal, i) => {
    if (hasLoss) {
      segments.push(lostSegment(env, workdir, wal.fileNumber));
      return;
    }
    const segment = replayOne(env, workdir, version, wal, wals[i + 1], context);
    segments.push(segment);
    const written = writtenEnd(wal, wals[i + 1]);
    hasLoss =
      written !== undefined && (segment.bytes !== written.bytes || segment.chain !== written.chain);
  });
  return segments;
}

/** Where a segment ended, synced or not, when its successor was begun: nothing behind that was ever part of it. */
export function writtenEnd(wal: AddWal, successor: AddWal | undefined): LogEnd | undefined {
  if (successor?.previous !== wal.fileNumber) return undefined;
  return { bytes: successor.previousBytes, chain: successor.previousChain };
}

function lostSegment(env: Env, workdir: string, fileNumber: number): ReplayedSegment {
  const path = env.fs.join(workdir, walName(fileNumber));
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
    // A follower tells by the length of a log whether it has more to show: this one has not.
    tornBytes: env.fs.stat(path)?.bytes ?? 0,
    maxSeq: 0,
    minValueLog: Number.POSITIVE_INFINITY,
    valueLogs: new Map(),
    isLost: true,
  };
}

function replayOne(
  env: Env,
  workdir: string,
  version: Version,
  wal: AddWal,
  successor: AddWal | undefined,
  context: ReplayContext,
): ReplayedSegment {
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
    const isOtherBoot = crashOf(wal.bootId, env.host.bootId) === 'power';
    const loaded = loadWal(env.fs, path, wal.fileNumber, wal.isSynced, allocate, isOtherBoot);
    const found = readEntries(env, workdir, version, wal, successor, loaded, context);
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
    for (const at of found.entries) memtable.insert(at);
    const isEmpty = found.entries.length === 0;
    if (isEmpty) pool.release(arena);
    return {
      fileNumber: wal.fileNumber,
      path,
      memtable: isEmpty ? undefined : memtable,
      header: loaded.header,
      bytes: found.bytes,
      chain: found.chain,
      chainAt: found.chainAt,
      records: found.records,
      entries: found.entries.length,
      tornBytes: loaded.length - found.bytes,
      maxSeq: found.maxSeq,
      minValueLog: found.minValueLog,
      valueLogs: found.valueLogs,
      isLost: false,
    };
  } catch (error) {
    pool.release(arena);
    throw error;
  }
}

/** A segment whose directory entry a power loss took before anything in it was promised. */
function missingSegment(
  env: Env,
  workdir: string,
  version: Version,
  wal: AddWal,
  path: string,
): ReplayedSegment {
  const isSealed = version.sealedWals.has(wal.fileNumber);
  if (wal.isSynced || isSealed || wal.bootId === env.host.bootId) {
    throw new CorruptionError('file is missing', { file: path, offset: 0 });
  }
  return lostSegment(env, workdir, wal.fileNumber);
}

interface FoundEntries {
  readonly entries: number[];
  readonly bytes: number;
  readonly chain: number;
  readonly chainAt: number;
  readonly records: number;
  readonly maxSeq: number;
  /** Bytes that a record says were durable. */
  readonly syncedThrough: number;
}

interface FoundSegment extends FoundEntries {
  readonly minValueLog: number;
  readonly valueLogs: ReadonlyMap<number, number>;
}

/** The offsets of all valid entries; what is torn is left out, what is damaged is refused. */
function readEntries(
  env: Env,
  workdir: string,
  version: Version,
  wal: AddWal,
  successor: AddWal | undefined,
  whole: LoadedWal,
  context: ReplayContext,
): FoundSegment {
  const { header } = whole;
  const { bootId } = env.host;
  if (header !== undefined) context.checkHeader(header);
  const sealed = version.sealedWals.get(wal.fileNumber);
  const written = sealed === undefined ? writtenEnd(wal, successor) : undefined;
  const loaded = { ...whole, length: Math.min(whole.length, written?.bytes ?? whole.length) };
  const found = collectEntries(loaded, { bootId, sealed });
  const durable = sealed === undefined ? found.syncedThrough : found.bytes;
  if (sealed !== undefined || header === undefined) return withValueLogs(found, loaded, durable);
  const probe = new ValueProbe(env.fs, workdir, version);
  try {
    const facts = { ...found, bytes: loaded.bytes, view: viewOf(loaded.bytes) };
    const lost = firstLostValue(facts, crashOf(header.bootId, bootId), probe);
    if (lost === undefined) return withValueLogs(found, loaded, durable);
    const cut = { ...loaded, length: recordToCut(loaded, header, lost) };
    return withValueLogs(collectEntries(cut, { bootId }), cut, durable);
  } finally {
    probe.close();
  }
}

function collectEntries(loaded: LoadedWal, walContext: WalContext): FoundEntries {
  const entries: number[] = [];
  let maxSeq = 0;
  const replay = replayWal(loaded, walContext, {
    entry(view, at) {
      entries.push(at);
      maxSeq = Math.max(maxSeq, entrySeq(view, at));
    },
    other(type, start) {
      throw new CorruptionError('raft record in a standalone log', {
        file: loaded.path,
        offset: start,
        actual: type,
      });
    },
  });
  const records = replay.counts.records.reduce((sum, count) => sum + count, 0);
  const { chainAt, syncedThrough } = replay;
  const { bytes, chain } = replay.tail;
  return { entries, bytes, chain, chainAt, records, maxSeq, syncedThrough };
}

/** What is asked of a log to find out what it has lost. */
interface LoggedEntries {
  /** `entries` are offsets in here. */
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly entries: readonly number[];
  /** Bytes that a record says were durable. */
  readonly syncedThrough: number;
}

/**
 * The first entry whose value was lost; undefined when there is none. In the same boot a value is lost only where none of
 * the later records calls its own durable, and where it shows: what else is wrong is for the reads to tell.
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

/** Adds which segments of the value log the entries point into; values of entries before `durable` are. */
function withValueLogs(found: FoundEntries, { bytes }: LoadedWal, durable: number): FoundSegment {
  const view = viewOf(bytes);
  const valueLogs = new Map<number, number>();
  let minValueLog = Number.POSITIVE_INFINITY;
  for (const at of found.entries) {
    if (entryKind(view, at) !== KIND_VALUE_POINTER) continue;
    const pointerAt = entryValueStart(view, at);
    const fileNumber = pointerFileNumber(bytes, pointerAt);
    const first = valueLogs.get(fileNumber);
    const start = at < durable ? Number.POSITIVE_INFINITY : pointerStart(bytes, pointerAt);
    if (first === undefined || start < first) valueLogs.set(fileNumber, start);
    minValueLog = Math.min(minValueLog, fileNumber);
  }
  return { ...found, minValueLog, valueLogs };
}

/**
 * Start of the record whose value a power loss took: the log ends there, unless a later record tells
 * that it had been synced. @throws CorruptionError
 */
export function recordToCut(loaded: LoadedWal, header: LogHeader, entryAt: number): number {
  const scanner = scanRecords(loaded.bytes, loaded.length, header);
  let cut = 0;
  let syncedThrough = 0;
  while (scanner.next()) {
    if (scanner.recordStart <= entryAt) cut = scanner.recordStart;
    else syncedThrough = Math.max(syncedThrough, scanner.syncedThrough);
  }
  // What the power tore behind it does not silence the records that come after.
  if (scanner.scanEnd === 'bad')
    syncedThrough = Math.max(syncedThrough, searchBehind(scanner).syncedThrough);
  if (syncedThrough > cut) {
    throw new CorruptionError('value of a synced record is lost', {
      file: loaded.path,
      offset: cut,
    });
  }
  return cut;
}

/** Where a segment ends that a living process wrote, as far as that is known. */
export function expectedEnd(
  version: Version,
  wal: AddWal,
  successor: AddWal | undefined,
): LogEnd | undefined {
  return version.sealedWals.get(wal.fileNumber) ?? writtenEnd(wal, successor);
}
