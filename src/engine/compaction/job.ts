/**
 * A compaction: sorted tables in, sorted tables out, as its spec says. Runs in a worker; needs nothing but
 * the file system. Inputs are read only; the caller removes them after the manifest has the outputs.
 *
 * All or nothing: on any error, cancellation included, every file the job created is removed and the
 * error is thrown on. On success all outputs, the new value-log file and their directories are synced.
 */

import type { JobEnv } from '../../base/env.js';
import { sumOfBytes } from '../sst/table-meta.js';
import { DropRules, KeptFragments } from './drop-rules.js';
import { JobInputs } from './job-inputs.js';
import type { CompactionJob, CompactionResult } from './job-spec.js';
import { Rewriter } from './rewriter.js';
import type { TableAccess } from './table-access.js';
import { TableOutputs } from './table-outputs.js';
import { ValueRelocation } from './value-relocation.js';

/** Runs the job; the generator's return value is its result. */
export function* runCompaction(
  spec: CompactionJob,
  env: JobEnv,
  access: TableAccess,
): Generator<void, CompactionResult, void> {
  const inputs = new JobInputs(spec.inputs, access);
  try {
    const vacated = spec.vacated ?? [];
    const tombstones = inputs.rangeTombstones(vacated);
    const outputs = new TableOutputs(env, access, {
      directory: spec.directory,
      identitySeed: spec.identitySeed,
      fileNumbers: spec.fileNumbers,
      targetTableBytes: spec.targetTableBytes,
      cuts: spec.cuts,
      fragments: new KeptFragments(tombstones, spec.retention, spec.olderRanges),
    });
    const relocation =
      spec.valueLog === undefined ? undefined : new ValueRelocation(env, spec.valueLog.sources, spec.valueLog.target);
    const rules = new DropRules(spec.retention, tombstones, spec.olderRanges, vacated);
    const rewriter = new Rewriter(inputs.newCursor(), rules, outputs, relocation, spec.cancel);
    let isDone = false;
    try {
      yield* rewriter.run();
      const newValueLog = relocation?.finish();
      const tables = outputs.finish();
      isDone = true;
      return {
        outputs: tables,
        discard: rewriter.discard(),
        newValueLog,
        statistics: rewriter.statistics(sumOfBytes(tables), inputs.bytes),
      };
    } finally {
      if (!isDone) {
        outputs.abort();
        relocation?.abort();
      }
    }
  } finally {
    inputs.close();
  }
}
