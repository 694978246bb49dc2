/**
 * Limits the calls of a client that run at the same time. Further calls wait in a backlog.
 *
 * The calls to a region that makes no progress keep their slots until they time out, and would block the calls to all other regions.
 * Such a stalled region therefore moves, with its running and waiting calls, to a second pool of slots. Its first success moves it back.
 */
import { MIB } from '../../base/limits.js';
import { Backlog } from './backlog.js';
import type { PendingCall } from './pending-call.js';

const RUNNING_BYTES_MAX = 64 * MIB;
/** A region counts as stalled if calls wait for a slot, and none of its calls has succeeded for this share of the timeout. */
const STALL_SHARE = 1 / 10;

export interface SlotsHost {
  nowMs(): number;
  /** Sends a call that has got a slot. */
  send(pending: PendingCall): void;
  /** Refuses a call that cannot get a slot in time. */
  shed(pending: PendingCall): void;
}

interface Usage {
  calls: number;
  bytes: number;
}

interface Pool extends Usage {
  readonly waiting: Backlog;
}

interface RegionUsage extends Usage {
  pool: Pool;
  /** The monotonic time of the last success, or of the start of the first call. It is Infinity for long polls, which never stall. */
  progressMs: number;
}

export class RunningSlots {
  readonly #host: SlotsHost;
  readonly #callsMax: number;
  readonly #stallMs: number;
  readonly #main: Pool;
  readonly #stalled: Pool;
  /** The regions that have running calls, by id. */
  readonly #regions = new Map<number, RegionUsage>();
  /** True if a region has returned to the main pool, and its waiting calls have yet to follow. */
  #hasRecovered = false;
  #isStartingWaiting = false;

  constructor(host: SlotsHost, callsMax: number, timeoutMs: number) {
    this.#host = host;
    this.#callsMax = callsMax;
    this.#stallMs = timeoutMs * STALL_SHARE;
    this.#main = { calls: 0, bytes: 0, waiting: new Backlog(timeoutMs) };
    this.#stalled = { calls: 0, bytes: 0, waiting: new Backlog(timeoutMs) };
  }

  /** Starts a call, queues it, or refuses it. */
  admit(pending: PendingCall): void {
    const pool = this.#poolOf(pending);
    if (this.#hasRoom(pool, pending) && pool.waiting.isEmpty) this.#start(pool, pending);
    else if (!pool.waiting.offer(pending, this.#host.nowMs())) this.#host.shed(pending);
  }

  /** Records the success of a running call. It must precede `release`. */
  recordSuccess(pending: PendingCall): void {
    const region = this.#regions.get(pending.regionId) as RegionUsage;
    const nowMs = this.#host.nowMs();
    region.progressMs = Math.max(region.progressMs, nowMs);
    if (region.pool === this.#stalled) {
      move(region, this.#main);
      this.#hasRecovered = true;
    }
    if (!this.#main.waiting.isEmpty) this.#main.waiting.recordSuccess(pending, nowMs);
  }

  /** Frees the slot of a settled call, if it had one, and starts waiting calls. */
  release({ hasRun, regionId, bytes }: PendingCall): void {
    if (hasRun) {
      const region = this.#regions.get(regionId) as RegionUsage;
      add(region, -1, -bytes);
      add(region.pool, -1, -bytes);
      if (region.calls === 0) this.#regions.delete(regionId);
    }
    this.#startWaiting();
  }

  /** Moves the stalled regions out of the main pool. The queue calls this at each poll. */
  detectStalls(nowMs: number): void {
    if (this.#main.waiting.isEmpty) return;
    for (const region of this.#regions.values()) {
      if (nowMs - region.progressMs >= this.#stallMs) move(region, this.#stalled);
    }
    this.#startWaiting();
  }

  #poolOf({ regionId }: PendingCall): Pool {
    return this.#regions.get(regionId)?.pool ?? this.#main;
  }

  #hasRoom({ calls, bytes }: Pool, pending: PendingCall): boolean {
    return calls === 0 || (calls < this.#callsMax && bytes + pending.bytes <= RUNNING_BYTES_MAX);
  }

  #start(pool: Pool, pending: PendingCall): void {
    let region = this.#regions.get(pending.regionId);
    if (region === undefined) {
      const progressMs = pending.call.kind === 'changes' ? Infinity : this.#host.nowMs();
      this.#regions.set(pending.regionId, (region = { calls: 0, bytes: 0, pool, progressMs }));
    }
    pending.hasRun = true;
    add(region, 1, pending.bytes);
    add(pool, 1, pending.bytes);
    this.#host.send(pending);
  }

  #startWaiting(): void {
    // A call that is refused in the loops leads here again.
    if (this.#isStartingWaiting) return;
    this.#isStartingWaiting = true;
    if (this.#hasRecovered) this.#readmitStalled();
    this.#startWaitingIn(this.#stalled);
    this.#startWaitingIn(this.#main);
    this.#isStartingWaiting = false;
  }

  /** The calls of a recovered region may wait behind those of a region that is still stalled, so all of them are admitted again. */
  #readmitStalled(): void {
    this.#hasRecovered = false;
    const { waiting } = this.#stalled;
    const calls: PendingCall[] = [];
    for (let next = waiting.head; next !== undefined; next = waiting.head) {
      calls.push(next);
      waiting.shift();
    }
    for (const pending of calls) this.admit(pending);
  }

  #startWaitingIn(pool: Pool): void {
    const { waiting } = pool;
    for (let next = waiting.head; next !== undefined; next = waiting.head) {
      const hasMoved = this.#poolOf(next) !== pool;
      const isTooLate = !hasMoved && waiting.isTooLate(next, this.#host.nowMs());
      if (!hasMoved && !isTooLate && !this.#hasRoom(pool, next)) return;
      waiting.shift();
      if (hasMoved) this.admit(next);
      else if (isTooLate) this.#host.shed(next);
      else this.#start(pool, next);
    }
  }
}

function add(usage: Usage, calls: number, bytes: number): void {
  usage.calls += calls;
  usage.bytes += bytes;
}

function move(region: RegionUsage, pool: Pool): void {
  add(region.pool, -region.calls, -region.bytes);
  add(pool, region.calls, region.bytes);
  region.pool = pool;
}
