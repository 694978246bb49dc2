/**
 * The one place in which a request waits for room to be sent. Each region has a queue, whose head starts when it has
 * both of these:
 *
 * - Room in the congestion window of its region and store (congestion-window.ts).
 * - One of the client's running slots. A request keeps its slot through its backoffs. The regions that lack a slot take
 *   grants.
 *
 * The requests to a region that makes no progress keep their slots until they time out, and would block those to all
 * other regions. Such a stalled region therefore moves to a second pool of slots. Its first success moves it back.
 *
 * A request that cannot start in time is refused (backlog.ts), unless an earlier attempt of it may have taken effect.
 * If requests that were sent just before their deadlines keep timing out, the next such requests time out without being
 * sent.
 */

import { assert } from '../../../base/assert.js';
import type { Env } from '../../../base/env.js';
import { Fifo } from '../../../base/fifo.js';
import { MIB } from '../../../base/limits.js';
import type { Failure } from '../../../cluster/rpc/messages/calls.js';
import type { ClientConnection } from '../../../cluster/rpc/net/client-connection.js';
import { isNewWork, isOverload } from '../../../cluster/rpc/request-cost.js';
import { Backlog, OVERLOAD_SHARE, overloaded, type Work } from './backlog.js';
import { isOutOfOrderFailure, OVERTAKING } from './call-context.js';
import { CongestionWindow } from './congestion-window.js';
import type { PendingCall } from './pending-call.js';

const RUNNING_BYTES_MAX = 64 * MIB;
/**
 * A region counts as stalled if requests wait for a slot, and none of its requests has succeeded for this share of the
 * timeout.
 */
const STALL_SHARE = 1 / 10;

export interface SendHost {
  /** Returns the connection that a request would take now, or undefined if none is ready. */
  connectionFor(pending: PendingCall): ClientConnection | undefined;
  send(pending: PendingCall, connection: ClientConnection | undefined): void;
  /** Rejects a request that is not in flight. */
  refuse(pending: PendingCall, error: Error): void;
  /** Rejects a request with the error of its timeout. */
  expire(pending: PendingCall): void;
}

/** The slots that are taken, and the payload of their requests. */
interface Usage {
  calls: number;
  bytes: number;
}

interface Pool extends Usage {
  /** The waiting requests of all regions in this pool. */
  readonly backlog: Backlog;
  /** The regions whose heads lack only a slot, in the order in which they get one. */
  readonly ready: Set<RegionQueue>;
}

class RegionQueue implements Usage {
  calls = 0;
  bytes = 0;
  pool: Pool;
  /**
   * The monotonic time of the last success, or of the start of the first request. It is Infinity for long polls, which
   * never stall.
   */
  progressMs = 0;
  /** When a request that had been sent late last timed out in flight. */
  missedMs = Number.NEGATIVE_INFINITY;
  /** When the store last responded that a request had met a lock. */
  lockedMs = Number.NEGATIVE_INFINITY;
  readonly windows = new Map<ClientConnection, CongestionWindow>();
  readonly backlog: Backlog;
  /** The part of the backlog that finishes work which has begun. It goes first. */
  readonly urgentWork: Work = { calls: 0, cost: 0 };
  readonly #urgent = new Fifo<PendingCall>();
  readonly #ordinary = new Fifo<PendingCall>();

  constructor(pool: Pool, timeoutMs: number) {
    this.pool = pool;
    this.backlog = new Backlog(timeoutMs);
  }

  /** The request that starts next. */
  get head(): PendingCall | undefined {
    return headOf(this.#urgent) ?? headOf(this.#ordinary);
  }

  push(pending: PendingCall, nowMs: number): void {
    pending.isQueued = true;
    (pending.isUrgent ? this.#urgent : this.#ordinary).push(pending);
    this.#countUrgent(pending, 1);
    this.backlog.add(1, pending.cost, nowMs);
    this.pool.backlog.add(1, pending.cost, nowMs);
  }

  /** Removes the head, or a request that has settled. The latter stays in its list until it is the first. */
  remove(pending: PendingCall): void {
    pending.isQueued = false;
    const fifo = pending.isUrgent ? this.#urgent : this.#ordinary;
    if (fifo.first === pending) fifo.shift();
    else assert(pending.isSettled, 'send queues: requests start in their order');
    this.#countUrgent(pending, -1);
    this.backlog.remove(1, pending.cost);
    this.pool.backlog.remove(1, pending.cost);
  }

  #countUrgent({ isUrgent, cost }: PendingCall, sign: number): void {
    if (!isUrgent) return;
    this.urgentWork.calls += sign;
    this.urgentWork.cost += sign * cost;
  }

  moveTo(pool: Pool, nowMs: number): void {
    const { pool: old, backlog } = this;
    if (old === pool) return;
    this.pool = pool;
    add(old, -this.calls, -this.bytes);
    add(pool, this.calls, this.bytes);
    old.backlog.remove(backlog.calls, backlog.cost);
    pool.backlog.add(backlog.calls, backlog.cost, nowMs);
    if (old.ready.delete(this)) pool.ready.add(this);
  }
}

export class SendQueues {
  readonly #env: Pick<Env, 'clock' | 'random'>;
  readonly #host: SendHost;
  readonly #callsMax: number;
  readonly #timeoutMs: number;
  readonly #main: Pool;
  readonly #stalled: Pool;
  /** The regions that have a request or a congestion window, by id. */
  readonly #regions = new Map<number, RegionQueue>();
  #isAdvancing = false;

