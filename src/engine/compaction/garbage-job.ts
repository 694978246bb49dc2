/**
 * Measures what a compaction of some tables would drop and keep. The job applies the drop rules to every entry, and
 * writes nothing. The forecast of a table cannot replace it: a forecast has only three points, and an ingested or
 * migrated table may have none.
 */

import { equalBytes } from '../../base/bytes/bytes.js';
import { ClosedError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { KIB } from '../../base/limits.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import { NEVER } from '../sst/garbage-forecast.js';
import { pointerLength } from '../value-pointer.js';
import { DROP_COVERED, DROP_SHADOWED, DropRules, HOLD, HOLD_EXPIRED, KEEP, type Retention } from './drop-rules.js';
import { JobInputs } from './job-inputs.js';
import type { CompactionJobInput } from './job-spec.js';
import type { TableAccess } from './table-access.js';

const YIELD_BYTES = 64 * KIB;

export interface GarbageJob {
  readonly kind: 'garbage';
  /** `inputs`, `olderRanges` and `retention` are those of the CompactionJob to measure. */
  readonly inputs: readonly CompactionJobInput[];
  readonly olderRanges: readonly EncodedRange[];
  readonly retention: Retention;
  /** The present time. A row that has expired by then, but not by the time of `retention`, counts as history. */
  readonly nowMs: number;
  readonly cancel: SharedArrayBuffer;
}

/**
 * Sizes on disk. The share of the table files is an estimate, because it assumes that all entries compress equally
 * well.
 */
export interface GarbageSizes {
  /** The size of the tables that the compaction would write. */
  readonly keptTableBytes: number;
  /** The entries that it would drop, with their value-log records. */
  readonly droppedBytes: number;
  /**
   * The overwritten, deleted and expired entries that it must keep for reads of the past, with their value-log records.
   */
  readonly historyBytes: number;
}

/** @throws ClosedError when it is cancelled; CorruptionError, IoError */
export function* runGarbageJob(job: GarbageJob, access: TableAccess): Generator<void, GarbageSizes, void> {
  const inputs = new JobInputs(job.inputs, access);
  try {
    const rules = new DropRules(job.retention, inputs.rangeTombstones([]), job.olderRanges);
    const cancel = new Int32Array(job.cancel);
    const [live, history, dropped] = [newSum(), newSum(), newSum()];
    const entry = inputs.newCursor();
    let [key, length, sliceBytes] = [new Uint8Array(64), 0, 0];
    for (entry.first(); entry.valid; entry.next()) {
      const { keyBytes, keyStart, keyLength, version, seq, kind, expiresAt } = entry;
      if (keyLength !== length || !equalBytes(key, 0, keyBytes, keyStart, keyLength)) {
        if (key.length < keyLength) key = new Uint8Array(2 * keyLength);
        for (length = 0; length < keyLength; length++) key[length] = keyBytes[keyStart + length] as number;
        rules.startKey(keyBytes, keyStart, keyLength);
      }
      const decision = rules.decide(keyBytes, keyStart, keyLength, version, seq, kind, expiresAt);
      const isHistory = rules.isStale || rules.goesFrom !== NEVER || rules.goesAtMs <= job.nowMs;
      const kept = isHistory ? history : live;
      const sumOfValue = decision === KEEP ? kept : dropped;
      (isDropped(decision) ? dropped : kept).inTables += keyLength;
      sumOfValue.inTables += entry.valueLength;
      if (kind === KIND_VALUE_POINTER) sumOfValue.inValueLog += pointerLength(entry.valueBytes, entry.valueStart);
      sliceBytes += keyLength + entry.valueLength;
      if (sliceBytes < YIELD_BYTES) continue;
      sliceBytes = 0;
      yield;
      if (Atomics.load(cancel, 0) !== 0) throw new ClosedError('finish a background job');
    }
    const scale = inputs.bytes / Math.max(1, live.inTables + history.inTables + dropped.inTables);
    return {
      keptTableBytes: Math.ceil(scale * (live.inTables + history.inTables)),
      droppedBytes: Math.floor(scale * dropped.inTables) + dropped.inValueLog,
      historyBytes: Math.floor(scale * history.inTables) + history.inValueLog,
    };
  } finally {
    inputs.close();
  }
}

/** `inTables` counts keys and values before compression. */
const newSum = (): { inTables: number; inValueLog: number } => ({ inTables: 0, inValueLog: 0 });

const isDropped = (decision: number): boolean =>
  decision === DROP_SHADOWED || decision === DROP_COVERED || decision === HOLD || decision === HOLD_EXPIRED;
