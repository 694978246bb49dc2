/** Decides which value-log records one read call fetches together. Pure. */

import { KIB } from '../../base/limits.js';

/** Up to this many bytes between two records are read with them: that costs less than another call. */
const GAP_BYTES_MAX = 4 * KIB;
/** Limit of a joined read, so that it stays in the processor's cache until its values are copied. */
const JOINED_BYTES_MAX = 128 * KIB;

/** A decoded value pointer. */
export interface RecordPlace {
  readonly fileNumber: number;
  readonly start: number;
  readonly length: number;
}

/** A range of one segment, and the wanted records in it. */
export interface JoinedRead<T extends RecordPlace> extends RecordPlace {
  length: number;
  readonly records: T[];
}

/** The reads that cover all `records`, ordered by file and offset. Sorts `records`, which may repeat. */
export function joinReads<T extends RecordPlace>(records: T[]): JoinedRead<T>[] {
  records.sort((a, b) => a.fileNumber - b.fileNumber || a.start - b.start);
  const reads: JoinedRead<T>[] = [];
  let last: JoinedRead<T> | undefined;
  for (const record of records) {
    const { fileNumber, start, length } = record;
    if (last !== undefined && canJoin(last, record)) {
      last.length = Math.max(last.length, start + length - last.start);
      last.records.push(record);
    } else {
      last = { fileNumber, start, length, records: [record] };
      reads.push(last);
    }
  }
  return reads;
}

function canJoin(read: RecordPlace, next: RecordPlace): boolean {
  return (
    next.fileNumber === read.fileNumber &&
    next.start <= read.start + read.length + GAP_BYTES_MAX &&
    next.start + next.length - read.start <= JOINED_BYTES_MAX
  );
}
