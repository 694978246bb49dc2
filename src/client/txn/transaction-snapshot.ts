/**
 * The snapshot of a cluster transaction, and the reads at it. The first read takes the snapshot. The other reads wait only until it is
 * known: a timestamp from PD is known before the first read is sent, and the snapshot of a cluster's only region comes with the response.
 * A first read that fails after PD has answered therefore keeps its snapshot.
 *
 * A region refuses the timestamps of a time at which it could not reach PD, as just after the start of a cluster. Nothing runs a `view`
 * again, so a read-only transaction moves to a new snapshot by itself, as long as none of its reads has returned.
 */
import { hasCode } from '../../base/errors.js';
import type { Call, Result } from '../../rpc/messages/calls.js';
import type { FoundValue, ReadSnapshot, ScanCall } from '../../rpc/messages/kv.js';
import type { CallContext } from '../routing/call-context.js';
import type { Contention } from '../write/contention.js';

export interface ReadValues {
  readonly values: readonly (FoundValue | undefined)[];
  readonly at: ReadSnapshot;
  /** The wall time that a store has reported with the values, or 0 if the read needed no request. */
  readonly nowMs: number;
}

/** The operations that a snapshot needs from its client. */
export interface SnapshotHost {
  /** See `ClusterCalls.begin`. */
  begin(name: string): CallContext;
  /** See `ClusterCalls.run`. */
  run(name: string, call: Call, bytes: number, contention?: Contention): Promise<Result>;
  /** Reads keys at a snapshot. */
  read(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    at: ReadSnapshot,
    contention?: Contention,
  ): Promise<ReadValues>;
  /** Takes a snapshot of the present that is valid for all keys, and reads these keys at it. See `RowReader.readFirst`. */
  readFirst(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    contention?: Contention,
    onTimestamp?: (at: ReadSnapshot) => void,
  ): Promise<ReadValues>;
}

/** The transaction, as far as its snapshot knows it. */
interface Owner {
  readonly isReadOnly: boolean;
  isRunning(): boolean;
  /** Protects a snapshot from garbage collection, in place of any earlier one. */
  hold(at: ReadSnapshot): void;
}

export class TransactionSnapshot {
  /** Undefined until the snapshot is known. */
  at: ReadSnapshot | undefined = undefined;
  readonly #host: SnapshotHost;
  readonly #owner: Owner;
  /** Resolves to `at`. It is undefined while no read has begun to take the snapshot. */
  #taking: Promise<ReadSnapshot> | undefined = undefined;
  #mayMove: boolean;

  constructor(host: SnapshotHost, owner: Owner) {
    this.#host = host;
    this.#owner = owner;
    this.#mayMove = owner.isReadOnly;
  }

  get(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    contention?: Contention,
  ): Promise<ReadValues> {
    const read = (): Promise<ReadValues> =>
      this.#taking?.then((at) => this.#host.read(name, family, keys, at, contention)) ??
      this.#readFirst(name, family, keys, contention);
    return this.#mayMove ? this.#untilServed(name, read) : read();
  }

  /** Reads one page at the current snapshot, whichever one the call names. */
  scan(call: ScanCall, contention?: Contention): Promise<Result> {
    const read = (): Promise<Result> =>
      this.take(call.family).then((at) => this.#host.run('scan', { ...call, at }, 0, contention));
    return this.#mayMove ? this.#untilServed('scan', read) : read();
  }

  /** Takes the snapshot for a scan, unless a read has taken it. */
  take(family: number): Promise<ReadSnapshot> {
    if (this.#taking === undefined) void this.#readFirst('scan', family, []);
    return this.#taking as Promise<ReadSnapshot>;
  }

  #readFirst(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    contention?: Contention,
  ): Promise<ReadValues> {
    let reading!: Promise<ReadValues>;
    const taking = new Promise<ReadSnapshot>((resolve, reject) => {
      reading = this.#host.readFirst(name, family, keys, contention, resolve);
      reading.then(({ at }) => resolve(at), reject);
    });
    this.#taking = taking;
    taking.then(
      (at) => {
        this.at = at;
        if (this.#owner.isRunning()) this.#owner.hold(at);
      },
      () => {
        // The read failed before it took a snapshot, so the next read takes one.
        if (this.#taking === taking) this.#taking = undefined;
      },
    );
    return reading;
  }

  /** Repeats a read at new snapshots while a region refuses them. The first read that returns fixes the snapshot. */
  async #untilServed<T>(name: string, read: () => Promise<T>): Promise<T> {
    for (let context: CallContext | undefined; ;) {
      const reading = read();
      const used = this.#taking;
      try {
        const result = await reading;
        // Another read has given up the snapshot meanwhile.
        if (used !== this.#taking) continue;
        this.#mayMove = false;
        return result;
      } catch (error) {
        if (!hasCode(error, 'NOKV_CHANGED') || !this.#owner.isRunning()) throw error;
        if (used === this.#taking) {
          if (!this.#mayMove) throw error;
          this.#taking = this.at = undefined;
        }
        await (context ??= this.#host.begin(name)).wait(error as Error);
      }
    }
  }
}
