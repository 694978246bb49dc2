/**
 * Divides a read among the regions that hold its keys. A read within one region goes to that region as it is. Otherwise
 * it takes one timestamp from PD. A get then reads the regions in parallel, and a scan walks over them until its page
 * is full (page-walk.ts).
 */

import { MIB } from '../../../base/limits.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import type { FoundValue, GetCall, ScanCall } from '../../../cluster/rpc/messages/kv.js';
import { costOf } from '../../../cluster/rpc/request-cost.js';
import type { CallContext } from './call-context.js';
import type { Frontier } from './frontier.js';
import { PageWalk } from './page-walk.js';
import type { RegionCalls } from './region-calls.js';
import { resultOf, snapshotAt } from './results.js';
import type { Route } from './routes.js';

/**
 * The reads of reservations' holders bypass flow control up to this total cost. A holder may start any number of reads.
 */
const GRANTED_COST_MAX = MIB;

/** The index of the furthest key whose route any attempt of a get has had to request. */
interface GetProgress {
  keyIndex: number;
}

/** The share of one region in a get. */
interface GetPart {
  readonly route: Route | undefined;
  readonly keys: Uint8Array[];
  /** The total length of the keys. */
  bytes: number;
  values: readonly (FoundValue | undefined)[];
  /** The number of values that have been moved to the result. */
  taken: number;
}

export class ClusterReads {
  readonly #regions: RegionCalls;
  #grantedCost = 0;

  constructor(regions: RegionCalls) {
    this.#regions = regions;
  }

  /**
   * `holder` is the id of the caller's reservation, if it has one. Its lease could end while the read waits behind
   * unrelated calls. `frontier` is the progress of the earlier scans of this range, if the caller repeats them.
   * @throws (rejects) NokvError NOKV_CHANGED if the read leaves the range of its snapshot; the errors of
   * `ClusterCalls.run`
   */
  async read(
    context: CallContext,
    call: GetCall | ScanCall,
    bytes: number,
    holder?: number,
    frontier?: Frontier,
  ): Promise<Result> {
    if (holder !== undefined && this.#grantedCost < GRANTED_COST_MAX) {
      const cost = costOf(call, bytes);
      this.#grantedCost += cost;
      const reading = this.read(context, { hasGrant: true, ...call }, bytes, undefined, frontier);
      return reading.finally(() => (this.#grantedCost -= cost));
    }
    this.#regions.scopes.mustCover(call);
    if (call.kind === 'scan') return new PageWalk(this.#regions, context, call, frontier).read();
    const progress: GetProgress = { keyIndex: 0 };
    return this.#regions.retry(context, () => this.#get(context, call, bytes, progress), call.at === undefined);
  }

  async #get(context: CallContext, call: GetCall, bytes: number, progress: GetProgress): Promise<Result> {
    const { routes } = this.#regions;
    const sendToOne = (route: Route | undefined): Promise<Result> =>
      this.#regions.send(context, { ...call, at: this.#regions.scopes.bindToRegion(call.at, route) }, bytes, route);
    if (!routes.isSplit) return sendToOne(routes.list[0]);
    const parts = new Map<Route | undefined, GetPart>();
    const partOfKey: GetPart[] = [];
    for (const key of call.keys) {
      let route = routes.find(key);
      if (route === undefined) {
        route = await this.#regions.routeOf(context, key);
        // Each of many scattered keys may need a request for its route.
        if (partOfKey.length > progress.keyIndex) {
          progress.keyIndex = partOfKey.length;
          this.#regions.noteProgress(context);
        }
      }
      let part = parts.get(route);
      if (part === undefined) parts.set(route, (part = { route, keys: [], bytes: 0, values: [], taken: 0 }));
      part.keys.push(key);
      part.bytes += key.length;
      partOfKey.push(part);
    }
    if (parts.size <= 1) {
      return sendToOne(partOfKey[0]?.route ?? routes.byId(call.at?.regionId ?? 0) ?? routes.list[0]);
    }
    const at = call.at ?? snapshotAt(await this.#regions.timestamps.next(0, context.deadlineMs));
    let nowMs = 0;
    const reading = [...parts.values()].map(async (part) => {
      const response = await this.#regions.send(
        context.step(),
        { ...call, keys: part.keys, at },
        part.bytes,
        part.route,
      );
      const result = resultOf('get', response);
      part.values = result.values;
      nowMs = Math.max(nowMs, result.nowMs);
    });
    await Promise.all(reading);
    // A region returns only the leading values if they exceed the size limit. The result ends at the first missing
    // value.
    const values: (FoundValue | undefined)[] = [];
    for (const part of partOfKey) {
      if (part.taken === part.values.length) break;
      values.push(part.values[part.taken++]);
    }
    return { kind: 'get', values, at, nowMs };
  }
}
