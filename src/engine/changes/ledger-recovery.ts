/**
 * Completes the sequence ledger at an open. The stored spans end at the last flush, ingest or close of a process that
 * kept the ledger. For later segments, the manifest is the record: it names every table whose rows have bypassed the
 * WAL. Any other missing number therefore belongs to a write that failed.
 *
 * A rewritten manifest names only the ingested tables that still exist. That weakens the proof only for history that a
 * release up to 0.7.0 wrote, because the ledger is saved or deleted before each ingest.
 */

import { viewOf } from '../../base/bytes/codec.js';
import type { Fs } from '../../base/env.js';
import { LOG_HEADER_BYTES, RECORD_HEADER_BYTES } from '../../base/record-log/record-log.js';
import { ENTRY_HEADER_BYTES, entrySeq } from '../entry.js';
import type { UnloggedTable } from '../manifest/unlogged-tables.js';
import { BATCH_COUNT_BYTES } from '../wal/format.js';
import type { KeptIngest } from './index-file.js';
import type { Span } from './sequence-ledger.js';

const FIRST_ENTRY_AT = RECORD_HEADER_BYTES + BATCH_COUNT_BYTES;

/** A retained or recovered WAL segment. */
export interface SegmentFile {
  readonly log: number;
  readonly bytes: number;
  readonly path: string;
}

export interface FoundHistory {
  readonly stored: readonly Span[];
  readonly segments: readonly SegmentFile[];
  readonly ingests: readonly KeptIngest[];
  readonly unloggedTables: readonly UnloggedTable[];
  /** The highest sequence number that recovery found. */
  readonly lastSeq: number;
}

/**
 * Returns the spans in ascending order. The segments before a gap that this function finds get none. @throws IoError
 */
export function recoverSpans(fs: Fs, found: FoundHistory): Span[] {
  const { stored, segments, unloggedTables } = found;
  const logs = new Set(segments.map(({ log }) => log));
  const ingests = found.ingests.filter(({ log }) => logs.has(log));
  const kept = new Set(ingests.flatMap(({ tables }) => tables.map(({ fileNumber }) => fileNumber)));
  const unexplained = unloggedTables.filter(({ fileNumber }) => !kept.has(fileNumber));
  const spans: Span[] = [];
  let endSeq = found.lastSeq;
  for (const segment of [...segments].sort((a, b) => b.log - a.log)) {
    const { log, bytes, path } = segment;
    const known = stored.find((span) => span.log === log);
    // The process that saved the ledger could not account for this segment.
    if (known === undefined && log < (stored.at(-1)?.log ?? 0)) break;
    if (bytes > LOG_HEADER_BYTES && fs.stat(path) === undefined) break;
    const ingest = ingests.find((one) => one.log === log);
    const startSeq = ingest?.seq ?? known?.startSeq ?? Math.min(endSeq, recordAbove(fs, segment, 0).seq - 1);
    const previousSeq = known?.previousSeq ?? ingest?.tables[0]?.seqBase ?? startSeq;
    const span = { ...known, log, previousSeq, startSeq, endSeq };
    const missed = unexplained
      .filter((table) => table.maxSeq > startSeq || (known === undefined && table.log >= log))
      .reduce((max, { maxSeq }) => Math.max(max, maxSeq), 0);
    if (missed > 0) return [{ ...span, gapAt: recordAbove(fs, segment, missed).at }, ...spans];
    spans.unshift(span);
    if (known !== undefined) return [...stored.filter((earlier) => earlier.log < log), ...spans];
    endSeq = previousSeq;
  }
  return spans;
}

/**
 * Returns the offset and the first sequence number of the first record above `seq`, or else the end of the segment and
 * Infinity. It verifies no checksums, because a reader does so before it uses a record.
 */
function recordAbove(fs: Fs, { path, bytes }: SegmentFile, seq: number): { at: number; seq: number } {
  const none = { at: bytes, seq: Infinity };
  if (bytes <= LOG_HEADER_BYTES) return none;
  const head = new Uint8Array(FIRST_ENTRY_AT + ENTRY_HEADER_BYTES);
  const view = viewOf(head);
  const file = fs.open(path, 'read');
  try {
    for (let at = LOG_HEADER_BYTES; at < bytes; at += RECORD_HEADER_BYTES + view.getUint32(4, true)) {
      if (file.read(head, 0, head.length, at) < head.length) break;
      const first = entrySeq(view, FIRST_ENTRY_AT);
      if (first > seq) return { at, seq: first };
    }
    return none;
  } finally {
    file.close();
  }
}
