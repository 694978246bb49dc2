/**
 * The middle layer of routing and retries: sends a call to the region that holds its keys. call-queue.ts, the layer
 * below, finds the region's leader and handles failovers. Three kinds of refusal are handled here, each until the
 * deadline of the call:
 *
 * - A stale epoch means that a region was split or merged. The client refreshes its routes and divides the call again.
 * - A lock belongs to another transaction. The client resolves it (routing/lock-resolver.ts). docs/internals/waiting.md
 *   says what follows.
 * - A region can no longer serve a snapshot. If the caller did not choose the snapshot, the read starts again with a
 *   new one.
 */

import type { Env } from '../../../base/env.js';
import { TimeoutError } from '../../../base/errors.js';
import type { Call, Result } from '../../../cluster/rpc/messages/calls.js';
import { isBulkCall } from '../../../cluster/rpc/messages/ingest.js';
import { type GetCall, isPlainWrite, type ReadSnapshot, type ScanCall } from '../../../cluster/rpc/messages/kv.js';
import { newHolder, type ResolveCall } from '../../../cluster/rpc/messages/txn.js';
import { CallContext } from './call-context.js';
import type { CallQueue } from './call-queue.js';
import { lockOf, LockResolver } from './lock-resolver.js';
import type { Nodes } from './nodes.js';
import { PdSnapshots } from './pd-snapshots.js';
import { isSnapshotUnavailable, isStaleEpoch, resultOf, type ResultOf, snapshotAt } from './results.js';
import { noRoute, type Route, type Routes } from './routes.js';
import { SnapshotScopes } from './snapshot-scopes.js';
import { Timestamps } from './timestamps.js';

/** The longest wait for the nodes' responses when the routes are refreshed. */
const REFRESH_MS = 50;
/** A read that has met a lock gives PD this long. The read does not wait for the answer, but `close` does. */
const READ_TS_MS = 1_000;

export class RegionCalls {
  readonly env: Env;
  readonly queue: CallQueue;
  readonly timestamps: Timestamps;
  readonly snapshots: PdSnapshots = new PdSnapshots(this);
  readonly scopes = new SnapshotScopes();
  readonly locks = new LockResolver((key, step, context) => this.sendTxnStep(key, step, context));
  /** Counts the attempts of reads and writes that have met the lock of a transaction. */
  locksMet = 0;
  readonly #nodes: Nodes;
  readonly #isTimeoutStrict: boolean;
  /** The latest wall time that a leader has reported, and the monotonic time at which it arrived. */
  #reportedMs = 0;
  #reportedAtMs = 0;

  constructor(env: Env, queue: CallQueue, nodes: Nodes, isTimeoutStrict: boolean) {
    this.#isTimeoutStrict = isTimeoutStrict;
    this.env = env;
    this.queue = queue;
    this.#nodes = nodes;
    this.timestamps = new Timestamps(
      env.clock,
      async (call, endMs) => resultOf('numbers', await queue.run(new CallContext(env, 'begin', endMs), call)).first,
      {
        awakeMs: () => queue.polledMs,
        roundTripMs: () => nodes.roundTripMs,
        beforeFlush: (task) => nodes.beforeFlush(task),
      },
    );
  }

  get routes(): Routes {
    return this.#nodes.routes;
  }

  nowMs(): number {
    return this.env.clock.monotonicMs();
  }

  /**
   * An estimate of the cluster's wall time in milliseconds: the latest report plus the time since. It is 0 before the
   * first report.
   */
  get clusterMs(): number {
    return this.#reportedMs === 0 ? 0 : Math.floor(this.#reportedMs + this.nowMs() - this.#reportedAtMs);
  }

