/**
 * The two jobs with which a store ingests a plain table (plain-table.ts) that travels in a Raft entry.
 *
 * The leader checks the table before it proposes the entry. Every replica then stamps it: it writes the rows again,
 * with the entry's version. Both jobs read the rows in the same way, so a table that has passed the check cannot fail
 * on a replica. The index and the filter of the stamped table are the replica's own, so those of the client need no
 * check.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { JobEnv } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { BlockCache } from '../cache/block-cache.js';
import type { TableSettings } from '../compaction/job-spec.js';
import { LZ4 } from '../compression/codec.js';
import { NO_EXPIRY } from '../entry.js';
import type { BuilderMemory } from '../sst/builder-memory.js';
import { PrefixRules } from '../sst/prefix-rules.js';
import type { PlacedTable } from './ingest-job.js';
import { type KeySpan, PlainTable, PlainTableBuilder } from './plain-table.js';
import { removeTables } from './remove-tables.js';

export interface CheckTableJob {
  readonly kind: 'check-table';
  readonly table: Uint8Array;
  /** The keys that the table must span. */
  readonly span: KeySpan;
  readonly rowsMax: number;
  /** The limit on the uncompressed keys and values. */
  readonly rowBytesMax: number;
}

export interface Stamp {
  /** The MVCC version of all rows. */
  readonly version: number;
  /** Milliseconds that are added to every expiry time. */
  readonly expiryShiftMs: number;
}

export interface StampJob extends Stamp {
  readonly kind: 'stamp';
  readonly table: Uint8Array;
  readonly directory: string;
  /** The path of the stamped table, under a file number that is reserved for it. */
  readonly target: string;
  readonly identity: string;
  readonly settings: TableSettings;
}

const NAME = 'the table of the request';
/** The work between two yields. */
const YIELD_BYTES = MIB;

/**
 * Returns the size of the uncompressed keys and values. @throws NokvError NOKV_INVALID, CorruptionError, FormatError
 */
export function* runCheckTable(job: CheckTableJob, cache: BlockCache): Generator<void, number, void> {
  const table = PlainTable.of(job.table, NAME, cache);
  try {
    const { family, first, last } = table.span;
    const { span } = job;
    if (family !== span.family || compareArrays(first, span.first) || compareArrays(last, span.last)) {
      throw invalid('its keys differ from those that the request names');
    }
    let [rows, bytes, yieldBytes] = [0, 0, YIELD_BYTES];
    for (let row = table.next(); row !== undefined; row = table.next()) {
      bytes += row.keyLength + row.valueLength;
      if (++rows > job.rowsMax) throw invalid(`it has more than ${job.rowsMax} rows`);
      if (bytes > job.rowBytesMax) throw invalid(`its rows exceed ${job.rowBytesMax} bytes`);
      if (bytes < yieldBytes) continue;
      yieldBytes = bytes + YIELD_BYTES;
      yield;
    }
    return bytes;
  } finally {
    table.close();
  }
}

const invalid = (why: string): NokvError => new NokvError('NOKV_INVALID', `Cannot ingest ${NAME}: ${why}`);

/** On success the stamped table and the directory are durable. On any error no file is left. */
export function* runStamp(
  job: StampJob,
  env: JobEnv,
  { cache, builder: memory }: { readonly cache: BlockCache; readonly builder: BuilderMemory },
): Generator<void, PlacedTable, void> {
  const { target, identity, settings, expiryShiftMs } = job;
  const options = {
    identity,
    createdMs: env.clock.nowMs(),
    blockBytes: settings.blockBytes,
    filterBitsPerKey: settings.filterBitsPerKey,
    codec: settings.compression === 'lz4' ? LZ4 : undefined,
    prefixRules: new PrefixRules(settings.prefixRules ?? []),
    memory,
  };
  const table = PlainTable.of(job.table, NAME, cache);
  const file = env.fs.open(target, 'create');
  let placed: PlacedTable | undefined;
  try {
    const builder = new PlainTableBuilder(file, options, job.version);
    let work = 0;
    for (let row = table.next(); row !== undefined; row = table.next()) {
      builder.add(row, shifted(row.expiresAt, expiryShiftMs));
      work += row.keyLength + row.valueLength;
      if (work < YIELD_BYTES) continue;
      work = 0;
      yield;
    }
    const meta = builder.finish();
    file.syncBlocking();
    env.fs.syncDirectory(job.directory);
    placed = { path: target, target, meta, facts: builder.facts.facts() };
    return placed;
  } finally {
    table.close();
    file.close();
    if (placed === undefined) removeTables(env, [target]);
  }
}

function shifted(expiresAt: number, byMs: number): number {
  return expiresAt === NO_EXPIRY ? NO_EXPIRY : Math.min(Number.MAX_SAFE_INTEGER, expiresAt + byMs);
}
