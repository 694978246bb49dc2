/**
 * Tracks how fit this store and the other stores are to lead (handicaps.ts). Each store assesses itself at every tick,
 * and sends the result to the other stores once a second and after every change. handover.ts acts on the results.
 */

import type { Clock } from '../../../base/env.js';
import { type FitnessMessage, UNFIT_REGIONS_MAX } from '../../rpc/messages/peer.js';
import type { Transport } from '../../rpc/services.js';
import type { Alarms } from '../status/alarms.js';
import { BAD_REPLICA, EVICTED, FULL_DISK, LESSER_FAULTS, NO_PD, rankOf, SLOW_DISK, STALLED } from './handicaps.js';
import type { SyncSummary } from './recent-syncs.js';

const SEND_MS = 1_000;
/** A store whose last report is older than this does not count as a possible leader. */
const REPORT_MS_MAX = 2_500;
/**
 * A difference in the lesser faults counts after this time. It exceeds the interval at which an idle store contacts PD.
 */
const SETTLE_MS = 2_000;
/** A grave fault counts after this time, in which the other stores report whether it has struck them too. */
const GRAVE_SETTLE_MS = 300;
/** A store that has had no timestamp for this long cannot reach PD. */
const PD_SILENCE_MS_MAX = 2_500;
/**
 * Before the first timestamp, the alarm waits this long. A PD that starts too must hold its election and collect
 * reports first.
 */
const PD_START_MS_MAX = 10_000;
/**
 * A disk is slow if its recent syncs reach this mean and this total, and take SLOW_FACTOR times as long as those of
 * other stores.
 */
const SLOW_MEAN_MS = 50;
const SLOW_TOTAL_MS = 750;
const SLOW_FACTOR = 8;

export interface FitnessHost {
  readonly clock: Clock;
  readonly transport: Transport;
  /** The ids of all other known stores. */
  others(): readonly number[];
}

/** What the store has measured about itself. */
export interface Vitals {
  readonly isStalled: boolean;
  readonly isFull: boolean;
  /** True while an administrator keeps leaders off the store. */
  readonly isEvicted: boolean;
  /** The bytes that the disk can take before the store counts as full. Infinity if there is plenty of space. */
  readonly spareBytes: number;
  readonly syncs: SyncSummary;
  /** The time since PD last gave a timestamp, or 0 in a cluster without PD. */
  readonly pdSilentMs: number;
  /** True if PD has given this store a timestamp since the store started. */
  readonly hasReachedPd: boolean;
}

interface Report extends Omit<FitnessMessage, 'unfitRegions'> {
  readonly unfitRegions: ReadonlySet<number>;
  readonly receivedMs: number;
  /** The monotonic time since which the store has reported this handicap. */
  readonly sinceMs: number;
}

export class Fitness {
  readonly #host: FitnessHost;
  readonly #reports = new Map<number, Report>();
  readonly #unfitRegions = new Set<number>();
  /** The faults of this store as a whole, and the monotonic time of their last change. */
  #handicap = 0;
  #sinceMs = 0;
  #sentSpareBytes = Infinity;
  #nextSendMs = 0;
  /** True if another store has reported that it has little spare space. */
  isSpaceScarce = false;
  /** A member of PD sets this test. For a member, the fault NO_PD means that the stores do not reach it. */
  isCutOff = (): boolean => false;

  constructor(host: FitnessHost) {
    this.#host = host;
  }

