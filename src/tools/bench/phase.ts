/**
 * Runs one timed phase: N clients execute their operation streams against an engine, each with one operation in flight.
 * All clients share one thread and yield to the event loop regularly, so that a synchronous engine starves neither its
 * background messages nor other clients.
 *
 * In a closed loop, latency is measured from the end of the client's previous operation, which takes one clock reading
 * per operation. At a fixed rate it is measured from the time the operation was due, so a stall is charged to every
 * operation that it delays (no coordinated omission).
 *
 * Reads go only to acknowledged records. A record counts as acknowledged once its insert and all earlier ones are.
 *
 * With `operations`, the work comes from a shared queue, one write or a few reads at a time, and `readers` share the
 * reads.
 */

import { assert } from '../../base/assert.js';
import type { AttemptCounts } from './counted-transaction.js';
import type { OperationStream } from './draw.js';
import { type BenchEngine, touch } from './engine.js';
import { Histogram } from './histogram.js';
import { KEY_BYTES } from './keys.js';
import { type BenchMachine, type Progress, SILENT_PROGRESS } from './machine.js';
import { type ReaderThreads, type ReadTally, SharedOperations, type SharedPhase } from './shared-operations.js';
import { ValueRing, isValueOf } from './values.js';
import { INSERT, OPERATIONS, READ, READ_MODIFY_WRITE, SCAN, UPDATE } from './workloads.js';

/** Operations of one client between two turns of the event loop. */
const RUN_OPERATIONS = 64;
/** Memory is sampled about this often. */
const SAMPLE_MS = 50;
/** At a fixed rate: sleep when an operation is due later than this, else turn the loop until it is. */
const SLEEP_ABOVE_MS = 3;

export interface PhaseInput {
  readonly engine: BenchEngine;
  readonly machine: BenchMachine;
  readonly progress: Progress;
  /** Keys of all records, present and to be inserted. */
  readonly keys: readonly string[];
  /** Records present at the start. */
  readonly records: number;
  readonly streams: readonly OperationStream[];
  /** One per stream. */
  readonly rings: readonly ValueRing[];
  /** Stream records are distances back from the newest record. */
  readonly isLatest: boolean;
  /** A read-modify-write is a transaction; the engine has them. */
  readonly isTransactional?: boolean;
  /** Operations per second of all clients; 0 = as fast as they go. */
  readonly rate: number;
  /** All streams as one queue that several threads share. Requires that `rate` is 0. */
  readonly operations?: SharedOperations | undefined;
  /** The other threads. */
  readonly readers?: ReaderThreads | undefined;
  /** Stops every client at its next turn of the loop; its reason is thrown. */
  readonly signal?: AbortSignal | undefined;
}

/** The counters and latencies of a phase, summed over all clients. */
export class PhaseTally implements AttemptCounts {
  /** Nanoseconds, by the kind of operation. */
  readonly latencies: readonly Histogram[] = OPERATIONS.map(() => new Histogram());
  reads = 0;
  updates = 0;
  inserts = 0;
  scans = 0;
  scanItems = 0;
  readModifyWrites = 0;
  conflicts = 0;
  retries = 0;
  /** Reads of a record that was acknowledged and not found; scans that found nothing. */
  misses = 0;
  /** Reads that returned the value of another record. */
  mismatches = 0;
  /** Keys and values written, bytes. */
  bytesWritten = 0;
  /** Values read, bytes, scans excluded. */
  bytesRead = 0;
  /** A checksum of the values read, which keeps the compiler from optimizing the reads away. */
  checksum = 0;

  get operations(): number {
    return this.reads + this.updates + this.inserts + this.scans + this.readModifyWrites;
  }

  /** The nanoseconds of all operations together. */
  get latency(): Histogram {
    const all = new Histogram();
    for (const one of this.latencies) all.mergeData(one.toData());
    return all;
  }

  /** Adds what another thread has done. */
  add(other: ReadTally): void {
    for (const [kind, data] of other.latencies.entries()) this.latencies[kind]?.mergeData(data);
    this.reads += other.reads;
    this.scans += other.scans;
    this.scanItems += other.scanItems;
    this.misses += other.misses;
    this.mismatches += other.mismatches;
    this.bytesRead += other.bytesRead;
  }
}

export interface PhaseResult {
  readonly tally: PhaseTally;
  /** From the first operation to the last acknowledgement. */
  readonly durationMs: number;
  readonly residentBytesPeak: number;
  /** Records present at the end. */
  readonly records: number;
}

