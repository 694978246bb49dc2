/**
 * The control plane as a store sees it: timestamps for its leaders and for clients, the time, and how far history may go. While it does not
 * answer, nobody waits for it: who asks is told so at once, and somebody goes on trying.
 */
import type { Clock } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type {
  IdsCall,
  NodeStatus,
  Pd,
  SafePoints,
  TimestampCall,
  ViewCall,
} from '../../rpc/messages/calls.js';
import type { StoresCall, StoresReport } from '../../rpc/messages/pd.js';
import { found, refused, refusedFor, type Reply } from '../responses.js';
import { wallMsOf } from '../region/timestamp.js';

/** A client may hold a timestamp that is this much later than the cluster time as this store knows it. */
const AHEAD_MS = 5_000;
/** Bounds the memory for timestamps that were checked with PD. */
const SUSPECTS_MAX = 1_000;
/** Between two reports; with many regions a millisecond for each of them, or telling of them would take a good part of the time. */
const REPORT_MS = 1_000;
const REPORT_MS_MAX = 4_000;
/** The interval while this store gets no timestamps: a PD that has just started waits for reports. */
const REPORT_MS_MIN = 200;
/** A running PD has answered a store this long after the store's start. */
const FIRST_ANSWER_MS = 2_000;
/** What clients still read at is remembered for at least so long. */
const OLDEST_MS = 30_000;

/** Of a client. */
export async function giveNumbers(
  timestamps: StoreTimestamps | undefined,
  call: TimestampCall | IdsCall,
): Promise<Reply> {
  if (timestamps === undefined) {
    return refused('NOKV_INVALID', 'Cannot order over several regions: there is no control plane', {
      hint: 'Add "pd" to the topology file, and start nokv pd',
    });
  }
  if (call.kind === 'timestamp') timestamps.noteOldest(call.oldest);
  try {
    const giving =
      call.kind === 'ids' ? timestamps.ids(call.count) : timestamps.ask(call.count, call.above);
    return found({ kind: 'numbers', first: await giving });
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return refused('NOKV_TIMEOUT', `Cannot order over several regions: ${reason}`, {
      hint: 'Start nokv pd, or wait for it: what lies in one region goes on',
      isRetryable: true,
    });
  }
}

/** Of an operator. */
export async function passOn(
  timestamps: StoreTimestamps | undefined,
  call: StoresCall | ViewCall,
): Promise<Reply> {
  if (timestamps === undefined) {
    return refused('NOKV_INVALID', 'Cannot look after stores: there is no control plane', {
      hint: 'Start nokv pd, and the nodes with --pd; or change members with nokv regions',
    });
  }
  try {
    if (call.kind === 'view')
      return found({ kind: 'view', json: await timestamps.view(call.name) });
    return found({ kind: 'stores', ...(await timestamps.stores(call)) });
  } catch (error) {
    return refusedFor(error);
  }
}

export class StoreTimestamps {
  readonly #pd: Pd;
  readonly #clock: Clock;
  /** Wall milliseconds of the latest timestamp, and when it came by the monotonic clock. */
  #heardMs: number;
  #heardAtMs: number;
  /** When this store sent its first report, by the monotonic clock. */
  #firstReportMs: number;
  #isAway: boolean;
  #isTrying: boolean;
  /** When the last report was sent, by the monotonic clock, and how many regions it had. */
  #reported: { readonly ms: number; readonly regions: number };
  #isReporting: boolean;
  /** Of this while, and of the one before. */
  #oldest: readonly [now: number, before: number];
  #oldestAtMs: number;
  /** Timestamps that looked like future ones, and whether PD has confirmed that it had not given them out. */
  readonly #suspects: Map<number, 'checking' | 'future'>;
  safePoints: SafePoints;
  /** That this store has heard. */
  latest: number;

  constructor(pd: Pd, clock: Clock) {
    this.#pd = pd;
    this.#clock = clock;
    this.#heardMs = 0;
    this.#heardAtMs = 0;
    this.#firstReportMs = Infinity;
    this.#isAway = false;
    this.#isTrying = false;
    this.#reported = { ms: Number.NEGATIVE_INFINITY, regions: 0 };
    this.#isReporting = false;
    this.#oldest = [Infinity, Infinity];
    this.#oldestAtMs = 0;
    this.#suspects = new Map();
    this.safePoints = { safePoint: 0, released: 0 };
    this.latest = 0;
  }

