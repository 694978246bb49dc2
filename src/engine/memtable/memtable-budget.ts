/**
 * One budget for the memtables of all databases of a thread that have the default `memtableBytes`, like RocksDB's write buffer manager.
 * Above the budget, the databases that hold the most memory are asked to release it. The budget never delays a write, so it is a target
 * and not a limit: it is exceeded while flushes are behind.
 *
 * The budget holds its tenants weakly, so that a database which the program has dropped without closing it can be collected.
 */
import { KIB } from '../../base/limits.js';
import type { Held, Hold } from '../../base/thread-memory.js';

/** A database, as the budget sees it. */
export interface Tenant {
  /**
   * Starts to release the tenant's memory, without blocking. It must report its new size before it returns. The tenant may decline, for
   * example while its last flush is running.
   */
  release(): void;
}

interface Share {
  readonly tenant: Held<Tenant>;
  bytes: number;
}

/** Releasing less than this is not worth a flush. */
const RELEASED_BYTES_MIN = 128 * KIB;

export class MemtableBudget {
  readonly hold: Hold;
  readonly #bytesMax: number;
  readonly #shares = new Set<Share>();
  readonly #shareOf = new WeakMap<Tenant, Share>();
  #bytes = 0;

  constructor(bytesMax: number, hold: Hold) {
    this.hold = hold;
    this.#bytesMax = bytesMax;
  }

  /** True if several tenants have used more than half of the budget, so that flushes for it are running or near. */
  get isTight(): boolean {
    return 2 * this.#bytes > this.#bytesMax && this.#shares.size > 1;
  }

  /** Records the bytes that a tenant holds, and adds the tenant if it is new. */
  report(tenant: Tenant, bytes: number): void {
    const share = this.#shareOf.get(tenant) ?? this.#add(tenant);
    this.#bytes += bytes - share.bytes;
    share.bytes = bytes;
  }

  #add(tenant: Tenant): Share {
    const share: Share = { tenant: this.hold(tenant, () => this.#forget(share)), bytes: 0 };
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
    if (this.#shares.delete(share)) this.#bytes -= share.bytes;
  }

  /** Asks the largest tenants to release their memory, until the rest fits. A single database is bounded by its own options instead. */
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
