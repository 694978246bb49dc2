/**
 * The timestamps and ids of one PD leadership, and the two conditions under which it may give them out:
 *
 *   - It knows where its predecessors stopped: from the stored bounds, or else from reports that cover all keys.
 *     A PD without stored bounds cannot tell a new cluster from one whose PD lost all its disks. So it gives out
 *     nothing until the leaders of those regions have reported, and then continues above everything in the reports.
 *   - It knows the time: the clocks of the cluster confirm one, or the stored bound is only seconds away from its own
 *     clock.
 */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { compareStarts, FIRST_KEY } from '../../../base/key-range.js';
import { TIME_MS_MAX, timestampOf, wallMsOf } from '../../../base/time/timestamp.js';
import type { TimeSource } from '../../raftstore/time/region-clock.js';
import type { RegionStatus, ReportedStatus } from '../../rpc/messages/status.js';
import type { OwnRegion } from '../own-region.js';
import { IDS_ROW, type PdRow, readNumber, TIMESTAMPS_ROW } from '../pd-rows.js';
import type { Registry } from '../registry.js';
import type { KnownRoute } from '../routes.js';
import { DurableBound } from './durable-bound.js';
import { Ids } from './ids.js';
import { type TimestampDemand, Timestamps } from './timestamps.js';

/** A new leader trusts its own clock this close to the stored bound, so that a failover does not wait for reports. */
const FAILOVER_MS = 5_000;
const HINT = 'Start the stores. If some are lost for good, start nokv pd with --serve-without-reports';

export interface AllocatorHost {
  readonly env: Pick<Env, 'clock' | 'log'>;
  readonly region: OwnRegion;
  readonly term: number;
  readonly registry: Registry;
  /** The stored rows of PD, by name. */
  readonly rows: ReadonlyMap<string, PdRow>;
  /** An operator has lifted both conditions. */
  readonly servesWithoutReports: boolean;
}

/**
 * The side that confirms the leadership of PD before timestamps are used. The leader confirms it with ReadIndex, and
 * the calling store by asking a second member for its term (link/witness.ts).
 */
export type Confirmer = 'leader' | 'caller';

interface Waiter extends TimestampDemand {
  readonly resolve: (first: number) => void;
  readonly reject: (reason: unknown) => void;
}

export class TsoAllocator {
  readonly #host: AllocatorHost;
  readonly #timestamps: Timestamps;
  readonly #queue: TimestampQueue;
  readonly #ids: Ids;
  readonly #idBound: DurableBound;
  /**
   * `reports`: it waits for reports. `storing`: they are complete, but the ids in them must be durable before the first
   * timestamp is.
   */
  #recovery: 'reports' | 'storing' | 'done';
  /** Ids of the stores that hold replicas. Their clocks count even while they are down. */
  #storeIds: readonly number[] = [];

  constructor(host: AllocatorHost) {
    const { region, term, rows } = host;
    const [until, idsUntil] = [TIMESTAMPS_ROW, IDS_ROW].map((name) => readNumber(rows.get(name))) as [number, number];
    this.#host = host;
    this.#timestamps = new Timestamps(this.#timeSource(until), until);
    this.#queue = new TimestampQueue(region, term, this.#timestamps);
    this.#ids = new Ids(idsUntil);
    this.#idBound = new DurableBound(region, term, IDS_ROW, this.#ids);
    this.#recovery = until === 0 && !host.servesWithoutReports ? 'reports' : 'done';
    for (const { route } of host.registry.routes) this.#ids.markUsed(route.regionId);
    this.refresh();
    if (this.#recovery === 'reports') {
      host.env.log.write('info', 'control plane waits for the reports of all regions', {
        hint: HINT,
      });
    }
  }