/** Runs all streams to their end. The first failure stops every client and is thrown. */
export async function runPhase(input: PhaseInput): Promise<PhaseResult> {
  assert(input.streams.length === input.rings.length, 'phase: one ring per client');
  const shared = new Shared(input);
  const clients = input.streams.map((_, index) => new Client(shared, input, index));
  const startMs = input.machine.nowMs();
  const others = input.readers === undefined ? undefined : runReaders(shared, input);
  await Promise.all(clients.map((client) => client.run(startMs)));
  if (shared.failure !== undefined) input.operations?.stop();
  if (others !== undefined) await others;
  const durationMs = input.machine.nowMs() - startMs;
  shared.sample();
  if (shared.failure !== undefined) throw shared.failure.error;
  return {
    tally: shared.tally,
    durationMs,
    residentBytesPeak: shared.residentBytesPeak,
    records: shared.acknowledged,
  };
}

/** Runs a reader thread's part: one client that takes reads until none is left. `keys` is the same as in PhaseInput. */
export async function runReads(
  engine: BenchEngine,
  machine: BenchMachine,
  keys: readonly string[],
  { work, records, isLatest }: SharedPhase,
): Promise<ReadTally> {
  const { tally } = await runPhase({
    engine,
    machine,
    progress: SILENT_PROGRESS,
    keys,
    records,
    streams: [work.stream],
    rings: [new ValueRing([Buffer.alloc(1)], 0)],
    isLatest,
    rate: 0,
    operations: new SharedOperations(work, false),
  });
  const { reads, scans, scanItems, misses, mismatches, bytesRead } = tally;
  const latencies = tally.latencies.map((one) => one.toData());
  return { latencies, reads, scans, scanItems, misses, mismatches, bytesRead };
}

/** Runs the reader threads. Like a client, it never rejects. */
async function runReaders(shared: Shared, input: PhaseInput): Promise<void> {
  const { operations, readers, records, isLatest } = input;
  assert(operations !== undefined && readers !== undefined, 'phase: nothing to share');
  try {
    const tallies = await readers.run({ work: operations.work, records, isLatest });
    for (const tally of tallies) shared.tally.add(tally);
  } catch (error) {
    shared.failure ??= { error };
  }
}

/** The state that all clients of a phase share. */
class Shared {
  readonly tally = new PhaseTally();
  /** Wrapped, because anything can be thrown. */
  failure: { readonly error: unknown } | undefined = undefined;
  residentBytesPeak = 0;
  /** All records below are acknowledged. */
  acknowledged: number;
  nextRecord: number;
  readonly #isDone: Uint8Array;
  readonly #records: number;
  readonly #machine: BenchMachine;
  readonly #progress: Progress;
  readonly #signal: AbortSignal | undefined;
  readonly #operations: SharedOperations | undefined;
  #sampledMs = -Infinity;

  constructor(input: PhaseInput) {
    this.#records = input.records;
    this.#machine = input.machine;
    this.#progress = input.progress;
    this.#signal = input.signal;
    this.#operations = input.operations;
    this.acknowledged = input.records;
    this.nextRecord = input.records;
    this.#isDone = new Uint8Array(input.keys.length - input.records);
  }

