/**
 * Divides a read among the regions that hold its keys. A read within one region goes to that region as it is. Otherwise it takes one
 * timestamp from PD. A get then reads the regions in parallel, and a scan reads them in key order until its page is full.
 */
import { MIB } from '../../base/limits.js';
import { intersectRanges } from '../../base/key-range.js';
import type { Result } from '../../rpc/messages/calls.js';
import type { FoundValue, GetCall, ScanCall } from '../../rpc/messages/kv.js';
import { costOf } from '../../rpc/request-cost.js';
import type { CallContext } from './call-context.js';
import type { RegionCalls } from './region-calls.js';
import { resultOf, type ResultOf, snapshotAt } from './results.js';
import type { Route } from './routes.js';

/** The reads of reservations' holders bypass flow control up to this total cost. A holder may start any number of reads. */
const AT_TURN_COST_MAX = MIB;

export class ClusterReads {
  readonly #regions: RegionCalls;
  #atTurnCost = 0;

  constructor(regions: RegionCalls) {
    this.#regions = regions;
  }

  /**
   * `holder` is the id of the caller's reservation, if it has one. Its lease could end while the read waits behind unrelated calls.
   * @throws (rejects) NokvError NOKV_CHANGED if the read leaves the range of its snapshot; the errors of `ClusterCalls.run`
   */
  async read(
    context: CallContext,
    call: GetCall | ScanCall,
    bytes: number,
    holder?: number,
  ): Promise<Result> {
    if (holder !== undefined && this.#atTurnCost < AT_TURN_COST_MAX) {
      const cost = costOf(call, bytes);
      this.#atTurnCost += cost;
      const reading = this.read(context, { isAtTurn: true, ...call }, bytes);
      return reading.finally(() => (this.#atTurnCost -= cost));
    }
    this.#regions.scopes.mustCover(call);
    const attempt = (): Promise<Result> =>
      call.kind === 'get' ? this.#get(context, call, bytes) : this.#scan(context, call);
    return this.#regions.retry(context, attempt, call.at === undefined);
  }

  async #get(context: CallContext, call: GetCall, bytes: number): Promise<Result> {
    const { routes } = this.#regions;
    const sendToOne = (route: Route | undefined): Promise<Result> =>
      this.#regions.send(
        context,
        { ...call, at: this.#regions.scopes.bindToRegion(call.at, route) },
        bytes,
        route,
      );
    if (!routes.isSplit) return sendToOne(routes.list[0]);
    const groups = new Map<Route | undefined, Uint8Array[]>();
    const regions: (Route | undefined)[] = [];
    for (const key of call.keys) {
      const route = routes.find(key) ?? (await this.#regions.routeOf(context, key));
      regions.push(route);
      const keys = groups.get(route);
      if (keys === undefined) groups.set(route, [key]);
      else keys.push(key);
    }
    if (groups.size <= 1) {
      return sendToOne(regions[0] ?? routes.byId(call.at?.regionId ?? 0) ?? routes.list[0]);
    }
    const at = call.at ?? snapshotAt(await this.#regions.timestamps.next(0, context.deadlineMs));
    // Each list is reversed, so that its next value is the last one.
    const found = new Map<Route | undefined, (FoundValue | undefined)[]>();
    let nowMs = 0;
    const reading = [...groups].map(async ([route, keys]) => {
      const keyBytes = keys.reduce((sum, key) => sum + key.length, 0);
      const response = await this.#regions.send(
        context.step(),
        { ...call, keys, at },
        keyBytes,
        route,
      );
      const result = resultOf('get', response);
      found.set(route, [...result.values].reverse());
      nowMs = Math.max(nowMs, result.nowMs);
    });
    await Promise.all(reading);
    // A region returns only the leading values if they exceed the size limit. The result ends at the first missing value.
    const values: (FoundValue | undefined)[] = [];
    for (const route of regions) {
      const next = found.get(route) ?? [];
      if (next.length === 0) break;
      values.push(next.pop());
    }
    return { kind: 'get', values, at, nowMs };
  }

  async #scan(context: CallContext, call: ScanCall): Promise<Result> {
    const rows: ResultOf<'scan'>['rows'][number][] = [];
    let { start, end, at } = call;
    let bytes = 0;
    for (;;) {
      const route = await this.#routeOfScan(context, { ...call, start, end });
      const part = intersectRanges({ start, end }, route);
      const isWhole = part.start === start && part.end === end;
      if (!isWhole) {
        at ??= snapshotAt(await this.#regions.timestamps.next(0, context.deadlineMs));
        this.#regions.scopes.markSpanning(at);
      }
      const limits = {
        rowsMax: call.rowsMax - rows.length,
        bytesMax: call.bytesMax - bytes,
        at: this.#regions.scopes.bindToRegion(at, route),
      };
      const response = await this.#regions.send(context, { ...call, ...part, ...limits }, 0, route);
      const page = resultOf('scan', response);
      for (const row of page.rows) {
        rows.push(row);
        bytes += row.key.length + row.value.length;
      }
      const isEnd = page.isEnd && isWhole;
      const isFull = rows.length >= call.rowsMax || bytes >= call.bytesMax;
      if (!page.isEnd || isEnd || isFull) return { ...page, rows, isEnd, at: at ?? page.at };
      if (call.isReverse) end = part.start;
      else start = part.end;
    }
  }

  async #routeOfScan(context: CallContext, { start, end, isReverse }: ScanCall) {
    if (!isReverse) return this.#regions.routeOf(context, start);
    const { routes } = this.#regions;
    if (routes.list.length === 0) return undefined;
    for (;;) {
      const route = routes.findBelow(end);
      if (route !== undefined) return route;
      await this.#regions.refresh(context);
    }
  }
}
