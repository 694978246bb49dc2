/**
 * Decides when the commands of the general path start, and which of them share a batch.
 *
 * - Order: a client starts its waiting commands only when its earlier ones have ended (`Caller`). Nothing else keeps
 *   that order.
 * - Batching: each region has one batch in flight, so that the commands of one gateway do not conflict with each other.
 *   The commands that arrive meanwhile form the next batch, oldest client first. If any of them spans regions, they all
 *   form one batch, which starts when no other is in flight. After such a batch, the next one waits briefly for the
 *   clients that keep sending again at once.
 * - Isolation: a batch that is slow stops counting as in flight, and only its own clients wait for it. While PD is
 *   unavailable, only the clients whose next command spans regions wait for PD.
 *
 * Tasks, commands over all keys, commands that move to a worker thread and divided read groups proceed beside the
 * batches.
 */

import type { BatchHost } from './batch-host.js';
import { Batch } from './batch.js';
import { Caller, type Completion, giveBack, Job, type Request, SEVERAL_REGIONS, STAYS, Task } from './request.js';
import { ReturningClients, returnMsOf } from './returning-clients.js';
import { PdUnavailable, type SharedSnapshots } from './shared-snapshots.js';

/** A batch takes no further client beyond this many jobs, and no more than these of one client. */
const BATCH_JOBS_MAX = 10_000;
/** The bounds of the time for which later batches wait for a batch. */
const PATIENCE_MS_MIN = 100;
const PATIENCE_MS_MAX = 1_000;
/** A batch that waits for a lock is divided into at most this many, so that most of its clients get past the lock. */
const PARTS_MAX = 64;

/** The leading jobs of a client that can join a batch. */
interface Offer {
  readonly caller: Caller;
  readonly count: number;
  /** The region of all these jobs, or SEVERAL_REGIONS. */
  readonly regionId: number;
}

export class Scheduler {
  readonly #host: BatchHost;
  readonly #snapshots: SharedSnapshots;
  readonly #callers = new WeakMap<object, Caller>();
  /** The clients that have waiting commands and no running one. */
  readonly #ready = new Set<Caller>();
  readonly #returning: ReturningClients;
  /**
   * The regions that have a batch in flight, or wait for that batch's clients. SEVERAL_REGIONS stands for all of them.
   */
  readonly #busy = new Set<number>();
  /**
   * How long later batches wait for a batch. A batch counts as slow only if it takes much longer than recent ones. With
   * a fixed time, an overloaded gateway would start many small batches side by side, and their fixed costs would keep
   * it overloaded.
   */
  #patienceMs = PATIENCE_MS_MIN;
  #arrivals = 0;
  #isDue = false;

  constructor(host: BatchHost, snapshots: SharedSnapshots) {
    this.#host = host;
    this.#snapshots = snapshots;
    this.#returning = new ReturningClients(host.clock);
  }

  /** Runs a request after the earlier ones of `client`. */
  submit(client: object, request: Request, completion: Completion): void {
    let caller = this.#callers.get(client);
    if (caller === undefined) this.#callers.set(client, (caller = new Caller(this.#onReady)));
    request.join(caller, this.#arrivals++, completion);
  }

  readonly #onReady = (caller: Caller): void => {
    this.#ready.add(caller);
    this.#returning.onReady(caller);
    this.#wake();
  };

  /** Waiting for the next turn of the event loop collects this turn's commands into one batch. */
  #wake(): void {
    if (this.#isDue || this.#ready.size === 0) return;
    this.#isDue = true;
    void this.#host.clock.nextTurn().then(() => {
      this.#isDue = false;
      for (const caller of this.#ready) this.#startAlone(caller);
      if (!this.#busy.has(SEVERAL_REGIONS)) this.#startBatches();
    });
  }

