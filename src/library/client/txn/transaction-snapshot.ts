/**
 * The snapshot of a cluster transaction, and the reads at it. The first read takes the snapshot. The other reads wait
 * only until it is known: a timestamp from PD is known before the first read is sent, and the snapshot of a cluster's
 * only region comes with the response. A first read that fails after PD has answered therefore keeps its snapshot.
 *
 * A region refuses the timestamps of a time at which it could not reach PD. Nothing runs a `view` again, so a read-only
 * transaction moves to a new snapshot by itself, if none of the rows that it has read has changed or expired by then.
 * All its results are then those of the new snapshot. Every get and every page of a scan passes through this file,
 * which records it before the transaction sees the result.
 */

import { detach } from '../../../base/bytes/bytes.js';
import type { Env } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import type { Call, Result } from '../../../cluster/rpc/messages/calls.js';
import type { FoundValue, ReadSnapshot, ScanCall, ScanResult, Unchanged } from '../../../cluster/rpc/messages/kv.js';
import { keyAfter } from '../../../engine/key-range.js';
import type { CallContext } from '../routing/call-context.js';
import type { SnapshotUse } from '../routing/pd-snapshots.js';
import { resultOf } from '../routing/results.js';
import type { Contention } from '../write/contention.js';
import { ReadSet } from './read-set.js';

/**
 * A read-only transaction records this many keys and pages of scans, with keys of this total size. Beyond that, it no
 * longer moves.
 */
export const RECORDED_READS_MAX = 10_000;
const RECORDED_BYTES_MAX = MIB;

export interface ReadValues {
  readonly values: readonly (FoundValue | undefined)[];
  readonly at: ReadSnapshot;
  /** The wall time that a store has reported with the values, or 0 if the read needed no request. */
  readonly nowMs: number;
}

/** The operations that a snapshot needs from its client. */
export interface SnapshotHost {
  readonly env: Pick<Env, 'simulation'>;
  /** See `ClusterCalls.begin`. */
  begin(name: string): CallContext;
  /** See `ClusterCalls.run`. */
  run(name: string, call: Call, bytes: number, contention?: Contention): Promise<Result>;
  /** See `validateAtNewSnapshot`. */
  validate(context: CallContext, reads: readonly Unchanged[]): Promise<ReadSnapshot | undefined>;
  /** Reads keys at a snapshot. */
  read(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    at: ReadSnapshot,
    contention?: Contention,
  ): Promise<ReadValues>;
  /**
   * Takes a snapshot of the present that is valid for all keys, and reads these keys at it. See `RowReader.readFirst`.
   */
  readFirst(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    contention?: Contention,
    onTimestamp?: (at: ReadSnapshot) => void,
    use?: SnapshotUse,
  ): Promise<ReadValues>;
}

/** The transaction, as far as its snapshot knows it. */
interface SnapshotUser {
  readonly isReadOnly: boolean;
  isRunning(): boolean;
  /** True if its function runs again after a conflict. */
  mayRerun(): boolean;
  /** Protects a snapshot from garbage collection, in place of any earlier one. */
  hold(at: ReadSnapshot): void;
  /** Called when a snapshot at which reads have returned is replaced. */
  onMove(): void;
}

export class TransactionSnapshot {
  /** Undefined until the snapshot is known. */
  at: ReadSnapshot | undefined = undefined;
  readonly #host: SnapshotHost;
  readonly #transaction: SnapshotUser;
  /** Resolves to `at`. It is undefined while no read has begun to take the snapshot. */
  #taking: Promise<ReadSnapshot> | undefined = undefined;
  /** The reads that have returned. It is undefined if the snapshot can no longer move. */
  #reads: ReadSet | undefined;

  constructor(host: SnapshotHost, transaction: SnapshotUser) {
    this.#host = host;
    this.#transaction = transaction;
    this.#reads = transaction.isReadOnly ? new ReadSet() : undefined;
  }

