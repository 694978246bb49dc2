/**
 * The job that reads the next table of a cluster's backup on a store: the rows of a key range that are visible at one
 * snapshot, up to a size. It writes no file, so it works on a full disk and leaves nothing behind after a crash.
 * range-table.ts prepares it.
 */

import { detach } from '../../base/bytes/bytes.js';
import type { JobEnv } from '../../base/env.js';
import type { EncodedRange } from '../../base/key-range.js';
import { KIB } from '../../base/limits.js';
import { JobInputs } from '../compaction/job-inputs.js';
import type { CompactionJobInput, TableSettings, ValueLogSource } from '../compaction/job-spec.js';
import type { TableAccess } from '../compaction/table-access.js';
import { KIND_VALUE_POINTER, NO_EXPIRY } from '../entry.js';
import { MergingCursor } from '../iterators/merging.js';
import { VisibleCursor } from '../iterators/visible.js';
import { userKeyOf } from '../key.js';
import { ListedCursor, type ListedEntries } from '../memtable/listed-cursor.js';
import { type RangeTombstone, RangeTombstones } from '../range-tombstones.js';
import type { BuilderMemory } from '../sst/builder-memory.js';
import { pointerRawLength } from '../value-pointer.js';
import { ValueLogFile, ValueLogReader } from '../vlog/reader.js';
import { type TableContent, TableInMemory } from './table-in-memory.js';

/** What to read, and how much of it. */
export interface RangeTablePlan {
  /** Entries with higher versions are ignored. */
  readonly version: number;
  /** The cluster time by which rows have expired. */
  readonly timeMs: number;
  /** This is subtracted from expiry times, to turn them into wall time. */
  readonly offsetMs: number;
  /** The table ends before the row whose key and value would exceed this total, unless that row is the first. */
  readonly bytesMax: number;
  /**
   * The table also ends after this time, so that a slow disk or a range full of deletes does not exceed the caller's
   * deadline.
   */
  readonly msMax: number;
}

export interface RangeTableJob extends RangeTablePlan, EncodedRange {
  readonly kind: 'range-table';
  readonly seqMax: number;
  readonly memtables: readonly ListedEntries[];
  readonly inputs: readonly CompactionJobInput[];
  readonly valueLog: readonly ValueLogSource[];
  /** The range tombstones of all sources. */
  readonly tombstones: readonly RangeTombstone[];
  readonly table: TableSettings;
  readonly identity: string;
}

export interface RangeTable {
  /** Undefined if there is no row before `next`. */
  readonly table: TableContent | undefined;
  /**
   * The user key at which the range continues, or undefined if it has been read to its end. It lies after the start.
   */
  readonly next: Uint8Array | undefined;
}

/** The work between two looks at the clock. */
const STEP_BYTES = 256 * KIB;
/** The deleted or expired keys that the cursor skips between two looks at the clock. */
const STEP_GONE = 4096;

/** Runs the job. `access` opens tables with cursors that can seek. */
export function* runRangeTable(
  job: RangeTableJob,
  env: JobEnv,
  access: TableAccess,
  memory: BuilderMemory,
): Generator<void, RangeTable, void> {
  const inputs = new JobInputs(job.inputs, access);
  const valueLog = new ValueLogReader((fileNumber) => {
    const source = job.valueLog.find((one) => one.fileNumber === fileNumber) as ValueLogSource;
    return ValueLogFile.open(env.fs, source.path, source);
  });
  try {
    const sources = [...job.memtables.map((one) => new ListedCursor(one)), inputs.newCursor()];
    const cursor = new VisibleCursor(new MergingCursor(sources), {
      lower: job.lower,
      upper: job.upper,
      seqMax: job.seqMax,
      versionMax: job.version,
      nowMs: job.timeMs,
      tombstones: job.tombstones.length === 0 ? [] : [new RangeTombstones(job.tombstones)],
    });
    const copy = new RowCopy(job, cursor, valueLog, env.clock.nowMs(), memory);
    const endMs = env.clock.monotonicMs() + job.msMax;
    while (copy.step() && env.clock.monotonicMs() < endMs) yield;
    return copy.finish();
  } finally {
    inputs.close();
    valueLog.close();
  }
}

/** Copies the rows of a cursor into a table. */
class RowCopy {
  readonly #job: RangeTableJob;
  readonly #cursor: VisibleCursor;
  readonly #valueLog: ValueLogReader;
  readonly #createdMs: number;
  readonly #memory: BuilderMemory;
  #table: TableInMemory | undefined;
  #bytes = 0;
  #hasBegun = false;

  constructor(
    job: RangeTableJob,
    cursor: VisibleCursor,
    valueLog: ValueLogReader,
    nowMs: number,
    memory: BuilderMemory,
  ) {
    this.#job = job;
    this.#cursor = cursor;
    this.#valueLog = valueLog;
    this.#createdMs = nowMs;
    this.#memory = memory;
  }

  /** Passes at least one key. Returns false if the table is full or the range has ended. */
  step(): boolean {
    const cursor = this.#cursor;
    cursor.goneMax = STEP_GONE;
    if (!this.#hasBegun) cursor.first();
    else if (cursor.isAtGone) cursor.goOn();
    this.#hasBegun = true;
    for (const end = this.#bytes + STEP_BYTES; cursor.valid && this.#bytes < end; cursor.next()) {
      if (!this.#take()) return false;
    }
    return cursor.valid || cursor.isAtGone;
  }

  /** Adds the current row. Returns false if it does not fit. */
  #take(): boolean {
    const { keyBytes, keyStart, keyLength, kind, expiresAt } = this.#cursor;
    let { valueBytes, valueStart, valueLength } = this.#cursor;
    const isPointer = kind === KIND_VALUE_POINTER;
    this.#bytes += keyLength + (isPointer ? pointerRawLength(valueBytes, valueStart, valueLength) : valueLength);
    if (this.#bytes > this.#job.bytesMax && this.#table !== undefined) return false;
    if (isPointer) {
      valueBytes = this.#valueLog.read(valueBytes, valueStart);
      valueStart = 0;
      valueLength = valueBytes.length;
    }
    const wallMs = expiresAt === NO_EXPIRY ? NO_EXPIRY : Math.max(1, expiresAt - this.#job.offsetMs);
    const { table: settings, identity, bytesMax } = this.#job;
    this.#table ??= new TableInMemory(
      settings,
      identity,
      this.#createdMs,
      Math.max(bytesMax, this.#bytes),
      this.#memory,
    );
    this.#table.add(keyBytes, keyStart, keyLength, wallMs, valueBytes, valueStart, valueLength);
    return true;
  }

  finish(): RangeTable {
    const { valid, isAtGone, keyBytes, keyStart, keyLength } = this.#cursor;
    return {
      table: this.#table?.finish(),
      next: valid || isAtGone ? userKeyOf(detach(keyBytes, keyStart, keyLength)) : undefined,
    };
  }
}
