/**
 * One budget for the memtables of all databases of a thread that have the default `memtableBytes`, like RocksDB's write
 * buffer manager. Above the budget, the databases that hold the most memory are asked to release it. The budget never
 * delays a write, so it is a target and not a limit: it is exceeded while flushes are behind.
 *
 * The spare arenas of the database that last filled a memtable do not count. That database is about to fill them again,
 * so a new arena would replace each dropped one long before a garbage collection has freed it. Only one database has
 * this privilege, so the excess does not grow with their number.
 *
 * The budget holds its tenants weakly, so that a database which the program has dropped without closing it can be
 * collected.
 */

import { KIB } from '../../base/limits.js';
import type { Held, Hold } from '../../base/thread-memory.js';

/** A database, as the budget sees it. */
export interface Tenant {
  /**
   * Starts to release the tenant's memory, without blocking. It must report its new size before it returns. The tenant
   * may decline, for example while its last flush is running.
   */
  release(): void;
}

interface Share {
  readonly tenant: Held<Tenant>;
  /** The bytes that count against the budget. */
  bytes: number;
  /** The bytes of the spare arenas, whether or not they count. */
  spareBytes: number;
}

/** Releasing less than this is not worth a flush. */
const RELEASED_BYTES_MIN = 128 * KIB;

export class MemtableBudget {
  readonly hold: Hold;
  readonly #bytesMax: number;
  readonly #shares = new Set<Share>();
  readonly #shareOf = new WeakMap<Tenant, Share>();
  #bytes = 0;
  /** The share whose spare arenas do not count. */
  #busy: Share | undefined = undefined;

  constructor(bytesMax: number, hold: Hold) {
    this.hold = hold;
    this.#bytesMax = bytesMax;
  }

  /** True if several tenants have used more than half of the budget, so that flushes for it are running or near. */
  get isTight(): boolean {
    return 2 * this.#bytes > this.#bytesMax && this.#shares.size > 1;
  }

  /**
   * Records the bytes that a tenant holds in its active memtable and in its spare arenas, and adds the tenant if it is
   * new.
   */
  report(tenant: Tenant, activeBytes: number, spareBytes: number): void {
    const share = this.#shareOf.get(tenant) ?? this.#add(tenant);
    share.spareBytes = spareBytes;
    this.#count(share, share === this.#busy ? activeBytes : activeBytes + spareBytes);
  }

  /** Records that a tenant has filled a memtable. Its spare arenas stop counting with its next report. */
  markBusy(tenant: Tenant): void {
    const previous = this.#busy;
    this.#busy = this.#shareOf.get(tenant);
    if (previous !== undefined) this.#count(previous, previous.bytes + previous.spareBytes);
  }

  #count(share: Share, bytes: number): void {
    this.#bytes += bytes - share.bytes;
    share.bytes = bytes;
  }

  #add(tenant: Tenant): Share {
    const share: Share = {
      tenant: this.hold(tenant, () => this.#forget(share)),
      bytes: 0,
      spareBytes: 0,
    };
    this.#shares.add(share);
    this.#shareOf.set(tenant, share);
    return share;
  }

  /** Idempotent. */
  remove(tenant: Tenant): void {
    const share = this.#shareOf.get(tenant);
    if (share !== undefined) this.#forget(share);
    this.#shareOf.delete(tenant);
  }

  #forget(share: Share): void {
    share.tenant.release();
    if (share === this.#busy) this.#busy = undefined;
    if (this.#shares.delete(share)) this.#bytes -= share.bytes;
  }

  /**
   * Asks the largest tenants to release their memory, until the rest fits. A single database is bounded by its own
   * options instead.
   */
  enforce(): void {
    const count = this.#shares.size;
    if (this.#bytes <= this.#bytesMax || count < 2) return;
    // Tenants below an equal share are spared. Otherwise a large tenant that declines would cause many tiny flushes.
    const least = Math.max(RELEASED_BYTES_MIN, this.#bytesMax / count);
    const large = [...this.#shares].filter(({ bytes }) => bytes >= least);
    for (const share of large.sort((a, b) => b.bytes - a.bytes)) {
      if (this.#bytes <= this.#bytesMax) return;
      const tenant = share.tenant.deref();
      if (tenant === undefined) this.#forget(share);
      else tenant.release();
    }
  }
}