  /**
   * Marks this store's replica of a region as unfit to lead, or as fit again. The caller must clear the mark of a
   * destroyed replica.
   */
  setReplicaUnfit(regionId: number, isUnfit: boolean): void {
    if (this.#unfitRegions.has(regionId) === isUnfit) return;
    if (isUnfit) this.#unfitRegions.add(regionId);
    else this.#unfitRegions.delete(regionId);
    this.#nextSendMs = 0;
  }

  /** The handicap of this store's replica of a region. */
  ownHandicap(regionId: number): number {
    return this.#unfitRegions.has(regionId) ? this.#handicap | BAD_REPLICA : this.#handicap;
  }

  /** The handicap of another store's replica of a region, or undefined if that store has not reported recently. */
  handicapOf(storeId: number, regionId: number): number | undefined {
    const report = this.#recentReport(storeId);
    if (report === undefined) return undefined;
    return report.unfitRegions.has(regionId) ? report.handicap | BAD_REPLICA : report.handicap;
  }

  /** True if another store has recently reported that its replica of the region is corrupt. */
  isReplicaUnfit(storeId: number, regionId: number): boolean {
    return ((this.handicapOf(storeId, regionId) ?? 0) & BAD_REPLICA) !== 0;
  }

  /** True if another store has recently reported that an administrator keeps leaders off it. */
  isEvicted(storeId: number): boolean {
    return ((this.#recentReport(storeId)?.handicap ?? 0) & EVICTED) !== 0;
  }

  /** The spare disk space that another store has reported, or undefined if it has not reported recently. */
  spareBytesOf(storeId: number): number | undefined {
    return this.#recentReport(storeId)?.spareBytes;
  }

  /** True if the replica on another store would be a better leader of the region than this store's. */
  isFitter(storeId: number, regionId: number): boolean {
    const { clock } = this.#host;
    const own = this.ownHandicap(regionId);
    const other = this.handicapOf(storeId, regionId);
    if (other === undefined || rankOf(other) >= rankOf(own)) return false;
    if (((own ^ other) & ~LESSER_FAULTS) !== 0) return clock.monotonicMs() - this.#sinceMs >= GRAVE_SETTLE_MS;
    const changedMs = Math.max(this.#sinceMs, (this.#reports.get(storeId) as Report).sinceMs);
    return clock.monotonicMs() - changedMs >= SETTLE_MS;
  }

  receive(fromStore: number, message: FitnessMessage): void {
    const receivedMs = this.#host.clock.monotonicMs();
    const last = this.#recentReport(fromStore);
    const sinceMs = last?.handicap === message.handicap ? last.sinceMs : receivedMs;
    const unfitRegions = new Set(message.unfitRegions);
    this.#reports.set(fromStore, { ...message, unfitRegions, receivedMs, sinceMs });
    this.isSpaceScarce ||= message.spareBytes !== Infinity;
  }

  /** Assesses this store, raises or clears its alarms, and reports to the other stores if that is due. */
  tick(vitals: Vitals, alarms: Alarms): void {
    const nowMs = this.#host.clock.monotonicMs();
    const isSlow = this.#isSlow(vitals.syncs);
    const lacksPd = vitals.pdSilentMs > PD_SILENCE_MS_MAX;
    if (isSlow) alarms.raise('disk-slow', `a sync takes ${Math.round(vitals.syncs.meanMs)} ms`);
    else alarms.clear('disk-slow');
    if (vitals.hasReachedPd ? lacksPd : vitals.pdSilentMs > PD_START_MS_MAX) {
      alarms.raise('pd-unreachable', `no timestamp for ${Math.round(vitals.pdSilentMs / 1000)} s`);
    } else {
      alarms.clear('pd-unreachable');
    }
    const grave = (vitals.isStalled ? STALLED : 0) | (vitals.isFull ? FULL_DISK : 0);
    const lesser = (lacksPd || this.isCutOff() ? NO_PD : 0) | (isSlow ? SLOW_DISK : 0);
    const handicap = grave | lesser | (vitals.isEvicted ? EVICTED : 0);
    const isChanged = handicap !== this.#handicap;
    if (isChanged) [this.#handicap, this.#sinceMs] = [handicap, nowMs];
    if (isChanged || vitals.spareBytes !== this.#sentSpareBytes || nowMs >= this.#nextSendMs) {
      this.#nextSendMs = nowMs + SEND_MS;
      this.#send(vitals);
    }
  }

  #send({ syncs, spareBytes }: Vitals): void {
    const { transport, others } = this.#host;
    const isListed = this.#unfitRegions.size <= UNFIT_REGIONS_MAX;
    const payload: FitnessMessage = {
      handicap: isListed ? this.#handicap : this.#handicap | BAD_REPLICA,
      syncUs: Math.ceil(syncs.meanMs * 1000),
      spareBytes,
      unfitRegions: isListed ? [...this.#unfitRegions] : [],
    };
    this.#sentSpareBytes = spareBytes;
    for (const storeId of others()) {
      if (transport.isConnected(storeId)) transport.send(storeId, { kind: 'fitness', payload });
    }
    for (const storeId of this.#reports.keys()) {
      if (this.#recentReport(storeId) === undefined) this.#reports.delete(storeId);
    }
    this.isSpaceScarce = [...this.#reports.values()].some((report) => report.spareBytes !== Infinity);
  }

  /**
   * Compares this disk with the median of the others. A slow disk must get twice as fast as the thresholds to count as
   * normal again.
   */
  #isSlow({ meanMs, totalMs }: SyncSummary): boolean {
    const weight = (this.#handicap & SLOW_DISK) === 0 ? 1 : 2;
    if (weight * meanMs < SLOW_MEAN_MS || weight * totalMs < SLOW_TOTAL_MS) return false;
    const others = [...this.#reports.values()].map(({ syncUs }) => syncUs).filter((us) => us > 0);
    const medianUs = others.sort((a, b) => a - b)[(others.length - 1) >> 1];
    return medianUs !== undefined && weight * meanMs * 1000 >= SLOW_FACTOR * medianUs;
  }

  #recentReport(storeId: number): Report | undefined {
    const { clock, transport } = this.#host;
    const report = this.#reports.get(storeId);
    if (report === undefined || !transport.isConnected(storeId)) return undefined;
    return clock.monotonicMs() - report.receivedMs <= REPORT_MS_MAX ? report : undefined;
  }
}