  #start(caller: Caller, count: number): Request[] {
    this.#ready.delete(caller);
    return caller.start(count);
  }

  /** Starts the next request of a client if it cannot join a batch. */
  #startAlone(caller: Caller): void {
    const snapshots = this.#snapshots;
    const request = caller.waiting[0] as Request;
    const lacksPd = snapshots.isUnavailable && request.regionId === SEVERAL_REGIONS;
    if (!lacksPd && mayShare(request)) return;
    this.#start(caller, 1);
    // A read group gets here if it is oversized or PD is down. It does not wait for PD, because its single commands may
    // succeed without PD.
    const isDivided = request instanceof Job && request.isDivisible;
    if (isDivided) request.isOversized = true;
    const work =
      lacksPd && !isDivided ? snapshots.untilAvailable().then(() => giveBack([request])) : this.#runAlone(request);
    work.catch((error: unknown) => {
      if (error instanceof PdUnavailable) giveBack([request]);
      else request.reject(error);
    });
  }

  async #runAlone(request: Request): Promise<void> {
    if (request instanceof Task) return request.resolve(await request.read());
    const { move, isOversized } = request;
    if (!isOversized) return new Batch(this.#host, [request]).run();
    [request.move, request.isOversized] = [undefined, false];
    const result = move === undefined ? STAYS : await move();
    if (result === STAYS) giveBack([request]);
    else request.resolve(result);
  }

  #startBatches(): void {
    const { isUnavailable } = this.#host.snapshots;
    const offers = [...this.#ready]
      .sort((a, b) => (a.waiting[0] as Request).arrival - (b.waiting[0] as Request).arrival)
      .map((caller) => offerOf(caller, isUnavailable));
    const isJoint = offers.some(({ regionId }) => regionId === SEVERAL_REGIONS);
    if (isJoint && this.#busy.size > 0) return;
    const batches = new Map<number, Job[]>();
    for (const { caller, count, regionId: own } of offers) {
      const regionId = isJoint ? SEVERAL_REGIONS : own;
      const jobs = batches.get(regionId) ?? [];
      if (this.#busy.has(regionId) || jobs.length >= BATCH_JOBS_MAX) continue;
      for (const job of this.#start(caller, count)) if (job instanceof Job) jobs.push(job);
      batches.set(regionId, jobs);
    }
    for (const [regionId, jobs] of batches) void this.#occupy(regionId, jobs);
  }

  /** Runs a batch, and keeps the next batch of its region from starting meanwhile. */
  async #occupy(regionId: number, jobs: readonly Job[]): Promise<void> {
    this.#busy.add(regionId);
    await (regionId === SEVERAL_REGIONS ? this.#runAcrossRegions(jobs) : this.#runPatiently(jobs));
    this.#busy.delete(regionId);
    this.#wake();
  }

  /** Runs a cross-region batch, and then waits briefly for those of its clients that keep sending again at once. */
  async #runAcrossRegions(jobs: readonly Job[]): Promise<void> {
    const { clock } = this.#host;
    const startMs = clock.monotonicMs();
    await this.#runPatiently(jobs);
    const waitMs = returnMsOf(jobs, clock.monotonicMs() - startMs);
    const returning = waitMs > 0 ? this.#returning.expect(jobs, waitMs) : undefined;
    if (returning !== undefined) await this.#endsWithin(waitMs, returning);
  }

  /** Runs a batch, and resolves when later batches need not wait for it any longer. */
  async #runPatiently(jobs: readonly Job[]): Promise<void> {
    const { calls, clock } = this.#host;
    const [{ locksMet }, startMs] = [calls, clock.monotonicMs()];
    const batch = new Batch(this.#host, jobs);
    const running = batch.run().then(() => this.#adaptPatience(clock.monotonicMs() - startMs));
    if ((await this.#endsWithin(this.#patienceMs, running)) || calls.locksMet === locksMet) return;
    const parts = partsOf(batch.jobs);
    if (parts.length > 1 && batch.withdraw()) for (const part of parts) void new Batch(this.#host, part).run();
  }

  /** A slow batch at most doubles the patience, and a fast one lowers it at once. */
  #adaptPatience(batchMs: number): void {
    const ms = Math.min(2 * batchMs, 2 * this.#patienceMs, PATIENCE_MS_MAX);
    this.#patienceMs = Math.max(ms, PATIENCE_MS_MIN);
  }

  #endsWithin(ms: number, work: Promise<void>): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = this.#host.clock.setTimer(ms, () => resolve(false));
      void work.then(() => {
        timer.cancel();
        resolve(true);
      });
    });
  }
}

function mayShare(request: Request): boolean {
  return request instanceof Job && !request.isOversized && !request.isAlone;
}

/**
 * With `isOneRegion`, the offer ends where the client's pipeline changes its region, so that it needs no snapshot from
 * PD.
 */
function offerOf(caller: Caller, isOneRegion: boolean): Offer {
  let { regionId } = caller.waiting[0] as Request;
  let count = 0;
  for (const request of caller.waiting) {
    if (count === BATCH_JOBS_MAX || !mayShare(request)) break;
    if (request.regionId !== regionId) {
      if (isOneRegion) break;
      regionId = SEVERAL_REGIONS;
    }
    count++;
  }
  return { caller, count, regionId };
}

/** Divides jobs by their client. */
function partsOf(jobs: readonly Job[]): Job[][] {
  const parts: Job[][] = [];
  const byCaller = new Map<Caller, Job[]>();
  for (const job of jobs) {
    const part = byCaller.get(job.caller) ?? (parts[byCaller.size % PARTS_MAX] ??= []);
    byCaller.set(job.caller, part);
    part.push(job);
  }
  return parts;
}
