/**
 * A store's connection to PD. It gets timestamps for the local leaders and for clients, tracks PD's time, sends the
 * store's heartbeat reports, and receives the safe points in return.
 *
 * Leaders do not wait for an unreachable PD. After one failure `next` returns 0 at once, and a background probe finds
 * out when PD is back.
 */

import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import type {
  IdsCall,
  Pd,
  SafePoints,
  StoresCall,
  StoresReport,
  TimestampCall,
  ViewCall,
} from '../../rpc/messages/pd.js';
import type { NodeStatus } from '../../rpc/messages/status.js';
import { found, refused, refusedFor, type Reply } from '../responses.js';

/** A client may hold a timestamp that is this much later than the cluster time as this store knows it. */
const AHEAD_MS = 5_000;
/** Bounds the memory for timestamps that were checked with PD. */
const SUSPECTS_MAX = 1_000;
/**
 * The interval between reports. It grows by 1 ms per region above 1,000 regions, because a large report is costly to
 * build.
 */
const REPORT_MS = 1_000;
const REPORT_MS_MAX = 4_000;
/** The interval while this store gets no timestamps: a PD that has just started waits for reports. */
const REPORT_MS_MIN = 200;
/** A store that has had no timestamp for this long requests one, whether or not PD accepts its reports. */
const PROBE_MS = 1_200;
/**
 * The interval after the leaders or their peers have changed. PD waits for that report before it starts further
 * operators.
 */
const CHANGED_REPORT_MS = 90;
/** A running PD has answered a store this long after the store's start. */
const FIRST_ANSWER_MS = 2_000;
/** A client's oldest read timestamp is reported to PD for at least this long, which holds back the safe point. */
const OLDEST_MS = 30_000;

/** Forwards a client's request for timestamps or ids to PD. */
export async function forwardAllocation(
  timestamps: StoreTimestamps | undefined,
  call: TimestampCall | IdsCall,
): Promise<Reply> {
  if (timestamps === undefined) {
    return refused('NOKV_INVALID', 'Cannot get a timestamp or an id: there is no control plane (PD)', {
      hint: 'Add "pd" to the topology file, and start nokv pd',
    });
  }
  if (call.kind === 'timestamp') timestamps.recordOldestRead(call.oldest);
  try {
    const allocation = call.kind === 'ids' ? timestamps.ids(call.count) : timestamps.allocate(call.count, call.above);
    return found({ kind: 'numbers', first: await allocation });
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return refused('NOKV_TIMEOUT', `Cannot get a timestamp or an id from PD: ${reason}`, {
      hint: 'Start nokv pd, or wait until it has a leader. Writes within one region keep working',
      isRetryable: true,
    });
  }
}

/** Forwards an operator's request about the stores or the cluster view to PD. */
export async function forwardToPd(
  timestamps: StoreTimestamps | undefined,
  call: StoresCall | ViewCall,
): Promise<Reply> {
  if (timestamps === undefined) {
    return refused('NOKV_INVALID', 'Cannot manage stores: there is no control plane (PD)', {
      hint: 'Start nokv pd, and the nodes with --pd; or change members with nokv regions',
    });
  }
  try {
    if (call.kind === 'view') return found({ kind: 'view', json: await timestamps.view(call.name) });
    return found({ kind: 'stores', ...(await timestamps.stores(call)) });
  } catch (error) {
    return refusedFor(error);
  }
}

