/**
 * Takes size samples of the tables that an earlier release wrote without them. A worker reads those tables at a limited
 * rate, the most misleading ones first. The samples stay in memory and no file changes, so the work is repeated after a
 * restart until compactions have replaced the tables.
 */

import { hasCode, IoError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { Core } from '../core/core.js';
import { SCRUB_LANE } from '../scrub/file-scrub.js';
import { TABLE_STEP_MIN } from '../sst/size-samples.js';
import { dataBytes, rawValueLogBytes, sumOfBytes, type TableMeta } from '../sst/table-meta.js';
import type { OpenTable } from '../tree/tree-version.js';
import type { SampleJob, SampleResult } from './sample-job.js';

/** The average rate at which table files are read. */
export const BACKFILL_BYTES_PER_SECOND = 16 * MIB;
/** A job reads this many bytes, or one table if that is larger. */
const BACKFILL_JOB_BYTES = 64 * MIB;
/** The delay before a table that could not be read is tried again. */
const RETRY_MS = 60_000;
/** The index of a table is good enough if the table's rows are at most this many times as large as its blocks. */
const EXPANSION_MAX = 1.125;

export class SampleBackfill {
  readonly #core: Core;
  readonly #cancel = new Int32Array<SharedArrayBuffer>(new SharedArrayBuffer(4));
  /** The monotonic time from which a table may be tried again. */
  readonly #retryMs = new WeakMap<OpenTable, number>();
  /** The monotonic time from which the next job may start. It is Infinity while a job runs. */
  #nextMs: number = Number.NEGATIVE_INFINITY;

  constructor(core: Core) {
    this.#core = core;
  }

  /**
   * Starts a job if a table needs one and the rate allows it. The work thus advances for as long as sizes are
   * requested.
   */
  advance(): void {
    const nowMs = this.#core.env.clock.monotonicMs();
    if (nowMs < this.#nextMs) return;
    const due = [...this.#core.tree.current.tables()]
      .filter((table) => nowMs >= (this.#retryMs.get(table) ?? nowMs) && needsSamples(table))
      .sort((a, b) => expansionOf(b.meta) - expansionOf(a.meta));
    let bytes = 0;
    const tables = due.filter(({ meta }, i) => (bytes += meta.bytes) <= BACKFILL_JOB_BYTES || i === 0);
    if (tables.length > 0) void this.#sample(tables, nowMs);
  }

  /** Ends the running job and all later ones. */
  cancel(): void {
    Atomics.store(this.#cancel, 0, 1);
  }

  /** Never rejects. The job holds no table, so a compaction may delete one meanwhile. */
  async #sample(tables: readonly OpenTable[], startMs: number): Promise<void> {
    const { env, tree } = this.#core;
    const places = tables.map(({ meta }) => ({ path: tree.tablePath(meta.fileNumber), meta }));
    const job: SampleJob = { kind: 'sample', tables: places, cancel: this.#cancel.buffer };
    this.#nextMs = Infinity;
    for (const table of tables) this.#retryMs.set(table, startMs + RETRY_MS);
    try {
      // The job shares the thread of the scrub, because another thread would cost memory.
      const result = (await tree.runJob(() => env.executor.run(SCRUB_LANE, job))) as SampleResult;
      result.forEach((samples, i) => samples && tables[i]?.adoptSizeSamples(samples));
    } catch (error) {
      if (!hasCode(error, 'NOKV_CLOSED')) {
        env.log.write('warn', 'cannot sample tables, retrying later', { message: String(error) });
      }
    }
    const bytes = sumOfBytes(tables.map(({ meta }) => meta));
    this.#nextMs = startMs + (1000 * bytes) / BACKFILL_BYTES_PER_SECOND;
  }
}

const rowBytesIn = (meta: TableMeta): number => meta.rawBytes + rawValueLogBytes(meta);

/** Returns the factor by which compression and the value log make the rows of a table larger than its blocks. */
const expansionOf = (meta: TableMeta): number => rowBytesIn(meta) / dataBytes(meta);

function needsSamples(table: OpenTable): boolean {
  const { meta } = table;
  const isMisleading = meta.valueLog.length > 0 || expansionOf(meta) > EXPANSION_MAX;
  if (!isMisleading || rowBytesIn(meta) < TABLE_STEP_MIN) return false;
  try {
    return table.sizeSamples() === undefined;
  } catch (error) {
    if (error instanceof IoError) return false;
    throw error;
  }
}