  acknowledge(record: number): void {
    const isDone = this.#isDone;
    isDone[record - this.#records] = 1;
    while (isDone[this.acknowledged - this.#records] === 1) this.acknowledged++;
    if (this.#operations !== undefined) this.#operations.acknowledged = this.acknowledged;
  }

  /** Between two turns of the loop: progress, a look at the signal, and memory now and then. */
  pause(nowMs: number): void {
    this.#progress.advance(this.#operations?.taken ?? this.tally.operations);
    if (this.#signal?.aborted === true) this.failure ??= { error: this.#signal.reason as unknown };
    if (nowMs - this.#sampledMs >= SAMPLE_MS) {
      this.#sampledMs = nowMs;
      this.sample();
    }
  }

  sample(): void {
    const bytes = this.#machine.residentBytes();
    if (bytes > this.residentBytesPeak) this.residentBytesPeak = bytes;
  }
}

class Client {
  readonly #shared: Shared;
  readonly #tally: PhaseTally;
  readonly #engine: BenchEngine;
  readonly #machine: BenchMachine;
  readonly #keys: readonly string[];
  readonly #stream: OperationStream;
  readonly #operations: SharedOperations | undefined;
  readonly #ring: ValueRing;
  readonly #index: number;
  readonly #records: number;
  readonly #isLatest: boolean;
  readonly #isChecked: boolean;
  readonly #isTransactional: boolean;
  /** Milliseconds between two operations of this client; 0 = closed loop. */
  readonly #intervalMs: number;
  readonly #offsetMs: number;
  /** Record of the operation under way. */
  #record = 0;
  /** The operation under way is a read-modify-write whose read has not come back. */
  #isReading = false;

  constructor(shared: Shared, input: PhaseInput, index: number) {
    this.#shared = shared;
    this.#tally = shared.tally;
    this.#engine = input.engine;
    this.#machine = input.machine;
    this.#keys = input.keys;
    this.#operations = input.operations;
    this.#stream = input.operations?.work.stream ?? (input.streams[index] as OperationStream);
    this.#ring = input.rings[index] as ValueRing;
    this.#index = index;
    this.#records = input.records;
    this.#isLatest = input.isLatest;
    this.#isChecked = input.engine.isReal;
    this.#isTransactional = input.isTransactional === true;
    const perOperation = input.rate > 0 ? 1000 / input.rate : 0;
    this.#intervalMs = perOperation * input.streams.length;
    this.#offsetMs = perOperation * index;
  }

  /** Never rejects: the first failure of the phase is kept in `shared`. */
  async run(startMs: number): Promise<void> {
    try {
      if (this.#operations !== undefined) await this.#runShared(this.#operations);
      else if (this.#intervalMs > 0) await this.#runPaced(startMs);
      else await this.#runClosed();
    } catch (error) {
      this.#shared.failure ??= { error };
    }
  }

  async #runClosed(): Promise<void> {
    const { count } = this.#stream;
    const shared = this.#shared;
    let startMs = this.#machine.nowMs();
    let left = this.#firstRun();
    for (let i = 0; i < count && shared.failure === undefined; i++) {
      const pending = this.#begin(i);
      if (pending !== undefined) await this.#complete(i, pending);
      startMs = this.#time(i, startMs);
      if (--left === 0) {
        left = RUN_OPERATIONS;
        await this.#machine.nextTurn();
        startMs = this.#machine.nowMs();
        shared.pause(startMs);
      }
    }
  }

  /** Works like `#runClosed`, but takes operations from the queue that all threads share. */
  async #runShared(operations: SharedOperations): Promise<void> {
    const { count } = this.#stream;
    const shared = this.#shared;
    let startMs = this.#machine.nowMs();
    let left = this.#firstRun();
    for (let first = operations.next(); first < count && shared.failure === undefined; first = operations.next()) {
      // A reader thread learns from the writer thread which records are acknowledged.
      shared.acknowledged = operations.acknowledged;
      const end = operations.endOf(first);
      for (let i = first; i < end; i++) {
        const pending = this.#begin(i);
        if (pending !== undefined) await this.#complete(i, pending);
        startMs = this.#time(i, startMs);
      }
      left -= end - first;
      if (left <= 0) {
        left = RUN_OPERATIONS;
        await this.#machine.nextTurn();
        startMs = this.#machine.nowMs();
        shared.pause(startMs);
      }
    }
  }

  async #runPaced(phaseStartMs: number): Promise<void> {
    const { count } = this.#stream;
    const shared = this.#shared;
    let left = this.#firstRun();
    for (let i = 0; i < count && shared.failure === undefined; i++) {
      const dueMs = phaseStartMs + this.#offsetMs + i * this.#intervalMs;
      if (this.#machine.nowMs() < dueMs) {
        await this.#waitUntil(dueMs);
        left = RUN_OPERATIONS;
      } else if (--left === 0) {
        left = RUN_OPERATIONS;
        await this.#machine.nextTurn();
        shared.pause(this.#machine.nowMs());
      }
      const pending = this.#begin(i);
      if (pending !== undefined) await this.#complete(i, pending);
      this.#time(i, dueMs);
    }
  }

  /** Clients take their first turns at different times, so that they do not stop all at once. */
  #firstRun(): number {
    return 1 + ((this.#index * 7) % RUN_OPERATIONS);
  }

  async #waitUntil(dueMs: number): Promise<void> {
    for (;;) {
      const nowMs = this.#machine.nowMs();
      this.#shared.pause(nowMs);
      if (nowMs >= dueMs || this.#shared.failure !== undefined) return;
      if (dueMs - nowMs > SLEEP_ABOVE_MS) await this.#machine.sleep(dueMs - nowMs - SLEEP_ABOVE_MS + 1);
      else await this.#machine.nextTurn();
    }
  }

  /** Records the time since `startMs` for operation `i`, and returns the current time. */
  #time(i: number, startMs: number): number {
    const nowMs = this.#machine.nowMs();
    const kind = this.#stream.kinds[i] as number;
    (this.#tally.latencies[kind] as Histogram).record((nowMs - startMs) * 1e6);
    return nowMs;
  }

  /** Starts operation `i`. Returns undefined when it is over already. */
  #begin(i: number): PromiseLike<unknown> | undefined {
    const kind = this.#stream.kinds[i] as number;
    if (kind === INSERT) return this.#beginInsert();
    const record = this.#resolve(this.#stream.records[i] as number);
    const key = this.#keys[record] as string;
    this.#record = record;
    switch (kind) {
      case READ:
      case READ_MODIFY_WRITE: {
        if (kind === READ_MODIFY_WRITE && this.#isTransactional) return this.#beginTransaction();
        const value = this.#engine.read(key);
        if (value !== undefined && !(value instanceof Uint8Array)) {
          this.#isReading = true;
          return value;
        }
        this.#sawValue(value);
        if (kind === READ_MODIFY_WRITE) return this.#beginUpdate(kind);
        this.#tally.reads++;
        return undefined;
      }
      case UPDATE:
        return this.#beginUpdate(kind);
      default: {
        assert(kind === SCAN, 'phase: unknown operation');
        const rows = this.#engine.scan(key, this.#stream.scanLengths[i] as number);
        if (typeof rows !== 'number') return rows;
        this.#sawRows(rows);
        return undefined;
      }
    }
  }

  #beginInsert(): PromiseLike<unknown> | undefined {
    const record = this.#shared.nextRecord++;
    this.#record = record;
    const value = this.#ring.take(record);
    this.#tally.bytesWritten += KEY_BYTES + value.length;
    const pending = this.#engine.insert(this.#keys[record] as string, value);
    if (pending === undefined) this.#wrote(INSERT);
    return pending;
  }

  #beginTransaction(): PromiseLike<Uint8Array | undefined> {
    const record = this.#record;
    const { modify } = this.#engine;
    assert(modify !== undefined, 'phase: no transactions');
    const value = this.#ring.take(record);
    this.#tally.bytesWritten += KEY_BYTES + value.length;
    return modify.call(this.#engine, this.#keys[record] as string, value, this.#tally);
  }

  #beginUpdate(kind: number): PromiseLike<unknown> | undefined {
    const record = this.#record;
    const value = this.#ring.take(record);
    this.#tally.bytesWritten += KEY_BYTES + value.length;
    const pending = this.#engine.update(this.#keys[record] as string, value);
    if (pending === undefined) this.#wrote(kind);
    return pending;
  }

  /** Waits for the rest of an operation that `#begin` left open. */
  async #complete(i: number, pending: PromiseLike<unknown>): Promise<void> {
    const kind = this.#stream.kinds[i] as number;
    const result = await pending;
    if (this.#isReading) {
      this.#isReading = false;
      this.#sawValue(result as Uint8Array | undefined);
      if (kind === READ) {
        this.#tally.reads++;
        return;
      }
      const write = this.#beginUpdate(kind);
      if (write === undefined) return;
      await write;
      this.#wrote(kind);
    } else if (kind === SCAN) {
      this.#sawRows(result as number);
    } else {
      if (kind === READ_MODIFY_WRITE && this.#isTransactional) this.#sawValue(result as Uint8Array | undefined);
      this.#wrote(kind);
    }
  }

  #wrote(kind: number): void {
    if (kind === UPDATE) {
      this.#tally.updates++;
    } else if (kind === INSERT) {
      this.#tally.inserts++;
      this.#shared.acknowledge(this.#record);
    } else {
      this.#tally.readModifyWrites++;
    }
  }

  #sawValue(value: Uint8Array | undefined): void {
    const tally = this.#tally;
    if (value === undefined) {
      tally.misses++;
      return;
    }
    tally.bytesRead += value.length;
    tally.checksum += touch(value);
    if (this.#isChecked && !isValueOf(value, this.#record)) tally.mismatches++;
  }

  #sawRows(rows: number): void {
    this.#tally.scans++;
    this.#tally.scanItems += rows;
    if (rows === 0) this.#tally.misses++;
  }

  /** Maps a drawn record number to an existing record; see OperationStream.records. */
  #resolve(drawn: number): number {
    const { acknowledged } = this.#shared;
    if (this.#isLatest) return Math.max(0, acknowledged - 1 - drawn);
    return drawn < acknowledged ? drawn : drawn % this.#records;
  }
}