export class StoreTimestamps {
  readonly #pd: Pd;
  readonly #clock: Clock;
  /** PD's time at the last timestamp response, and the monotonic time at which that response arrived. */
  #pdTimeMs = 0;
  #receivedAtMs = 0;
  /** When this store sent its first report, by the monotonic clock. */
  #firstReportMs = Infinity;
  #isUnreachable = false;
  #isProbing = false;
  /** When `tick` last started a probe, by the monotonic clock. */
  #probedMs = 0;
  /** When the last report was sent, by the monotonic clock, how many regions it had, and its fingerprint. */
  #reported: { readonly ms: number; readonly regions: number; readonly fingerprint: number } = {
    ms: Number.NEGATIVE_INFINITY,
    regions: 0,
    fingerprint: 0,
  };
  #isReporting = false;
  /** The oldest read timestamps of clients in the current and the previous period of OLDEST_MS. */
  #oldest: readonly [now: number, before: number] = [Infinity, Infinity];
  #oldestAtMs = 0;
  /** Timestamps that looked like future ones, and whether PD has confirmed that it had not given them out. */
  readonly #suspects = new Map<number, 'checking' | 'future'>();
  safePoints: SafePoints = { safePoint: 0, released: 0 };
  /** The highest timestamp that this store has received from PD. */
  latest = 0;
  /**
   * PD is known to have issued all timestamps up to this one. Unlike `latest`, it is the last one of a request for
   * several.
   */
  issuedUpTo = 0;

  constructor(pd: Pd, clock: Clock) {
    this.#pd = pd;
    this.#clock = clock;
  }

  /** The cluster time as PD last gave it, advanced by the monotonic clock; 0 until this store has heard from PD. */
  get nowMs(): number {
    if (this.#pdTimeMs === 0) return 0;
    return this.#pdTimeMs + this.#clock.monotonicMs() - this.#receivedAtMs;
  }

  /** The time since the last timestamp from PD, or since the first report if there has been none. */
  get silentMs(): number {
    const sinceMs = this.#pdTimeMs === 0 ? this.#firstReportMs : this.#receivedAtMs;
    return Math.max(0, this.#clock.monotonicMs() - sinceMs);
  }

  /** See `Pd.roundTripMs`. */
  get roundTripMs(): number {
    return this.#pd.roundTripMs ?? Infinity;
  }

  /** True while this store has just started, and the first timestamp from PD may still arrive. */
  get isStarting(): boolean {
    return this.#pdTimeMs === 0 && this.#clock.monotonicMs() < this.#firstReportMs + FIRST_ANSWER_MS;
  }

  /** True if the timestamp is not noticeably later than the time of PD or of the region, as this store knows them. */
  isPlausible(timestamp: number, regionMs: number): boolean {
    const nowMs = Math.max(this.nowMs, regionMs);
    return timestamp <= this.latest || wallMsOf(timestamp) <= nowMs + AHEAD_MS;
  }

  /**
   * True if PD may have given out the timestamp. A region that accepted an invented one would move its versions into
   * the future. Only PD can prove that a timestamp is invented: this store may not have heard from PD since it started.
   * @throws NokvError NOKV_BUSY until PD has answered; the client sends its request again
   */
  isIssued(timestamp: number, regionMs: number): boolean {
    if (this.isPlausible(timestamp, regionMs)) return true;
    const verdict = this.#suspects.get(timestamp);
    if (verdict === 'future') return false;
    if (verdict === undefined) void this.#checkWithPd(timestamp);
    const message = 'Cannot check the timestamp: the store has not heard from the control plane';
    throw new NokvError('NOKV_BUSY', message, {
      retryable: true,
      hint: 'Check that "nokv pd" is running',
    });
  }

  /** A timestamp that is requested now is later than every timestamp that a client already holds. */
  async #checkWithPd(timestamp: number): Promise<void> {
    if (this.#suspects.size >= SUSPECTS_MAX) this.#suspects.clear();
    this.#suspects.set(timestamp, 'checking');
    const latest = await this.next(1, 0);
    if (latest > 0 && latest < timestamp) this.#suspects.set(timestamp, 'future');
    else this.#suspects.delete(timestamp);
  }

  /**
   * Allocates `count` timestamps greater than `above`, and returns the first. PD issues them after this call has
   * started. Returns 0 if PD is unreachable.
   */
  async next(count: number, above: number): Promise<number> {
    if (this.#isUnreachable) {
      void this.#probe();
      return 0;
    }
    try {
      return await this.allocate(count, above);
    } catch {
      this.#isUnreachable = true;
      return 0;
    }
  }

  /** Like `next`, but always contacts PD. @throws (rejects) if PD is unreachable */
  async allocate(count: number, above: number): Promise<number> {
    const sentMs = this.#clock.monotonicMs();
    const first = await this.#pd.timestamps(count, above);
    this.#isUnreachable = false;
    this.latest = Math.max(this.latest, first);
    this.issuedUpTo = Math.max(this.issuedUpTo, first + count - 1);
    // PD's time lies between the timestamp and one round trip later. The upper bound lets a lead decay here as it does
    // in PD.
    const [earliestMs, nowMs] = [wallMsOf(first), this.#clock.monotonicMs()];
    this.#pdTimeMs = Math.min(Math.max(this.nowMs, earliestMs), earliestMs + nowMs - sentMs);
    this.#receivedAtMs = nowMs;
    return first;
  }

  /** Allocates `count` ids, and returns the first. @throws (rejects) if PD is unreachable */
  ids(count: number): Promise<number> {
    return this.#pd.ids(count);
  }

  /** Forwards a request about the stores. @throws (rejects) if PD is unreachable or refuses the request */
  stores(call: StoresCall): Promise<StoresReport> {
    return this.#pd.stores(call);
  }

  /** Gets a part of the cluster view as JSON. @throws (rejects) if PD is unreachable or refuses the request */
  view(name: string): Promise<string> {
    return this.#pd.view(name);
  }

  async #probe(): Promise<void> {
    if (this.#isProbing) return;
    this.#isProbing = true;
    await this.allocate(1, 0).catch(() => undefined);
    this.#isProbing = false;
  }

  /** Records that a client still reads at this timestamp, for the next reports. */
  recordOldestRead(timestamp: number): void {
    if (timestamp === 0) return;
    this.#rotateOldest();
    const [now, before] = this.#oldest;
    this.#oldest = [Math.min(now, timestamp), before];
  }

  #rotateOldest(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#oldestAtMs < OLDEST_MS) return;
    this.#oldest = [Infinity, this.#oldest[0]];
    this.#oldestAtMs = nowMs;
  }

  /**
   * Sends a report to PD if one is due. The store calls this at every tick. `fingerprint` is a number that changes when
   * the store gains or loses a leadership, or when one of its leaders applies a configuration change.
   */
  tick(status: () => NodeStatus, fingerprint = 0): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.silentMs > PROBE_MS && nowMs - this.#probedMs > PROBE_MS / 3) {
      this.#probedMs = nowMs;
      void this.#probe();
    }
    const minPauseMs = this.#isUnreachable || this.latest === 0 ? REPORT_MS_MIN : REPORT_MS;
    const { regions } = this.#reported;
    const isChanged = fingerprint !== this.#reported.fingerprint;
    const wantedMs = isChanged ? Math.max(CHANGED_REPORT_MS, regions / 2) : Math.max(minPauseMs, regions);
    const pauseMs = Math.min(REPORT_MS_MAX, wantedMs);
    if (this.#isReporting || nowMs < this.#reported.ms + pauseMs) return;
    const report = status();
    this.#reported = { ms: nowMs, regions: report.regions.length, fingerprint };
    this.#firstReportMs = Math.min(this.#firstReportMs, nowMs);
    this.#isReporting = true;
    this.#rotateOldest();
    const oldest = Math.min(...this.#oldest);
    this.#pd
      .report(report, Number.isFinite(oldest) ? oldest : 0)
      .then(({ safePoint, released }) => {
        this.safePoints = {
          safePoint: Math.max(safePoint, this.safePoints.safePoint),
          released: Math.max(released, this.safePoints.released),
        };
        // Fetch a timestamp too, so that an idle store keeps up with PD's time.
        void this.#probe();
      })
      .catch(() => undefined)
      .finally(() => {
        this.#isReporting = false;
      });
  }
}
