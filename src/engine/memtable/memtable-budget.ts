/**
 * One budget for the memtables of all databases of a thread that have the default `memtableBytes`, like RocksDB's write buffer manager.
 * Above the budget, the databases that hold the most memory are asked to release it. The budget never delays a write, so it is a target
 * and not a limit: it is exceeded while flushes are behind.
 */
import { KIB } from '../../base/limits.js';

/** A database, as the budget sees it. */
export interface Tenant {
  /**
   * Starts to release the tenant's memory, without blocking. It must report its new size before it returns. The tenant may decline, for
   * example while its last flush is running.
   */
  release(): void;
}

/** Releasing less than this is not worth a flush. */
const RELEASED_BYTES_MIN = 128 * KIB;

export class MemtableBudget {
  readonly #bytesMax: number;
  readonly #tenants = new Map<Tenant, number>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** True if several tenants have used more than half of the budget, so that flushes for it are running or near. */
  get isTight(): boolean {
    return 2 * this.#bytes > this.#bytesMax && this.#tenants.size > 1;
  }

  /** Records the bytes that a tenant holds, and adds the tenant if it is new. */
  report(tenant: Tenant, bytes: number): void {
    this.#bytes += bytes - (this.#tenants.get(tenant) ?? 0);
    this.#tenants.set(tenant, bytes);
  }

  /** Idempotent. */
  remove(tenant: Tenant): void {
    this.report(tenant, 0);
    this.#tenants.delete(tenant);
  }

  /** Asks the largest tenants to release their memory, until the rest fits. A single database is bounded by its own options instead. */
  enforce(): void {
    const count = this.#tenants.size;
    if (this.#bytes <= this.#bytesMax || count < 2) return;
    // Tenants below an equal share are spared. Otherwise a large tenant that declines would cause many tiny flushes.
    const least = Math.max(RELEASED_BYTES_MIN, this.#bytesMax / count);
    const large: [Tenant, number][] = [];
    this.#tenants.forEach((bytes, tenant) => {
      if (bytes >= least) large.push([tenant, bytes]);
    });
    for (const [tenant] of large.sort((a, b) => b[1] - a[1])) {
      if (this.#bytes <= this.#bytesMax) return;
      tenant.release();
    }
  }
}
