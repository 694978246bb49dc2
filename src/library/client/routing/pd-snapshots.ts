/**
 * Takes snapshots at timestamps from PD.
 *
 * A region that has lost PD refuses all timestamps below the first one that its leader receives afterwards, and a
 * client that has waited for PD usually gets its timestamp before that leader does (docs/internals/transactions.md).
 * After such a wait, the client therefore probes the regions until each has accepted a timestamp, and only then takes
 * the snapshot. A probe is a read of no keys. Most waits are mere pauses of PD, after which no region refuses anything,
 * so a caller that can recover from a refusal probes only once a region has refused a request of this client.
 *
 * All calls share the probes of one outage. Probes only make refusals rare, and no snapshot depends on them for its
 * consistency. A region that is unreachable, or that still cannot reach PD, is therefore left out after a short time.
 */

import type { Env } from '../../../base/env.js';
import { FIRST_KEY, gapsBetween, intersectRanges, overlaps, type UserRange } from '../../../base/key-range.js';
import type { ReadSnapshot } from '../../../cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { CallContext } from './call-context.js';
import type { CallQueue } from './call-queue.js';
import { isSnapshotUnavailable, isStaleEpoch, snapshotAt } from './results.js';
import { noRoute, type Route, type Routes } from './routes.js';
import type { Timestamps } from './timestamps.js';

/** The part of RegionCalls that this file needs. */
export interface ProbeHost {
  readonly env: Env;
  readonly queue: CallQueue;
  readonly routes: Routes;
  readonly timestamps: Timestamps;
  nowMs(): number;
  refresh(context: CallContext, cause?: unknown): Promise<void>;
  reloadRoutes(): Promise<void>;
}

/** What a caller will do with its snapshot. */
export interface SnapshotUse {
  /** The keys that it will read, if it knows them. */
  readonly range?: UserRange;
  /** True if it starts again, or moves to a later snapshot, when a region refuses this one. */
  readonly canRecover?: boolean;
}

export const ALL_KEYS: UserRange = { start: undefined, end: undefined };

/** For this long after a wait for PD has ended, the calls that have not waited themselves also await the probes. */
const RECENT_MS = 1_000;
/** A region that does not answer a probe, or whose route is not found, within this time counts as unreachable. */
const UNREACHABLE_MS = 1_000;
/** A region that keeps refusing timestamps is probed for this long. */
export const REFUSING_MS = 2_000;
/** No further region of a range is probed after this time. */
const RANGE_MS = 5_000;
/** The number of regions of a range that are probed at a time. */
const PROBES_MAX = 256;
/** A call that names no range fetches missing routes only until the client has this many. */
const ROUTES_WANTED = 100;
const NAME = 'take a snapshot';

export class PdSnapshots {
  readonly #regions: ProbeHost;
  #probes: Probes | undefined = undefined;
  /** The monotonic time at which a region last refused the snapshot of a call. */
  #refusedMs = Number.NEGATIVE_INFINITY;

  constructor(regions: ProbeHost) {
    this.#regions = regions;
  }

  /** Takes the error of a request to a region, and records it if the region has refused a snapshot. */
  noteError(error: unknown): void {
    if (isSnapshotUnavailable(error)) this.#refusedMs = this.#regions.nowMs();
  }

