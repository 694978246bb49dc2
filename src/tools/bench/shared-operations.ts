/**
 * The operations of a phase in which several threads take part, in memory that they share: first all that only read,
 * then the writes. Every thread takes the next few reads by one atomic addition; writes are for the thread that has the
 * database open.
 *
 * Words of `control`: reads taken so far, which may pass their number; records acknowledged, all below included.
 */

import type { OperationStream } from './draw.js';
import type { ReadMode } from './engine.js';
import type { HistogramData } from './histogram.js';
import type { InsertOrder } from './keys.js';
import { READ, SCAN } from './workloads.js';

/** Reads that a thread takes at once: few, so that all threads end together. */
const READS_AT_ONCE = 16;

const TAKEN = 0;
const ACKNOWLEDGED = 1;

/** What another thread needs to take part. */
export interface SharedWork {
  /** Reads and scans, then everything else, both in the order in which they were drawn. */
  readonly stream: OperationStream;
  /** The number of read-only operations at the start of `stream`. */
  readonly reads: number;
  readonly control: Int32Array;
}

/** Deals out the operations of `work` to one thread. */
export class SharedOperations {
  readonly work: SharedWork;
  readonly #writes: number;
  #written = 0;

  /** One thread is the writer: the others take no writes. */
  constructor(work: SharedWork, isWriter: boolean) {
    this.work = work;
    this.#writes = isWriter ? work.stream.count - work.reads : 0;
  }

  /**
   * Claims the next operations and returns the first index; `endOf` gives their end. Returns the stream's length if
   * none is left.
   */
  next(): number {
    const { control, reads, stream } = this.work;
    const taken = Math.min(Atomics.load(control, TAKEN), reads);
    // Pace the writes in proportion to the reads of all threads, slightly ahead of them.
    if (this.#written < this.#writes && this.#written * reads <= taken * this.#writes) {
      return reads + this.#written++;
    }
    if (taken === reads) return stream.count;
    const first = Atomics.add(control, TAKEN, READS_AT_ONCE);
    return first < reads ? first : this.next();
  }

  endOf(first: number): number {
    const { reads } = this.work;
    return first < reads ? Math.min(first + READS_AT_ONCE, reads) : first + 1;
  }

  /** No thread takes another read. */
  stop(): void {
    Atomics.store(this.work.control, TAKEN, this.work.reads);
  }

  /** Operations taken, by all threads. */
  get taken(): number {
    return Math.min(Atomics.load(this.work.control, TAKEN), this.work.reads) + this.#written;
  }

  /** Every thread may read the records below this number. */
  get acknowledged(): number {
    return Atomics.load(this.work.control, ACKNOWLEDGED);
  }

  set acknowledged(records: number) {
    Atomics.store(this.work.control, ACKNOWLEDGED, records);
  }
}

/** The operations of the clients' streams, each once. `records` are there at the start. */
export function shareOperations(streams: readonly OperationStream[], records: number): SharedOperations {
  const count = streams.reduce((sum, stream) => sum + stream.count, 0);
  const hasScans = streams.some(({ scanLengths }) => scanLengths.length > 0);
  const stream: OperationStream = {
    count,
    kinds: new Uint8Array(new SharedArrayBuffer(count)),
    records: new Uint32Array(new SharedArrayBuffer(4 * count)),
    scanLengths: new Uint32Array(new SharedArrayBuffer(hasScans ? 4 * count : 0)),
  };
  let at = 0;
  let reads = 0;
  for (const ofReads of [true, false]) {
    // Operation i was dealt to client i mod clients.
    for (let i = 0; i < count; i++) {
      const from = streams[i % streams.length] as OperationStream;
      const place = Math.floor(i / streams.length);
      const kind = from.kinds[place] as number;
      if ((kind === READ || kind === SCAN) !== ofReads) continue;
      stream.kinds[at] = kind;
      stream.records[at] = from.records[place] as number;
      if (hasScans) stream.scanLengths[at] = from.scanLengths[place] as number;
      at++;
    }
    if (ofReads) reads = at;
  }
  const control = new Int32Array(new SharedArrayBuffer(8));
  const operations = new SharedOperations({ stream, reads, control }, true);
  operations.acknowledged = records;
  return operations;
}

/** What a thread that only reads has done: see PhaseTally. */
export interface ReadTally {
  readonly latencies: readonly HistogramData[];
  readonly reads: number;
  readonly scans: number;
  readonly scanItems: number;
  readonly misses: number;
  readonly mismatches: number;
  readonly bytesRead: number;
}

/** The database that threads read, and its keys. */
export interface SharedDatabase {
  /** The engine's `handle`. */
  readonly handle: unknown;
  /** The cache size per thread. */
  readonly cacheBytes: number;
  readonly indexCacheBytes: number | undefined;
  readonly reads?: ReadMode | undefined;
  /** The number of keys in the run. */
  readonly keys: number;
  readonly insertOrder: InsertOrder;
}

export interface SharedPhase {
  readonly work: SharedWork;
  /** The number of records present at the start. */
  readonly records: number;
  readonly isLatest: boolean;
}

/** The threads that read in addition to the main thread. */
export interface ReaderThreads {
  readonly count: number;
  /** Starts them. Resolves when all are ready to read. */
  open(database: SharedDatabase): Promise<void>;
  /** Runs the threads until no read is left. */
  run(phase: SharedPhase): Promise<readonly ReadTally[]>;
  /** Ends them, before the database is closed. Idempotent. */
  close(): Promise<void>;
}
