/**
 * TTL leases. Workers compete for a key with `ifAbsent` and `ttlMs`. Two grants of one lease must be a whole TTL apart,
 * and a lease must not be readable after it has expired. Both checks use only the times at which calls began and ended,
 * so a slow machine cannot fail them.
 */

import { Ledger } from './ledger.js';
import type { Client, Load, Workload } from './load.js';
import { check, range } from './run.js';

const LEASES = 3;
const TTL_MS = 4000;
/** Cluster time may gain or lose this much during a lease. For example, a new PD leader skips up to 500 ms. */
const CLOCK_ERROR_MS = 1000;

/** The lease was granted at some time between `sentMs` and `endMs`. */
interface Grant {
  readonly sentMs: number;
  readonly endMs: number;
}

class Lease {
  readonly #key: string;
  readonly #ledger: Ledger;
  readonly #sentMs: number[] = [];
  readonly #grants = new Map<number, Grant>();

  constructor(key: string) {
    this.#key = key;
    this.#ledger = new Ledger(key);
  }

  async acquire(load: Load, client: Client): Promise<void> {
    const id = this.#ledger.begin();
    this.#sentMs[id] = Date.now();
    const options = { ifAbsent: true, ttlMs: TTL_MS };
    const put = (): Promise<void> => client.db.put(this.#key, String(id), options);
    // Most attempts find the lease taken, so the test does not wait for a grant after each fault.
    const outcome = await load.attempt('lease grants', client, put, false);
    this.#ledger.end(id, outcome);
    if (outcome === 'acknowledged') this.#granted(id);
  }

  async read(load: Load, client: Client): Promise<void> {
    await load.attempt('lease reads', client, async () => {
      const beganMs = Date.now();
      const holder = await client.db.get(this.#key);
      if (holder === undefined) return;
      this.#ledger.saw(Number(holder));
      const ageMs = beganMs - this.#granted(Number(holder)).endMs;
      check(ageMs < TTL_MS + CLOCK_ERROR_MS, () => `${this.#key}: a lease of ${TTL_MS} ms was read after ${ageMs} ms`);
    });
  }

  /** Records that a call has obtained the lease by now, and checks that grant against all others. */
  #granted(id: number): Grant {
    const known = this.#grants.get(id);
    if (known !== undefined) return known;
    const grant = { sentMs: this.#sentMs[id]!, endMs: Date.now() };
    for (const other of this.#grants.values()) {
      const apartMs = Math.max(grant.endMs - other.sentMs, other.endMs - grant.sentMs);
      check(
        apartMs > TTL_MS - CLOCK_ERROR_MS,
        () => `${this.#key}: a lease of ${TTL_MS} ms had two holders within ${apartMs} ms`,
      );
    }
    this.#grants.set(id, grant);
    return grant;
  }
}

export function startLeases(load: Load): Workload {
  for (const i of range(LEASES)) {
    const lease = new Lease(`lease/${i}`);
    for (const client of load.clients) {
      load.spawn(async () => {
        await lease.acquire(load, client);
        await lease.read(load, client);
      });
    }
  }
  return {
    // Nothing renews the leases any more, so they must all expire.
    verify: (db) =>
      load.run.until('all leases have expired', async () => {
        const keys = range(LEASES).map((i) => `lease/${i}`);
        const holders = await load.run.retry('reading the leases', () => db.getMany(keys));
        return holders.every((holder) => holder === undefined);
      }),
  };
}