  /**
   * Returns a snapshot of the present, with a timestamp that no other caller gets. Without `use.range`, a large cluster
   * is probed only as far as its routes are cached, because a probe wakes a hibernating region.
   * @throws (rejects) TimeoutError if PD does not respond before the monotonic time `endMs`
   */
  async take(endMs: number, { range, canRecover }: SnapshotUse = {}): Promise<ReadSnapshot> {
    const regions = this.#regions;
    const { timestamps } = regions;
    const requestedMs = regions.nowMs();
    const first = await timestamps.next(0, endMs);
    if (regions.nowMs() - timestamps.waitEndedMs > RECENT_MS) {
      this.#probes = undefined;
      return snapshotAt(first);
    }
    if (canRecover === true && this.#refusedMs < timestamps.waitBeganMs) return snapshotAt(first);
    // A wait that began after the probes belongs to a new outage.
    if (this.#probes === undefined || this.#probes.beganMs < timestamps.waitBeganMs) this.#probes = new Probes(regions);
    const probes = this.#probes;
    // Each further step gets half of the remaining time, so that the caller has time for its read.
    const halfMs = (): number => Math.max(0, endMs - regions.nowMs()) / 2;
    const inTime = <T>(step: Promise<T>): Promise<T | undefined> =>
      new Promise((resolve) => {
        const timer = regions.env.clock.setTimer(halfMs(), () => resolve(undefined));
        void step.then(resolve).finally(() => timer.cancel());
      });
    await inTime(probes.ofRange(range));
    if (probes.acceptedMs < requestedMs) return snapshotAt(first);
    for (;;) {
      const at = snapshotAt(await timestamps.next(0, regions.nowMs() + halfMs()).catch(() => first));
      // Only a held snapshot may reach a region long after it was taken, and can neither move nor start again.
      if (range !== ALL_KEYS || (await inTime(probes.confirm())) !== false) return at;
    }
  }
}

/** The probes after one outage of PD. None of their promises rejects. */
class Probes {
  /** When the probes began, and when a region last accepted one, on the monotonic clock. */
  readonly beganMs: number;
  acceptedMs = Number.NEGATIVE_INFINITY;
  readonly #regions: ProbeHost;
  readonly #byRange = new Map<UserRange | undefined, Promise<void>>();
  readonly #byRoute = new Map<Route, Promise<void>>();
  /** The routes whose regions have accepted a probe, and have not been left out since. */
  readonly #accepting = new Set<Route>();
  /** The confirmation that starts in the next turn. All callers of this turn share it. */
  #nextConfirmation: Promise<boolean> | undefined = undefined;

  constructor(regions: ProbeHost) {
    this.#regions = regions;
    this.beganMs = regions.nowMs();
  }

  /**
   * Resolves when each region of the range, or else each one with a known route, has accepted a timestamp or has been
   * left out.
   */
  ofRange(range: UserRange | undefined): Promise<void> {
    const probing = this.#byRange.get(range) ?? this.#probeRange(range);
    // The other ranges belong to one scan each.
    if (range === undefined || range === ALL_KEYS) this.#byRange.set(range, probing);
    return probing;
  }

  /**
   * Probes the accepting regions again, and resolves to false if one of them has refused. A region without writes
   * accepts a probe even if its store has not heard from PD yet, and after its next write refuses all timestamps above
   * the highest that it has seen. These probes are above every timestamp that a caller already has.
   */
  confirm(): Promise<boolean> {
    const regions = this.#regions;
    return (this.#nextConfirmation ??= regions.env.clock.nextTurn().then(async () => {
      this.#nextConfirmation = undefined;
      let isConfirmed = true;
      const onRefusal = (): void => void (isConfirmed = false);
      await this.#forEach([...this.#accepting], regions.nowMs() + RANGE_MS, (route) =>
        this.#probe(route, onRefusal).catch(() => this.#accepting.delete(route)),
      );
      return isConfirmed;
    }));
  }

  async #probeRange(range: UserRange | undefined): Promise<void> {
    const regions = this.#regions;
    const { routes } = regions;
    const endMs = regions.nowMs() + RANGE_MS;
    // A probe may reveal a split or merge, whose regions need probes of their own.
    for (let changes = -1; changes !== routes.rangeChanges && regions.nowMs() < endMs;) {
      changes = routes.rangeChanges;
      const routesMax = range === undefined ? ROUTES_WANTED : Infinity;
      await this.#fetchRoutes(range ?? ALL_KEYS, routesMax, endMs).catch(() => undefined);
      const left = routes.list.filter((route) => overlaps(route, range ?? ALL_KEYS));
      await this.#forEach(left, endMs, (route) => this.#ofRoute(route));
    }
  }

  /** Empties `left` with a limited number of concurrent probes, and starts none after `endMs`. */
  async #forEach(left: Route[], endMs: number, probe: (route: Route) => Promise<unknown>): Promise<void> {
    const probeLeft = async (): Promise<void> => {
      while (left.length > 0 && this.#regions.nowMs() < endMs) await probe(left.pop() as Route);
    };
    await Promise.all(Array.from({ length: Math.min(left.length, PROBES_MAX) }, probeLeft));
  }

  /** Fetches the missing routes of a range. @throws (rejects) TimeoutError if no node reports a further one */
  async #fetchRoutes(range: UserRange, routesMax: number, endMs: number): Promise<void> {
    const regions = this.#regions;
    const { routes } = regions;
    const context = CallContext.begin(regions.env, NAME, UNREACHABLE_MS);
    while (routes.list.length < routesMax && regions.nowMs() < endMs && !regions.queue.isClosed) {
      const gaps = gapsBetween(routes.list).filter((gap) => overlaps(gap, range));
      if (gaps.length === 0) return;
      for (const gap of gaps) routes.wanted.addMissing(intersectRanges(gap, range).start ?? FIRST_KEY);
      const known = routes.list.length;
      await regions.reloadRoutes();
      if (routes.list.length === known) await context.wait(noRoute(NAME));
      if (routes.list.length > known) context.restartTimeout(UNREACHABLE_MS);
    }
  }

  #ofRoute(route: Route): Promise<void> {
    const onEnd = (hasAccepted: boolean): void => {
      if (!hasAccepted) return;
      this.acceptedMs = this.#regions.nowMs();
      this.#accepting.add(route);
    };
    return this.#byRoute.getOrInsertComputed(route, () => this.#probe(route).then(onEnd, () => undefined));
  }

  /**
   * Resolves to true when the region has accepted a timestamp, and to false if its route has been replaced.
   * @throws (rejects) if the region is left out
   */
  async #probe({ regionId, rangeVersion }: Route, onRefusal?: () => void): Promise<boolean> {
    const regions = this.#regions;
    const context = CallContext.begin(regions.env, NAME, REFUSING_MS);
    while (regions.routes.byId(regionId)?.rangeVersion === rangeVersion) {
      const at = snapshotAt(await regions.timestamps.next(0, context.deadlineMs));
      const call = { kind: 'get', family: FAMILY_DEFAULT, keys: [], bytesMax: 0, at } as const;
      const step = context.step(NAME, regions.nowMs() + UNREACHABLE_MS);
      try {
        await regions.queue.run(step, call, 0, regionId, rangeVersion);
        return true;
      } catch (error) {
        if (isSnapshotUnavailable(error)) onRefusal?.();
        if (isStaleEpoch(error)) await regions.refresh(context, error);
        else if (isSnapshotUnavailable(error)) await context.wait(error as Error);
        else throw error;
      }
    }
    return false;
  }
}
