/**
 * Admission control of a node. It keeps the work in progress small, so that admitted requests finish quickly and Raft
 * messages are not stuck behind them. A refused request has no effect, and its client sends less
 * (client/routing/congestion-window.ts).
 *
 * - Writes and reads each have a budget. When it is used up, a request is admitted only if its region has less than an
 *   equal share. A region that cannot make progress therefore does not block the others.
 * - A write that is resent after a lost response is exempt from the budget, because only its result ends the client's
 *   doubt.
 * - All requests count against limits on memory. The calls that keep something alive (`isKeepAlive`), and those that
 *   run the cluster, are exempt from the budgets, and may exceed these limits by as much again.
 *
 * Raft messages are not requests, and are never refused.
 */

import type { Env } from '../../../base/env.js';
import { GIB, KIB, MIB } from '../../../base/limits.js';
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import type { Call, Request } from '../messages/calls.js';
import { LIST_ITEMS_MAX } from '../messages/field-reader.js';
import { costOf, isNewWork, isReadWork, NODE_COST_MAX } from '../request-cost.js';

export interface AdmissionOptions {
  /** The limit on requests in progress per connection. Default: 4096. */
  readonly requestsMax?: number;
  /** The limit on the total size of requests in progress. Default: from 80 to 256 MiB, depending on the memory. */
  readonly requestBytesMax?: number;
  /** Called with a description when the node has refused requests for some seconds, and with '' when that has ended. */
  readonly onOverload?: (detail: string) => void;
}

/** The heap that a decoded list item takes. */
const ITEM_BYTES = 128;
/** The largest valid request fits into this size. */
const REQUEST_BYTES_MIN = 80 * MIB;
/** The node counts as overloaded once the seconds with refusals outnumber those without by this many. */
const OVERLOAD_SECONDS = 10;

/** The work in progress of one kind. */
class Budget {
  readonly #costMax: number;
  #cost = 0;
  readonly #costByRegion = new Map<number, number>();

  constructor(costMax: number) {
    this.#costMax = costMax;
  }

  hasRoom(regionId: number): boolean {
    if (this.#cost < this.#costMax) return true;
    return (this.#costByRegion.get(regionId) ?? 0) < this.#costMax / this.#costByRegion.size;
  }

  /** A negative cost gives room back. */
  add(regionId: number, cost: number): void {
    this.#cost += cost;
    const own = (this.#costByRegion.get(regionId) ?? 0) + cost;
    if (own > 0) this.#costByRegion.set(regionId, own);
    else this.#costByRegion.delete(regionId);
  }
}

/** What an admitted request holds until its release. */
export interface Permit {
  readonly bytes: number;
  readonly budget: Budget | undefined;
  readonly regionId: number;
  readonly cost: number;
}

export class Admission {
  /** The limit on the list items of one request from a client. */
  readonly itemsMax: number;
  /** The limit on the unsent responses of all connections together. */
  readonly responseBytesMax: number;
  /** The limit on the incomplete frames of all clients together. */
  readonly inputBytesMax: number;
  readonly #connectionRequestsMax: number;
  readonly #requestsMax: number;
  readonly #bytesMax: number;
  readonly #writes: Budget;
  readonly #reads: Budget;
  readonly #onOverload: AdmissionOptions['onOverload'];
  #requests = 0;
  #bytes = 0;
  /** The refusals since the last call of `onSecond`. */
  #refusals = 0;
  #overloadSeconds = 0;

  constructor({ host, simulation }: Pick<Env, 'host' | 'simulation'>, options: AdmissionOptions) {
    const { heapBytes, totalBytes } = host.memory ?? AMPLE_MEMORY;
    const budgetBytes = simulation?.knob('admittedBytesMax', NODE_COST_MAX) ?? NODE_COST_MAX;
    const spareBytes = Math.min(heapBytes / 4, totalBytes / 8);
    this.itemsMax = Math.min(LIST_ITEMS_MAX, Math.floor(heapBytes / KIB));
    this.responseBytesMax = Math.min(GIB, spareBytes);
    this.inputBytesMax = Math.max(REQUEST_BYTES_MIN, totalBytes / 4);
    this.#connectionRequestsMax = options.requestsMax ?? 4096;
    this.#requestsMax = heapBytes / (8 * KIB);
    this.#bytesMax = options.requestBytesMax ?? Math.max(REQUEST_BYTES_MIN, Math.min(256 * MIB, spareBytes));
    this.#writes = new Budget(budgetBytes);
    this.#reads = new Budget(budgetBytes);
    this.#onOverload = options.onOverload;
  }

  /**
   * Returns a permit that the caller must release, or undefined to refuse the request. `wireBytes` and `items` give its
   * size, and `connectionRequests` counts the requests of its connection, including this one.
   */
  admit(
    { call, regionId, requestId }: Request,
    wireBytes: number,
    items: number,
    connectionRequests: number,
  ): Permit | undefined {
    const bytes = wireBytes + items * ITEM_BYTES;
    const budget = this.#budgetOf(call);
    const headroom = budget !== undefined || call.kind === 'changes' ? 1 : 2;
    const isAdmitted =
      connectionRequests <= headroom * this.#connectionRequestsMax &&
      this.#requests < headroom * this.#requestsMax &&
      this.#bytes + bytes <= headroom * this.#bytesMax &&
      (budget === undefined || requestId?.isRepeated === true || budget.hasRoom(regionId));
    if (!isAdmitted) {
      this.#refusals++;
      return undefined;
    }
    const cost = costOf(call, wireBytes);
    this.#requests++;
    this.#bytes += bytes;
    budget?.add(regionId, cost);
    return { bytes, budget, regionId, cost };
  }

  release({ bytes, budget, regionId, cost }: Permit): void {
    this.#requests--;
    this.#bytes -= bytes;
    budget?.add(regionId, -cost);
  }

  #budgetOf(call: Call): Budget | undefined {
    if (!isNewWork(call)) return undefined;
    return isReadWork(call) ? this.#reads : this.#writes;
  }

  /** Reports lasting overload. A burst that is over within a few seconds is not reported. */
  onSecond(): void {
    const refusals = this.#refusals;
    this.#refusals = 0;
    if (refusals === 0) {
      if (this.#overloadSeconds > 0 && --this.#overloadSeconds === 0) this.#onOverload?.('');
      return;
    }
    this.#overloadSeconds = Math.min(OVERLOAD_SECONDS, this.#overloadSeconds + 1);
    if (this.#overloadSeconds === OVERLOAD_SECONDS) this.#onOverload?.(`${refusals} requests a second are refused`);
  }
}
