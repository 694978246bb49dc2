/**
 * Divides a write among the regions that hold its keys. A write within one region goes to that region as it is, and any
 * other runs a two-phase commit (two-phase-commit.ts). A write that meets a lock or a reservation waits for its grant
 * (contended-writes.ts).
 *
 * A write keeps its request id through all retries, so the client never forgets that an earlier attempt is in doubt.
 */

import { TimeoutError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import type { Call, Result } from '../../../cluster/rpc/messages/calls.js';
import { type BulkCall, keysOfBulkCall, rangeOfBulkCall } from '../../../cluster/rpc/messages/ingest.js';
import type { TransactionId } from '../../../cluster/rpc/messages/txn.js';
import { CallContext, OVERTAKING } from '../routing/call-context.js';
import type { ClusterReads } from '../routing/cluster-reads.js';
import { EvaluationTime } from '../routing/evaluation-time.js';
import type { RegionCalls } from '../routing/region-calls.js';
import { isStaleEpoch, resultOf, type ResultOf } from '../routing/results.js';
import { ContendedWrites, type GrantHost } from './contended-writes.js';
import type { Contention } from './contention.js';
import { largeCommit, type LargeWrite } from './large-commit.js';
import { type RangeWrite, type RangeWriteHost, prepareRanges } from './range-write.js';
import { routeOfOneKey, splitWrite, type Write, type WritePart } from './split-write.js';
import { type CommitStep, twoPhaseCommit, type TwoPhaseHost } from './two-phase-commit.js';

export class ClusterWrites {
  readonly #regions: RegionCalls;
  readonly #reads: ClusterReads;
  readonly #contended: ContendedWrites;
  readonly #twoPhase: TwoPhaseHost;

  constructor(regions: RegionCalls, reads: ClusterReads, grantHost: GrantHost) {
    const { env, queue, locks } = regions;
    this.#regions = regions;
    this.#reads = reads;
    this.#contended = new ContendedWrites(grantHost);
    const run = (context: CallContext, call: Call, regionId: number): Promise<Result> =>
      queue.run(context, call, 0, regionId).catch((error: unknown) => {
        regions.snapshots.noteError(error);
        throw error;
      });
    this.#twoPhase = {
      env,
      locks,
      sendTxnStep: (key, step, context) => regions.sendTxnStep(key, step, context),
      commitPrimary: (id, commit, context) => this.#commitPrimary(id, commit, context),
      timestamp: (above, endMs) => regions.timestamps.next(above, endMs),
      prewrite: async (transaction, part, { startTs = 0, holder }, context) => {
        const { conditions, unchanged, clears, operations, route } = part;
        const write = {
          conditions,
          unchanged,
          clears,
          operations,
          ...(startTs > 0 ? { startTs } : {}),
          ...(holder === undefined ? {} : { holder }),
        };
        const call = { kind: 'prewrite', transaction, ...write } as const;
        return resultOf('prewrite', await run(context, call, route.regionId));
      },
      validate: async (part, unchanged, startTs, version, context) => {
        const call = { kind: 'validate', unchanged, startTs, commitTs: version } as const;
        const result = await run(context, call, part.route.regionId);
        return resultOf('write', result).unmet;
      },
    };
  }

  /** See `ClusterCalls.run`. */
  async write(context: CallContext, call: RangeWrite, bytes: number, contention?: Contention): Promise<Result> {
    const regions = this.#regions;
    if (call.startTs !== undefined || contention !== undefined) adoptTimes(context, call, contention);
    const attempt = (holder: number | undefined): Promise<Result> => {
      const own = holder === undefined ? call : { holder, ...call };
      return regions.retry(context, () => this.#write(context, own, bytes));
    };
    try {
      return await this.#contended.run({ context, write: call, contention }, attempt);
    } catch (error) {
      throw context.failure(error);
    }
  }

  #rangeHost(context: CallContext, holder?: number): RangeWriteHost {
    const regions = this.#regions;
    const read: RangeWriteHost['read'] = async (call, frontier) => {
      const step = context.step();
      try {
        return await this.#reads.read(step, call, 0, holder, frontier);
      } finally {
        // The write keeps the time that its scan has gained by passing further regions.
        context.deadlineMs = Math.max(context.deadlineMs, step.deadlineMs);
      }
    };
    return { context, regions, read };
  }

  /**
   * Writes in one phase if all keys are in one region, and with a two-phase commit otherwise. A region that has taken
   * over the keys in a split or merge also knows the request id of the earlier attempts, so it can deduplicate the
   * write.
   */
  #write(context: CallContext, call: RangeWrite, bytes: number): Promise<Result> {
    const { routes } = this.#regions;
    const route = routes.isSplit ? routeOfOneKey(routes, call) : routes.list[0];
    if (routes.isSplit && route === undefined) return this.#writeParts(context, call, bytes);
    return this.#regions.send(context, call, bytes, route);
  }

  async #writeParts(context: CallContext, call: RangeWrite, bytes: number): Promise<Result> {
    const { routes } = this.#regions;
    let parts = splitWrite(routes, call);
    while (parts === undefined) {
      await this.#regions.refresh(context);
      parts = splitWrite(routes, call);
    }
    const [first] = parts;
    if (first === undefined) return { kind: 'write', unmet: -1 };
    if (parts.length === 1) return this.#regions.send(context, call, bytes, first.route);
    // Only a single request can name its predecessors.
    if (context.predecessors !== undefined) throw OVERTAKING;
    if (context.isInDoubt) {
      const message = `Cannot ${context.name}: its region was split while the outcome of the write was unknown`;
      throw new TimeoutError(message, { outcome: 'unknown' });
    }
    if (call.ranges === 'new') {
      const host = this.#rangeHost(context, call.holder);
      return this.#write(context, await prepareRanges(host, call, parts.length), bytes);
    }
    if (call.operations.length === 0) {
      const cleared = parts.find(({ clears }) => clears.length > 0)?.clears[0];
      if (cleared === undefined) return this.#checkParts(context, parts);
      // A two-phase commit needs a primary key. Deleting the first key of a cleared range changes nothing about the
      // write.
      const key = cleared.start ?? new Uint8Array(0);
      const operations = [{ type: 'del', family: cleared.family, key } as const];
      return this.#write(context, { ...call, operations }, bytes);
    }
    // A startTs identifies one commit attempt, so a timestamp serves only once. TTLs count from startTs, so a write
    // with a TTL needs a current one. 0 requests a new timestamp. If startTs is the timestamp of the reads, each region
    // counts from its own prewrite instead (`ttlOrigin` in raftstore/txn/prewrite.ts). The rows then still expire
    // together if only one region is written.
    const ttlMs = shortestTtlOf(call);
    const hasTtl = ttlMs !== Infinity;
    const countsFromPrewrite =
      context.unusedTs === call.startTs && parts.filter(({ operations }) => operations.length > 0).length === 1;
    const start = hasTtl && !countsFromPrewrite ? 0 : context.unusedTs;
    context.unusedTs = 0;
    if (hasTtl) (context.evaluation ??= new EvaluationTime(this.#regions.env.clock)).ttlMs = ttlMs;
    const options = { evaluation: context.evaluation, hasTtl };
    const unmet = await twoPhaseCommit(this.#twoPhase, call, parts, context, start, options);
    return { kind: 'write', unmet };
  }

  /**
   * Checks the conditions and the read set of a write that has no operations. A row that is unchanged now has been
   * unchanged at every time since it was read, so the order in which the regions respond does not matter.
   */
  async #checkParts(context: CallContext, parts: readonly WritePart[]): Promise<Result> {
    const checks = parts.map(async ({ conditions, unchanged, route, indexes }) => {
      const call = { kind: 'write', conditions, unchanged, operations: [] } as const;
      const { unmet } = resultOf('write', await this.#regions.send(context.step(), call, 0, route));
      return unmet < 0 ? -1 : (indexes[unmet] as number);
    });
    return { kind: 'write', unmet: (await Promise.all(checks)).find((place) => place >= 0) ?? -1 };
  }

  /**
   * Commits the primary key. One context covers all attempts, whichever region holds the primary key by then, so the
   * client never forgets that the commit is in doubt.
   */
  async #commitPrimary(
    transaction: TransactionId,
    commit: CommitStep,
    context: CallContext,
  ): Promise<ResultOf<'resolve'>> {
    const step = { transaction, isExpired: false, ...commit };
    try {
      return await this.#regions.sendTxnStep(transaction.primary.key, step, context);
    } catch (error) {
      throw context.failure(error);
    } finally {
      if (context.isInDoubt) this.#regions.env.simulation?.reach('commit in doubt');
    }
  }

  /** See `ClusterCalls.writeBulk`. */
  writeBulk(context: CallContext, call: BulkCall, bytes: number): Promise<Result | undefined> {
    const regions = this.#regions;
    const [first, last] = keysOfBulkCall(call);
    const attempt = (): Promise<Result | undefined> =>
      regions.retry(context, async () => {
        const route = await regions.routeOf(context, first);
        if (route !== undefined && !containsKey(route, last)) return undefined;
        return regions.send(context, call, bytes, route);
      });
    const clears = call.kind === 'piece' ? [] : [rangeOfBulkCall(call)];
    const write = { conditions: [], operations: [], clears };
    context.restartTimeout(regions.queue.timeoutMs);
    return this.#contended.run({ context, write }, attempt);
  }

  /** See `ClusterCalls.writeLarge`. */
  writeLarge(write: LargeWrite): Promise<number> {
    const regions = this.#regions;
    return largeCommit(
      {
        ...this.#twoPhase,
        timestamp: (above, endMs) => this.#anyTimestamp(above, endMs),
        timeoutMs: regions.queue.timeoutMs,
        regionOf: (key) => regions.routes.find(key)?.regionId ?? 0,
        forEachPart: (batch, send) => this.#forEachPart(batch, send),
      },
      write,
    );
  }

  /** Returns a timestamp from the cluster's only region if that assigns its own versions, and otherwise from PD. */
  async #anyTimestamp(above: number, endMs: number): Promise<number> {
    const context = new CallContext(this.#regions.env, 'commit', endMs);
    for (let cause: unknown; !this.#regions.routes.isSplit; await this.#regions.refresh(context, cause)) {
      const regionId = this.#regions.routes.list[0]?.regionId ?? 0;
      try {
        const call = { kind: 'region-timestamp' } as const;
        const { first } = resultOf('numbers', await this.#regions.queue.run(context, call, 0, regionId));
        if (first > 0) return first;
        break;
      } catch (error) {
        if (!isStaleEpoch(error)) throw error;
        cause = error;
      }
    }
    return this.#regions.timestamps.next(above, endMs);
  }

  /** See `LargeCommitHost.forEachPart`. */
  async #forEachPart(write: Write, send: (part: WritePart) => Promise<number>): Promise<number> {
    const context = this.#regions.queue.begin('commit');
    let sentMax = 0;
    for (let cause: unknown; ; await this.#regions.refresh(context, cause)) {
      const parts = splitWrite(this.#regions.routes, write);
      if (parts === undefined) continue;
      try {
        for (const [i, part] of parts.entries()) {
          const unmet = await send(part);
          if (unmet >= 0) return unmet;
          if (i < sentMax) continue;
          // Each part has its own deadline, so the earlier parts must not use up the time for following a split.
          sentMax++;
          context.restartTimeout(this.#regions.queue.timeoutMs);
        }
        return -1;
      } catch (error) {
        if (!isStaleEpoch(error)) throw error;
        cause = error;
      }
    }
  }
}

/**
 * The first two-phase commit of a write starts at the timestamp of its reads. Without reads, it takes the caller's
 * spare timestamp.
 */
function adoptTimes(context: CallContext, { startTs }: RangeWrite, contention?: Contention): void {
  context.unusedTs = startTs ?? contention?.spareTs ?? 0;
  context.evaluation = contention?.evaluation;
  if (contention !== undefined) contention.spareTs = 0;
}

/** Returns the shortest `ttlMs` among the puts of a write, or Infinity if none has one. */
function shortestTtlOf({ operations }: Write): number {
  let ttlMs = Infinity;
  for (const one of operations) if (one.type === 'put' && one.ttlMs > 0) ttlMs = Math.min(ttlMs, one.ttlMs);
  return ttlMs;
}
