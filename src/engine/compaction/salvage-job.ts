/**
 * Salvage: a compaction of one table that skips what it cannot read, and reports the key ranges that it has skipped. If
 * the job empties a value-log segment, it also skips the entries whose values in that segment are corrupt.
 *
 * A corrupt value loses its key, and a corrupt data block the keys between its index separators. A corrupt index,
 * footer or block of range tombstones loses the whole key range of the table. A corrupt filter or properties block
 * loses nothing.
 *
 * Only a cluster store runs this job, because it can fetch the lost ranges from another replica (region/salvager.ts).
 */

import type { Fs, JobEnv } from '../../base/env.js';
import { CorruptionError, IoError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import type { BlockCache } from '../cache/block-cache.js';
import { withBadSectors } from '../corruption/bad-sectors.js';
import { SoundCursor } from '../corruption/sound-cursor.js';
import { ALL_ENTRIES, soundEntries } from '../corruption/sound-entries.js';
import { hullOf } from '../encoded-ranges.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { keySuccessor } from '../key.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import { pointerFileNumber } from '../value-pointer.js';
import { ValueLogFile, ValueLogReader } from '../vlog/reader.js';
import type { CompactionJob, CompactionResult, ValueLogSource } from './job-spec.js';
import { runCompaction } from './job.js';
import type { TableAccess, TableSource } from './table-access.js';

export interface SalvageJob extends Omit<CompactionJob, 'kind'> {
  readonly kind: 'salvage';
  /** True if unreadable sectors and missing files count as corruption. Otherwise they fail the job. */
  readonly skipsUnreadable: boolean;
}

export interface SalvageResult extends CompactionResult {
  /** The ranges of encoded keys in which the output may lack entries of the input. They may overlap. */
  readonly lost: readonly EncodedRange[];
}

/** Further losses widen the last range, so that the result stays small. */
const LOST_RANGES_MAX = 64;
/** A corrupt filter loses nothing, and the lost ranges say all that the caller needs to know of other errors. */
const ignore = (): void => undefined;

/** True for the error of a bad sector or a missing file. */
export function isUnreadable(error: unknown): boolean {
  // The failed read-back of an output says nothing about the input.
  if (!(error instanceof IoError) || error.op === 'verify') return false;
  return error.errno === 'EIO' || error.errno === 'ENOENT';
}

export function* runSalvage(
  spec: SalvageJob,
  env: JobEnv,
  tables: TableAccess,
  cache: BlockCache,
): Generator<void, SalvageResult, void> {
  const input = new SalvageInput(env, cache, spec);
  try {
    const access = { ...tables, open: input.open.bind(input) };
    const result = yield* runCompaction({ ...spec, kind: 'compaction' }, env, access);
    return { ...result, lost: input.lost };
  } finally {
    input.close();
  }
}

class SalvageInput {
  readonly lost: EncodedRange[] = [];
  readonly #fs: Fs;
  readonly #skipsUnreadable: boolean;
  readonly #cache: BlockCache;
  readonly #segments: ReadonlyMap<number, ValueLogSource>;
  readonly #values: ValueLogReader;

  constructor(env: JobEnv, cache: BlockCache, { valueLog, skipsUnreadable }: SalvageJob) {
    this.#fs = skipsUnreadable ? withBadSectors(env.fs) : env.fs;
    this.#skipsUnreadable = skipsUnreadable;
    this.#cache = cache;
    this.#segments = new Map(valueLog?.sources.map((source) => [source.fileNumber, source]));
    this.#values = new ValueLogReader((fileNumber) => {
      const source = this.#segments.get(fileNumber) as ValueLogSource;
      return ValueLogFile.open(this.#fs, source.path, source);
    });
  }

  open(path: string, meta: TableMeta): TableSource {
    const table = this.#attempt(meta, () =>
      TableReader.open(this.#fs, path, meta, this.#cache, { onDamagedFilter: ignore }),
    );
    return {
      newCursor: () => new SoundCursor(this.#entriesOf(table), 0),
      rangeTombstones: () => this.#attempt(meta, () => table?.rangeTombstones()) ?? [],
      close: () => table?.close(),
    };
  }

  close(): void {
    this.#values.close();
  }

  *#entriesOf(table: TableReader | undefined): Generator<EntryCursor, void, void> {
    if (table === undefined) return;
    const onLoss = (lower: Uint8Array, last: Uint8Array): void => {
      this.#lose({ lower, upper: keySuccessor(last) });
    };
    for (const entry of soundEntries(table, ALL_ENTRIES, { addError: ignore }, onLoss)) {
      if (this.#hasValue(entry)) yield entry;
    }
  }

  #hasValue(entry: EntryCursor): boolean {
    const { kind, keyBytes, keyStart, keyLength, valueBytes, valueStart } = entry;
    if (kind !== KIND_VALUE_POINTER) return true;
    if (!this.#segments.has(pointerFileNumber(valueBytes, valueStart))) return true;
    const lower = keyBytes.slice(keyStart, keyStart + keyLength);
    const range = { lower, upper: keySuccessor(lower) };
    return this.#attempt(range, () => this.#values.read(valueBytes, valueStart)) !== undefined;
  }

  /** Returns the result of `read`. If `read` meets corruption, `range` counts as lost and the result is undefined. */
  #attempt<T>(range: EncodedRange, read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      const isSkipped = this.#skipsUnreadable && isUnreadable(error);
      if (!(error instanceof CorruptionError) && !isSkipped) throw error;
      this.#lose(range);
      return undefined;
    }
  }

  #lose(range: EncodedRange): void {
    const last = this.lost.length < LOST_RANGES_MAX ? undefined : this.lost.pop();
    this.lost.push(hullOf(last === undefined ? [range] : [range, last]));
  }
}
