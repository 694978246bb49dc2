/**
 * The worker's side of sample-backfill.ts: it reads the keys of tables, and takes their size samples. It reads no value
 * log.
 */

import type { Fs } from '../../base/env.js';
import { ClosedError, CorruptionError, IoError } from '../../base/errors.js';
import type { BlockCache } from '../cache/block-cache.js';
import { type SizeSample, SizeSampler } from '../sst/size-samples.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';

export interface SampleJob {
  readonly kind: 'sample';
  readonly tables: readonly { readonly path: string; readonly meta: TableMeta }[];
  /** One Int32, which the main thread sets to end the job early. */
  readonly cancel: SharedArrayBuffer;
}

/**
 * The samples of each table of the job. They are undefined for a table that is corrupt, unreadable, or already deleted.
 */
export type SampleResult = readonly (readonly SizeSample[] | undefined)[];

const ENTRIES_PER_STEP = 1_024;

/** @throws ClosedError if the job was cancelled */
export function* runSample(
  { tables, cancel }: SampleJob,
  fs: Fs,
  cache: BlockCache,
): Generator<void, SampleResult, void> {
  const flag = new Int32Array(cancel);
  const results: SampleResult[number][] = [];
  for (const { path, meta } of tables) {
    let reader: TableReader | undefined;
    try {
      reader = TableReader.open(fs, path, meta, cache);
      results.push(yield* sampleTable(reader, flag));
    } catch (error) {
      if (!(error instanceof CorruptionError || error instanceof IoError)) throw error;
      results.push(undefined);
    } finally {
      reader?.close();
    }
  }
  return results;
}

function* sampleTable(reader: TableReader, cancel: Int32Array): Generator<void, SizeSample[], void> {
  const sampler = new SizeSampler();
  const cursor = reader.newPass({ fillCache: false, expectedBytes: Infinity });
  try {
    let entries = 0;
    for (cursor.first(); cursor.valid; cursor.next()) {
      if (entries++ % ENTRIES_PER_STEP === 0) {
        yield;
        if (Atomics.load(cancel, 0) !== 0) throw new ClosedError('sample a table');
      }
      sampler.addCurrent(cursor);
    }
  } finally {
    cursor.close();
  }
  return sampler.finish();
}