  /** The cluster time as PD last gave it, advanced by the monotonic clock; 0 until this store has heard from PD. */
  get nowMs(): number {
    if (this.#heardMs === 0) return 0;
    return this.#heardMs + this.#clock.monotonicMs() - this.#heardAtMs;
  }

  /** True while this store has just started, and the first timestamp from PD may still arrive. */
  get isStarting(): boolean {
    return this.#heardMs === 0 && this.#clock.monotonicMs() < this.#firstReportMs + FIRST_ANSWER_MS;
  }

  /** True if the timestamp is not noticeably later than the time of PD or of the region, as this store knows them. */
  isPlausible(timestamp: number, regionMs: number): boolean {
    const nowMs = Math.max(this.nowMs, regionMs);
    return timestamp <= this.latest || wallMsOf(timestamp) <= nowMs + AHEAD_MS;
  }

  /**
   * True if PD may have given out the timestamp. A region that accepted an invented one would move its versions into the future.
   * Only PD can prove that a timestamp is invented: this store may not have heard from PD since it started.
   * @throws NokvError NOKV_BUSY until PD has answered; the client sends its request again
   */
  isGiven(timestamp: number, regionMs: number): boolean {
    if (this.isPlausible(timestamp, regionMs)) return true;
    const verdict = this.#suspects.get(timestamp);
    if (verdict === 'future') return false;
    if (verdict === undefined) void this.#checkWithPd(timestamp);
    const message = 'Cannot check the timestamp: the store has not heard from the control plane';
    throw new NokvError('NOKV_BUSY', message, { retryable: true, hint: 'See that "nokv pd" runs' });
  }

  /** A timestamp that is requested now is later than every timestamp that a client already holds. */
  async #checkWithPd(timestamp: number): Promise<void> {
    if (this.#suspects.size >= SUSPECTS_MAX) this.#suspects.clear();
    this.#suspects.set(timestamp, 'checking');
    const latest = await this.next(1, 0);
    if (latest > 0 && latest < timestamp) this.#suspects.set(timestamp, 'future');
    else this.#suspects.delete(timestamp);
  }

  /** The first of `count`, all of them asked for after this call; 0 when nobody answers. */
  async next(count: number, above: number): Promise<number> {
    if (this.#isAway) {
      void this.#tryAgain();
      return 0;
    }
    try {
      return await this.ask(count, above);
    } catch {
      this.#isAway = true;
      return 0;
    }
  }

  /** @throws (rejects) when nobody answers */
  async ask(count: number, above: number): Promise<number> {
    const askedMs = this.#clock.monotonicMs();
    const first = await this.#pd.timestamps(count, above);
    this.#isAway = false;
    this.latest = Math.max(this.latest, first);
    // PD's time lies between the timestamp and one round trip later. The upper bound lets a lead decay here as it does in PD.
    const [earliestMs, nowMs] = [wallMsOf(first), this.#clock.monotonicMs()];
    this.#heardMs = Math.min(Math.max(this.nowMs, earliestMs), earliestMs + nowMs - askedMs);
    this.#heardAtMs = nowMs;
    return first;
  }

  /** @throws (rejects) when nobody answers */
  ids(count: number): Promise<number> {
    return this.#pd.ids(count);
  }

  /** @throws (rejects) when nobody answers; what the control plane refuses */
  stores(call: StoresCall): Promise<StoresReport> {
    return this.#pd.stores(call);
  }

  /** @throws (rejects) as `stores` */
  view(name: string): Promise<string> {
    return this.#pd.view(name);
  }

  async #tryAgain(): Promise<void> {
    if (this.#isTrying) return;
    this.#isTrying = true;
    await this.ask(1, 0).catch(() => undefined);
    this.#isTrying = false;
  }

  /** A client still reads at this timestamp. */
  noteOldest(timestamp: number): void {
    if (timestamp === 0) return;
    this.#turnOldest();
    const [now, before] = this.#oldest;
    this.#oldest = [Math.min(now, timestamp), before];
  }

  #turnOldest(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#oldestAtMs < OLDEST_MS) return;
    this.#oldest = [Infinity, this.#oldest[0]];
    this.#oldestAtMs = nowMs;
  }

  /** At every tick: tells how the store is doing when it is time for that. */
  tick(status: () => NodeStatus): void {
    const nowMs = this.#clock.monotonicMs();
    const leastMs = this.#isAway || this.latest === 0 ? REPORT_MS_MIN : REPORT_MS;
    const pauseMs = Math.min(REPORT_MS_MAX, Math.max(leastMs, this.#reported.regions));
    if (this.#isReporting || nowMs < this.#reported.ms + pauseMs) return;
    const told = status();
    this.#reported = { ms: nowMs, regions: told.regions.length };
    this.#firstReportMs = Math.min(this.#firstReportMs, nowMs);
    this.#isReporting = true;
    this.#turnOldest();
    const oldest = Math.min(...this.#oldest);
    this.#pd
      .report(told, Number.isFinite(oldest) ? oldest : 0)
      .then(({ safePoint, released }) => {
        this.safePoints = {
          safePoint: Math.max(safePoint, this.safePoints.safePoint),
          released: Math.max(released, this.safePoints.released),
        };
        // Where nobody writes, the time goes on all the same.
        void this.#tryAgain();
      })
      .catch(() => undefined)
      .finally(() => {
        this.#isReporting = false;
      });
  }
}