  #timeSource(until: number): TimeSource {
    const { env, region, servesWithoutReports } = this.#host;
    const { clock } = env;
    const { clocks } = region;
    const confirmed = clocks.confirmedBy(() => {
      const group = [...new Set([...region.storeIds, ...this.#storeIds, ...clocks.knownStores])];
      // The previous leader may have stopped before it stored any route. A single member then knows no store, and must
      // not confirm its own clock.
      return group.length > 1 || servesWithoutReports ? group : [];
    });
    const [ownMs, startMs] = [clock.nowMs() + clocks.offsetMs, clock.monotonicMs()];
    const isFailover = until > 0 && Math.abs(ownMs - wallMsOf(until)) <= FAILOVER_MS;
    // Without confirmation the time advances from the start by the monotonic clock, so that a later leap is not
    // followed either.
    const fromMs = isFailover || until === 0 ? ownMs : wallMsOf(until);
    const unconfirmedMs = (): number =>
      isFailover || servesWithoutReports ? fromMs + clock.monotonicMs() - startMs : 0;
    return {
      monotonicMs: () => clock.monotonicMs(),
      nowMs: () => confirmed.nowMs() || unconfirmedMs(),
    };
  }

  /** The cluster time, in milliseconds; undefined while PD may not give out timestamps. */
  get nowMs(): number | undefined {
    const isReady = this.#recovery !== 'reports' && this.#timestamps.hasTime;
    return isReady ? this.#timestamps.nowMs() : undefined;
  }

  /** See `Timestamps.checkInvariants` and `Ids.checkInvariants`. */
  checkInvariants(): void {
    this.#timestamps.checkInvariants();
    this.#ids.checkInvariants();
  }

  /** Why PD gives out no timestamps yet; '' if it does. */
  get waitsFor(): string {
    if (this.#recovery === 'reports') return missingRegion(this.#host.registry.routes);
    return this.#timestamps.hasTime ? '' : 'too few nodes have confirmed the time since it started';
  }

  /** Returns the first one. @throws (rejects) NokvError NOKV_BUSY while PD waits for reports; as TimestampQueue.take */
  async timestamps(wanted: TimestampDemand, confirmer: Confirmer): Promise<number> {
    this.#mustBeReady('timestamps');
    // A stored timestamp bound tells the next leader that the recovery is over.
    if (this.#recovery === 'storing') await this.#idBound.raise(0);
    this.#recovery = 'done';
    return confirmer === 'leader' ? this.#queue.take(wanted) : this.#queue.takeUnconfirmed(wanted);
  }

  /**
   * Returns the first one. @throws (rejects) NokvError NOKV_BUSY while PD waits for reports; as Ids.take and
   * OwnRegion.write
   */
  async ids(count: number): Promise<number> {
    if (this.#recovery === 'reports') this.#mustBeReady('ids');
    for (;;) {
      const first = this.#ids.take(count);
      if (first > 0) return first;
      await this.#idBound.raise(count);
    }
  }

  #mustBeReady(what: string): void {
    const { waitsFor } = this;
    if (waitsFor === '') return;
    throw new NokvError('NOKV_BUSY', `Cannot give ${what} yet: ${waitsFor}`, {
      hint: HINT,
      retryable: true,
    });
  }

  /**
   * Records the clock of a store. The caller does this when the report arrives, because the reading counts as current.
   */
  recordClock({ storeId, clock }: ReportedStatus): void {
    if (clock === undefined) return;
    const { clocks } = this.#host.region;
    clocks.record(storeId, clock.wallMs);
    clocks.raiseOffset(clock.offsetMs);
  }

  /** Processes some replicas of a report, including followers and replicas that wait for a split. */
  applyRegions(regions: readonly RegionStatus[]): void {
    for (const { regionId, mergesInto, role, maxVersion } of regions) {
      this.#ids.markUsed(regionId);
      if (mergesInto !== 0) this.#ids.markUsed(mergesInto);
      if (this.#recovery !== 'reports' && role === 'leader') this.#timestamps.advancePast(maxVersion);
    }
    if (this.#recovery === 'reports') this.#timestamps.resumeAbove(highestWritten(regions));
  }

  /**
   * Ends a report. The caller has passed all its replicas to `applyRegions`, and has applied the report to the
   * registry.
   */
  applyStore(status: ReportedStatus): void {
    const { env, registry } = this.#host;
    for (const { storeId } of [status, ...status.stores]) this.#ids.markUsed(storeId);
    if (this.#recovery !== 'reports') return;
    this.#timestamps.resumeAbove(highestRead(status));
    if (!registry.isComplete) return;
    // A range that has changed proves an earlier PD, even if all regions with ids from it were merged away.
    const isRebuilt = this.#ids.isUsed || registry.routes.some(({ route }) => route.rangeVersion > 1);
    if (isRebuilt) this.#ids.skipUnseen(this.#timestamps.nowMs());
    this.#recovery = isRebuilt ? 'storing' : 'done';
    this.refresh();
    env.log.write('info', 'control plane has the reports of all regions', {});
  }

  /** Reads the stores of the registry again. */
  refresh(): void {
    const { stores, shares } = this.#host.registry;
    this.#storeIds = shares.storeIds;
    for (const { storeId } of stores) this.#ids.markUsed(storeId);
  }
}

/** The highest timestamp that a store may have read at, as far as its report shows. */
function highestRead({ clock }: ReportedStatus): number {
  // Reads leave no version behind, but the time of a region is never earlier than a timestamp that it has served.
  return timestampOf(clock === undefined ? 0 : Math.min(clock.timeMs + 1, TIME_MS_MAX));
}

/** The highest timestamp that these replicas have recorded. */
function highestWritten(regions: readonly RegionStatus[]): number {
  let highest = 0;
  for (const { maxVersion, safePoint, oldestLock } of regions) {
    highest = Math.max(highest, maxVersion, safePoint, oldestLock);
  }
  return highest;
}

/**
 * Says which region PD still waits for. The text names no key, because a user without any grant may receive it.
 * Requires that the reported routes do not cover all keys.
 */
function missingRegion(routes: readonly KnownRoute[]): string {
  let end: Uint8Array | undefined = FIRST_KEY;
  let missing = 'the first region';
  for (const { route, status } of routes) {
    if (status === undefined || compareStarts(route.start, end) !== 0) break;
    end = route.end ?? end;
    missing = `the region after region ${route.regionId}`;
  }
  return `it started with empty disks, and no leader has reported ${missing}`;
}

/**
 * Batches the timestamp requests of one PD term. Before it serves a batch, the leader confirms with a quorum that it
 * still leads. The confirmation starts after the last request of the batch arrived, so a deposed leader never returns a
 * timestamp below one that its successor has already allocated. Requests that arrive during a confirmation form the
 * next batch. A request whose caller confirms the leadership bypasses the batches.
 */
class TimestampQueue {
  readonly #region: OwnRegion;
  readonly #term: number;
  readonly #timestamps: Timestamps;
  #waiting: Waiter[] = [];
  #isServing = false;
  readonly #bound: DurableBound;

  constructor(region: OwnRegion, term: number, timestamps: Timestamps) {
    this.#region = region;
    this.#term = term;
    this.#timestamps = timestamps;
    this.#bound = new DurableBound(region, term, TIMESTAMPS_ROW, timestamps);
  }

  /** Allocates timestamps and returns the first. @throws (rejects) as Timestamps.take and OwnRegion.confirm */
  take({ count, above }: TimestampDemand): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ count, above, resolve, reject });
      if (!this.#isServing) void this.#serve();
    });
  }

  /** Like `take`, but asks no quorum. It waits only if the bound must be raised. */
  takeUnconfirmed({ count, above }: TimestampDemand): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#answer({ count, above, resolve, reject }).then(() => this.#keepReserve(), reject);
    });
  }

  /** Raises the bound in the background before it is reached. After a failure, a later request tries again. */
  #keepReserve(): void {
    if (this.#timestamps.isLow) this.#bound.raise(0).catch(() => undefined);
  }

  async #serve(): Promise<void> {
    this.#isServing = true;
    while (this.#waiting.length > 0) {
      const waiters = this.#waiting;
      this.#waiting = [];
      try {
        await this.#region.confirm(this.#term);
        for (const waiter of waiters) await this.#answer(waiter);
      } catch (error) {
        // Rejecting a request that has already been resolved has no effect.
        for (const { reject } of waiters) reject(error);
      }
      this.#keepReserve();
    }
    this.#isServing = false;
  }

  async #answer(waiter: Waiter): Promise<void> {
    for (let raises = 0; ; raises++) {
      let first: number;
      try {
        first = this.#timestamps.take(waiter, raises > 0);
      } catch (error) {
        waiter.reject(error);
        return;
      }
      if (first > 0) {
        waiter.resolve(first);
        return;
      }
      await this.#bound.raise(waiter.count);
    }
  }
}
