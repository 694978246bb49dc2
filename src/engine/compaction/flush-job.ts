/**
 * The flush job writes one sealed memtable to one L0 table, and drops the versions that no reader needs. It runs in a
 * worker thread, which shares the memtable's arenas and only reads them.
 *
 * On any error, the job deletes the partial file and rethrows. The memtable and its WAL segment stay, so the flush can
 * be retried with another file number.
 */

import { detach, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { JobEnv } from '../../base/env.js';
import { entryKeyLength, entryKeyStart, entrySeq, entryValueLength, entryValueStart, entryVersion } from '../entry.js';
import { MemoryFile } from '../files/memory-file.js';
import type { ForwardCursor } from '../iterators/entry-cursor.js';
import { newArena } from '../memtable/arena-pool.js';
import { indexBytesFor, Memtable } from '../memtable/memtable.js';
import { RangeTombstones } from '../range-tombstones.js';
import { DropRules, KeptFragments } from './drop-rules.js';
import { ALL_KEYS, type FlushJob, type FlushResult } from './job-spec.js';
import { Rewriter } from './rewriter.js';
import type { TableAccess } from './table-access.js';
import { TableOutputs } from './table-outputs.js';

const SPARE_IDENTITY = '0'.repeat(16);

/** The objects that work on each entry of a flush, except for the table builder. */
interface FlushPipeline {
  readonly cursor: ForwardCursor;
  readonly rewriter: Rewriter;
  readonly outputs: TableOutputs;
}

/** Runs the job; the generator's return value is its result. */
export function* runFlush(spec: FlushJob, env: JobEnv, access: TableAccess): Generator<void, FlushResult, void> {
  const { cursor, rewriter, outputs } = pipelineOf(spec, env, access);
  let isDone = false;
  try {
    yield* rewriter.run();
    const table = outputs.finish()[0];
    isDone = true;
    return {
      table,
      discard: rewriter.discard(),
      statistics: rewriter.statistics(table?.bytes ?? 0, undefined),
    };
  } finally {
    cursor.close();
    if (!isDone) outputs.abort();
  }
}

/** Returns a copy of the job that refers to a tiny, empty arena instead of its memtable, and has no encryption key. */
export function withEmptyArena({ encryption: _key, ...spec }: FlushJob & { readonly encryption?: unknown }): FlushJob {
  const arena = newArena(0, indexBytesFor(spec.memtable.kind, 0));
  return { ...spec, memtable: { ...spec.memtable, ...arena, rangeTombstones: [] } };
}

/**
 * Returns an unused instance of each class that works on the entries of a flush. `spec` is a result of
 * `withEmptyArena`, and `access` must have builder memory of its own. No file is created.
 *
 * V8 holds hidden classes weakly. A garbage collection between two flushes would find no instance of them, and discard
 * all code that was optimized for them. The worker prevents that by keeping this result. It must create the instances
 * again after each flush, because V8 replaces a hidden class when a field first holds a large number.
 */
export function spareFlushObjects(spec: FlushJob, env: JobEnv, access: TableAccess): readonly object[] {
  return [pipelineOf(spec, env, access), access.create(new MemoryFile('', EMPTY_BYTES), 0, SPARE_IDENTITY, 0)];
}

function pipelineOf(spec: FlushJob, env: JobEnv, access: TableAccess): FlushPipeline {
  const memtable = Memtable.attach(spec.memtable);
  const tombstones = tombstonesOf(memtable);
  const olderRanges = spec.olderRanges ?? [ALL_KEYS];
  const outputs = new TableOutputs(env, access, {
    directory: spec.directory,
    identitySeed: spec.identitySeed,
    fileNumbers: { first: spec.fileNumber, count: 1 },
    targetTableBytes: Number.MAX_SAFE_INTEGER,
    fragments: new KeptFragments(tombstones, spec.retention, olderRanges),
  });
  const rules = new DropRules(spec.retention, tombstones, olderRanges);
  const cursor = memtable.newPass();
  return { cursor, rewriter: new Rewriter(cursor, rules, outputs, undefined, spec.cancel), outputs };
}

/** Bounds are copied: the arena is recycled while tables and fragments may live on. */
function tombstonesOf(memtable: Memtable): RangeTombstones {
  const { data, view } = memtable;
  return new RangeTombstones(
    memtable.rangeTombstones.map((at) => ({
      lower: detach(data, entryKeyStart(view, at), entryKeyLength(view, at)),
      upper: detach(data, entryValueStart(view, at), entryValueLength(view, at)),
      version: entryVersion(view, at),
      seq: entrySeq(view, at),
    })),
  );
}