  get(name: string, family: number, keys: readonly Uint8Array[], contention?: Contention): Promise<ReadValues> {
    const read = (): Promise<ReadValues> =>
      this.#taking?.then((at) => this.#host.read(name, family, keys, at, contention)) ??
      this.#readFirst(name, family, keys, contention);
    if (this.#reads === undefined) return read();
    return this.#untilServed(name, read, (reads, { values }) => {
      // One key beyond the limit is enough to end the recording.
      for (let i = 0; i < keys.length && fits(reads); i++) {
        reads.addKey(family, copyOf(keys[i] as Uint8Array), values[i]?.expiresAt ?? 0);
      }
    });
  }

  /** Reads one page at the current snapshot, whichever one the call names. */
  scan(call: ScanCall, contention?: Contention): Promise<Result> {
    const read = (): Promise<ScanResult> =>
      this.take(call.family).then(async (at) =>
        resultOf('scan', await this.#host.run('scan', { ...call, at }, 0, contention)),
      );
    if (this.#reads === undefined) return read();
    return this.#untilServed('scan', read, (reads, page) => recordPage(reads, call, page));
  }

  /** Takes the snapshot for a scan, unless a read has taken it. */
  take(family: number): Promise<ReadSnapshot> {
    if (this.#taking === undefined) void this.#readFirst('scan', family, []);
    return this.#taking as Promise<ReadSnapshot>;
  }

  #readFirst(name: string, family: number, keys: readonly Uint8Array[], contention?: Contention): Promise<ReadValues> {
    let reading!: Promise<ReadValues>;
    const taking = new Promise<ReadSnapshot>((resolve, reject) => {
      const canRecover = this.#transaction.isReadOnly || this.#transaction.mayRerun();
      reading = this.#host.readFirst(name, family, keys, contention, resolve, { canRecover });
      reading.then(({ at }) => resolve(at), reject);
    });
    this.#taking = taking;
    taking.then(
      (at) => this.#adopt(at),
      () => {
        // The read failed before it took a snapshot, so the next read takes one.
        if (this.#taking === taking) this.#taking = undefined;
      },
    );
    return reading;
  }

  /** Repeats a read of a read-only transaction at new snapshots while a region refuses them, and records its result. */
  async #untilServed<T extends ReadValues | ScanResult>(
    name: string,
    read: () => Promise<T>,
    record: (reads: ReadSet, result: T) => void,
  ): Promise<T> {
    if (this.#hasRecords && this.#host.env.simulation?.buggify('early move of a view') === true) {
      await this.#move(this.#host.begin(name));
    }
    for (let context: CallContext | undefined; ;) {
      const reading = read();
      const used = this.#taking;
      try {
        const result = await reading;
        // Another read has begun to move the snapshot meanwhile, and its validation does not include this result.
        if (used !== this.#taking) continue;
        // A snapshot that a region has named cannot be validated in other regions. No outage of PD makes a region
        // refuse it.
        if (result.at.regionId !== 0) this.#reads = undefined;
        if (this.#reads !== undefined) record(this.#reads, result);
        if (this.#reads !== undefined && !fits(this.#reads)) this.#reads = undefined;
        return result;
      } catch (error) {
        if (!hasCode(error, 'NOKV_CHANGED') || !this.#transaction.isRunning()) throw error;
        context ??= this.#host.begin(name);
        if (used === this.#taking) {
          if (this.#reads?.size === 0) this.#taking = this.at = undefined;
          else if (!(await this.#move(context))) throw error;
        }
        await context.wait(error as Error);
      }
    }
  }

  get #hasRecords(): boolean {
    return this.#reads !== undefined && this.#reads.size > 0;
  }

  /**
   * Moves to a new snapshot if the recorded reads hold there, and otherwise keeps the old one and returns false. All
   * other reads wait meanwhile. @throws (rejects) the errors of `SnapshotHost.validate`
   */
  async #move(context: CallContext): Promise<boolean> {
    const [reads, taking] = [this.#reads, this.#taking];
    if (reads === undefined || taking === undefined) return false;
    const moving = taking.then(async ({ version }) => {
      const at = await this.#host.validate(context, reads.dependencies([], version));
      if (at === undefined) return undefined;
      this.#host.env.simulation?.reach('view moves to a new snapshot');
      this.#transaction.onMove();
      this.#adopt(at);
      return at;
    });
    this.#taking = moving.then(
      (at) => at ?? taking,
      () => taking,
    );
    return (await moving) !== undefined;
  }

  #adopt(at: ReadSnapshot): void {
    this.at = at;
    if (this.#transaction.isRunning()) this.#transaction.hold(at);
  }
}

const fits = ({ size, bytes }: ReadSet): boolean => size <= RECORDED_READS_MAX && bytes <= RECORDED_BYTES_MAX;

/** The caller may reuse a key, and the key of a row would keep its whole response alive. */
const copyOf = (key: Uint8Array): Uint8Array => detach(key, 0, key.length);

/**
 * Records the range that a page covers, with the earliest expiry time of its rows. The range also catches rows that are
 * inserted.
 */
function recordPage(reads: ReadSet, call: ScanCall, { rows, isEnd }: ScanResult): void {
  let { start, end } = call;
  const last = isEnd ? undefined : rows.at(-1)?.key;
  if (last !== undefined && call.isReverse) start = last;
  else if (last !== undefined) end = keyAfter(last) ?? end;
  let earliest = 0;
  for (const { expiresAt } of rows) {
    if (expiresAt !== 0 && (earliest === 0 || expiresAt < earliest)) earliest = expiresAt;
  }
  reads.addRange(call.family, { start: start && copyOf(start), end: end && copyOf(end) }, earliest);
}
