/**
 * The flush job writes one sealed memtable to one L0 table, and drops the versions that no reader needs. It runs in a
 * worker thread, which shares the memtable's arenas and only reads them.
 *
 * On any error, the job deletes the partial file and rethrows. The memtable and its WAL segment stay, so the flush can
 * be retried with another file number.
 */

import { detach } from '../../base/bytes/bytes.js';
import type { JobEnv } from '../../base/env.js';
import { entryKeyLength, entryKeyStart, entrySeq, entryValueLength, entryValueStart, entryVersion } from '../entry.js';
import { Memtable } from '../memtable/memtable.js';
import { RangeTombstones } from '../range-tombstones.js';
import { DropRules, KeptFragments } from './drop-rules.js';
import { ALL_KEYS, type FlushJob, type FlushResult } from './job-spec.js';
import { Rewriter } from './rewriter.js';
import type { TableAccess } from './table-access.js';
import { TableOutputs } from './table-outputs.js';

/** Runs the job; the generator's return value is its result. */
export function* runFlush(spec: FlushJob, env: JobEnv, access: TableAccess): Generator<void, FlushResult, void> {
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
  const cursor = memtable.newCursor();
  const rewriter = new Rewriter(cursor, rules, outputs, undefined, spec.cancel);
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
