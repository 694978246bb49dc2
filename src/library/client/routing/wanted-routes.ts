/**
 * Collects the keys whose routes the client lacks or doubts, and turns them into the next status request. A cluster may
 * have 100,000 regions, so the client fetches only the regions near these keys.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { FIRST_KEY } from '../../../base/key-range.js';
import { NEAR_KEYS_MAX, type NearKeys } from '../../../cluster/rpc/messages/admin.js';
import { NEARBY_REGIONS_MAX } from '../../../cluster/rpc/nearby-regions.js';

/** The number of regions that a node returns on each side of a key. */
export const NEARBY_REGIONS = 8;
/** A client that misses again within this time, as a long scan does, fetches twice as many regions. */
const READ_AHEAD_MS = 1_000;

export interface RouteRequest {
  readonly near: NearKeys;
  /** The ids of the stores to ask, or undefined for all nodes. */
  readonly stores: ReadonlySet<number> | undefined;
}

export class WantedRoutes {
  readonly #countMin: number;
  #keys: (Uint8Array | undefined)[] = [];
  #stores: Set<number> | undefined = new Set();
  #hasMiss = false;
  #count: number;
  /** The time of the last request for a missing route, and the number of cached routes at that time. */
  #lastMiss = { ms: Number.NEGATIVE_INFINITY, routes: 0 };

  constructor(countMin = NEARBY_REGIONS) {
    this.#countMin = countMin;
    this.#count = countMin;
  }

  /** Records a key without a route. Undefined stands for the end of the key space. */
  addMissing(key: Uint8Array | undefined): void {
    this.#hasMiss = true;
    this.#add(key, undefined);
  }

  /**
   * Records the start of a route that may be out of date. `stores` are the stores that should know better, or undefined
   * for all.
   */
  addDoubted(start: Uint8Array | undefined, stores: readonly number[] | undefined): void {
    this.#add(start ?? FIRST_KEY, stores);
  }

  /** The oldest key gives way to a new one. Its call, if it still waits, adds the key again when it retries. */
  #add(key: Uint8Array | undefined, stores: readonly number[] | undefined): void {
    if (stores === undefined) this.#stores = undefined;
    else for (const id of stores) this.#stores?.add(id);
    const isSame = (other: Uint8Array | undefined): boolean =>
      key === undefined || other === undefined ? key === other : compareArrays(key, other) === 0;
    if (this.#keys.some(isSame)) return;
    if (this.#keys.length === NEAR_KEYS_MAX) this.#keys.shift();
    this.#keys.push(key && new Uint8Array(key));
  }

  /**
   * Returns the request for the collected keys, and starts a new collection. `routes` is the number of cached routes.
   */
  take(nowMs: number, routes: number): RouteRequest {
    if (this.#keys.length === 0) this.#add(FIRST_KEY, undefined);
    let count = this.#countMin;
    if (this.#hasMiss) {
      // A gap that no node can fill must not make the requests grow.
      const isAdvancing = nowMs - this.#lastMiss.ms < READ_AHEAD_MS && routes > this.#lastMiss.routes;
      count = this.#count = isAdvancing ? Math.min(2 * this.#count, NEARBY_REGIONS_MAX) : count;
      this.#lastMiss = { ms: nowMs, routes };
    }
    const request = { near: { keys: this.#keys, count }, stores: this.#stores };
    this.#keys = [];
    this.#stores = new Set();
    this.#hasMiss = false;
    return request;
  }
}
