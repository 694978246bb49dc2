/**
 * Keeps a closure that discovers its rows one by one from taking quadratic time. A script that pops a list in a loop,
 * or follows a chain of keys, misses one more row in each run, and guessing does not reveal the next one. The batch
 * then scans the neighbours of the missed row, in proportion to what the run has cost. So the runs cost no more than
 * the scans, and the scans read no row twice.
 *
 * Rows are indexed by their stored form, so this file does not know how collections are laid out.
 */

import { NokvError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import { lowerBound } from '../../../base/lower-bound.js';
import { type StoredValue, watchName } from '../../backend.js';
import { isLive } from '../view-rules.js';
import type { BatchHost } from './batch-host.js';
import { familyIn, rowKeyIn } from './cluster-reader.js';
import type { ClusterView } from './cluster-view.js';
import type { RowsAhead, SnapshotReads } from './snapshot-reads.js';

/**
 * A run is stalled if it has made at least STALL_STEPS_MIN row accesses, and STALL_RATIO of them for each row that it
 * has discovered. The scans begin after STALLS_MIN such runs of one closure. A descent through a tree takes fewer.
 */
const STALL_STEPS_MIN = 64;
const STALL_RATIO = 8;
const STALLS_MIN = 16;
const PAGE_ROWS = 2_000;
const PAGE_BYTES = MIB;
/** A scan ends early if its rows are larger than this on average. */
const BYTES_PER_ROW = 1024;
/** The share of a command's read limits that its read-ahead may use in addition. */
const LIMIT_SHARE = 1 / 4;

/** The keys in [start, end), with one character per byte. */
interface Span {
  start: string;
  end: string;
}

/** Greater than every key. */
const NO_END = '\u0100';

interface FamilyRows {
  /** The spans whose rows are all known. They are sorted and disjoint. */
  readonly spans: Span[];
  readonly rows: Map<string, StoredValue>;
}

export class ReadAhead implements RowsAhead {
  /** The number of stalled runs of the closure that is being decided. */
  stalls = 0;
  readonly #host: BatchHost;
  readonly #reads: SnapshotReads;
  readonly #families = new Map<number, FamilyRows>();
  #rowsLeft: number;
  #bytesLeft: number;

  constructor(host: BatchHost, reads: SnapshotReads) {
    this.#host = host;
    this.#reads = reads;
    this.#rowsLeft = LIMIT_SHARE * host.readLimits.rows;
    this.#bytesLeft = LIMIT_SHARE * host.readLimits.bytes;
  }

  find(key: Uint8Array): StoredValue | null | undefined {
    const known = this.#families.get(familyIn(key));
    if (known === undefined) return undefined;
    const name = watchName(rowKeyIn(key));
    const span = known.spans[lowerBound(known.spans, ({ end }) => end <= name)];
    return span !== undefined && span.start <= name ? (known.rows.get(name) ?? null) : undefined;
  }

  /**
   * If the closure keeps stalling, scans on both sides of the row that a run has missed, within its region and up to
   * the known spans.
   */
  async fetchAfter({ steps: rows, wanted, firstMissed: key }: ClusterView): Promise<void> {
    const isStalled = rows >= Math.max(STALL_STEPS_MIN, STALL_RATIO * wanted.length);
    if (key === undefined || !isStalled || ++this.stalls < STALLS_MIN) return;
    this.#reads.ahead = this;
    const [family, stored] = [familyIn(key), rowKeyIn(key)];
    const region = this.#host.calls.rangeOf(stored);
    if (region === undefined || this.find(key) !== undefined) return;
    const known: FamilyRows = this.#families.get(family) ?? { spans: [], rows: new Map() };
    this.#families.set(family, known);
    const name = watchName(stored);
    const index = lowerBound(known.spans, ({ end }) => end <= name);
    const first = known.spans[index - 1]?.end ?? '';
    const last = known.spans[index]?.start ?? NO_END;
    const lower = region.start && watchName(region.start) > first ? watchName(region.start) : first;
    const upper = region.end && watchName(region.end) < last ? watchName(region.end) : last;
    try {
      const end = await this.#scan(family, { start: name, end: upper }, false, rows);
      const start = await this.#scan(family, { start: lower, end: name }, true, rows);
      known.spans.splice(index, 0, { start, end });
    } catch (error) {
      // The neighbours may be locked or unreadable, which must not fail a command that does not need them.
      if (!(error instanceof NokvError)) throw error;
      this.#rowsLeft = 0;
    }
  }

  /** Reads about `count` rows from one end of a span. Returns the bound up to which it has read. */
  async #scan(family: number, left: Span, isReverse: boolean, count: number): Promise<string> {
    const { nowMs } = this.#reads;
    const { rows: known } = this.#families.get(family) as FamilyRows;
    const rowsEnd = Math.max(0, this.#rowsLeft - count);
    const bytesEnd = Math.max(0, this.#bytesLeft - BYTES_PER_ROW * count);
    while (left.start < left.end && this.#rowsLeft > rowsEnd && this.#bytesLeft > bytesEnd) {
      const rowsMax = Math.ceil(Math.min(PAGE_ROWS, this.#rowsLeft - rowsEnd));
      const range = { family, start: boundOf(left.start), end: boundOf(left.end), isReverse };
      const call = { isKeysOnly: false, rowsMax, bytesMax: PAGE_BYTES, ...range };
      const page = await this.#host.reader.scan(call, this.#reads);
      for (const { key, value, expiresAt } of page.rows) {
        const name = watchName(key);
        if (isLive(expiresAt, nowMs)) known.set(name, { bytes: value, expiresAt });
        if (isReverse) left.end = name;
        else left.start = `${name}\0`;
        this.#rowsLeft--;
        this.#bytesLeft -= key.length + value.length;
      }
      if (page.isEnd) return isReverse ? left.start : left.end;
    }
    return isReverse ? left.end : left.start;
  }
}

const boundOf = (name: string): Uint8Array | undefined =>
  name === '' || name === NO_END ? undefined : Buffer.from(name, 'latin1');
