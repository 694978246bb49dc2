/**
 * The upper layer of routing and retries, through which the client, the Redis gateway and the tools run all their
 * calls. It tracks the running calls for `close`, and passes each to the file that divides it among the regions:
 *
 *   routing/cluster-reads.ts  gets and scans
 *   write/write-order.ts      the plain writes of an application, which then go on to cluster-writes.ts
 *   write/cluster-writes.ts   writes, commits and ingests
 *   routing/region-calls.ts   the requests to one region, with the retries after locks, splits and merges
 */

import type { Env } from '../../base/env.js';
import { ClosedError, hasCode } from '../../base/errors.js';
import type { UserRange } from '../../base/key-range.js';
import { RunningCalls } from '../../base/running-calls.js';
import type { ContentDigestCall } from '../../cluster/rpc/messages/admin.js';
import type { Call, Result } from '../../cluster/rpc/messages/calls.js';
import type { ExecuteCall } from '../../cluster/rpc/messages/execute.js';
import type { BulkCall } from '../../cluster/rpc/messages/ingest.js';
import type { ReadSnapshot, Unchanged, WriteCall } from '../../cluster/rpc/messages/kv.js';
import type { RestoreState } from '../../cluster/rpc/messages/restore-state.js';
import { isKeepAlive } from '../../cluster/rpc/request-cost.js';
import type { CallContext, Priority } from './routing/call-context.js';
import type { CallQueue } from './routing/call-queue.js';
import { ClusterReads } from './routing/cluster-reads.js';
import type { LockInfo } from './routing/lock-resolver.js';
import type { Nodes } from './routing/nodes.js';
import type { SnapshotUse } from './routing/pd-snapshots.js';
import { RegionCalls } from './routing/region-calls.js';
import { resultOf, type ResultOf, throwReadError } from './routing/results.js';
import { noRoute } from './routing/routes.js';
import type { SnapshotScopes } from './routing/snapshot-scopes.js';
import type { Timestamps } from './routing/timestamps.js';
import { validateAtNewSnapshot } from './txn/validate-reads.js';
import { ClusterWrites } from './write/cluster-writes.js';
import type { Contention } from './write/contention.js';
import { GrantSlots } from './write/grant-slots.js';
import type { LargeWrite } from './write/large-commit.js';
import type { SendWrite } from './write/ordered-write.js';
import { type Reserved, type ReserveRequest, reserveRows } from './write/reserve-rows.js';
import { WriteOrder } from './write/write-order.js';

export { isSnapshotUnavailable, resultOf } from './routing/results.js';

export class ClusterCalls {
  readonly timestamps: Timestamps;
  readonly scopes: SnapshotScopes;
  /** The timeout, if the option `strictTimeout` is set. */
  readonly strictTimeoutMs: number | undefined;
  readonly #order: WriteOrder;
  readonly #grantSlots: GrantSlots;
  readonly #queue: CallQueue;
  readonly #nodes: Nodes;
  readonly #regions: RegionCalls;
  readonly #reads: ClusterReads;
  readonly #writes: ClusterWrites;
  /** Each of these calls may consist of several requests. */
  readonly #running = new RunningCalls();
  #isClosed = false;
  /** What the writes that start now must wait for. It is set only during `holdWrites`. */
  #precondition: Promise<unknown> | undefined = undefined;

