/**
 * Exports key ranges of a replica to external tables for a Raft snapshot, with every version that a reader may still
 * need. It runs as a background job and reads only tables, so the caller flushes the memtables first.
 *
 * Sequence numbers differ between replicas and are not exported. Managed entries keep their versions. An ordinary
 * entry, which dates from before the database joined a cluster, gets its sequence number as its version, which is below
 * every timestamp. The export of a key ends at the first entry that every reader sees: one at or below the safe point,
 * an ordinary one, or one under a range delete. Range deletes themselves are not exported: a cluster writes none, so
 * each of them applies to every reader.
 *
 * One job exports one part, which it builds in memory, so that a store with a full disk can send snapshots. A part ends
 * between two keys, because all versions of a key must be in one table. Only if one key has too many versions for
 * memory is the part written to the disk.
 *
 * On any error, all created files are removed.
 */

import { compareBytes, copyBytes, detach } from '../../base/bytes/bytes.js';
import type { JobEnv } from '../../base/env.js';
import { ClosedError, IoError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { KIB, SEQ_MAX } from '../../base/limits.js';
import { Prng } from '../../base/prng.js';
import { JobInputs } from '../compaction/job-inputs.js';
import type { CompactionJobInput, ValueLogSource } from '../compaction/job-spec.js';
import type { TableAccess } from '../compaction/table-access.js';
import { KIND_DELETE, KIND_PUT, KIND_VALUE_POINTER, NO_EXPIRY } from '../entry.js';
import type { MemoryFile } from '../files/memory-file.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import type { RangeTombstones } from '../range-tombstones.js';
import { NEVER } from '../sst/garbage-forecast.js';
import { ValueLogFile, ValueLogReader } from '../vlog/reader.js';
import { ExternalOutputs, type OutputPlan } from './external-outputs.js';
import { ROW_SEQ } from './table-writer.js';

export interface PartLimits {
  /** A part ends before the next key once its tables have this size. */
  readonly partBytes: number;
  /** A part that outgrows this size is written to the disk. */
  readonly memoryBytesMax: number;
}

export interface ExportJob extends PartLimits {
  readonly kind: 'export';
  readonly plan: OutputPlan;
  /** A part that needs more of the disk fails with ENOSPC. */
  readonly diskBytesMax: number;
  /** Identities of the tables are derived from it. */
  readonly identitySeed: number;
  /** All tables that may hold keys of the ranges, newest first, like the inputs of a compaction. */
  readonly inputs: readonly CompactionJobInput[];
  readonly valueLog: readonly ValueLogSource[];
  /** Sorted, disjoint. */
  readonly ranges: readonly EncodedRange[];
  /** Entries above this sequence number are newer than the snapshot and are skipped. */
  readonly seqMax: number;
  /** No read uses a timestamp below the safe point. */
  readonly safePoint: number;
  /** One Int32; not zero asks the job to stop. It ends with ClosedError. */
  readonly cancel: SharedArrayBuffer;
}

/** The content of a table, or its path if it was written to the disk. */
export type ExportedTable = Uint8Array | string;

export interface ExportedPart {
  readonly tables: readonly ExportedTable[];
  /** The encoded key at which the next part starts, or undefined if the ranges are complete. */
  readonly next: Uint8Array | undefined;
  /** The size of the tables, and that of their rows before compression. */
  readonly bytes: number;
  readonly rawBytes: number;
}

const TOO_LARGE = Symbol('too large');

/** Work between two looks at the cancel flag. */
const YIELD_BYTES = 256 * KIB;
const ENTRY_COST = 64;

/** Runs the job. `access` opens tables with cursors that can seek. */
export function* runExport(spec: ExportJob, env: JobEnv, access: TableAccess): Generator<void, ExportedPart, void> {
  const inMemory = yield* exportPart(spec, env, access, spec.memoryBytesMax, []);
  if (inMemory !== TOO_LARGE) return inMemory;
  const onDisk = yield* exportPart(spec, env, access, spec.diskBytesMax, undefined);
  if (onDisk !== TOO_LARGE) return onDisk;
  throw new IoError({ op: 'write', path: spec.plan.directory, errno: 'ENOSPC' });
}

function* exportPart(
  spec: ExportJob,
  env: JobEnv,
  access: TableAccess,
  bytesMax: number,
  inMemory: MemoryFile[] | undefined,
): Generator<void, ExportedPart | typeof TOO_LARGE, void> {
  const random = new Prng(spec.identitySeed);
  const outputs = new ExternalOutputs({ ...env, random }, spec.plan, true, inMemory);
  const inputs = new JobInputs(spec.inputs, access);
  const segments = new Map(spec.valueLog.map((source) => [source.fileNumber, source]));
  const valueLog = new ValueLogReader((fileNumber) => {
    const source = segments.get(fileNumber) as ValueLogSource;
    return ValueLogFile.open(env.fs, source.path, source);
  });
  let isDone = false;
  try {
    const walk = new HistoryWalk(spec, inputs.rangeTombstones([]), valueLog, outputs);
    const next = yield* walkOver(spec, inputs.newCursor(), walk, bytesMax);
    if (next === TOO_LARGE) return next;
    const files = outputs.end();
    isDone = true;
    return {
      tables: inMemory?.map(({ bytes }) => bytes) ?? files.map(({ path }) => path),
      next,
      bytes: files.reduce((sum, { meta }) => sum + meta.bytes, 0),
      rawBytes: files.reduce((sum, { meta }) => sum + meta.rawBytes, 0),
    };
  } finally {
    inputs.close();
    valueLog.close();
    if (!isDone) outputs.remove();
  }
}

/** Returns `ExportedPart.next`, or TOO_LARGE if the tables have exceeded `bytesMax`. */
function* walkOver(
  { ranges, cancel, partBytes }: ExportJob,
  cursor: EntryCursor,
  walk: HistoryWalk,
  bytesMax: number,
): Generator<void, Uint8Array | undefined | typeof TOO_LARGE, void> {
  const flag = new Int32Array(cancel);
  const mustGoOn = (): void => {
    if (Atomics.load(flag, 0) !== 0) throw new ClosedError('export a range');
  };
  for (const { lower, upper } of ranges) {
    for (cursor.seek(lower, 0, lower.length); cursor.valid; cursor.next()) {
      const { keyBytes, keyStart, keyLength } = cursor;
      if (compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) break;
      if (walk.bytes >= partBytes && walk.isNewKey(cursor)) return detach(keyBytes, keyStart, keyLength);
      walk.take(cursor);
      if (walk.bytes > bytesMax) return TOO_LARGE;
      if (walk.work < YIELD_BYTES) continue;
      walk.work = 0;
      yield;
      mustGoOn();
    }
  }
  mustGoOn();
  return undefined;
}

class HistoryWalk {
  readonly #seqMax: number;
  readonly #safePoint: number;
  readonly #tombstones: RangeTombstones;
  readonly #valueLog: ValueLogReader;
  readonly #outputs: ExternalOutputs;
  /** The current key: #key[0, #keyLength). */
  #key: Uint8Array = new Uint8Array(256);
  #keyLength = 0;
  #lastVersion = -1;
  /** True if no reader can see the remaining entries of the current key. */
  #isSettled = false;
  /** The work done since the caller last reset this counter. */
  work = 0;

  constructor(
    { seqMax, safePoint }: ExportJob,
    tombstones: RangeTombstones,
    valueLog: ValueLogReader,
    outputs: ExternalOutputs,
  ) {
    this.#seqMax = seqMax;
    this.#safePoint = safePoint;
    this.#tombstones = tombstones;
    this.#valueLog = valueLog;
    this.#outputs = outputs;
  }

  /** The approximate size of the tables so far. */
  get bytes(): number {
    return this.#outputs.bytes;
  }

  isNewKey({ keyBytes, keyStart, keyLength }: EntryCursor): boolean {
    return compareBytes(this.#key, 0, this.#keyLength, keyBytes, keyStart, keyLength) !== 0;
  }

  take(cursor: EntryCursor): void {
    const { keyBytes, keyStart, keyLength, version, seq, kind } = cursor;
    this.work += ENTRY_COST;
    if (seq > this.#seqMax) return;
    if (this.isNewKey(cursor)) {
      this.#startKey(keyBytes, keyStart, keyLength);
    } else if (this.#isSettled || version === this.#lastVersion) {
      return;
    }
    const newer = this.#lastVersion;
    this.#lastVersion = version;
    if (this.#isDeleted(cursor)) {
      this.#isSettled = true;
      return;
    }
    this.#isSettled = version === seq || version <= this.#safePoint;
    // The delete is not needed, because no older entry follows it.
    if (this.#isSettled && kind === KIND_DELETE) return;
    this.#write(cursor);
    this.#foretell(cursor, newer);
  }

  #startKey(bytes: Uint8Array, start: number, length: number): void {
    if (this.#key.length < length) this.#key = new Uint8Array(2 * length);
    copyBytes(bytes, start, this.#key, 0, length);
    this.#keyLength = length;
    this.#lastVersion = -1;
    this.#isSettled = false;
  }

  #isDeleted({ keyBytes, keyStart, keyLength, version, seq }: EntryCursor): boolean {
    const tombstones = this.#tombstones;
    return tombstones.covers(keyBytes, keyStart, keyLength, version, seq, this.#seqMax, SEQ_MAX);
  }

  /**
   * Forecasts when the entry becomes garbage (see drop-rules.ts): at the next newer version or, for a delete, at its
   * own version.
   */
  #foretell({ keyLength, valueLength, version, kind, expiresAt }: EntryCursor, newer: number): void {
    const hiddenFrom = newer < 0 ? NEVER : newer;
    const goesFrom = kind === KIND_DELETE ? Math.min(version, hiddenFrom) : hiddenFrom;
    const atMs = expiresAt === NO_EXPIRY ? NEVER : expiresAt;
    this.#outputs.noteLeaving(keyLength + valueLength, goesFrom, atMs);
  }

  #write(cursor: EntryCursor): void {
    const { keyBytes, keyStart, keyLength, version, expiresAt } = cursor;
    let { kind, valueBytes, valueStart, valueLength } = cursor;
    if (kind === KIND_VALUE_POINTER) {
      valueBytes = this.#valueLog.read(valueBytes, valueStart);
      kind = KIND_PUT;
      valueStart = 0;
      valueLength = valueBytes.length;
    }
    this.#outputs.add(
      keyBytes,
      keyStart,
      keyLength,
      version,
      // An entry whose sequence number equals its version would count as ordinary.
      version === ROW_SEQ ? ROW_SEQ + 1 : ROW_SEQ,
      kind,
      expiresAt,
      valueBytes,
      valueStart,
      valueLength,
    );
    this.work += keyLength + valueLength;
  }
}
