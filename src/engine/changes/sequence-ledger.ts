/**
 * Accounts for every sequence number in the change history, so that a reader of the WAL can prove that it has missed no
 * write.
 *
 * Each WAL segment has a span: the numbers that the write queue gave out while the segment was active. Each of them is
 * in a record of the segment, or belongs to a write that failed, because the checksum chain proves that no record is
 * missing. Rows that bypass the WAL get their numbers in a jump before the first record. A reader may enter a segment
 * only if its span begins where the previous span ends, and if a retained ingest explains its jump. Anything else is a
 * gap, whatever has caused it.
 */

import type { Place } from './place.js';

export interface Span {
  readonly log: number;
  /** The highest sequence number before the segment and its jump. */
  previousSeq: number;
  /** The highest sequence number of the jump, or `previousSeq` if there is no jump. */
  startSeq: number;
  /** The highest sequence number of the span. It equals `startSeq` while the segment is active. */
  endSeq: number;
  /**
   * The offset at which rows have bypassed the WAL without a record. No reader may continue from this offset or an
   * earlier one.
   */
  readonly gapAt?: number;
}

export class SequenceLedger {
  /** The spans by segment number. */
  readonly #spans = new Map<number, Span>();
  #active: Span | undefined;

  /** The spans in ascending order. */
  get spans(): readonly Span[] {
    return [...this.#spans.values()].sort((a, b) => a.log - b.log);
  }

  /** Adds the spans that earlier processes have left. */
  load(spans: readonly Span[]): void {
    for (const span of spans) this.#spans.set(span.log, span);
  }

  /** Ends the active span at `lastSeq`, and begins that of segment `log`. */
  beginSegment(log: number, lastSeq: number): void {
    if (this.#active !== undefined) this.#active.endSeq = lastSeq;
    this.#active = { log, previousSeq: lastSeq, startSeq: lastSeq, endSeq: lastSeq };
    this.#spans.set(log, this.#active);
  }

  /** Records a jump to `seq` at the start of segment `log`. Later segments must be empty. */
  jump(log: number, seq: number): void {
    // A database that was opened on a full disk has no segment yet. Its first span will not connect to the earlier
    // ones.
    if (this.#active === undefined) return;
    for (const span of this.#spans.values()) {
      if (span.log > log) span.previousSeq = seq;
      if (span.log >= log) span.startSeq = span.endSeq = seq;
    }
  }

  /** Removes the spans of the segments below `log`. */
  dropBefore(log: number): void {
    for (const known of this.#spans.keys()) if (known < log) this.#spans.delete(known);
  }

  /**
   * True if every sequence number from `place` to the end of its segment is accounted for. `ingestSeq` is the highest
   * number of the retained ingest at the start of that segment, if there is one.
   */
  covers({ log, bytes }: Pick<Place, 'log' | 'bytes'>, ingestSeq: number | undefined): boolean {
    const span = this.#spans.get(log);
    if (span === undefined || bytes <= (span.gapAt ?? -1)) return false;
    return bytes > 0 || span.startSeq === span.previousSeq || span.startSeq === ingestSeq;
  }

  /** True if no sequence number lies between the end of segment `log` and the jump of segment `next`. */
  connects(log: number, next: number): boolean {
    const endSeq = this.#spans.get(log)?.endSeq;
    return endSeq !== undefined && endSeq === this.#spans.get(next)?.previousSeq;
  }
}