  /** `isTimeoutStrict` is the option `strictTimeout` of `connect`. */
  constructor(env: Env, queue: CallQueue, nodes: Nodes, isTimeoutStrict = false) {
    this.#queue = queue;
    this.strictTimeoutMs = isTimeoutStrict ? queue.timeoutMs : undefined;
    this.#nodes = nodes;
    this.#regions = new RegionCalls(env, queue, nodes, isTimeoutStrict);
    this.#reads = new ClusterReads(this.#regions);
    this.#writes = new ClusterWrites(this.#regions, this.#reads, {
      calls: this,
      clock: env.clock,
      random: env.random,
      admits: (key, leftMs) => this.#grantSlots.admits(this.regionOf(key), leftMs),
    });
    this.timestamps = this.#regions.timestamps;
    this.scopes = this.#regions.scopes;
    this.#grantSlots = new GrantSlots(env, queue.timeoutMs);
    this.#order = new WriteOrder({
      env,
      timeoutMs: queue.timeoutMs,
      isTimeoutStrict,
      send: (context, call, bytes) => this.#writes.write(context, call, bytes),
      admits: (key) => !queue.hasBacklog || queue.admits(this.regionOf(key)),
    });
  }

  /** See `CallQueue.begin`. */
  begin(name: string): CallContext {
    return this.#queue.begin(name);
  }

  nowMs(): number {
    return this.#regions.nowMs();
  }

  /** See `RegionCalls.clusterMs`. */
  get clusterMs(): number {
    return this.#regions.clusterMs;
  }

  /** See `RegionCalls.locksMet`. */
  get locksMet(): number {
    return this.#regions.locksMet;
  }

  /** The time that one call may take, including its retries. */
  get timeoutMs(): number {
    return this.#queue.timeoutMs;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The number of banned stores, which grows with every recovery from a lost majority. */
  get bans(): number {
    return this.#nodes.record.bannedStores.length;
  }

  /** The last restore or migration of the cluster, as far as this client knows. */
  get restore(): RestoreState {
    return this.#nodes.record.restore;
  }

  /** True if the cluster has several regions. A snapshot that is valid in all of them must then come from PD. */
  get isSplit(): boolean {
    return this.#nodes.routes.isSplit;
  }

  /**
   * Returns a snapshot of the present that is valid for all keys. Returns undefined if the cluster has a single region,
   * whose response to the first read then names the snapshot.
   * @throws (rejects) TimeoutError if PD does not respond within `timeoutMs`
   */
  async snapshot(timeoutMs = this.#queue.timeoutMs, use?: SnapshotUse): Promise<ReadSnapshot | undefined> {
    // There are no routes if the client connected before any region had started.
    if (this.#nodes.routes.list.length === 0) await this.#regions.reloadRoutes();
    if (!this.isSplit) return undefined;
    return this.#regions.snapshots.take(this.nowMs() + timeoutMs, use);
  }

  /** See `validateAtNewSnapshot`. */
  validateReads(context: CallContext, reads: readonly Unchanged[]): Promise<ReadSnapshot | undefined> {
    return validateAtNewSnapshot(this.#regions, context, reads);
  }

  /** Returns the id of the region that contains the key according to the cached routes, or 0 if there is none. */
  regionOf(key: Uint8Array): number {
    return this.#nodes.routes.find(key)?.regionId ?? 0;
  }

  /** Returns the bounds of the region that contains the key, according to the cached routes. */
  rangeOf(key: Uint8Array | undefined): UserRange | undefined {
    return this.#nodes.routes.find(key);
  }

  /**
   * Routes and runs a call. `name` is the operation's name in error messages, and `bytes` is the size of its payload. A
   * caller that runs again after a conflict passes its `contention` with each call, so that it has one age and one
   * reservation in the leaders' queues.
   * @throws (rejects) the store's error, TimeoutError, BusyError or ClosedError
   */
  run(name: string, call: Call, bytes: number, contention?: Contention): Promise<Result> {
    if (this.#isClosed) return Promise.reject(new ClosedError(name, 'client'));
    return this.#watch(this.#start(this.begin(name), call, bytes, contention));
  }

  /**
   * Like `run`, for a plain write of the application, which takes effect after this client's earlier writes of the same
   * keys (write-order.ts). A write that is waiting for those still runs after `close`. The values of its puts may be
   * the caller's buffers, which are copied before this method returns.
   */
  writeInOrder(
    name: string,
    call: WriteCall,
    bytes: number,
    priority: Priority = isKeepAlive(call) ? 'exempt' : 'ordinary',
  ): Promise<Result> {
    if (this.#isClosed) return Promise.reject(new ClosedError(name, 'client'));
    const context = this.begin(name);
    context.priority = priority;
    return this.#watch(this.#order.run(context, call, bytes, this.#heldBack()));
  }

  /**
   * Calls `start`. The plain writes that it starts synchronously take their places in the order of writes, but are sent
   * only after `precondition` has resolved, and fail with its error.
   */
  holdWrites<T>(precondition: Promise<unknown>, start: () => T): T {
    const outer = this.#precondition;
    this.#precondition = precondition;
    try {
      return start();
    } finally {
      this.#precondition = outer;
    }
  }

  /** Returns `send` behind the current precondition. Undefined stands for the ordinary way to send a write. */
  #heldBack(send?: SendWrite): SendWrite | undefined {
    return this.#precondition === undefined ? send : this.#sendAfter(this.#precondition, send);
  }

  #sendAfter(precondition: Promise<unknown>, send: SendWrite = (...args) => this.#writes.write(...args)): SendWrite {
    let hasPassed = false;
    // The steps of the precondition have timeouts of their own, like an earlier write of the same key. The new timeout
    // counts from its end, so that the writes of a line do not each wait for a whole timeout during an outage.
    let deadlineMs = 0;
    if (this.strictTimeoutMs === undefined) {
      precondition.then(
        () => (deadlineMs = this.nowMs() + this.timeoutMs),
        () => undefined,
      );
    }
    // A write that is sent again must be queued at once, as `WriteOrder` expects of a write with predecessors.
    return (context, ...rest) =>
      hasPassed
        ? send(context, ...rest)
        : precondition.then(() => {
            hasPassed = true;
            context.deadlineMs = Math.max(context.deadlineMs, deadlineMs);
            return send(context, ...rest);
          });
  }

  /**
   * Like `writeInOrder`, for a write whose `steps` are calls of their own. `call` only names the ranges that they
   * delete.
   */
  runInOrder(name: string, call: WriteCall, steps: SendWrite): Promise<Result> {
    return this.track(this.#order.run(this.begin(name), call, 0, this.#heldBack(steps)));
  }

  /** See `WriteOrder.untilFinished`. */
  untilWritten(family: number, key: Uint8Array): Promise<void> | undefined {
    return this.#order.untilFinished(family, key);
  }

  #start(context: CallContext, call: Call, bytes: number, contention?: Contention): Promise<Result> {
    const { kind } = call;
    if (kind === 'get' || kind === 'scan') {
      const reading = this.#reads.read(context, call, bytes, contention?.holder);
      // A read that takes its own snapshot is repeated after a refusal.
      return call.at === undefined ? reading : reading.catch(throwReadError);
    }
    if (kind === 'write') return this.#writes.write(context, call, bytes, contention);
    if (kind === 'execute') return this.#execute(context, call, bytes);
    if (kind === 'backup' || kind === 'estimate') return this.#readRegion(context, call);
    return this.#queue.run(context, call, bytes);
  }

  /** Makes `close` and `untilSettled` wait for a call, and returns its promise. */
  #watch(running: Promise<Result>): Promise<Result> {
    const end = this.#running.begin();
    running.then(end, (error: unknown) => {
      // The store may have rejected a time in the future, because a realignment has set the cluster's wall time back.
      // The client forgets its estimate and learns the time again from the next read.
      if (hasCode(error, 'NOKV_INVALID')) this.#regions.forgetTime();
      end();
    });
    return running;
  }

  /** Makes `close` and `untilSettled` wait for an operation that consists of several calls. Returns its result. */
  track<T>(running: Promise<T>): Promise<T> {
    return running.finally(this.#running.begin());
  }

  /** Sends a read to the region that contains the start of its range. */
  #readRegion(context: CallContext, call: Call & { readonly start: Uint8Array | undefined }): Promise<Result> {
    const regions = this.#regions;
    const attempt = async (): Promise<Result> =>
      regions.send(context, call, 0, await regions.routeOf(context, call.start));
    return regions.retry(context, attempt, 'at' in call && call.at === undefined);
  }

  /** Sends the call to the region that contains its key. Each attempt is valid only in that region's current epoch. */
  async #execute(context: CallContext, call: ExecuteCall, bytes: number): Promise<Result> {
    const attempt = (): Promise<Result> => {
      const route = this.#nodes.routes.find(call.key);
      if (route === undefined) throw noRoute(context.name);
      return this.#queue.run(context, call, bytes, route.regionId, route.rangeVersion);
    };
    try {
      return await this.#regions.retry(context, attempt);
    } catch (error) {
      throw context.failure(error);
    }
  }

  /**
   * Commits a write of any number of rows in several log entries (write/large-commit.ts). Returns the `unmet` of a
   * write's result.
   * @throws (rejects) the errors of `run`
   */
  async writeLarge(write: LargeWrite): Promise<number> {
    if (this.#isClosed) throw new ClosedError('write', 'client');
    return this.track(this.#writes.writeLarge(write));
  }

  /**
   * Sends a table, or a step of a large value, to the region that contains its keys. Resolves to undefined if no single
   * region does. An attempt in doubt may still have written the rows then. A caller that repeats the call passes the
   * same context, whose timeout restarts.
   */
  writeBulk(context: CallContext, call: BulkCall, bytes: number): Promise<Result | undefined> {
    return this.#writes.writeBulk(context, call, bytes);
  }

  /** See `reserveRows`. */
  reserve(request: ReserveRequest, endMs: number): Promise<Reserved | undefined> {
    return reserveRows(this.#regions, this.#grantSlots, request, endMs);
  }

  /** Returns one page of a digest from the region that contains the start of its range. */
  async contentDigest(call: ContentDigestCall): Promise<ResultOf<'digest'>> {
    return resultOf('digest', await this.#readRegion(this.begin('compute a digest'), call));
  }

  /**
   * Returns the end of the region that contains the key, according to the cached routes. Undefined stands for no end.
   */
  async regionEndOf(key: Uint8Array): Promise<Uint8Array | undefined> {
    return (await this.#regions.routeOf(this.begin('ingest'), key))?.end;
  }

  /** Resolves a lock whose client may have died. Resolves to false if its transaction is still undecided. */
  resolveLock(lock: LockInfo): Promise<boolean> {
    return this.#regions.locks.resolve(lock, this.begin('commit'));
  }

  /** Like `resolveLock`, for all locks that the transaction holds in the region of this one. */
  resolveAllLocks(lock: LockInfo): Promise<void> {
    return this.#regions.locks.resolveAll(lock, () => this.begin('commit'));
  }

  /** Resolves when the calls that are running now have settled. */
  async untilSettled(): Promise<void> {
    await this.#running.untilSettled();
  }

  /** Rejects new calls, and resolves when the running ones have settled. It may be called repeatedly. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.untilSettled();
    await this.#queue.close();
  }
}