  #recordTime(result: Result): void {
    if (!('nowMs' in result) || result.nowMs <= this.clusterMs) return;
    this.#reportedMs = result.nowMs;
    this.#reportedAtMs = this.nowMs();
  }

  /** Forgets `clusterMs` until the next read reports it. */
  forgetTime(): void {
    this.#reportedMs = 0;
  }

  /** Restarts the timeout of a call that has reached a further region, unless the option `strictTimeout` is set. */
  noteProgress(context: CallContext): void {
    if (!this.#isTimeoutStrict) context.restartTimeout(this.queue.timeoutMs);
  }

  /**
   * Repeats `attempt` if a region's range has changed. With `isOwnSnapshot`, it also does so if a region rejects the
   * snapshot.
   */
  async retry<T>(context: CallContext, attempt: () => Promise<T>, isOwnSnapshot = false): Promise<T> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (isOwnSnapshot && isSnapshotUnavailable(error)) await context.wait(error as Error);
        else if (isStaleEpoch(error)) await this.refresh(context, error);
        else throw error;
      }
    }
  }

  /**
   * Reloads the routes from the nodes.
   * @throws (rejects) TimeoutError with outcome `none` at the deadline. For a write in doubt, `CallContext.failure`
   * corrects the outcome.
   */
  async refresh(context: CallContext, cause?: unknown): Promise<void> {
    // The reload starts even if the deadline is near. A client with a short timeout would otherwise keep its stale
    // routes forever.
    await this.reloadRoutes(Math.min(REFRESH_MS, Math.max(0, context.leftMs)));
    if (context.isOver) {
      const message = `Cannot ${context.name}: no node reports a region that contains the key`;
      throw new TimeoutError(message, {
        outcome: 'none',
        cause,
        hint: 'Check the regions with nokv regions',
      });
    }
  }

  reloadRoutes(waitMs = REFRESH_MS): Promise<void> {
    return Promise.race([this.#nodes.refresh(), this.env.clock.sleep(waitMs)]);
  }

  /**
   * Sends a call to the leader of one region, and sends it again after a lock that it meets has ended. Without a route,
   * the store finds the region. A read that takes a new snapshot sends the epoch of its route, so that the range of the
   * snapshot is known. Without a route that range is unknown, so the result is discarded, and the read starts again
   * with new routes.
   *
   * Locks may follow each other without a gap. A read that meets one therefore continues at a timestamp as soon as PD
   * has issued it, and ignores the locks of later transactions. A plain write names a holder, so that the leader keeps
   * new locks off its rows.
   * @throws (rejects) NokvError NOKV_KEY_LOCKED if a write has to queue (write/contended-writes.ts); the errors of
   * `CallQueue.run`
   */
  async send(context: CallContext, given: Call, bytes: number, route: Route | undefined): Promise<Result> {
    let call = given;
    const takesSnapshot = 'at' in call && call.at === undefined;
    const [regionId, epoch] = [route?.regionId ?? 0, takesSnapshot ? (route?.rangeVersion ?? 0) : 0];
    let readTs: LaterSnapshot | undefined;
    for (let isFirst = true; ; isFirst = false) {
      try {
        const result = await this.queue.run(context, call, bytes, regionId, epoch);
        this.#recordTime(result);
        if (!takesSnapshot || !('at' in result)) return result;
        if (route === undefined) throw noRoute(context.name);
        this.scopes.add(result.at, route);
        return result;
      } catch (error) {
        this.snapshots.noteError(error);
        if (lockOf(error) === undefined) throw error;
        this.locksMet++;
        if (takesSnapshot && isRead(call) && this.routes.isSplit && readTs?.hasFailed !== false) {
          readTs = this.#requestSnapshot(context);
        }
        // Only a grant tells a write when its wait is over, which is when its TTLs have to start.
        const waitsForGrant = needsGrant(call) || context.evaluation?.hasTtl === true;
        if (call.kind === 'write' && !waitsForGrant) {
          call = { holder: newHolder(this.env.random), ...call };
        }
        if (waitsForGrant) await this.locks.resolveOrThrow(error, isFirst, context);
        else await this.locks.beforeRetry(error, context);
      }
      if (readTs?.at !== undefined && isRead(call)) return this.send(context, { ...call, at: readTs.at }, bytes, route);
    }
  }

  #requestSnapshot({ deadlineMs }: CallContext): LaterSnapshot {
    const later: LaterSnapshot = { at: undefined, hasFailed: false };
    this.timestamps.next(0, Math.min(deadlineMs, this.nowMs() + READ_TS_MS)).then(
      (timestamp) => (later.at = snapshotAt(timestamp)),
      () => (later.hasFailed = true),
    );
    return later;
  }

  /**
   * Returns the route of a key, and refreshes the routes until one is found. Returns undefined if the client knows no
   * region yet; the store that receives the call then finds the region.
   */
  async routeOf(context: CallContext, key: Uint8Array | undefined): Promise<Route | undefined> {
    const { routes } = this.#nodes;
    if (routes.list.length === 0) return undefined;
    for (;;) {
      const route = routes.find(key);
      if (route !== undefined) return route;
      await this.refresh(context);
    }
  }

  /**
   * Sends a commit, rollback, status check or heartbeat to the region that contains `key`, and follows splits and
   * merges.
   */
  async sendTxnStep(
    key: Uint8Array,
    step: Omit<ResolveCall, 'kind' | 'key'>,
    context: CallContext,
  ): Promise<ResultOf<'resolve'>> {
    const call = { kind: 'resolve', key, ...step } as const;
    for (;;) {
      const regionId = (await this.routeOf(context, key))?.regionId ?? 0;
      try {
        return resultOf('resolve', await this.queue.run(context, call, 0, regionId));
      } catch (error) {
        if (!isStaleEpoch(error)) throw error;
        if (context.isInDoubt && step.commitTs > 0) {
          this.env.simulation?.reach('commit in doubt meets a new epoch');
        }
        await this.refresh(context, error);
      }
    }
  }
}

/** A snapshot that has been requested from PD. */
interface LaterSnapshot {
  at: ReadSnapshot | undefined;
  hasFailed: boolean;
}

/**
 * True for a write that depends on more than its own keys. Plain writes need no grants, so all that wait for one lock
 * pass together.
 */
const needsGrant = (call: Call): boolean => (call.kind === 'write' ? !isPlainWrite(call) : isBulkCall(call));

const isRead = (call: Call): call is GetCall | ScanCall => call.kind === 'get' || call.kind === 'scan';