  constructor(env: Pick<Env, 'clock' | 'random'>, host: SendHost, callsMax: number, timeoutMs: number) {
    this.#env = env;
    this.#host = host;
    this.#callsMax = callsMax;
    this.#timeoutMs = timeoutMs;
    this.#main = { calls: 0, bytes: 0, backlog: new Backlog(timeoutMs), ready: new Set() };
    this.#stalled = { calls: 0, bytes: 0, backlog: new Backlog(timeoutMs), ready: new Set() };
  }

  /** True if no request waits. */
  get isEmpty(): boolean {
    return this.#main.backlog.isEmpty && this.#stalled.backlog.isEmpty;
  }

  /** False if a new request to this region, with `leftMs` until its deadline, would have to wait too long. */
  admits(regionId: number, leftMs: number, isUrgent = false): boolean {
    const region = this.#regions.get(regionId);
    if (region === undefined || region.backlog.isEmpty) return true;
    const { pool, backlog, urgentWork } = region;
    const nowMs = this.#env.clock.monotonicMs();
    if (isUrgent) return backlog.admits(leftMs, nowMs, urgentWork);
    return (pool.ready.has(region) ? pool.backlog : backlog).admits(leftMs, nowMs);
  }

  /** Starts, queues or refuses a new request, or the next attempt of one that has a slot. */
  submit(pending: PendingCall): void {
    const region = this.#regionOf(pending);
    const nowMs = this.#env.clock.monotonicMs();
    if (this.#tryStart(region, pending, nowMs)) return;
    const { context, hasSlot, regionId, deadlineMs, isUrgent } = pending;
    const isNew = !hasSlot && !context.isAdmitted && mayBeRefused(pending);
    if (isNew && !this.admits(regionId, deadlineMs - nowMs, isUrgent)) {
      this.#shed(pending);
      return;
    }
    // A request that kept its slot while it waits could block the head, which may need that slot.
    this.#freeSlot(region, pending);
    context.enter('queued');
    region.push(pending, nowMs);
    if (hasSlot || region.head === pending) this.#advance(region);
  }

  /** Records the response to an attempt. The caller then settles the request, or calls `resume`. */
  recordResponse(pending: PendingCall, failure: Failure | undefined): void {
    if (!pending.hasSlot) return;
    const { window, cost } = pending;
    const region = this.#regionOf(pending);
    const nowMs = this.#env.clock.monotonicMs();
    if (failure === undefined) {
      region.progressMs = Math.max(region.progressMs, nowMs);
      region.moveTo(this.#main, nowMs);
    }
    // The store has admitted a write that it finds out of order. The window would otherwise stay shut while a line of
    // them drains.
    if (failure === undefined || isOutOfOrderFailure(failure)) {
      const { backlog, pool } = region;
      window?.onSuccess(pending, nowMs, !backlog.isEmpty && !pool.ready.has(region));
      backlog.recordSuccess(cost, nowMs);
      pool.backlog.recordSuccess(cost, nowMs);
    } else if (isOverload(failure)) {
      window?.onOverload(pending, nowMs);
      region.backlog.recordOverload(nowMs);
    } else if (!failure.isRetryable) {
      // The store has admitted a request that ends at a lock, a conflict or a full disk.
      region.backlog.forgetRefusals();
      if (failure.code === 'NOKV_KEY_LOCKED') region.lockedMs = nowMs;
    }
    pending.leaveWindow();
  }

  /** Records that a request has reached its deadline in flight. Call it before the request leaves its window. */
  recordTimeout(pending: PendingCall): void {
    const sentMs = pending.enteredWindowMs;
    if (sentMs === undefined || !this.#isLate(pending, sentMs)) return;
    const region = this.#regionOf(pending);
    // A call that polls for a lock is late without any overload, and so are its successors. The store still responds to
    // such calls in time.
    if (sentMs - region.lockedMs < this.#timeoutMs * OVERLOAD_SHARE) return;
    region.missedMs = this.#env.clock.monotonicMs();
  }

  /**
   * True if a request has used up most of its time at `atMs`. A call with a short timeout of its own is not late from
   * its start.
   */
  #isLate({ context, deadlineMs }: PendingCall, atMs: number): boolean {
    const timeoutMs = Math.min(this.#timeoutMs, deadlineMs - context.sinceMs);
    return deadlineMs - atMs < timeoutMs * OVERLOAD_SHARE;
  }

  /**
   * True if a request is late, and late requests of its region have recently timed out in flight. After a stall, the
   * head of a long queue is always close to its deadline. If such heads were sent, they would keep the store busy
   * without one success, and admission control could never measure a rate. That state would last as long as the
   * overload.
   */
  #isFutile({ missedMs }: RegionQueue, pending: PendingCall, nowMs: number): boolean {
    if (nowMs - missedMs >= this.#timeoutMs) return false;
    return mayBeRefused(pending) && this.#isLate(pending, nowMs);
  }

  /** Starts the requests for which an attempt that has ended makes room. */
  resume({ regionId }: PendingCall): void {
    const region = this.#regions.get(regionId);
    if (region !== undefined) this.#advance(region);
  }

  /** Frees all that a settled request has taken, and starts waiting ones. */
  release(pending: PendingCall): void {
    if (!pending.isQueued && !pending.hasSlot) return;
    const region = this.#regionOf(pending);
    pending.leaveWindow();
    if (pending.isQueued) region.remove(pending);
    this.#freeSlot(region, pending);
    this.#advance(region);
  }

  /**
   * Detects stalled regions, starts the requests whose window has opened or whose leader has changed, and drops what is
   * unused.
   */
  poll(nowMs: number): void {
    const lacksSlots = this.#main.ready.size > 0;
    for (const [regionId, region] of this.#regions) {
      const { windows, backlog } = region;
      const isSilent = nowMs - region.progressMs >= this.#timeoutMs * STALL_SHARE;
      if (lacksSlots && isSilent && region.calls > 0) region.moveTo(this.#stalled, nowMs);
      for (const [connection, window] of windows) {
        if (!connection.isOpen || (backlog.isEmpty && window.isIdle(nowMs))) windows.delete(connection);
      }
      this.#advance(region);
      if (region.calls + backlog.calls + windows.size === 0) this.#regions.delete(regionId);
    }
  }

  /**
   * Asserts that the slots and the backlogs count exactly these unsettled requests. A leak would block or refuse calls
   * for good.
   */
  checkInvariants(requests: Iterable<PendingCall>): void {
    let [running, queued] = [0, 0];
    for (const { hasSlot, isQueued, context } of requests) {
      assert(!(hasSlot && isQueued), 'send queues: a waiting request holds no slot');
      assert(isQueued === (context.state === 'queued'), 'send queues: the context knows the wait');
      running += Number(hasSlot);
      queued += Number(isQueued);
    }
    const [main, stalled] = [this.#main, this.#stalled];
    assert(running === main.calls + stalled.calls, 'send queues: each slot has a request');
    const waiting = main.backlog.calls + stalled.backlog.calls;
    assert(queued === waiting, 'send queues: admission control sees each waiting request');
  }

  #regionOf({ regionId }: PendingCall): RegionQueue {
    let region = this.#regions.get(regionId);
    if (region === undefined) this.#regions.set(regionId, (region = new RegionQueue(this.#main, this.#timeoutMs)));
    return region;
  }

  /**
   * Starts a request that need not queue. One that the leader's window does not limit passes those that wait for that
   * window.
   */
  #tryStart(region: RegionQueue, pending: PendingCall, nowMs: number): boolean {
    const { pool, backlog, urgentWork } = region;
    if (!pending.hasSlot) {
      const isNext = backlog.isEmpty || !isNewWork(pending.call) || pending.allowsAnyReplica;
      if (!isNext || pool.ready.size > 0 || !this.#hasFreeSlot(pool, pending)) return false;
      if (this.#isFutile(region, pending, nowMs)) return false;
    }
    const connection = this.#host.connectionFor(pending);
    const window = this.#windowOf(region, pending, connection);
    if (window?.hasRoom(pending, nowMs) === false) return false;
    if (window !== undefined && pending.hasSlot && urgentWork.calls > 0) return false;
    // The store may have recovered while the client had no request for it, so earlier refusals must not refuse a new
    // burst.
    if (region.calls + backlog.calls === 0) backlog.forgetRefusals();
    this.#start(region, pending, connection, window, nowMs);
    return true;
  }

  /** Starts the waiting requests of a region, and then those of the regions that wait for a slot. */
  #advance(region: RegionQueue): void {
    // A request that is refused in the loops leads here again.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    if (!region.pool.ready.has(region)) this.#drain(region, false);
    this.#grantSlots(this.#stalled);
    this.#grantSlots(this.#main);
    this.#isAdvancing = false;
  }

  #grantSlots(pool: Pool): void {
    if (pool.ready.size === 0) return;
    // A region that needs another slot joins the end of the set, where this loop meets it again.
    for (const region of pool.ready) {
      const { head } = region;
      if (head !== undefined && !this.#hasFreeSlot(pool, head)) return;
      pool.ready.delete(region);
      this.#drain(region, true);
    }
  }

  /**
   * Starts or refuses the heads of a region until one has to wait. With `isGranted`, the region gets the next slot of
   * its pool.
   */
  #drain(region: RegionQueue, isGranted: boolean): void {
    let isNext = isGranted;
    for (let head = region.head; head !== undefined; head = region.head) {
      const { pool } = region;
      const nowMs = this.#env.clock.monotonicMs();
      if (this.#refuseHead(head, isGranted ? pool.backlog : region.backlog, nowMs)) continue;
      // The request is routed only now, because its leader may have changed while it waited.
      const connection = this.#host.connectionFor(head);
      const window = this.#windowOf(region, head, connection);
      if (window?.hasRoom(head, nowMs) === false) return;
      if (!this.#hasFreeSlot(pool, head) || (!isNext && pool.ready.size > 0)) {
        pool.ready.add(region);
        return;
      }
      if (this.#isFutile(region, head, nowMs)) {
        this.#host.expire(head);
        continue;
      }
      isNext = false;
      region.remove(head);
      this.#start(region, head, connection, window, nowMs);
    }
  }

  /** Refuses a head that comes too late, or that the leader would refuse as out of order. Returns true if it did. */
  #refuseHead(head: PendingCall, backlog: Backlog, nowMs: number): boolean {
    if (!mayBeRefused(head)) return false;
    const { context, deadlineMs } = head;
    if (backlog.isTooLate(deadlineMs - nowMs, nowMs)) {
      this.#shed(head);
    } else if (context.wouldOvertake) {
      // The successors of this write are next in the queue, and must not be sent either.
      context.isAhead = false;
      this.#host.refuse(head, OVERTAKING);
    } else {
      return false;
    }
    return true;
  }

  #shed(pending: PendingCall): void {
    this.#host.refuse(pending, overloaded(pending.context.name, this.#timeoutMs));
  }

  /** Returns the window that limits a request on this connection, if any does. */
  #windowOf(
    { windows }: RegionQueue,
    { call }: PendingCall,
    connection: ClientConnection | undefined,
  ): CongestionWindow | undefined {
    if (connection === undefined || !isNewWork(call)) return undefined;
    let window = windows.get(connection);
    if (window === undefined) {
      windows.set(connection, (window = new CongestionWindow(this.#timeoutMs, this.#env.random)));
    }
    return window;
  }

  #hasFreeSlot({ calls, bytes }: Pool, pending: PendingCall): boolean {
    return calls === 0 || (calls < this.#callsMax && bytes + pending.bytes <= RUNNING_BYTES_MAX);
  }

  #start(
    region: RegionQueue,
    pending: PendingCall,
    connection: ClientConnection | undefined,
    window: CongestionWindow | undefined,
    nowMs: number,
  ): void {
    if (!pending.hasSlot) {
      if (region.calls === 0) region.progressMs = pending.call.kind === 'changes' ? Infinity : nowMs;
      pending.hasSlot = pending.context.hasWaited = true;
      add(region, 1, pending.bytes);
      add(region.pool, 1, pending.bytes);
    }
    pending.window = window;
    window?.onSent(pending, nowMs);
    this.#host.send(pending, connection);
  }

  #freeSlot(region: RegionQueue, pending: PendingCall): void {
    if (!pending.hasSlot) return;
    pending.hasSlot = false;
    add(region, -1, -pending.bytes);
    add(region.pool, -1, -pending.bytes);
    if (region.calls === 0 && region.pool !== this.#main) region.moveTo(this.#main, this.#env.clock.monotonicMs());
  }
}

/** A write in doubt is never refused, because only a response can tell its outcome. */
const mayBeRefused = ({ call, context }: PendingCall): boolean => isNewWork(call) && !context.isInDoubt;

/** Returns the oldest request of a list that has not settled. */
function headOf(fifo: Fifo<PendingCall>): PendingCall | undefined {
  while (fifo.first?.isSettled === true) fifo.shift();
  return fifo.first;
}

function add(usage: Usage, calls: number, bytes: number): void {
  usage.calls += calls;
  usage.bytes += bytes;
}
