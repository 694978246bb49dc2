/**
 * Reads one page of a scan, by walking over the regions of its range in scan direction until the page is full.
 *
 * A page may cross any number of empty regions, as after a large `clear`. The walk therefore keeps its position when a
 * region splits or merges, and each further region restarts its timeout. It also reads ahead, in as many regions as it
 * has passed, so a page that ends in its first or second region sends no needless request. The requests that are still
 * ahead when the walk ends are cancelled.
 */

import { intersectRanges, type UserRange } from '../../../base/key-range.js';
import type { ReadSnapshot, ScanCall } from '../../../cluster/rpc/messages/kv.js';
import { type CallContext, Cancellation } from './call-context.js';
import { Frontier } from './frontier.js';
import type { RegionCalls } from './region-calls.js';
import { isSnapshotUnavailable, isStaleEpoch, resultOf, type ResultOf } from './results.js';
import type { Route } from './routes.js';

/** The limit on the requests in flight. Each may return a whole page that is then discarded. */
const REQUESTS_MAX = 8;

type Page = ResultOf<'scan'>;

/** The keys of the scan that lie in one region. */
interface Part {
  readonly route: Route | undefined;
  readonly range: UserRange;
  /** The keys that follow in scan direction, or undefined if there are none. */
  readonly rest: UserRange | undefined;
}

/** A request for a part that the walk has not reached yet. `page` resolves to undefined if the request has failed. */
interface Ahead {
  readonly part: Part;
  readonly page: Promise<Page | undefined>;
  readonly cancellation: Cancellation;
}

export class PageWalk {
  readonly #regions: RegionCalls;
  readonly #context: CallContext;
  readonly #call: ScanCall;
  #at: ReadSnapshot | undefined;
  /** The keys that have yet to be read at `#at`. */
  #rest: UserRange;
  #rows: Page['rows'][number][] = [];
  #bytes = 0;
  readonly #frontier: Frontier;

  /** A caller that may scan the range again within one call passes the same `frontier` each time. */
  constructor(regions: RegionCalls, context: CallContext, call: ScanCall, frontier = new Frontier()) {
    this.#frontier = frontier;
    this.#regions = regions;
    this.#context = context;
    this.#call = call;
    this.#at = call.at;
    this.#rest = call;
  }

  /** @throws (rejects) the errors of `ClusterReads.read` */
  async read(): Promise<Page> {
    for (;;) {
      try {
        return await this.#walk();
      } catch (error) {
        if (isStaleEpoch(error)) {
          await this.#regions.refresh(this.#context, error);
        } else if (this.#call.at === undefined && isSnapshotUnavailable(error)) {
          // The caller has not chosen the snapshot, so the page starts again at a new one.
          [this.#at, this.#rest, this.#rows, this.#bytes] = [undefined, this.#call, [], 0];
          await this.#context.wait(error as Error);
        } else {
          throw error;
        }
      }
    }
  }

  async #walk(): Promise<Page> {
    const ahead: Ahead[] = [];
    try {
      return await this.#readParts(ahead);
    } finally {
      for (const { cancellation } of ahead) cancellation.cancel();
    }
  }

  async #readParts(ahead: Ahead[]): Promise<Page> {
    const [regions, context] = [this.#regions, this.#context];
    for (let passed = 0; ; passed++) {
      const early = ahead.shift();
      const part = early?.part ?? this.#partOf(this.#rest, await this.#nextRoute());
      if (part.rest !== undefined) {
        this.#at ??= await regions.snapshots.take(context.deadlineMs, { range: this.#call });
        regions.scopes.markSpanning(this.#at);
      }
      const reading = early?.page ?? this.#send(context, part);
      this.#readAhead(ahead, part, Math.min(passed, REQUESTS_MAX) - 1);
      // A request that was sent ahead had an earlier deadline, so only the failure of its repetition counts.
      const page = (await reading) ?? (await this.#send(context, part));
      const isPartRead = this.#add(page) && page.isEnd;
      if (!isPartRead || part.rest === undefined || this.#isFull) {
        const isEnd = isPartRead && part.rest === undefined;
        return { ...page, rows: this.#rows, isEnd, at: this.#at ?? page.at };
      }
      this.#advance(part.rest);
    }
  }

  get #isFull(): boolean {
    return this.#rows.length >= this.#call.rowsMax || this.#bytes >= this.#call.bytesMax;
  }

  /** Returns false if some rows did not fit, because the earlier regions have added rows since the request was sent. */
  #add({ rows }: Page): boolean {
    // The response for an empty page fits by definition, since the region has applied the same limits.
    const mayOverflow = this.#rows.length > 0;
    for (const row of rows) {
      if (mayOverflow && this.#isFull) return false;
      this.#rows.push(row);
      this.#bytes += row.key.length + row.value.length;
    }
    return true;
  }

  #advance(rest: UserRange): void {
    this.#rest = rest;
    const { isReverse } = this.#call;
    const border = (isReverse ? rest.end : rest.start) as Uint8Array;
    if (this.#frontier.advance(border, isReverse)) this.#regions.noteProgress(this.#context);
  }

  /** Sends requests for the parts after `current` until `ahead` has `count` of them, or a route is missing. */
  #readAhead(ahead: Ahead[], current: Part, count: number): void {
    while (ahead.length < count) {
      const { rest } = ahead.at(-1)?.part ?? current;
      const route = rest && this.#cachedRoute(rest);
      if (rest === undefined || route === undefined) return;
      const part = this.#partOf(rest, route);
      const step = this.#context.step();
      const cancellation = (step.cancellation = new Cancellation());
      ahead.push({ part, cancellation, page: this.#send(step, part).catch(() => undefined) });
    }
  }

  async #send(context: CallContext, { range, route }: Part): Promise<Page> {
    const call = {
      ...this.#call,
      ...range,
      rowsMax: this.#call.rowsMax - this.#rows.length,
      bytesMax: this.#call.bytesMax - this.#bytes,
      at: this.#regions.scopes.bindToRegion(this.#at, route),
    };
    return resultOf('scan', await this.#regions.send(context, call, 0, route));
  }

  /** `route` contains the first of these keys in scan direction. */
  #partOf({ start, end }: UserRange, route: Route | undefined): Part {
    const range = intersectRanges({ start, end }, route);
    if (range.start === start && range.end === end) return { route, range, rest: undefined };
    const rest = this.#call.isReverse ? { start, end: range.start } : { start: range.end, end };
    return { route, range, rest };
  }

  #cachedRoute({ start, end }: UserRange): Route | undefined {
    const { routes } = this.#regions;
    return this.#call.isReverse ? routes.findBelow(end) : routes.find(start);
  }

  /** Returns undefined if the client knows no region yet. The store that receives the request then finds the region. */
  async #nextRoute(): Promise<Route | undefined> {
    if (this.#regions.routes.list.length === 0) return undefined;
    for (;;) {
      const route = this.#cachedRoute(this.#rest);
      if (route !== undefined) return route;
      await this.#regions.refresh(this.#context);
    }
  }
}
