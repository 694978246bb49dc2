/**
 * Keeps a transaction, or a batch of the Redis gateway, from starving against a busy key. After its second conflict, it reserves the rows
 * that it has read before it reads them again, so that other writers wait at the leader until it has committed. A large write does so
 * after its first conflict, because each attempt is costly, and it renews its lease until it has ended.
 */
import type { Clock, Random } from '../../base/env.js';
import type { Unchanged } from '../../rpc/messages/kv.js';
import { LEASE_MS_MAX, newHolder } from '../../rpc/messages/txn.js';
import type { ClusterCalls } from '../routing/cluster-calls.js';

const CONFLICTS_BEFORE_RESERVING = 2;
/** A transaction reserves this many of its first and last reads, and in addition all those that have caused a conflict. */
const READS_MAX = 10_000;
/** A lease lasts this long, plus a multiple of the time that the last attempt took. It matters only if the client dies or stalls. */
const LEASE_MS_MIN = 500;
const LEASE_FACTOR = 3;

export interface ContentionHost {
  readonly calls: ClusterCalls;
  readonly clock: Clock;
  readonly random: Random;
}

export class Contention {
  /** The holder id of the current reservation, if there is one. */
  holder: number | undefined = undefined;
  readonly #host: ContentionHost;
  #conflicts = 0;
  #reads: readonly Unchanged[] = [];
  readonly #changed: Unchanged[] = [];
  #attemptMs = 0;
  #isLarge = false;
  #release: (() => void) | undefined = undefined;

  constructor(host: ContentionHost) {
    this.#host = host;
  }

  /** Records an attempt that has failed after `attemptMs`. `changed` is the read that has caused the conflict, if it is known. */
  onConflict(
    reads: readonly Unchanged[],
    changed: Unchanged | undefined,
    attemptMs: number,
    isLarge: boolean,
  ): void {
    this.#conflicts += isLarge ? CONFLICTS_BEFORE_RESERVING : 1;
    this.#isLarge = isLarge;
    this.#reads =
      reads.length <= READS_MAX
        ? reads
        : [...reads.slice(0, READS_MAX / 2), ...reads.slice(-READS_MAX / 2)];
    if (changed !== undefined) this.#changed.push(changed);
    this.#attemptMs = attemptMs;
  }

  get shouldReserve(): boolean {
    return this.#conflicts >= CONFLICTS_BEFORE_RESERVING && this.#host.calls.mayExecute;
  }

  /** Waits for the transaction's turn, at most until the monotonic time `endMs`. It never rejects. */
  async reserve(endMs: number): Promise<void> {
    const { calls, random } = this.#host;
    const holder = newHolder(random);
    const leaseMs = this.#isLarge
      ? LEASE_MS_MAX
      : Math.min(LEASE_MS_MAX, Math.ceil(LEASE_MS_MIN + LEASE_FACTOR * this.#attemptMs));
    const reads = [...this.#changed, ...this.#reads];
    this.#release = await calls.reserve(
      { kind: 'reserve', holder, leaseMs, reads },
      endMs,
      this.#isLarge,
    );
    this.holder = holder;
  }

  release(): void {
    this.#release?.();
    this.#release = undefined;
    this.holder = undefined;
  }
}
